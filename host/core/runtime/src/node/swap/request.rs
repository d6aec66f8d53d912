//! Attempts and ends a requested swap.

use std::mem::replace;

use super::crashed::Risk;
use super::drain::hold;
use super::handover::hand_over;
use super::handover::plan::{Accepts, Plan, Purpose, Source};
use super::obstacle::Obstacle;
use super::outcome::Otherwise;
use super::recovery::{probation, remains};
use super::refusal::{Loss, Refusal};
use super::rehearsal::Outcome;
use super::schedule::Occasion;
use super::state::{Pending, Rehearsal, Swap};
use super::{rehearsal, reports, saving};
use crate::guest::{Level, Trap};
use crate::node::Environment;
use crate::node::runner::Runner;

/// Completes the requested swap, refuses it, begins its rehearsal, or returns the obstacle to wait for.
pub fn attempt<E: Environment>(
    swap: &mut Swap,
    runner: &mut Runner<E>,
    now_ns: u64,
    occasion: Occasion,
) -> Result<Option<Obstacle>, Trap> {
    let Pending { plugin, options, otherwise, is_blocked, .. } = swap.request();
    let (plugin, options, may_discard, is_blocked) =
        (plugin.clone(), *options, *otherwise == Otherwise::StartCold, *is_blocked);
    let (is_other, has_crashed_tasks) = (!runner.runs(&plugin), !swap.crashed_tasks().is_empty());
    let mut plan = swap.plan(&plugin);
    plan.purpose = if options.is_check { Purpose::DryRun } else { Purpose::Swap };
    // The crash may have come from the data that an editor now replaces.
    if swap.rejected == Some(plugin.digest) && swap.request().editor.is_none() {
        return Ok(conclude(swap, runner, now_ns, Err(Refusal::WasRolledBack)));
    }
    if !is_other && !options.is_forced && Risk::of(swap.crashed_tasks()) > Risk::None {
        return Ok(conclude(swap, runner, now_ns, Err(Refusal::HasCrashed)));
    }
    // A corrected version can finish the crashed tasks, if it repeats the recorded events.
    if is_other
        && has_crashed_tasks
        && swap.request().editor.is_none()
        && !replace(&mut swap.request().was_replayed, true)
    {
        plan.source = Source::Replay;
        if let Ok(installation) = perform(swap, runner, &plan)? {
            return Ok(conclude(swap, runner, now_ns, Ok(installation)));
        }
    }
    plan.source = if runner.has_started { Source::State } else { Source::Nothing };
    (plan.editor, plan.accepts) = (swap.request().editor.clone(), swap.request().accepts.clone());
    if is_other && has_crashed_tasks && matches!(plan.accepts, Accepts::Nothing) {
        plan.accepts = Accepts::CrashedTasks;
    }
    // Waiting preserves nothing if no state can pass to the new version.
    if runner.has_started && runner.plugin.can_migrate() && plugin.can_migrate() {
        plan.survey = remains::survey(swap, runner, now_ns, occasion)?;
        plan.finding = swap.wait().finding.clone();
    }
    plan.is_overdue = match &plan.survey.obstacle {
        _ if occasion == Occasion::Deadline => true,
        // An update that was cut stays so, but a forced swap first lets the other work finish.
        Some(Obstacle::HalfUpdate) => true,
        Some(obstacle) if is_blocked && plan.accepts.obstacle(obstacle) => true,
        Some(_) if may_discard && occasion > Occasion::Event && cannot_save(runner)? => true,
        Some(_) => return Ok(plan.survey.obstacle),
        None => false,
    };
    // An open call is transient, so the lost work that was last found explains a refusal better.
    if let (Some(Obstacle::Calls(_)), Some(finding)) = (&plan.survey.obstacle, &plan.finding) {
        plan.survey.obstacle = Some(Obstacle::Lost(finding.clone()));
    }
    if plan.is_overdue {
        runner.core().send_withheld();
    }
    let is_ordinary = plan.source == Source::State && !options.is_forced && swap.recovery.is_none();
    match swap.request().rehearsal {
        Rehearsal::Due if is_ordinary && runner.can_fork() => {
            let outcome = rehearsal::begin(swap, runner, now_ns, plan, occasion);
            return Ok(outcome.and_then(|outcome| conclude(swap, runner, now_ns, outcome)));
        }
        Rehearsal::Passed => plan.is_rehearsed = true,
        _ => {}
    }
    let outcome = match perform(swap, runner, &plan)? {
        Err(refusal) if may_discard && refusal.is_of_state() => {
            let fresh = perform(swap, runner, &Plan { source: Source::Fresh, ..Plan::new(&plugin) })?;
            fresh.inspect(|_| runner.log(Level::Warn, &format!("discarding the plugin's state: {refusal}")))
        }
        outcome => outcome,
    };
    match outcome {
        Err(Refusal::Busy(obstacle)) if !plan.is_overdue => {
            Ok(Some(hold::note(swap, runner.core(), obstacle)))
        }
        outcome => Ok(conclude(swap, runner, now_ns, outcome)),
    }
}

/// Continues the request if its rehearsal has ended. Returns false while that still runs.
pub fn poll_rehearsal<E: Environment>(swap: &mut Swap, runner: &mut Runner<E>, now_ns: u64) -> bool {
    if let Some(outcome) = rehearsal::poll(swap, runner, now_ns) {
        // The node has served until now, so a check has no pause to report.
        runner.paused_ns = u64::MAX;
        conclude(swap, runner, now_ns, outcome);
    }
    !swap.is_rehearsing()
}

/// Gives up a request during its rehearsal, in which the node holds no requests.
pub fn refuse_for_shutdown<E: Environment>(swap: &mut Swap, runner: &mut Runner<E>) {
    let now_ns = runner.core().now_ns;
    conclude(swap, runner, now_ns, Err(Refusal::ShuttingDown));
}

fn cannot_save<E: Environment>(runner: &mut Runner<E>) -> Result<bool, Trap> {
    saving::snapshot(runner).map_or_else(|stop| stop.refusal().map(|it| it.is_of_state()), |_| Ok(false))
}

/// Hands over. Unless that is a dry run or is refused, it then begins the new version's probation.
fn perform<E: Environment>(swap: &mut Swap, runner: &mut Runner<E>, plan: &Plan) -> Result<Outcome, Trap> {
    let previous = runner.plugin.clone();
    let mut installation = match hand_over(runner, &mut swap.disk, plan) {
        Ok(installation) => installation,
        Err(stop) => return stop.refusal().map(Err),
    };
    let drops_task = plan.source == Source::State && !swap.crashed_tasks().is_empty();
    if drops_task && !installation.accepted.iter().any(|loss| matches!(loss, Loss::Work(..))) {
        installation.accepted.push(Loss::Work(Obstacle::CrashedTask, None));
    }
    if plan.purpose == Purpose::DryRun {
        return Ok(Ok(installation));
    }
    if installation.accepted.iter().any(|loss| matches!(loss, Loss::Work(..))) {
        for request in plan.survey.work.iter().filter_map(|work| work.request) {
            runner.core().interrupt_request(request, "a swap abandoned this request");
        }
    }
    // The old version cannot resume from an edited state.
    let baseline = installation.baseline.filter(|_| plan.editor.is_none());
    let crashes = swap.swap_in(runner.core().now_ns, previous, baseline);
    probation::apply_to_guest(swap, runner);
    crashes.into_iter().for_each(|crashes| remains::pass_on(swap, runner, crashes));
    Ok(Ok(installation))
}

/// Reports an outcome. The request ends, unless it was refused for work that may still end: that is returned.
fn conclude<E: Environment>(
    swap: &mut Swap,
    runner: &mut Runner<E>,
    now_ns: u64,
    outcome: Outcome,
) -> Option<Obstacle> {
    let (options, is_healthy) = (swap.request().options, swap.crashed_tasks().is_empty());
    let obstacle = outcome.as_ref().err().and_then(Refusal::obstacle).cloned();
    let will_end = obstacle.as_ref().is_some_and(|it| is_healthy && !it.is_endless());
    let will_succeed = will_end && outcome.as_ref().is_err_and(|refusal| refusal.losses().len() < 2);
    let obstacle = obstacle.filter(|obstacle| {
        !options.is_single_attempt
            && !matches!(obstacle, Obstacle::HalfUpdate)
            && (will_succeed || !options.is_upgrade)
    });
    match outcome {
        Ok(installation) => reports::swap(swap, runner, now_ns, installation),
        Err(refusal) => reports::refusal(swap, runner, &refusal, obstacle.is_some() && will_succeed),
    }
    if let Some(obstacle) = obstacle {
        swap.block_request();
        return Some(hold::note(swap, runner.core(), obstacle));
    }
    swap.end_request();
    runner.core().written_keys = None;
    // The events that a replaced version has crashed on precede the held requests.
    let inherited = std::mem::take(&mut swap.queue);
    hold::end(swap, runner.core(), now_ns);
    swap.deliver_first(inherited.into_iter());
    None
}
