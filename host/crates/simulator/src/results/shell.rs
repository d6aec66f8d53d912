//! Adapts the verdict to a run whose requests a user has typed. They may be few, and outside the workload.

use glomers_checker::checker::verdict::Finding;
use glomers_checker::checker::{Anomaly, Valid};
use glomers_protocol::{ErrorCode, json, quote};

use super::Results;
use crate::outcome::OutsideRequest;
use crate::workload::{MIN_TRIES, RPC_TIMEOUT_NS, none, typed};
use crate::{Run, Test};

/// Describes the first `reset`, or else the first request outside the workload that may have changed a node's state.
pub(super) fn outside_influence(test: &Test, run: &Run) -> Option<String> {
    if let Some((node, fields)) = run.observed.resets.first() {
        return Some(format!("the reset of {fields} on {node} may explain that"));
    }
    let journal = &run.journal;
    let is_rejection = |reply| {
        let code =
            json::field(&journal.body(reply), "code").and_then(|code| code.parse().ok()).map(ErrorCode);
        journal.kind(reply) == "error"
            && matches!(code, Some(ErrorCode::NOT_SUPPORTED | ErrorCode::MALFORMED_REQUEST))
    };
    let may_have_effect = |it: &&OutsideRequest| {
        !it.reply.is_some_and(is_rejection) && !typed::is_unchecked_read(test, &journal.kind(it.request))
    };
    let request = run.observed.outside_requests.iter().find(may_have_effect)?.request;
    let (kind, node) = (quote(&journal.kind(request)), journal.dest(request));
    Some(format!("a `{kind}` request to {node} is not in the history, and may explain that"))
}

/// Withdraws the violations that the user's choice of requests can explain. A crash or a failed assertion
/// always counts.
pub(super) fn qualify(results: &mut Results, test: &Test, run: &Run) {
    // The user has probably corrected a crash that precedes the last swap, so other violations come first.
    if let Some(last) = results.nodes.swaps.iter().rfind(|swap| swap.done && test.variation.is_shell) {
        let is_past =
            |it: &Finding| it.kind == Anomaly::NodeDied && it.nodes.iter().all(|it| it.time_ns < last.time);
        results.violations.sort_by_key(is_past);
    }
    let has_broken_assertion = || results.violations.iter().any(|it| it.kind == Anomaly::BrokenAssertion);
    if !test.variation.is_shell || !run.crashes.is_empty() || has_broken_assertion() {
        return;
    }
    if results.valid != Valid::True && lacks_only_successes(results, run) {
        let first = results.violations.iter().chain(&results.unjudged).next();
        results.doubt =
            Some(first.map_or("nothing was checked", |it| it.text.trim_end_matches('.')).to_owned());
        (results.valid, results.violations, results.unjudged) = (Valid::True, Vec::new(), Vec::new());
    }
    let is_checked = results.valid == Valid::False && test.workload.name() != none::NAME;
    if let Some(doubt) = outside_influence(test, run).filter(|_| is_checked) {
        let withdrawn = |it: Finding| Finding { text: format!("{}; but {doubt}", it.text), ..it };
        results.unjudged.extend(results.violations.drain(..).map(withdrawn));
        results.valid = Valid::Unknown;
    }
}

/// Whether the only problem is that too few operations succeeded, and correct nodes could have done the same.
fn lacks_only_successes(results: &Results, run: &Run) -> bool {
    let Results { violations, unjudged, errors, stats, exceptions, .. } = results;
    let is_mere = |it: &Finding| it.kind.is_mere_unavailability() && it.kind != Anomaly::NotAvailable;
    let are_few = stats.by_f.iter().all(|(f, it)| it.ok_count > 0 || errors.unexpected(f, it) < MIN_TRIES);
    // A node may reject a typed value as malformed, which `is_merely_undone` does not excuse.
    let are_typos = are_few
        && violations.iter().chain(unjudged).all(is_mere)
        && exceptions.exceptions.is_empty()
        && !errors.have_any(&[ErrorCode::CRASH]);
    let has_faults = run.faults.iter().any(|fault| fault.to_ns != Some(fault.from_ns));
    // A short load may end before the nodes have elected a leader.
    let mut times = run.history.invocations().filter(|op| !op.is_final).map(|op| op.time_ns);
    let is_brief = times.next().zip(times.last()).is_none_or(|(first, last)| last < first + RPC_TIMEOUT_NS);
    let is_plausible = match results.shows_some_sense() {
        true => are_few || has_faults || is_brief,
        false => (are_few || has_faults) && !errors.have_any(&[ErrorCode::NOT_SUPPORTED]),
    };
    (results.is_merely_undone() || are_typos) && is_plausible
}
