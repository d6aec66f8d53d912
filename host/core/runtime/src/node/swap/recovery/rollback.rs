//! Hands the current state of a version that has crashed to the previous one. The node never continues with a
//! stale state: if a rollback is not safe, it is degraded or ends.

use std::sync::Arc;

use super::crashed::{self, Risk};
use super::{degraded, disk_evidence, probation};
use crate::guest::{Plugin, Saved, Trap};
use crate::node::swap::attempt::Attempt;
use crate::node::swap::handover::{self, restart};
use crate::node::swap::handover::{Direction, InitialState, OnLoss, hash};
use crate::node::swap::outcome::Otherwise;
use crate::node::swap::request::upgrade;
use crate::node::swap::saving::{self, SaveOutcome};
use crate::node::swap::state::Retry;
use crate::node::swap::wait::obstacle::Obstacle;
use crate::node::swap::wait::readiness::{self, Assessment};
use crate::node::swap::wait::schedule::Occasion;
use crate::node::swap::{hooks, recovery, reports};
use crate::node::{Environment, Event, Node};

const UNFINISHED: &str =
    "the task that crashed may hold unsent data, or have made a call that the old version would repeat";

/// The state for a rollback, which must include every completed event.
pub(in crate::node::swap) enum CurrentState {
    Known(Arc<Saved>, Direction),
    /// The version that crashed has not saved its state yet.
    Unsaved,
    /// The state cannot be recovered, for this reason.
    Lost(String),
}

/// Shows that the previous version is running again. Pass it to [`finish`], which updates the swapper's
/// state.
#[must_use]
pub(in crate::node::swap) struct Restored {
    /// The hash of the version that crashed.
    failed: blake3::Hash,
    warning: Option<String>,
}

/// The version to roll back to, or why the node gives up whatever work the guest has.
fn choose_version<V>(risk: Risk, previous: Option<V>) -> Result<V, String> {
    match risk {
        Risk::None => previous.ok_or_else(|| "its recording is full".to_owned()),
        Risk::LostWork => Err(UNFINISHED.to_owned()),
        Risk::HalfUpdate => Err(format!("it {}", Obstacle::HalfUpdate)),
    }
}

/// What a rollback does about an obstacle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Response {
    Wait,
    /// Give up, because the guest counts a crashed task as work.
    ReportCrashedTask,
    /// Give up until the obstacle has ended.
    ReportObstacle,
}

fn choose_response(obstacle: &Obstacle, occasion: Occasion, crashed_tasks: usize) -> Response {
    match (occasion, obstacle, crashed_tasks) {
        (Occasion::Deadline, Obstacle::Busy, 1..) => Response::ReportCrashedTask,
        (Occasion::Deadline, ..) => Response::ReportObstacle,
        _ => Response::Wait,
    }
}

/// Attempts the rollback: completes it, degrades the node, or returns the obstacle to wait for.
pub fn attempt<E: Environment>(node: &mut Node<E>, now_ns: u64, occasion: Occasion) -> Result<Attempt, Trap> {
    let risk = Risk::of(node.swapper.crashed_tasks());
    let previous = match choose_version(risk, node.swapper.previous_version()) {
        Ok(previous) => previous,
        Err(reason) => return give_up(node, now_ns, &reason, Retry::Never),
    };
    let obstacle = match readiness::assess(node, &previous, occasion)? {
        Assessment::Clear(save) => return complete(node, now_ns, save),
        Assessment::Obstructed(obstacle) => obstacle,
    };
    let reason = match choose_response(&obstacle, occasion, node.swapper.crashed_tasks().len()) {
        Response::Wait => return Ok(Attempt::Obstructed(obstacle)),
        Response::ReportCrashedTask => "it declines to save while its work waits".to_owned(),
        Response::ReportObstacle => format!("it {}", obstacle.explain(&saving::list_work(node)?)),
    };
    give_up(node, now_ns, &reason, Retry::WhenIdle)
}

/// Installs the previous version when no work is left to wait for, or degrades the node.
fn complete<E: Environment>(node: &mut Node<E>, now_ns: u64, save: SaveOutcome) -> Result<Attempt, Trap> {
    if !node.swapper.crashed_tasks().is_empty() && recovery::has_half_update(node)? {
        return give_up(node, now_ns, &format!("it {}", Obstacle::HalfUpdate), Retry::Never);
    }
    let state = state_for_previous(node, save);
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
pub fn without_replay<E: Environment>(node: &mut Node<E>, now_ns: u64, reason: String) -> Result<(), Trap> {
    let state = match state_for_previous(node, SaveOutcome::Busy) {
        CurrentState::Unsaved => CurrentState::Lost(reason),
        state => state,
    };
    let restored = install_previous(node, state).map_err(|reason| end_node(node, &reason))?;
    finish(node, now_ns, restored)
}

/// The state for the previous version, given what the version that crashed has saved. If nothing has changed
/// since the swap, it is the state that the previous version saved itself.
pub fn state_for_previous<E: Environment>(node: &mut Node<E>, save: SaveOutcome) -> CurrentState {
    let runner = &mut node.runner;
    let (Some(recording), Some(probation)) = (&runner.recording, node.swapper.probation()) else {
        return CurrentState::Lost("its events were not recorded".to_owned());
    };
    let has_written = runner.guest.host().tape.as_ref().is_none_or(|tape| tape.has_written);
    let baseline = node.history.baseline.as_ref().filter(|_| probation.is_direct && !has_written);
    let is_untouched = recording.inputs == 0;
    let original = baseline.and_then(|baseline| Some((recording.start.clone()?, baseline)));
    match (save, original) {
        (_, Some((original, _))) if is_untouched => CurrentState::Known(original, Direction::Resume),
        _ if !runner.guest.can_migrate() => CurrentState::Lost("it does not export `migrate`".to_owned()),
        (SaveOutcome::Saved(saved), Some((original, loaded)))
            if loaded.hash(runner) == Some(hash(&saved)) =>
        {
            CurrentState::Known(original, Direction::Resume)
        }
        (SaveOutcome::Saved(saved), _) => CurrentState::Known(Arc::new(saved), Direction::Back),
        (SaveOutcome::CannotMigrate(reason), _) => CurrentState::Lost(reason),
        _ => CurrentState::Unsaved,
    }
}

/// Replaces the guest with the previous version, or returns why that cannot take over. With
/// [`Otherwise::StartCold`], it needs no state.
pub fn install_previous<E: Environment>(node: &mut Node<E>, state: CurrentState) -> Result<Restored, String> {
    let previous = node.swapper.previous_version().ok_or("its probation is over")?;
    let (failed, before) = (node.runner.plugin.digest, node.core().outbox.mark());
    let otherwise = node.swapper.probation().map(|probation| probation.otherwise);
    if matches!(state, CurrentState::Known(..)) || otherwise == Some(Otherwise::StartCold) {
        disk_evidence::check(node, &previous)?;
    }
    let installed = match state {
        CurrentState::Known(saved, direction) => {
            handover::hand_over(node, &previous, InitialState::Saved(saved), direction, OnLoss::Refuse)
                .map_err(|it| format!("the swap back to the previous version failed: {}", it.reason))
        }
        CurrentState::Unsaved => Err("it is busy".to_owned()),
        CurrentState::Lost(reason) => Err(reason),
    };
    let installation = match (installed, otherwise) {
        (Err(reason), Some(Otherwise::StartCold)) => {
            upgrade::start_cold(node, &previous, &reason).map_err(|refusal| refusal.reason)?
        }
        (installed, _) => installed?,
    };
    node.delay_since(before);
    Ok(Restored { failed, warning: installation.warning.or(installation.remark) })
}

/// Tries to install the previous version by replaying the recording in it, so that it can finish the crashed
/// tasks.
pub fn install_by_replay<E: Environment>(node: &mut Node<E>) -> Result<Option<Restored>, Trap> {
    let Some(previous) = node.swapper.previous_version() else { return Ok(None) };
    let Some(replayed) = recovery::replay_in(node, &previous)? else { return Ok(None) };
    if !can_have_disk(node, &previous) {
        return Ok(None);
    }
    let failed =
        handover::continue_with(&mut node.runner, &mut node.history, &previous, replayed.replica).digest;
    Ok(Some(Restored { failed, warning: None }))
}

/// Whether the disk allows a rollback to `previous`.
pub fn can_have_disk<E: Environment>(node: &mut Node<E>, previous: &Plugin) -> bool {
    disk_evidence::check(node, previous).is_ok()
        && restart::check_rollback(&mut node.runner, &mut node.history, previous).is_ok()
}

/// Completes a rollback: the previous version gets the events that crashed, and then the held requests.
pub fn finish<E: Environment>(node: &mut Node<E>, now_ns: u64, restored: Restored) -> Result<(), Trap> {
    let events = end_recovery(node, now_ns, restored);
    node.swapper.restart_wait(now_ns);
    let held = node.swapper.release_held();
    if let Err(trap) = events.into_iter().try_for_each(|event| hooks::deliver(node, event)) {
        node.fail_queued(held.iter(), &trap.reason);
        return Err(trap);
    }
    node.deliver_queued(&held)
}

/// Records the rollback in the swapper, and reports it. Returns the events to deliver to the previous
/// version.
pub fn end_recovery<E: Environment>(
    node: &mut Node<E>,
    now_ns: u64,
    restored: Restored,
) -> Vec<Event<'static>> {
    let had_probation = node.swapper.probation().is_some();
    let recovery = node.swapper.roll_back(node.runner.core().now_ns, restored.failed);
    node.swapper.reset_waiting_time(now_ns);
    if had_probation {
        probation::apply_to_guest(node);
    }
    reports::rollback(node, recovery.trap, restored.warning);
    crashed::pass_on(&mut node.runner, recovery.tasks).into_iter().chain(recovery.deferred).collect()
}

/// Ends the node with the first crash, and the reason why it can neither roll back nor keep serving.
pub fn end_node<E: Environment>(node: &mut Node<E>, reason: &str) -> Trap {
    let (trap, mark) = (node.swapper.recovery_mut().failure(reason), node.core().begin_event());
    node.die(mark, trap)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::swap::wait::obstacle::examples::CALLS;

    #[test]
    fn a_rollback_needs_a_fallback_and_tasks_that_are_safe_to_drop() {
        for (risk, previous, expected) in [
            (Risk::None, Some('A'), Ok('A')),
            (Risk::None, None, Err("its recording is full".to_owned())),
            (Risk::LostWork, Some('A'), Err(UNFINISHED.to_owned())),
            (Risk::HalfUpdate, None, Err(format!("it {}", Obstacle::HalfUpdate))),
        ] {
            assert_eq!(choose_version(risk, previous), expected, "{risk:?}");
        }
    }

    #[test]
    fn a_rollback_waits_until_the_deadline() {
        for (obstacle, occasion, crashed_tasks, expected) in [
            (Obstacle::Busy, Occasion::EndOfHold, 1, Response::Wait),
            (Obstacle::Busy, Occasion::Deadline, 1, Response::ReportCrashedTask),
            (Obstacle::Busy, Occasion::Deadline, 0, Response::ReportObstacle),
            (CALLS, Occasion::Deadline, 1, Response::ReportObstacle),
        ] {
            assert_eq!(choose_response(&obstacle, occasion, crashed_tasks), expected, "{obstacle}");
        }
    }
}
