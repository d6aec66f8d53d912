//! Looks for the causes of a failure in what checkers do not see: the messages between servers and the nodes' logs. Causes are added
//! to the details of findings, so every output shows the same ones. They never change a verdict.

mod dropped;
mod logged;
mod scalars;
mod stale_reads;

use std::borrow::Cow;

use glomers_checker::checker::verdict::Finding;
use glomers_checker::checker::{Anomaly, Valid};
use glomers_checker::history::{History, Op};

use super::Results;
use crate::Run;

/// [`Finding::which`] of the warning about an exception in a node's log.
const LOGGED: &str = "logged";

/// Adds the causes to the findings of a run. A run that passes is not examined.
pub(super) fn explain(mut results: Results, nodes: &[String], run: &Run) -> Results {
    if results.valid == Valid::True && results.doubt.is_none() {
        return results;
    }
    stale_reads::explain(&mut results.violations, nodes, run);
    dropped::explain(&mut results.violations, run);
    let Some(exception) = logged::first_exception(nodes, run) else { return results };
    // An exception concerns the whole run, so it goes to the finding that short outputs print.
    let gravest = results.place_of_gravest();
    match results.violations.get_mut(gravest).or(results.unjudged.first_mut()) {
        Some(finding) => finding.details.extend([exception.text].into_iter().chain(exception.details)),
        None => results.warnings.push(Finding { which: Some(LOGGED.to_owned()), ..exception }),
    }
    results
}

/// Whether a warning quotes an exception in a node's log. Such a warning exists only if the run has no finding to explain.
pub(super) fn is_logged_exception(warning: &Finding) -> bool {
    warning.kind == Anomaly::UnhandledException && warning.which.as_deref() == Some(LOGGED)
}

/// The operation that added a lost element; its value is the element. `None` for any other finding.
fn add_of<'h>(finding: &Finding, history: &'h History) -> Option<Cow<'h, Op>> {
    let first = finding.involved.first().filter(|_| finding.kind == Anomaly::LostElement)?;
    history.op(first.op_index).filter(|op| op.f != "read")
}

/// The first few names, and how many more there are.
fn listed(names: &[&str]) -> String {
    const NAMED: usize = 4;
    match names.len().saturating_sub(NAMED) {
        0 => names.join(", "),
        more => format!("{} and {more} more", names[..NAMED].join(", ")),
    }
}
