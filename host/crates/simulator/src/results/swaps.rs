//! Findings about plugin swaps. A test of a swap passes only if a swap succeeded.

use glomers_checker::checker::Anomaly;
use glomers_checker::checker::verdict::{Finding, seconds};
use glomers_checker::history::{Op, Process};

use super::nodes::involved;
use crate::outcome::SwapWarning;
use crate::{Run, Test};

/// Why the run has no verdict, if it tests a swap and none succeeded.
pub(super) fn none_succeeded(test: &Test, run: &Run) -> Option<Finding> {
    if test.variation.is_shell || run.aborted.is_some() || run.swaps.iter().any(|swap| swap.outcome.is_ok()) {
        return None;
    }
    // A hunt can leave out swaps, or aim them at a node that is down. A schedule can have none.
    let is_swap = |op: &Op| op.process == Process::Nemesis && op.f == "swap";
    let is_expected = || {
        test.variation.rounds.is_none()
            && (test.script.is_none() || !test.is_search() && run.history.each().any(|op| is_swap(&op)))
    };
    let reason = match run.swaps.first() {
        Some(swap) => swap.outcome.as_ref().err()?.as_str(),
        None if test.faults.successor().is_some() && is_expected() => {
            "no node was running when its swap was due, or the run ended while the swap was waiting"
        }
        None => return None,
    };
    Some(Finding::overall(
        Anomaly::SwapRefused,
        format!("no swap succeeded, so the new plugin is untested: {reason}"),
    ))
}

/// Why the history is not checked, if a degraded node's crashes ended the run. Operations and replication
/// were still in progress, so a checker would report false anomalies.
pub(super) fn ended_early(run: &Run) -> Option<Finding> {
    let node = run.observed.crash_loop.as_ref()?;
    let time = seconds(run.ended_ns.saturating_sub(run.load_began_ns));
    let text =
        format!("the run ended at {time} because {node} kept crashing, so its history was not checked");
    Some(Finding::overall(Anomaly::NothingJudged, text))
}

/// A warning about the first swap whose state was not verified.
pub(super) fn unverified(run: &Run) -> Option<Finding> {
    let (SwapWarning { node, time_ns, text: warning }, others) = run.observed.swap_warnings.split_first()?;
    let time_ns = time_ns.saturating_sub(run.load_began_ns);
    let count = if others.is_empty() { String::new() } else { format!(" ({} swaps)", others.len() + 1) };
    let text = format!("{node} was swapped at {}: {warning}{count}", seconds(time_ns));
    Some(Finding::of_nodes(Anomaly::NothingJudged, vec![involved(node, time_ns as i64)], text))
}
