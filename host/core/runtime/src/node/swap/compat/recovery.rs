//! Keeps a node serving after a crash during probation.
//!
//! The node takes back the event that crashed, and rebuilds the instance from its recording. When that
//! instance is idle, it hands its state to the previous version, which also gets the request that crashed. If
//! that is not safe, the node is degraded: the rebuilt instance keeps serving, each request that crashes it
//! fails, and a corrected file can take over its state.

use std::sync::Arc;

use glomers_protocol::ErrorCode;

use super::schedule::{HoldSchedule, Occasion};
use super::unfinished::Obstacle;
use super::{attempt, unfinished};
use crate::guest::Trap;
use crate::node::calls::{CallKind, Wakeup};
use crate::node::swap::handover::{Direction, InitialState, OnLoss};
use crate::node::swap::recovery::rollback::CurrentState;
use crate::node::swap::recovery::{degraded, rollback};
use crate::node::swap::saving::SaveOutcome;
use crate::node::swap::state::Retry;
use crate::node::swap::{dispatch, hooks};
use crate::node::{Environment, Event, Node};

/// The delay before redelivering a timer or a call's outcome on which the guest crashed. It doubles with each
/// crash, up to 64 times this value.
const BACKOFF_NS: u64 = 1_000_000_000;

/// Swaps a degraded node's version for itself at an idle moment. Otherwise each further crash would replay
/// more events, and the one after the recording is full would end the node.
pub(super) fn restart_recording<E: Environment>(node: &mut Node<E>) -> Result<(), Trap> {
    let (Some(size), Some(degradation)) = (node.runner.recording_size(), node.swapper.degradation()) else {
        return Ok(());
    };
    if size <= degradation.size_at_refresh || node.core().calls.has_calls() || node.swapper.is_holding() {
        return Ok(());
    }
    node.swapper.degradation_mut().size_at_refresh = size;
    let SaveOutcome::Saved(saved) = dispatch::save(node)? else { return Ok(()) };
    let running = node.runner.plugin.clone();
    if unfinished::obstacle_after_save(node, &running, &saved)?.is_none()
        && dispatch::hand_over(
            node,
            &running,
            InitialState::Saved(Arc::new(saved)),
            Direction::Forward,
            OnLoss::Refuse,
        )
        .is_ok()
    {
        // The new recording starts from a state that this version saved, so a rollback cannot treat it as the
        // previous version's own.
        node.history.baseline = None;
        node.swapper.degradation_mut().size_at_refresh = 0;
    }
    Ok(())
}

/// Rebuilds the instance after a crash on `event`, and attempts the rollback. The caller has undone the event
/// and recorded the crash.
pub(super) fn contain<E: Environment>(
    node: &mut Node<E>,
    now_ns: u64,
    event: Event<'static>,
) -> Result<(), Trap> {
    let mut is_stuck = false;
    match event.wakeup().and_then(|wakeup| node.runner.omit_handler(wakeup)) {
        Some(message) => node.swapper.recovery_mut().defer(message),
        None => {
            is_stuck = redeliver_later(node, now_ns, event);
            if let Err(reason) = node.runner.replay() {
                return rollback::without_replay(node, now_ns, reason);
            }
        }
    }
    let is_degraded = node.swapper.degradation().is_some();
    if is_degraded && node.swapper.request().is_some() {
        settle_deferred(node, now_ns);
        return Ok(());
    }
    if node.crash_count() == 1 || is_degraded {
        node.swapper.restart_wait(now_ns);
    }
    // Skip the wait. A degraded node has already waited once, and a guest that needs the crashing event again
    // cannot become idle.
    if is_degraded || is_stuck {
        node.swapper.old_mut().schedule.wait_only_until(now_ns, now_ns);
    }
    hooks::advance(node, now_ns)
}

/// Reschedules the event that crashed, for which the rebuilt instance still waits. A reply becomes a timeout,
/// as if the network had lost it. Returns true for a timeout or a sync, which has no substitute and must be
/// repeated after a delay.
fn redeliver_later<E: Environment>(node: &mut Node<E>, now_ns: u64, event: Event<'static>) -> bool {
    let later_ns = after_backoff_ns(node, now_ns);
    let (call, kind, at_ns) = match event {
        Event::Reply { call, outcome: Err(failure) } if failure.code == ErrorCode::TIMEOUT.0 => {
            (call, CallKind::Message, later_ns)
        }
        Event::Reply { call, .. } => (call, CallKind::Message, now_ns),
        Event::Synced(call) => (call, CallKind::Sync, later_ns),
        other => {
            node.swapper.recovery_mut().defer(other);
            return false;
        }
    };
    node.core().calls.reopen(call, kind, at_ns);
    at_ns > now_ns
}

/// Recovers the state for the previous version. An error ends the node.
pub(super) fn current_state<E: Environment>(node: &mut Node<E>) -> Result<CurrentState, Trap> {
    let known = rollback::state_for_previous(node, SaveOutcome::Busy);
    if !matches!(known, CurrentState::Unsaved) {
        return Ok(known);
    }
    if std::mem::take(&mut node.swapper.old_mut().needs_replay)
        && let Err(reason) = node.runner.replay()
    {
        return Ok(CurrentState::Lost(reason));
    }
    dispatch::save(node).map(|save| rollback::state_for_previous(node, save))
}

fn after_backoff_ns<E: Environment>(node: &mut Node<E>, now_ns: u64) -> u64 {
    now_ns.saturating_add(BACKOFF_NS << node.crash_count().saturating_sub(1).min(6))
}

/// Attempts the rollback. Returns the obstacle, or `None` if the node has rolled back or is degraded.
pub(super) fn attempt_rollback<E: Environment>(
    node: &mut Node<E>,
    now_ns: u64,
    occasion: Occasion,
) -> Result<Option<Obstacle>, Trap> {
    let Some(previous) = node.swapper.previous_version() else {
        return give_up_rollback(node, now_ns, "its recording is full", Retry::Never).map(|()| None);
    };
    if let Some(obstacle) = unfinished::obstacle_before_save(node, occasion)? {
        return Ok(Some(obstacle));
    }
    let state = current_state(node)?;
    if matches!(state, CurrentState::Unsaved) {
        let calls = &node.runner.core().calls;
        if calls.has_calls() || calls.has_timers() || !waits_for_deferred_timer(node) {
            return Ok(Some(unfinished::calls_obstacle(node).unwrap_or(Obstacle::Busy)));
        }
        let reason = "one of its handlers waits for the timer on which it crashed";
        return give_up_rollback(node, now_ns, reason, Retry::WhenIdle).map(|()| None);
    }
    if let CurrentState::Known(saved, _) = &state
        && let Some(obstacle) = unfinished::obstacle_after_save(node, &previous, saved)?
    {
        // The guest's retry may depend on the timer on which it crashed. That timer fires again only on a
        // degraded node, so give up now.
        if matches!(obstacle, Obstacle::Retry(_)) && waits_for_deferred_timer(node) {
            return give_up_rollback(node, now_ns, &format!("it {obstacle}"), Retry::WhenIdle).map(|()| None);
        }
        return Ok(Some(obstacle));
    }
    match rollback::install_previous(node, state) {
        Ok(restored) => rollback::finish(node, now_ns, restored)?,
        Err(reason) => give_up_rollback(node, now_ns, &reason, Retry::Never)?,
    }
    Ok(None)
}

pub(super) fn waits_for_deferred_timer<E: Environment>(node: &mut Node<E>) -> bool {
    node.swapper
        .recovery()
        .is_some_and(|recovery| recovery.deferred.iter().any(|it| matches!(it, Event::Timer(_))))
}

/// Gives up the rollback and degrades the node, unless the previous version may start without the state.
pub(super) fn give_up_rollback<E: Environment>(
    node: &mut Node<E>,
    now_ns: u64,
    reason: &str,
    retry: Retry,
) -> Result<(), Trap> {
    if let Ok(restored) = rollback::install_previous(node, CurrentState::Lost(reason.to_owned())) {
        return rollback::finish(node, now_ns, restored);
    }
    settle_deferred(node, now_ns);
    degraded::declare(node, reason, retry);
    let has_request = node.swapper.request().is_some();
    attempt::end_hold(
        node,
        if has_request { HoldSchedule::holding(now_ns) } else { HoldSchedule::retrying(now_ns) },
    )
}

/// Fails the requests on which the guest crashed, and reschedules the timers on which it crashed.
fn settle_deferred<E: Environment>(node: &mut Node<E>, now_ns: u64) {
    let later_ns = after_backoff_ns(node, now_ns);
    for event in std::mem::take(&mut node.swapper.recovery_mut().deferred) {
        if let Some(Wakeup::Timer(timer)) = event.wakeup() {
            node.core().calls.put_timer(timer, later_ns);
            node.swapper.old_mut().backoffs.postpone(now_ns, later_ns);
        } else if let Event::Message { request: Some(request), .. } = event {
            node.core().fail_request(request, ErrorCode::CRASH, "the plugin crashed on this request");
        }
    }
}
