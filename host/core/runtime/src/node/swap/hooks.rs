//! All that the rest of the node calls in the swap. While no swap is pending and no version is on probation,
//! each hook does nothing, or passes its event straight to the guest. The node calls most of them for every
//! event, so they must then cost almost nothing.

use glomers_protocol::Envelope;

use super::recovery::probation;
use super::wait::{hold, own_timers, polls};
use super::{attempt, recovery};
use crate::guest::{Failure, Trap};
use crate::node::calls::Identity;
use crate::node::inbox::{Inbox, QueuedMessage};
use crate::node::outbox::Mark;
use crate::node::{Environment, Event, Node};

/// Whether a swap or a rollback is pending.
#[inline]
pub fn is_waiting<E: Environment>(node: &Node<E>) -> bool {
    node.swapper.has_wait()
}

/// Takes a message that must not reach the guest now. Returns false if the node must deliver it.
#[inline]
pub fn intercept<E: Environment>(node: &mut Node<E>, message: &Envelope<'_>) -> bool {
    is_waiting(node) && hold::intercept(node, message)
}

/// Takes a queued request again, if a hold has begun. Returns false if the node must deliver it.
pub fn hold<E: Environment>(node: &mut Node<E>, message: &QueuedMessage) -> bool {
    node.swapper.hold(&message.src, &message.body, message.arrived_ns)
}

/// Delivers an event to the guest. If it traps, the node rolls back or ends.
#[inline]
pub fn deliver<E: Environment>(node: &mut Node<E>, event: Event<'_>) -> Result<(), Trap> {
    own_timers::announce_deferral(node);
    if node.runner.is_recording() {
        return probation::run_recorded(node, event);
    }
    node.call_guest(|guest| event.deliver(guest))
}

/// Delivers the outcome of a call. If `init` made that call, the outcome is kept for later versions.
pub fn deliver_outcome<E: Environment>(
    node: &mut Node<E>,
    call: u64,
    identity: Identity,
    outcome: Result<&str, Failure>,
) -> Result<(), Trap> {
    let is_kept = node.runner.init_calls.keep(call, identity, &outcome);
    if node.runner.plugin.has_jobs {
        node.history.replies.get_or_insert_default().keep(identity.digest, &outcome);
    }
    let may_poll = node.swapper.is_holding() && node.swapper.keep_reply(identity.digest, &outcome);
    let (newest, mark) = (node.core().calls.newest_call(), node.core().outbox.mark());
    deliver(node, Event::Reply { call, outcome: outcome.map(Into::into) })?;
    if may_poll {
        polls::withhold(node, identity.digest, newest, mark);
    }
    if is_kept {
        let following = newest + 1..=node.core().calls.newest_call();
        node.runner.init_calls.add(following);
    }
    Ok(())
}

/// Notes a read-only call that the node has made into the guest, so that a replay repeats it.
pub fn record<E: Environment>(node: &mut Node<E>, event: Event<'_>) {
    probation::record(node, event);
}

/// Handles a trap in such a call, which began at `mark`. Without a probation, it ends the node.
pub fn recover<E: Environment>(
    node: &mut Node<E>,
    mark: Mark,
    trap: Trap,
    event: Event<'_>,
) -> Result<(), Trap> {
    recovery::recover(node, mark, trap, event)
}

/// Makes any attempts at a swap, a rollback or a refresh that are due.
#[inline]
pub fn advance<E: Environment>(node: &mut Node<E>, now_ns: u64) -> Result<(), Trap> {
    if !node.swapper.has_wait() {
        return Ok(());
    }
    attempt::advance(node, now_ns)
}

/// The next time at which the swap has work to do, even if no event arrives.
#[inline]
pub fn next_alarm_ns<E: Environment>(node: &Node<E>) -> Option<u64> {
    let poll_ns = node.history.next_poll_ns();
    if !node.swapper.has_wait() {
        return poll_ns;
    }
    attempt::next_alarm_ns(node).into_iter().chain(poll_ns).min()
}

/// Whether the guest's timers are deferred, so that they start no new calls while a swap waits for the open
/// ones.
#[inline]
pub fn defers_timers<E: Environment>(node: &mut Node<E>) -> bool {
    node.swapper.is_holding() && node.core().gate.is_withholding()
}

/// Gives up any swap or rollback, because the node has ended. Returns the held requests.
pub fn abort<E: Environment>(node: &mut Node<E>) -> Inbox {
    node.swapper.abort()
}
