//! Hands the current state of a version that has crashed to the previous one. The node never continues with a
//! stale state: if a rollback is not safe, it is degraded or ends.

use std::sync::Arc;

use super::super::Node;
use super::super::environment::Environment;
use super::super::event::Event;
use super::attempt::Attempt;
use super::crashed::Risk;
use super::drain::Occasion;
use super::handover::{Direction, InitialState, OnLoss, hash};
use super::obstacle::Obstacle;
use super::outcome::Otherwise;
use super::readiness::Assessment;
use super::saving::Readiness;
use super::state::Retry;
use super::{degraded, dispatch, probation, readiness, recovery, reports, saving, upgrade};
use crate::guest::{Saved, Trap};

const UNFINISHED: &str =
    "the task that crashed may hold unsent data, or have made a call that the old version would repeat";

/// The state for a rollback, which must include every completed event.
pub(super) enum CurrentState {
    Known(Arc<Saved>, Direction),
    /// The version that crashed has not saved its state yet.
    Unsaved,
    /// The state cannot be recovered, for this reason.
    Lost(String),
}

/// Shows that the previous version is running again. Pass it to [`finish`], which updates the swapper's
/// state.
#[must_use]
pub(super) struct Restored {
    /// The hash of the version that crashed.
    failed: blake3::Hash,
    warning: Option<String>,
}

/// Attempts the rollback: completes it, degrades the node, or returns the obstacle to wait for.
pub(super) fn attempt<E: Environment>(
    node: &mut Node<E>,
    now_ns: u64,
    occasion: Occasion,
) -> Result<Attempt, Trap> {
    let half_update = || format!("it {}", Obstacle::HalfUpdate);
    let previous = match (Risk::of(node.swapper.crashed_tasks()), node.swapper.previous_version()) {
        (Risk::None, Some(previous)) => previous,
        (Risk::None, None) => return give_up(node, now_ns, "its recording is full", Retry::Never),
        (Risk::LostWork, _) => return give_up(node, now_ns, UNFINISHED, Retry::Never),
        (Risk::HalfUpdate, _) => return give_up(node, now_ns, &half_update(), Retry::Never),
    };
    let has_tasks = !node.swapper.crashed_tasks().is_empty();
    let readiness = match readiness::assess(node, &previous, occasion)? {
        Assessment::Clear(readiness) => readiness,
        Assessment::Obstructed(obstacle) if occasion < Occasion::Deadline => {
            return Ok(Attempt::Obstructed(obstacle));
        }
        Assessment::Obstructed(Obstacle::Busy) if has_tasks => {
            return give_up(node, now_ns, "it declines to save while its work waits", Retry::WhenIdle);
        }
        Assessment::Obstructed(obstacle) => {
            let reason = format!("it {}", obstacle.explain(&saving::list_work(node)?));
            return give_up(node, now_ns, &reason, Retry::WhenIdle);
        }
    };
    if has_tasks && recovery::has_half_update(node)? {
        return give_up(node, now_ns, &half_update(), Retry::Never);
    }
    let state = state_for_previous(node, readiness);
    match install_previous(node, state) {
        Ok(restored) => finish(node, now_ns, restored).map(|()| Attempt::Ended),
        Err(reason) => give_up(node, now_ns, &reason, Retry::Never),
    }
}

/// Degrades the node, unless the previous version may start without the state.
fn give_up<E: Environment>(
    node: &mut Node<E>,
    now_ns: u64,
    reason: &str,
    retry: Retry,
) -> Result<Attempt, Trap> {
    match install_previous(node, CurrentState::Lost(reason.to_owned())) {
        Ok(restored) => finish(node, now_ns, restored)?,
        Err(_) => degraded::begin(node, now_ns, reason, retry)?,
    }
    Ok(Attempt::Ended)
}

/// After a replay has failed for this reason, rolls back if the state at the swap is still current.
/// Otherwise the node ends.
pub(super) fn without_replay<E: Environment>(
    node: &mut Node<E>,
    now_ns: u64,
    reason: String,
) -> Result<(), Trap> {
    let state = match state_for_previous(node, Readiness::Busy) {
        CurrentState::Unsaved => CurrentState::Lost(reason),
        state => state,
    };
    let restored = install_previous(node, state).map_err(|reason| end_node(node, &reason))?;
    finish(node, now_ns, restored)
}

/// The state for the previous version, given what the version that crashed has saved. If nothing has changed
/// since the swap, it is the state that the previous version saved itself.
pub(super) fn state_for_previous<E: Environment>(node: &mut Node<E>, readiness: Readiness) -> CurrentState {
    let runner = &mut node.runner;
    let (Some(recording), Some(probation)) = (&runner.recording, node.swapper.probation()) else {
        return CurrentState::Lost("its events were not recorded".to_owned());
    };
    let has_written = runner.guest.host().tape.as_ref().is_none_or(|tape| tape.has_written);
    let baseline = runner.baseline.as_ref().filter(|_| probation.is_direct && !has_written);
    let original = baseline.and_then(|baseline| Some((recording.start.clone()?, baseline.hash)));
    match (readiness, original) {
        (_, Some((original, _))) if recording.inputs == 0 => CurrentState::Known(original, Direction::Resume),
        _ if !runner.guest.can_migrate() => CurrentState::Lost("it does not export `migrate`".to_owned()),
        (Readiness::Saved(saved), Some((original, loaded))) if loaded == Some(hash(&saved)) => {
            CurrentState::Known(original, Direction::Resume)
        }
        (Readiness::Saved(saved), _) => CurrentState::Known(Arc::new(saved), Direction::Back),
        (Readiness::CannotMigrate(reason), _) => CurrentState::Lost(reason),
        _ => CurrentState::Unsaved,
    }
}

/// Replaces the guest with the previous version, or returns why that cannot take over. With
/// [`Otherwise::StartCold`], it needs no state.
pub(super) fn install_previous<E: Environment>(
    node: &mut Node<E>,
    state: CurrentState,
) -> Result<Restored, String> {
    let previous = node.swapper.previous_version().ok_or("its probation is over")?;
    let (failed, before) = (node.runner.plugin.digest, node.core().outbox.mark());
    let installed = match state {
        CurrentState::Known(saved, direction) => {
            dispatch::hand_over(node, &previous, InitialState::Saved(saved), direction, OnLoss::Refuse)
                .map_err(|it| format!("the swap back to the previous version failed: {}", it.reason))
        }
        CurrentState::Unsaved => Err("it is busy".to_owned()),
        CurrentState::Lost(reason) => Err(reason),
    };
    let installation = match (installed, node.swapper.probation().map(|probation| probation.otherwise)) {
        (Err(reason), Some(Otherwise::StartCold)) => {
            upgrade::start_cold(node, &previous, &reason).map_err(|refusal| refusal.reason)?
        }
        (installed, _) => installed?,
    };
    node.hold_since(before);
    Ok(Restored { failed, warning: installation.warning.or(installation.remark) })
}

/// Tries to install the previous version by replaying the recording in it, so that it can finish the crashed
/// tasks.
pub(super) fn install_by_replay<E: Environment>(node: &mut Node<E>) -> Result<Option<Restored>, Trap> {
    let Some(previous) = node.swapper.previous_version() else { return Ok(None) };
    let Some(replayed) = recovery::replay_in(node, &previous)? else { return Ok(None) };
    let failed = node.runner.continue_with(&previous, replayed.replica).digest;
    Ok(Some(Restored { failed, warning: None }))
}

/// Completes a rollback: the previous version gets the events that crashed, and then the held requests.
pub(super) fn finish<E: Environment>(
    node: &mut Node<E>,
    now_ns: u64,
    restored: Restored,
) -> Result<(), Trap> {
    let events = end_recovery(node, now_ns, restored);
    node.swapper.restart_wait(now_ns);
    let held = node.swapper.release_held();
    if let Err(trap) = events.into_iter().try_for_each(|event| node.run(event)) {
        node.fail_queued(held.iter(), &trap.reason);
        return Err(trap);
    }
    node.deliver(&held)
}

/// Records the rollback in the swapper, and reports it. Returns the events to deliver to the previous
/// version.
pub(super) fn end_recovery<E: Environment>(
    node: &mut Node<E>,
    now_ns: u64,
    restored: Restored,
) -> Vec<Event<'static>> {
    let had_probation = node.swapper.probation().is_some();
    let recovery = node.swapper.roll_back(node.runner.core().now_ns, restored.failed);
    node.swapper.wait_mut().began_ns = now_ns;
    if had_probation {
        probation::apply_to_guest(node);
    }
    reports::rollback(node, recovery.trap, recovery.cause, restored.warning);
    node.runner.pass_on(recovery.tasks).into_iter().chain(recovery.deferred).collect()
}

/// Ends the node with the first crash, and the reason why it can neither roll back nor keep serving.
pub(super) fn end_node<E: Environment>(node: &mut Node<E>, reason: &str) -> Trap {
    let (trap, mark) = (node.swapper.recovery_mut().failure(reason), node.core().begin_event());
    node.die(mark, trap)
}
