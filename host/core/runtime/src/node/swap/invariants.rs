//! The invariants of the swap's state between two inputs. A simulation with swaps checks them after each
//! input that a node survives, and so do this crate's tests.

use super::state::{MAX_FALLBACKS, Swap};
use crate::node::runner::Runner;
use crate::node::{Environment, Recorder};

/// The error is an invariant that does not hold.
type Checked = Result<(), &'static str>;

fn require(holds: bool, invariant: &'static str) -> Checked {
    if holds { Ok(()) } else { Err(invariant) }
}

pub fn check<E: Environment>(swap: &Swap, runner: &mut Runner<E>) -> Checked {
    require(swap.queue.is_empty() && swap.trapped.is_none(), "the loop leaves nothing behind")?;
    require(swap.wait.is_some() == swap.goal().is_some(), "a wait lasts as long as it has a goal")?;
    if let Some(wait) = &swap.wait {
        let has_deadline = wait.schedule.has_deadline();
        require(swap.is_holding() || wait.held.is_empty(), "only a hold delays requests")?;
        require(has_deadline || !swap.is_rolling_back(), "a node rolls back or is degraded by the deadline")?;
        let is_waiting = swap.pending.as_ref().map(|it| !it.is_blocked).filter(|_| !swap.is_rehearsing());
        require(is_waiting.is_none_or(|it| it == has_deadline), "a request gets an outcome at the deadline")?;
    }
    check_health(swap, runner)?;
    check_runner(swap, runner)
}

fn check_health<E: Environment>(swap: &Swap, runner: &Runner<E>) -> Checked {
    require(swap.rejected != Some(runner.plugin.digest), "a rejected version does not run")?;
    if swap.probation.is_some() {
        require(
            runner.is_recording() && runner.has_started,
            "a rollback needs a recording of the running node",
        )?;
        require((1..=MAX_FALLBACKS).contains(&swap.fallbacks().len()), "a probation has a few fallbacks")?;
    }
    for fallback in swap.fallbacks() {
        require(!runner.runs(fallback), "a version is not its own fallback")?;
        require(swap.rejected != Some(fallback.digest), "a rejected version is not a fallback")?;
    }
    let Some(recovery) = &swap.recovery else { return Ok(()) };
    require(recovery.crashes >= recovery.tasks.len() + recovery.deferred.len(), "a crash stops one task")?;
    require(
        swap.is_rolling_back() || recovery.deferred.is_empty(),
        "a degraded node fails a request that crashes",
    )
}

fn check_runner<E: Environment>(swap: &Swap, runner: &mut Runner<E>) -> Checked {
    let Recorder { core, tape } = runner.guest.host();
    let (gate, is_silent) = (&core.gate, swap.degradation().is_some_and(|it| it.is_silent));
    require(swap.is_holding() || !gate.is_withholding(), "only a hold withholds calls")?;
    require(gate.is_withholding() || !gate.defers_own_timers, "all timers are deferred together")?;
    require(swap.wait.is_some() || !gate.has_barrier(), "only a wait delays jobs")?;
    require(is_silent != gate.silenced().is_empty(), "a node ignores its peers exactly if it is silent")?;
    require(
        !gate.is_suppressing() || !swap.crashed_tasks().is_empty(),
        "only a crashed task suppresses calls",
    )?;
    require(gate.has_barrier() || !core.calls.has_waiting_jobs(), "a job waits only at a barrier")?;
    require(!gate.is_withholding() || core.calls.jobs.oldest().is_none(), "an open job gets its timers")?;
    require(core.world.is_none(), "the guest has the real clocks")?;
    require(core.scratch_disk.is_none() && core.staged.is_none(), "the guest has the real disk")?;
    require(runner.recording.is_some() == tape.is_some(), "events are recorded with their imports")?;
    let replayed = runner.standby.replica.as_ref().map(|replica| replica.events);
    require(replayed <= runner.recording.as_ref().map(|it| it.events.len()), "the standby is not ahead")
}
