//! Dispatches to the current swap code or to `compat`, according to the model's [`Procedure`]. No other step
//! calls into `compat`.
//!
//! The node calls the inlined functions for every event, so they must cost almost nothing while no swap or
//! rollback is pending.

use super::handover::{Criteria, Direction, InitialState, Installation, OnLoss, Refusal};
use super::instances::saving::{self, Transfer};
use super::model::{Procedure, Withholding};
use super::recovery::attribution::Attribution;
use super::state::Request;
use super::wait::polls;
use super::{attempt, compat, recovery};
use crate::guest::{Failure, Guest, Plugin, Trap};
use crate::node::calls::Identity;
use crate::node::{Environment, Event, Node};

/// Registers a swap request, and starts to wait for the guest to become idle.
pub(super) fn begin_swap<E: Environment>(node: &mut Node<E>, now_ns: u64, request: Request) {
    match node.runner.rules.procedure {
        Procedure::Current => node.swapper.begin_request(now_ns, node.runner.node_index(), request),
        _ => compat::begin_swap(node, now_ns, request),
    }
}

/// Makes any attempts at a swap, a rollback or a reload that are due.
#[inline]
pub(in crate::node) fn advance<E: Environment>(node: &mut Node<E>, now_ns: u64) -> Result<(), Trap> {
    if !node.swapper.has_wait() {
        return Ok(());
    }
    match node.runner.rules.procedure {
        Procedure::Current => attempt::advance(node, now_ns),
        _ => compat::advance(node, now_ns),
    }
}

/// The next time at which [`advance`] must run, even if no event arrives.
#[inline]
pub(in crate::node) fn next_alarm_ns<E: Environment>(node: &Node<E>) -> Option<u64> {
    if !node.swapper.has_wait() {
        return None;
    }
    match node.runner.rules.procedure {
        Procedure::Current => attempt::next_alarm_ns(node),
        _ => compat::next_alarm_ns(node),
    }
}

/// Whether the guest's timers are deferred, so that they start no new calls while a swap waits for the open
/// ones.
#[inline]
pub(in crate::node) fn defers_timers<E: Environment>(node: &mut Node<E>) -> bool {
    if !node.swapper.is_holding() {
        return false;
    }
    match node.runner.rules.procedure {
        Procedure::Current => node.core().gate.withheld.is_some(),
        _ => compat::defers_timers(node),
    }
}

/// Delivers the outcome of a call. If `init` made that call, the outcome is kept for later versions.
pub(in crate::node) fn run_outcome<E: Environment>(
    node: &mut Node<E>,
    call: u64,
    identity: Identity,
    outcome: Result<&str, Failure>,
) -> Result<(), Trap> {
    if node.runner.rules.procedure != Procedure::Current {
        return compat::run_outcome(node, call, identity, outcome);
    }
    let is_kept = node.runner.init_calls.keep(call, identity, &outcome);
    if node.runner.plugin.has_jobs {
        node.runner.replies.get_or_insert_default().keep(identity.digest, &outcome);
    }
    let may_poll = node.swapper.is_holding()
        && node.runner.rules.withholding == Withholding::Polls
        && node.swapper.keep_reply(identity.digest, &outcome);
    let (newest, mark) = (node.core().calls.newest_call(), node.core().outbox.mark());
    node.run(Event::Reply { call, outcome: outcome.map(Into::into) })?;
    if may_poll {
        polls::withhold(node, identity.digest, newest, mark);
    }
    if is_kept {
        let following = newest + 1..=node.core().calls.newest_call();
        node.runner.init_calls.add(following);
    }
    Ok(())
}

/// Starts the recovery from a crash on `event` during a probation. The event's effects must have been undone.
pub(super) fn contain_crash<E: Environment>(
    node: &mut Node<E>,
    now_ns: u64,
    event: Event<'static>,
    attribution: Attribution,
) -> Result<(), Trap> {
    match node.runner.rules.procedure {
        Procedure::Current => recovery::contain(node, now_ns, event, attribution),
        _ => compat::contain_crash(node, now_ns, event),
    }
}

/// Asks the running guest for its state.
pub(super) fn save<E: Environment>(node: &mut Node<E>) -> Result<Transfer, Trap> {
    match node.runner.rules.procedure {
        Procedure::Current => saving::save_with(node, Event::Snapshot, Guest::snapshot),
        _ => compat::save(node),
    }
}

/// Replaces the guest with an instance of `plugin`. The caller must then update the swapper's state.
pub(super) fn hand_over<E: Environment>(
    node: &mut Node<E>,
    plugin: &Plugin,
    initial: InitialState,
    direction: Direction,
    on_loss: OnLoss,
) -> Result<Installation, Refusal> {
    if node.runner.rules.procedure != Procedure::Current {
        return compat::hand_over(node, plugin, initial, direction);
    }
    let (fallbacks, due_changes) = (node.swapper.fallbacks(), &node.swapper.wait().comparison.changes);
    let criteria = Criteria { direction, on_loss, change: node.swapper.change(), fallbacks, due_changes };
    node.runner.replace_guest(plugin, initial, criteria)
}
