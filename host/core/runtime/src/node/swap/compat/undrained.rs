//! The swaps of models 1 and 2, with which stored schedules replay.
//!
//! They hold back the requests of peers too, do not wait for open calls, and are not tried again. A crash
//! ends the node unless it rolls back, and a difference that both versions show is only a warning.

use glomers_protocol::ErrorCode;

use super::recovery;
use crate::guest::Trap;
use crate::node::swap::attempt::Next;
use crate::node::swap::recovery::rollback::{self, CurrentState};
use crate::node::swap::request::upgrade;
use crate::node::swap::saving::SaveOutcome;
use crate::node::swap::wait::readiness;
use crate::node::swap::{hooks, reports};
use crate::node::{Environment, Event, Node, calls};

/// How long a swap or a rollback waits for a busy guest.
pub(super) const MAX_WAIT_NS: u64 = 5_000_000_000;

/// How often a busy version may crash while its work in flight ends. Each crash costs a replay.
const MAX_CRASHES: usize = 32;

fn still_busy(plugin: &str) -> String {
    format!("{plugin} was still busy after {} s", MAX_WAIT_NS / 1_000_000_000)
}

/// Attempts the pending rollback or swap. Returns [`Next::Later`] if the guest is busy.
pub(super) fn advance_swap<E: Environment>(node: &mut Node<E>, now_ns: u64) -> Result<Next, Trap> {
    if !node.swapper.has_wait() {
        return Ok(Next::Later);
    }
    let waited_ns = now_ns.saturating_sub(node.swapper.wait().began_ns);
    if node.swapper.recovery().is_some() {
        return advance_rollback(node, now_ns, waited_ns);
    }
    if let Some(request) = node.swapper.request().cloned() {
        let installed = match readiness::ignoring_work(node, &request.plugin)? {
            SaveOutcome::Busy if waited_ns < MAX_WAIT_NS => return Ok(Next::Later),
            SaveOutcome::Busy => Err(still_busy("the running plugin")),
            save => upgrade::install(node, &request, save).map_err(|refusal| refusal.reason),
        };
        node.swapper.end_request();
        match installed {
            Ok(installation) => reports::swap(node, now_ns, installation),
            Err(reason) => node.refuse_swap(reason),
        }
    }
    let held = node.swapper.release_held();
    node.deliver_queued(&held).map(|()| Next::Now)
}

/// Starts a rollback after a crash on `event`. The caller has undone the event's effects.
pub(super) fn begin_rollback<E: Environment>(
    node: &mut Node<E>,
    now_ns: u64,
    event: Event<'static>,
) -> Result<(), Trap> {
    node.swapper.old_mut().needs_replay = true;
    node.swapper.recovery_mut().defer(event);
    if node.crash_count() > MAX_CRASHES {
        return Err(rollback::end_node(node, &format!("it crashed {MAX_CRASHES} more times")));
    }
    advance_rollback(node, now_ns, 0).map(drop)
}

/// Attempts the rollback. Returns [`Next::Later`] if the version that crashed is still busy.
fn advance_rollback<E: Environment>(node: &mut Node<E>, now_ns: u64, waited_ns: u64) -> Result<Next, Trap> {
    if node.swapper.previous_version().is_none() {
        return Err(rollback::end_node(node, "its probation ended while it was busy"));
    }
    let state = match recovery::current_state(node)? {
        CurrentState::Unsaved if waited_ns < MAX_WAIT_NS => return fail_deferred_call(node),
        CurrentState::Unsaved => CurrentState::Lost(still_busy("it")),
        state => state,
    };
    let restored =
        rollback::install_previous(node, state).map_err(|reason| rollback::end_node(node, &reason))?;
    let deferred = rollback::end_recovery(node, now_ns, restored);
    deferred.into_iter().try_for_each(|event| hooks::deliver(node, event)).map(|()| Next::Now)
}

/// Delivers a timeout in place of the reply on which the guest crashed, because the guest may stay busy until
/// that call ends. A timeout does not claim that the call had no effect.
fn fail_deferred_call<E: Environment>(node: &mut Node<E>) -> Result<Next, Trap> {
    let deferred = &mut node.swapper.recovery_mut().deferred;
    let is_answered = |event: &mut Event<'_>| matches!(event, Event::Reply { outcome: Ok(_), .. });
    let Some(Event::Reply { call, .. }) = deferred.pop_if(is_answered) else { return Ok(Next::Later) };
    let failure = calls::failure(ErrorCode::TIMEOUT, "the plugin crashed on the reply to this call");
    hooks::deliver(node, Event::Reply { call, outcome: Err(failure) }).map(|()| Next::Now)
}
