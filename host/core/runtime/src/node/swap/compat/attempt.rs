//! Attempts the swap or the rollback that waits, and decides what happens if the guest is not ready.

use super::schedule::{HoldSchedule, Occasion};
use super::unfinished::Obstacle;
use super::{recovery, unfinished};
use crate::guest::Trap;
use crate::node::swap::attempt::Next;
use crate::node::swap::handover::{Harm, Refusal};
use crate::node::swap::request::upgrade;
use crate::node::swap::saving::SaveOutcome;
use crate::node::swap::state::{Goal, Retry, SwapRequest};
use crate::node::swap::wait::{hold, readiness};
use crate::node::swap::{hooks, reports};
use crate::node::{Environment, Node, Phase};

/// Makes one attempt, if one is due.
pub(super) fn attempt_if_due<E: Environment>(node: &mut Node<E>, now_ns: u64) -> Result<Next, Trap> {
    let Some(goal) = node.swapper.goal() else { return Ok(Next::Later) };
    let Some(occasion) = node.swapper.old_mut().schedule.take_occasion(now_ns) else {
        return Ok(Next::Later);
    };
    let request = node.swapper.request().filter(|_| goal == Goal::Swap).cloned();
    let obstacle = match &request {
        Some(request) => attempt_swap(node, now_ns, request, occasion)?,
        None => recovery::attempt_rollback(node, now_ns, occasion)?,
    };
    let Some(obstacle) = obstacle else { return Ok(Next::Now) };
    match (occasion, request) {
        (Occasion::Event, _) => {
            let is_due = hooks::next_alarm_ns(node).is_some_and(|at_ns| at_ns <= now_ns);
            return Ok(if is_due { Next::Now } else { Next::Later });
        }
        (Occasion::EndOfWindow, _) => end_window(node, now_ns)?,
        (Occasion::Deadline, None) => {
            let reason = format!("it {}", unfinished::describe(node, &obstacle)?);
            recovery::give_up_rollback(node, now_ns, &reason, Retry::WhenIdle)?;
        }
        (Occasion::Deadline, Some(_)) => {
            let reason = unfinished::describe(node, &obstacle)?;
            node.refuse_swap(format!("the running plugin {reason}. The node swaps when that has ended"));
            node.swapper.block_request();
            end_hold(node, HoldSchedule::retrying(now_ns))?;
        }
    }
    Ok(Next::Now)
}

/// Attempts the requested swap. Returns the obstacle, or `None` if the swap is done or permanently refused.
fn attempt_swap<E: Environment>(
    node: &mut Node<E>,
    now_ns: u64,
    request: &SwapRequest,
    occasion: Occasion,
) -> Result<Option<Obstacle>, Trap> {
    let plugin = &request.plugin;
    let must_drain = node.runner.guest.can_migrate()
        && plugin.can_migrate()
        && node.swapper.rejected() != Some(plugin.digest);
    if must_drain && let Some(obstacle) = unfinished::obstacle_before_save(node, occasion)? {
        return Ok(Some(obstacle));
    }
    let save = readiness::ignoring_work(node, plugin)?;
    match &save {
        SaveOutcome::Busy => return Ok(Some(unfinished::calls_obstacle(node).unwrap_or(Obstacle::Busy))),
        SaveOutcome::Saved(saved) if must_drain => {
            if let Some(obstacle) = unfinished::obstacle_after_save(node, plugin, saved)? {
                return Ok(Some(obstacle));
            }
        }
        _ => {}
    }
    match upgrade::install(node, request, save) {
        Ok(installation) => reports::swap(node, now_ns, installation),
        Err(Refusal { harm: Some(Harm::AbandonedWork), .. }) => {
            node.swapper.old_mut().findings.drops_timers = true;
            unfinished::wait_only_for_timers(node);
            return Ok(Some(Obstacle::Timers));
        }
        Err(refusal) => node.refuse_swap(refusal.reason),
    }
    node.swapper.end_request();
    end_hold(node, HoldSchedule::retrying(now_ns)).map(|()| None)
}

/// Fires the timers that are due, and delivers the requests of peers.
fn end_window<E: Environment>(node: &mut Node<E>, now_ns: u64) -> Result<(), Trap> {
    if matches!(node.phase, Phase::Running) {
        node.fire_alarms(now_ns, true)?;
    }
    hold::release_peers(node)
}

/// Delivers the requests that have waited. If a swap or a rollback remains, it continues with `next`.
pub(super) fn end_hold<E: Environment>(node: &mut Node<E>, next: HoldSchedule) -> Result<(), Trap> {
    node.swapper.old_mut().schedule = next;
    let held = node.swapper.release_held();
    node.deliver_queued(&held)?;
    note_event(node);
    Ok(())
}

pub(super) fn note_event<E: Environment>(node: &mut Node<E>) {
    let Some(goal) = node.swapper.goal() else { return };
    let is_idle = !node.core().calls.has_calls();
    node.swapper.old_mut().schedule.note_event(goal != Goal::Refresh && is_idle);
}
