//! Hands the current state of a version that has crashed to the previous one. The node never continues with a
//! stale state: if a rollback is not safe, it is degraded or ends.

use std::mem::take;

use super::{degraded, probation, remains};
use crate::guest::{Level, Trap};
use crate::node::Environment;
use crate::node::runner::Runner;
use crate::node::swap::crashed::Risk;
use crate::node::swap::drain::hold;
use crate::node::swap::handover::hand_over;
use crate::node::swap::handover::plan::{Baseline, Plan, Purpose, Source, Survey};
use crate::node::swap::obstacle::Obstacle;
use crate::node::swap::outcome::Otherwise;
use crate::node::swap::refusal::Refusal;
use crate::node::swap::schedule::Occasion;
use crate::node::swap::state::Swap;
use crate::node::swap::{reports, saving};
use crate::node::task_names::name_unfinished;

/// The node serves nothing during a replay, so it does not begin one that would take longer than this.
const MAX_REPLAY_NS: u64 = 1_000_000_000;

const UNFINISHED: &str =
    "the task that crashed may hold unsent data, or have made a call that the old version would repeat";

pub(super) fn is_replay_short<E: Environment>(runner: &Runner<E>) -> bool {
    runner.recording.as_ref().is_some_and(|recording| recording.work_ns < MAX_REPLAY_NS)
}

/// Completes the rollback, degrades the node, or returns the obstacle to wait for.
pub fn attempt<E: Environment>(
    swap: &mut Swap,
    runner: &mut Runner<E>,
    now_ns: u64,
    occasion: Occasion,
) -> Result<Option<Obstacle>, Trap> {
    if swap.probation.is_none() {
        return give_up(swap, runner, now_ns, "its recording is full", false);
    }
    // The previous version can finish the crashed tasks, if it repeats the recorded events.
    let may_replay = take(&mut swap.recovery().may_replay) && is_replay_short(runner);
    if may_replay && perform(swap, runner, now_ns, Source::Replay, Survey::default())?.is_none() {
        return Ok(None);
    }
    remains::fail_crashed(swap, runner);
    if Risk::of(swap.crashed_tasks()) == Risk::LostWork {
        return give_up(swap, runner, now_ns, UNFINISHED, false);
    }
    let survey = remains::survey(swap, runner, now_ns, occasion)?;
    let refusal = match survey.obstacle {
        Some(obstacle) if occasion != Occasion::Deadline && !matches!(obstacle, Obstacle::HalfUpdate) => {
            return Ok(Some(obstacle));
        }
        Some(obstacle) => Refusal::Busy(obstacle),
        None => match perform(swap, runner, now_ns, Source::State, survey)? {
            Some(refusal) => refusal,
            None => return Ok(None),
        },
    };
    let (reason, retries) = match refusal {
        Refusal::Busy(half @ Obstacle::HalfUpdate) => (format!("it {half}"), false),
        Refusal::Busy(obstacle) if occasion != Occasion::Deadline => {
            return Ok(Some(hold::note(swap, runner.core(), obstacle)));
        }
        Refusal::Busy(Obstacle::Busy) if !swap.crashed_tasks().is_empty() => {
            ("it declines to save while its work waits".to_owned(), true)
        }
        Refusal::Busy(obstacle) => (
            format!("it {}", obstacle.explain(name_unfinished(&saving::list_work(runner)?).as_deref())),
            true,
        ),
        // The system may let a later attempt succeed, so the state must not be discarded.
        Refusal::CannotCheck(_) => {
            return degraded::begin(swap, runner, now_ns, &refusal.to_string(), true).map(|()| None);
        }
        Refusal::CannotRead(reason) | Refusal::CannotSave(reason) => (reason, false),
        refusal => (format!("the swap back to the previous version failed: {refusal}"), false),
    };
    give_up(swap, runner, now_ns, &reason, retries)
}

/// Rolls back although the instance cannot be rebuilt, if it has handled no event. Otherwise the node ends.
pub(super) fn without_instance<E: Environment>(
    swap: &mut Swap,
    runner: &mut Runner<E>,
    now_ns: u64,
    reason: &str,
) -> Result<(), Trap> {
    let is_untouched =
        baseline(swap, runner).is_some() && runner.recording.as_ref().is_some_and(|it| it.inputs == 0);
    let has_resumed =
        is_untouched && perform(swap, runner, now_ns, Source::Original, Survey::default())?.is_none();
    if has_resumed || discard_state(swap, runner, now_ns, reason)? {
        Ok(())
    } else {
        Err(swap.recovery().failure(reason))
    }
}

fn give_up<E: Environment>(
    swap: &mut Swap,
    runner: &mut Runner<E>,
    now_ns: u64,
    reason: &str,
    retries: bool,
) -> Result<Option<Obstacle>, Trap> {
    if !discard_state(swap, runner, now_ns, reason)? {
        degraded::begin(swap, runner, now_ns, reason, retries)?;
    }
    Ok(None)
}

/// Starts the previous version without the state, if the operator has allowed that. Returns whether it runs.
fn discard_state<E: Environment>(
    swap: &mut Swap,
    runner: &mut Runner<E>,
    now_ns: u64,
    reason: &str,
) -> Result<bool, Trap> {
    let is_allowed = swap.probation.as_ref().is_some_and(|it| it.otherwise == Otherwise::StartCold);
    let has_started =
        is_allowed && perform(swap, runner, now_ns, Source::Fresh, Survey::default())?.is_none();
    if has_started {
        runner.log(Level::Warn, &format!("discarding the plugin's state: {reason}"));
    }
    Ok(has_started)
}

fn baseline<E: Environment>(swap: &Swap, runner: &mut Runner<E>) -> Option<Baseline> {
    swap.probation
        .as_ref()?
        .baseline
        .filter(|_| runner.guest.host().tape.as_ref().is_some_and(|it| !it.has_written))
}

/// Hands over to the previous version, or returns the refusal. That version then gets the events that crashed,
/// and the held requests.
fn perform<E: Environment>(
    swap: &mut Swap,
    runner: &mut Runner<E>,
    now_ns: u64,
    source: Source,
    survey: Survey,
) -> Result<Option<Refusal>, Trap> {
    let (failed, previous) =
        (runner.plugin.clone(), swap.fallbacks().last().expect("it is on probation").clone());
    let baseline = baseline(swap, runner).filter(|_| source == Source::State);
    let plan = Plan { source, purpose: Purpose::Rollback, survey, baseline, ..swap.plan(&previous) };
    let installation = match hand_over(runner, &mut swap.disk, &plan) {
        Ok(installation) => installation,
        Err(stop) => return stop.refusal().map(Some),
    };
    let crashes = swap.roll_back(now_ns, &failed);
    probation::apply_to_guest(swap, runner);
    reports::rollback(swap, runner, crashes.trap.clone(), installation);
    swap.release_held();
    remains::pass_on(swap, runner, crashes);
    Ok(None)
}
