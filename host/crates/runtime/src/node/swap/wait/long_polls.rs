//! Lets a rollback end long polls. Such a loop always has a call open, and that call is neither overdue nor a
//! repetition, so the node would stay with a version that crashes.
//!
//! A call is given up only if the previous version makes the same call as soon as it starts. It is then the
//! first step of its job, so no acknowledged step is repeated.

use super::drain::Occasion;
use crate::guest::{Plugin, Saved};
use crate::node::Node;
use crate::node::environment::Environment;
use crate::node::swap::state::Goal;

/// Returns the hashes of the awaited calls, if a rollback has waited for a whole hold and all of them may be
/// long polls. This is not checked after each event, because [`are_restarted`] is expensive.
pub(super) fn candidates<E: Environment>(node: &mut Node<E>, occasion: Occasion) -> Option<Vec<u64>> {
    let has_waited = occasion >= Occasion::EndOfHold
        || occasion == Occasion::EndOfWindow && node.swapper.wait().drain.completed_holds() > 0;
    let may_end = node.runner.rules.rollback_ends_long_polls && node.swapper.goal() == Some(Goal::Rollback);
    let core = node.core();
    (may_end && has_waited).then(|| core.calls.long_polls(core.now_ns))?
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
