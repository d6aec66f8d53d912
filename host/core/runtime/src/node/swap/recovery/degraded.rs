//! Serves with a version that has crashed and cannot be rolled back, until the node gets a corrected file.

use super::{probation, remains};
use crate::guest::{Level, Trap};
use crate::node::Environment;
use crate::node::runner::Runner;
use crate::node::swap::crashed::Risk;
use crate::node::swap::disk::{evidence, restart};
use crate::node::swap::drain::hold;
use crate::node::swap::handover::hand_over;
use crate::node::swap::handover::plan::Plan;
use crate::node::swap::obstacle::Obstacle;
use crate::node::swap::schedule::Occasion;
use crate::node::swap::state::Swap;
use crate::node::swap::{reports, saving};

const KEEP_THE_FILE: &str = ". Do not restore the old file, because it may not recover the stored data";

/// Gives up the rollback, for good unless `retries` is set, and resumes serving. If a swap has been requested,
/// the node attempts that next.
pub(super) fn begin<E: Environment>(
    swap: &mut Swap,
    runner: &mut Runner<E>,
    now_ns: u64,
    reason: &str,
    retries: bool,
) -> Result<(), Trap> {
    let is_stranded = swap.fallbacks().last().cloned().is_some_and(|previous| {
        evidence::check(runner, &swap.disk, &previous).and_then(|()| runner.check_format(&previous)).is_err()
            || restart::check_rollback(runner, &mut swap.disk, &previous).is_err()
    });
    let trap = swap.recovery().failure(&format!("{reason}{}", if is_stranded { KEEP_THE_FILE } else { "" }));
    if swap.is_rolling_back() {
        reports::degradation(swap, runner, trap.clone());
    }
    swap.degrade(trap.reason, retries);
    limit_damage(swap, runner)?;
    hold::end(swap, runner.core(), now_ns);
    if swap.pending.is_some() {
        swap.restart_wait(now_ns);
    }
    Ok(())
}

/// Fails the requests that crashed. If the background work is broken, also stops talking to the peers, because
/// the node's heartbeats would only prevent a failover. A node that contains crashes restarts rather than
/// serve half of an update.
pub(super) fn limit_damage<E: Environment>(swap: &mut Swap, runner: &mut Runner<E>) -> Result<(), Trap> {
    if runner.contains_crashes && Risk::of(swap.crashed_tasks()) == Risk::HalfUpdate {
        return Err(Trap::new("the plugin crashed in the middle of an update of its state".to_owned()));
    }
    let is_broken = swap.recovery().background_crashes > 1
        || has_stopped_loop(swap, runner)? && !needs_refresh(swap, runner);
    remains::fail_crashed(swap, runner);
    for request in swap.recovery().deferred.drain(..).filter_map(|event| event.request()) {
        runner.core().interrupt_request(request, "the plugin crashed on this request");
    }
    if let Some(degradation) = swap.recovery().degradation.as_mut().filter(|it| is_broken && !it.is_silent) {
        degradation.is_silent = true;
        runner.log(
            Level::Error,
            "the plugin crashes outside clients' requests, so the node stops talking to its peers until it gets a \
             corrected file",
        );
        let peers = serde_json::from_str(&runner.node_ids).unwrap_or_default();
        runner.core().gate.silence(peers);
    }
    Ok(())
}

/// A task that a client's message started is assumed not to be a loop, unless all tasks that the guest lists
/// come from the start hook.
fn has_stopped_loop<E: Environment>(swap: &Swap, runner: &mut Runner<E>) -> Result<bool, Trap> {
    let in_background = Vec::from_iter(swap.crashed_tasks().iter().filter(|task| task.request.is_none()));
    if in_background.is_empty() {
        return Ok(false);
    }
    let has_other_work = saving::list_work(runner)?.iter().any(|work| !work.is_from_start);
    Ok(!has_other_work || in_background.iter().any(|task| !task.is_of_client))
}

/// Whether a degraded node should replace its guest with a new instance of the same version.
///
/// A refresh drops harmless crashed tasks, which releases their locks. It also restarts the recording.
/// Otherwise each further crash would replay more events, and a crash after the recording is full would end
/// the node.
pub fn needs_refresh<E: Environment>(swap: &Swap, runner: &Runner<E>) -> bool {
    let (Some(degradation), Some(recording), tasks) =
        (swap.degradation(), &runner.recording, swap.crashed_tasks())
    else {
        return false;
    };
    // A guest without an SDK may keep its tasks in its state, so the next version must get their events.
    let may_drop_tasks = tasks.is_empty() || runner.guest.has_handover() && Risk::of(tasks) == Risk::None;
    let has_new_task = tasks.len() > degradation.tasks_at_refresh && !degradation.is_silent;
    !degradation.retries && may_drop_tasks && (has_new_task || recording.size() > degradation.size_at_refresh)
}

/// Attempts a refresh. If an obstacle outlasts one hold, gives up until [`needs_refresh`] is true again.
pub fn attempt_refresh<E: Environment>(
    swap: &mut Swap,
    runner: &mut Runner<E>,
    now_ns: u64,
    occasion: Occasion,
) -> Result<Option<Obstacle>, Trap> {
    let survey = remains::survey(swap, runner, now_ns, occasion)?;
    let obstacle = match survey.obstacle {
        None => {
            let plan = Plan { survey, ..swap.plan(&runner.plugin) };
            refresh(swap, runner, &plan)?
        }
        obstacle => obstacle,
    };
    if occasion < Occasion::EndOfHold
        && !matches!(obstacle, None | Some(Obstacle::Lost(_) | Obstacle::HalfUpdate))
    {
        return Ok(obstacle);
    }
    let progress = (runner.recording.as_ref().map_or(0, |it| it.size()), swap.crashed_tasks().len());
    swap.recovery()
        .degradation
        .iter_mut()
        .for_each(|it| (it.size_at_refresh, it.tasks_at_refresh) = progress);
    limit_damage(swap, runner)?;
    hold::end(swap, runner.core(), now_ns);
    Ok(None)
}

/// Hands over to a new instance of the same version, if that is safe. Silenced peers stay silenced.
fn refresh<E: Environment>(
    swap: &mut Swap,
    runner: &mut Runner<E>,
    plan: &Plan,
) -> Result<Option<Obstacle>, Trap> {
    let (silenced, before) = (runner.core().gate.silenced().clone(), runner.core().outbox.mark());
    if let Err(stop) = hand_over(runner, &mut swap.disk, plan) {
        return Ok(stop.refusal()?.obstacle().map(|it| hold::note(swap, runner.core(), it.clone())));
    }
    let core = runner.core();
    let sent = core.outbox.split_off(before);
    core.outbox.append(&sent, |dest| !silenced.contains(dest));
    core.gate.silence(silenced);
    // The new recording starts from a state that this version saved, so the previous one cannot resume from it.
    swap.probation.iter_mut().for_each(|probation| probation.baseline = None);
    swap.recovery().tasks.clear();
    runner.log_pause(runner.paused_ns, "to reload the plugin that crashed");
    probation::update_guest_flag(swap, runner);
    Ok(None)
}
