//! Tells a kind of operation that never succeeded by chance from one that the nodes cannot perform. Maelstrom
//! fails both. Here the first makes a run unproven, for a simulated run and for `host check` alike.

use glomers_checker::checker::stats::StatsResult;
use glomers_checker::checker::verdict::{Explain, Finding};
use glomers_checker::history::{History, Kind, Op, Outline};
use glomers_protocol::ErrorCode as E;

use super::errors::error_code;

/// This many failures of one kind of operation, without a success, are no longer chance.
pub const MIN_TRIES: usize = 30;

/// The time after a start or a fault in which a cluster may still be electing a leader or reading its disks.
pub(crate) const RECOVERY_NS: u64 = 2_000_000_000;

/// Turns the violations of `stats` into warnings that something was not checked. Returns none unless a correct
/// cluster could have failed all of those operations. `is_disturbed` says whether a fault hit an operation, given
/// its invocation and its completion.
pub fn unlucky_operations(
    history: &History,
    stats: &StatsResult,
    is_disturbed: impl Fn(Outline<'_>, Outline<'_>) -> bool,
) -> Vec<Finding> {
    let first_served_ns = |node: Option<&str>| {
        let mut ends = history.completed().filter(|(begin, end)| {
            !begin.is_final && node.is_none_or(|node| history.node_of(end.process) == Some(node))
        });
        let served = ends.find(|(_, end)| history.op(end.index).is_some_and(|op| is_served(&op)));
        served.map(|(_, end)| end.time_ns)
    };
    let has_served = first_served_ns(None).is_some();
    let excuse = |finding: &Finding| {
        let mut tries = 0;
        for (begin, end) in
            history.completed().filter(|(_, end)| finding.which.as_ref().is_none_or(|f| f == end.f))
        {
            let op = history.op(end.index).filter(|op| op.exception.is_none())?;
            // With many values, any number of comparisons can fail. The checker verifies those errors.
            tries += usize::from(op.f != "cas");
            let is_explained = match error_code(&op) {
                _ if tries >= MIN_TRIES => false,
                Some(E::NOT_SUPPORTED | E::MALFORMED_REQUEST) => false,
                _ if is_served(&op) => true,
                // A fault does not excuse a cluster that has never served anything.
                _ if is_disturbed(begin, end) && has_served => true,
                // The cluster may still have been starting.
                Some(code @ (E::TIMEOUT | E::TEMPORARILY_UNAVAILABLE)) => {
                    first_served_ns(history.node_of(end.process))
                        .or_else(|| first_served_ns(None))
                        .or((code != E::TIMEOUT).then_some(RECOVERY_NS))
                        .is_some_and(|ready_ns| begin.time_ns < ready_ns)
                }
                _ => false,
            };
            is_explained.then_some(())?;
        }
        let details =
            vec!["a correct cluster can do that by chance; raise --time-limit or --rate".to_owned()];
        Some(Finding { which: finding.which.clone(), details, ..Finding::nothing_judged(&finding.text) })
    };
    stats.violations().iter().map(excuse).collect::<Option<_>>().unwrap_or_default()
}

/// Whether an operation succeeded, or failed because of the data that it met. A failure without an error code
/// is a result that a custom workload defines.
fn is_served(op: &Op) -> bool {
    let of_data = [E::KEY_DOES_NOT_EXIST, E::KEY_ALREADY_EXISTS, E::PRECONDITION_FAILED, E::TXN_CONFLICT];
    op.kind == Kind::Ok
        || op.kind == Kind::Fail
            && op.f != "write"
            && error_code(op).is_none_or(|code| of_data.contains(&code))
}
