//! Looks for the causes of a failure in data that checkers do not see: the messages between servers and the
//! nodes' logs. Causes are added to the details of findings, so every output shows the same ones. Only
//! a restart is kept apart. They never change a verdict.

mod carriers;
mod counts;
mod duplicates;
mod failed_cas;
mod final_reads;
mod hang;
mod logged;
mod mistakes;
mod restarts;
mod scalars;
pub(crate) mod service_errors;
mod stale_reads;
mod unanswered;
mod unhandled;

use std::borrow::Cow;
use std::cell::LazyCell;

use glomers_checker::checker::verdict::Finding;
use glomers_checker::checker::{Anomaly, Valid};
use glomers_checker::history::{History, Op, Value};

use self::counts::Counts;
use super::Results;
use crate::Run;
use crate::journal::calls;
use crate::nemesis::Span;

/// [`Finding::which`] of a warning about an exception in a node's log, an unhandled message or a failing
/// call.
const LOGGED: &str = "logged";

/// The most characters of a message type that are quoted.
const MAX_TYPE: usize = 60;

/// Adds the causes to the findings of a run. A run that passes is not examined.
pub(super) fn explain(mut results: Results, nodes: &[String], run: &Run) -> Results {
    if results.valid == Valid::True && results.doubt.is_none() {
        return results;
    }
    // Pairing calls with replies parses every message, and most failing runs of a search do not need it.
    let calls = LazyCell::new(|| calls::since(&run.journal, 0));
    let counts = LazyCell::new(|| Counts::of(&calls, run));
    stale_reads::explain(&mut results.violations, nodes, &counts, run);
    carriers::explain(&mut results.violations, run);
    // The remaining causes concern the whole run, so they are attached to the finding that summaries print.
    let gravest = results.index_of_gravest();
    let reported = [unhandled::first_message(nodes, run), logged::first_exception(nodes, run)];
    let has_timeouts = !run.observed.waiting.is_empty();
    let hang = has_timeouts.then(|| hang::first(&calls, run)).flatten();
    // If a node has reported its own failure, a hang is worth adding only if it involves further calls.
    let hang = hang.filter(|hang| hang.messages.len() > 1 || reported.iter().all(Option::is_none));
    let failing_call = hang.is_none().then(|| service_errors::of_run(run)).flatten();
    let ignored_call = (hang.is_none() && reported[0].is_none() && could_always_reply(run))
        .then(|| unanswered::first_call(&calls, run))
        .flatten();
    let warning = logged::first_runtime_warning(nodes, run);
    for cause in reported.into_iter().chain([warning, failing_call, ignored_call]).flatten() {
        match results.violations.get_mut(gravest).or(results.unjudged.first_mut()) {
            Some(finding) => finding.details.extend([cause.text].into_iter().chain(cause.details)),
            None => results.warnings.push(Finding { which: Some(LOGGED.to_owned()), ..cause }),
        }
    }
    let unexplained = results.violations.get_mut(gravest).filter(|it| it.details.is_empty());
    match (hang, unexplained.filter(|it| has_timeouts && it.kind.is_mere_unavailability())) {
        (Some(hang), _) => add_hang(&mut results, hang),
        (None, Some(finding)) => finding.details.extend(hang::never_answered(&calls, run)),
        (None, None) => {}
    }
    if let Some(finding) = results.violations.get(gravest) {
        let mut causes = mistakes::find(&results, finding, nodes, run);
        causes.extend(
            failed_cas::may_explain(finding, run).then(|| failed_cas::first(&calls, &counts, run)).flatten(),
        );
        if causes.is_empty() && finding.details.is_empty() && !has_timeouts {
            causes.extend(final_reads::explain(finding, &counts, run));
        }
        if !causes.iter().any(|it| it.contains(" was restarted at ")) {
            results.nodes.restart = restarts::explain(finding, nodes, run);
        }
        results.violations[gravest].details.extend(causes);
    }
    results
}

/// Whether no node crashed, and no fault other than a partition hit any node.
fn could_always_reply(run: &Run) -> bool {
    run.crashes.is_empty() && node_faults(run).next().is_none()
}

/// Whether the journal has every message between the nodes and to services.
fn is_journal_complete(run: &Run) -> bool {
    run.observed.server.is_none() && !run.observed.has_unseen_calls
}

/// The successful reads, each with its node.
fn reads_with_nodes(history: &History) -> impl Iterator<Item = (&str, &Op)> {
    history.oks("read").filter_map(|read| Some((history.node_of(read.process)?, read)))
}

fn elements_of(read: &Op) -> impl Iterator<Item = &Value> {
    read.value.elements().into_iter().flatten()
}

/// The faults that can stop a node from replying. A partition matters only through the messages that it
/// drops.
fn node_faults(run: &Run) -> impl Iterator<Item = &Span> {
    run.faults.iter().filter(|fault| fault.family != "partition" && !fault.hits_nobody())
}

/// Attaches a hang to the most serious violation if that is about missing replies. Otherwise the hang becomes
/// a separate warning.
fn add_hang(results: &mut Results, hang: Finding) {
    let gravest = results.index_of_gravest();
    match results.violations.get_mut(gravest) {
        Some(finding) if finding.kind.is_mere_unavailability() || finding.kind == Anomaly::NoProgress => {
            finding.details.extend([hang.text].into_iter().chain(hang.details));
            finding.messages.extend(hang.messages);
        }
        _ => {
            // Insert the hang before other warnings of its kind, because a long list shows only the first of
            // each.
            let place = results.warnings.iter().take_while(|warning| warning.kind != hang.kind).count();
            results.warnings.insert(place, hang);
        }
    }
}

/// Whether a warning is a cause that could not be attached to any finding.
pub(super) fn is_cause(warning: &Finding) -> bool {
    matches!(
        (warning.kind, warning.which.as_deref()),
        (Anomaly::UnhandledException, Some(LOGGED)) | (Anomaly::Mute, Some(hang::HANG))
    )
}

/// The operation that added a lost element; its value is the element. `None` for any other finding.
fn add_of<'h>(finding: &Finding, history: &'h History) -> Option<Cow<'h, Op>> {
    let first = finding.involved.first().filter(|_| finding.kind == Anomaly::LostElement)?;
    history.op(first.op_index).filter(|op| op.f != "read")
}

/// Formats " (likewise n1, n2)", or an empty string if there are no nodes.
fn likewise<'n>(nodes: impl Iterator<Item = &'n str>) -> String {
    let nodes: Vec<&str> = nodes.collect();
    if nodes.is_empty() { String::new() } else { format!(" (likewise {})", listed(&nodes)) }
}

/// Joins the first four names with commas, and appends the number of the others.
fn listed(names: &[&str]) -> String {
    const NAMED: usize = 4;
    match names.len().saturating_sub(NAMED) {
        0 => names.join(", "),
        more => format!("{} and {more} more", names[..NAMED].join(", ")),
    }
}
