//! Lets a rollback end long polls. Such a loop always has a call open, and that call is neither overdue nor a
//! repetition, so the node would stay with a version that crashes.
//!
//! A call is given up only if the previous version makes the same call as soon as it starts. It is then the
//! first step of its job, so no acknowledged step is repeated.

use super::schedule::Occasion;
use crate::guest::{Plugin, Saved};
use crate::node::swap::state::{Goal, Recheck, Wait};
use crate::node::{Environment, Node, Phase};

/// A call that has been open for this long may be a long poll.
const SLOW_NS: u64 = 100_000_000;

/// Returns the hashes of the awaited calls, if a rollback has waited for a whole hold and all of them may be
/// long polls. Because [`are_restarted`] is expensive, it does so only when they have just become slow, and
/// at the end of a window.
pub(super) fn candidates<E: Environment>(node: &mut Node<E>, occasion: Occasion) -> Option<Vec<u64>> {
    let Wait { schedule, recheck, .. } = node.swapper.wait();
    let may_end = node.swapper.goal() == Some(Goal::Rollback);
    let has_waited = occasion >= Occasion::EndOfHold || schedule.completed_holds() > 0;
    let core = node.runner.core();
    let calls = (may_end && has_waited).then(|| core.calls.awaited_without_writes(core.now_ns))??;
    let slow_ns = calls.iter().map(|(opened_ns, _)| opened_ns + SLOW_NS).max()?;
    if core.now_ns >= slow_ns {
        let is_due = occasion >= Occasion::EndOfWindow || *recheck == Recheck::Running;
        return is_due.then(|| calls.into_iter().map(|(_, digest)| digest).collect());
    }
    // The node's time stands still until the cluster is up, so the calls would never become slow.
    if (schedule.is_holding() || schedule.has_deadline()) && matches!(node.phase, Phase::Running) {
        node.swapper.recheck_at(slow_ns);
    }
    None
}

/// Whether `plugin` makes each of these calls as soon as it has started with `saved`.
pub(super) fn are_restarted<E: Environment>(
    node: &mut Node<E>,
    plugin: &Plugin,
    saved: &Saved,
    digests: &[u64],
) -> bool {
    let (newest, world) = (node.core().calls.newest_call(), node.core().present());
    let makes_all = node.runner.with_reloaded(plugin, saved, world, |copy| {
        let calls = &copy.host().core.calls;
        let first: Vec<_> = (newest + 1..=calls.newest_call()).filter_map(|call| calls.get(call)).collect();
        digests.iter().all(|digest| first.iter().any(|(_, made)| made == digest))
    });
    makes_all == Some(true)
}
