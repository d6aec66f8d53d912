//! The invariants of the swap's state between two events. A simulation with swaps checks them after each
//! input that a node survives, and so do this crate's tests.

use super::state::{Contact, Health, MAX_FALLBACKS, Probation, RequestState, Swapper};
use crate::node::core::Gate;
use crate::node::runner::Runner;
use crate::node::{Environment, Node, Phase, Recorder};

/// The error is an invariant that does not hold.
type Checked = Result<(), &'static str>;

fn require(holds: bool, invariant: &'static str) -> Checked {
    if holds { Ok(()) } else { Err(invariant) }
}

/// Returns the first invariant that the node violates. A violation is a bug in the host, whatever the plugin
/// does.
pub fn check_swap_invariants<E: Environment>(node: &mut Node<E>) -> Checked {
    check_wait(&node.swapper)?;
    check_health(node)?;
    check_gate(&node.swapper, &node.runner.core().gate)?;
    check_runner(&mut node.runner)?;
    if node.swapper.has_wait() {
        check_deadline(&node.swapper)?;
    }
    Ok(())
}

fn check_wait(swapper: &Swapper) -> Checked {
    require(swapper.has_wait() == swapper.goal().is_some(), "a wait lasts as long as it has a goal")?;
    if swapper.has_wait() {
        require(swapper.is_holding() || swapper.wait().held.is_empty(), "only a hold delays requests")?;
        require(swapper.wait().inherited.is_empty(), "a new version gets the crashed tasks at once")?;
    }
    Ok(())
}

fn check_deadline(swapper: &Swapper) -> Checked {
    let has_deadline = swapper.wait().schedule.has_deadline();
    if let Health::RollingBack(_) = swapper.health() {
        require(has_deadline, "a node rolls back or is degraded by the deadline")?;
    }
    match swapper.request_state() {
        RequestState::None => {}
        RequestState::Waiting(_) => require(has_deadline, "a request gets an outcome by the deadline")?,
        RequestState::Blocked(request) => {
            require(!has_deadline, "a request is blocked only after the deadline")?;
            require(!request.options.is_single_attempt, "a single attempt ends with its refusal")?;
        }
    }
    Ok(())
}

fn check_health<E: Environment>(Node { swapper, runner, phase, .. }: &Node<E>) -> Checked {
    require(swapper.rejected() != Some(runner.plugin.digest), "a rejected version does not run")?;
    if let Some(Probation { fallbacks, .. }) = swapper.probation() {
        require(runner.is_recording(), "a rollback needs the recording")?;
        require(!matches!(phase, Phase::Waiting(_)), "a probation begins after `init`")?;
        require((1..=MAX_FALLBACKS).contains(&fallbacks.len()), "a probation has a few fallbacks")?;
        for fallback in fallbacks {
            require(!runner.runs(fallback), "a version is not its own fallback")?;
            require(swapper.rejected() != Some(fallback.digest), "a rejected version is not a fallback")?;
        }
    }
    if let Some(recovery) = swapper.recovery() {
        require(recovery.crashes >= recovery.background_crashes.max(1), "each crash is counted")?;
        require(
            recovery.crashes >= recovery.tasks.len() + recovery.deferred.len(),
            "a crash stops one task",
        )?;
    }
    if let Health::Degraded(recovery, degradation) = swapper.health() {
        require(recovery.deferred.is_empty(), "a degraded node fails a request that crashes at once")?;
        require(degradation.tasks_at_refresh <= recovery.tasks.len(), "only a refresh drops tasks")?;
    }
    Ok(())
}

fn check_gate(swapper: &Swapper, gate: &Gate) -> Checked {
    require(swapper.is_holding() || !gate.is_withholding(), "only a hold withholds calls")?;
    require(gate.is_withholding() || gate.deferral().is_none(), "all timers are deferred together")?;
    require(swapper.has_wait() || !gate.has_barrier(), "only a wait delays jobs")?;
    let is_silent = swapper.degradation().is_some_and(|it| it.contact == Contact::Silent);
    let has_silenced = !gate.silenced().is_empty();
    require(is_silent == has_silenced, "a node ignores its peers exactly if it is silent")?;
    if swapper.crashed_tasks().is_empty() {
        require(!gate.is_suppressing(), "only a crashed task suppresses calls")?;
    }
    Ok(())
}

fn check_runner<E: Environment>(runner: &mut Runner<E>) -> Checked {
    let Recorder { core, tape } = runner.guest.host();
    require(core.world.is_none(), "the guest has the real clocks")?;
    require(core.scratch_disk.is_none() && core.staged.is_none(), "the guest has the real disk")?;
    require(runner.recording.is_some() == tape.is_some(), "events are recorded with their imports")?;
    require(core.gate.has_barrier() || !core.calls.has_waiting_jobs(), "a job waits only at a barrier")?;
    require(
        !core.gate.is_withholding() || core.calls.jobs.oldest().is_none(),
        "an open job gets its timers",
    )?;
    let replayed = runner.standby.replica.as_ref().map(|replica| replica.events);
    require(replayed <= runner.recording.as_ref().map(|it| it.events.len()), "the standby is not ahead")?;
    if let Some(recording) = &runner.recording {
        require(recording.events.len() == recording.imports.len(), "each event has its imports")?;
    }
    Ok(())
}
