//! The main loop of a pending swap, rollback or refresh. It makes each attempt that is due, and passes any
//! obstacle to `hold`.

use super::recovery::{degraded, rollback};
use super::request::rehearsal;
use super::state::{Goal, RequestState, SwapRequest};
use super::wait::hold;
use super::wait::obstacle::Obstacle;
use super::{recovery, request};
use crate::guest::Trap;
use crate::node::{Environment, Node};

/// The result of an attempt.
pub(super) enum Attempt {
    /// The swap, rollback or refresh has succeeded or was given up, or a rehearsal has begun.
    Ended,
    Obstructed(Obstacle),
}

/// When to check whether another attempt is due.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Next {
    /// Check again immediately, because the goal, the deadline or the guest's work has changed.
    Now,
    /// Check again after the next event or alarm.
    Later,
}

pub(super) fn advance<E: Environment>(node: &mut Node<E>, now_ns: u64) -> Result<(), Trap> {
    while attempt_if_due(node, now_ns)? == Next::Now {}
    Ok(())
}

pub(super) fn next_alarm_ns<E: Environment>(node: &Node<E>) -> Option<u64> {
    if node.swapper.rehearsal.is_running() {
        return rehearsal::next_alarm_ns(node);
    }
    let attempt_ns = active_goal(node).map(|_| node.swapper.wait().next_attempt_ns());
    let abandon_ns = node.swapper.recovery().and_then(|recovery| recovery.abandon_at_ns);
    attempt_ns.into_iter().chain(abandon_ns).min()
}

/// Returns the current goal, or `None` if that is a refresh that the node does not need yet.
fn active_goal<E: Environment>(node: &Node<E>) -> Option<Goal> {
    node.swapper.goal().filter(|goal| *goal != Goal::Refresh || degraded::needs_refresh(node))
}

fn attempt_if_due<E: Environment>(node: &mut Node<E>, now_ns: u64) -> Result<Next, Trap> {
    if node.swapper.rehearsal.is_running() {
        return rehearsal::poll(node, now_ns);
    }
    recovery::abandon_blocked_handlers(node, now_ns)?;
    let is_other = |request: &SwapRequest| !node.runner.runs(&request.plugin);
    let is_correction = node.swapper.degradation().is_some() && node.swapper.request().is_some_and(is_other);
    let crashed = node.swapper.crashed_tasks().iter().filter(|_| is_correction);
    node.runner.core().calls.jobs.abandoned = crashed.filter_map(|task| task.job).collect();
    let awaits_jobs = node.swapper.request().is_some_and(|request| request.awaits_jobs);
    if awaits_jobs && node.core().calls.jobs.oldest().is_none() {
        node.swapper.request_mut().awaits_jobs = false;
        // Lost work admits new jobs, so overrule it at once.
        let deadline_ns = node.swapper.finding().map_or(u64::MAX, |_| now_ns);
        node.swapper.restart_wait(now_ns);
        node.swapper.give_up_at(deadline_ns);
    }
    let Some(goal) = active_goal(node) else {
        node.core().remove_barrier();
        hold::end(node, now_ns)?;
        return Ok(Next::Later);
    };
    // A degraded node that has silenced its peers still sends to them while a swap waits, so that its
    // work can finish.
    let is_waiting = matches!((goal, node.swapper.request_state()), (Goal::Swap, RequestState::Waiting(_)));
    node.core().gate.send_to_silenced(awaits_jobs || is_waiting);
    let Some(occasion) = node.swapper.begin_attempt(&node.runner.core().outbox, now_ns) else {
        return Ok(Next::Later);
    };
    node.history.begin_pause(&mut node.runner);
    let attempt = match goal {
        Goal::Swap => request::attempt(node, now_ns, occasion)?,
        Goal::Rollback => rollback::attempt(node, now_ns, occasion)?,
        Goal::Refresh => degraded::attempt_refresh(node, now_ns, occasion)?,
    };
    match attempt {
        Attempt::Ended => Ok(Next::Now),
        Attempt::Obstructed(obstacle) => hold::wait_for(node, now_ns, &obstacle, occasion),
    }
}
