//! Deals with the work that a crash leaves behind: the crashed tasks, and the handlers that may wait for them.

use std::collections::BTreeSet;

use crate::guest::Trap;
use crate::node::Environment;
use crate::node::runner::Runner;
use crate::node::swap::crashed::{self, Risk};
use crate::node::swap::handover::plan::Survey;
use crate::node::swap::obstacle::Obstacle;
use crate::node::swap::schedule::Occasion;
use crate::node::swap::state::{Input, Recovery, Swap};
use crate::node::swap::{drain, saving};

/// How long the node waits for other work after a task has crashed. That work may be waiting for the task.
pub(super) const WAIT_AFTER_CRASH_NS: u64 = 1_200_000_000;

/// Like [`drain::survey::survey`], but also finds an update that a crash has cut. A forced swap lets the other
/// work finish first.
pub fn survey<E: Environment>(
    swap: &mut Swap,
    runner: &mut Runner<E>,
    now_ns: u64,
    occasion: Occasion,
) -> Result<Survey, Trap> {
    let mut survey = drain::survey::survey(swap, runner, now_ns, occasion)?;
    let is_forced = swap.pending.as_ref().is_some_and(|it| it.options.is_forced);
    let is_certain = Risk::of(swap.crashed_tasks()) == Risk::HalfUpdate && !is_forced;
    // The test replays the recording, so it runs only if the handover could follow.
    let is_blocked = swap.pending.as_ref().is_some_and(|it| it.is_blocked);
    let may_follow = occasion == Occasion::Deadline
        || survey.obstacle.as_ref().is_none_or(|it| is_blocked && it.may_follow_crash());
    if !swap.crashed_tasks().is_empty() && (is_certain || may_follow) {
        let requests = blocked_requests(swap, runner)?;
        if crashed::may_show_half_update(runner, swap.crashed_tasks(), &requests) {
            (survey.obstacle, survey.work) = (Some(Obstacle::HalfUpdate), saving::list_work(runner)?);
        }
    }
    Ok(survey)
}

/// The requests whose handlers have neither replied nor crashed, as far as the host can tell.
fn blocked_requests<E: Environment>(swap: &Swap, runner: &mut Runner<E>) -> Result<BTreeSet<u64>, Trap> {
    let requests = saving::list_work(runner)?.into_iter().filter_map(|work| work.request);
    let has_crashed = |request| swap.crashed_tasks().iter().any(|task| task.request == Some(request));
    Ok(requests.filter(|it| runner.core().is_unanswered(*it) && !has_crashed(*it)).collect())
}

/// Fails the requests of the crashed tasks, once no replay can finish those tasks in time.
pub(super) fn fail_crashed<E: Environment>(swap: &Swap, runner: &mut Runner<E>) {
    swap.crashed_tasks()
        .iter()
        .filter_map(|task| task.request)
        .for_each(|it| runner.core().abandon_request(it));
}

/// Fails the requests whose handlers are still open some time after a task crashed. They may be waiting for
/// that task, or may have been running in the event that crashed.
pub fn fail_blocked<E: Environment>(swap: &mut Swap, runner: &mut Runner<E>) -> Result<(), Trap> {
    // Without `handover`, the host does not know which requests have handlers.
    let blocked = if runner.guest.has_handover() {
        blocked_requests(swap, runner)?
    } else {
        runner.core().requests.numbers().collect()
    };
    let (core, next_ns) = (runner.core(), &mut swap.recovery().abandon_at_ns);
    let at_ns = next_ns.take();
    for request in blocked {
        match core.requests.get(request).map(|it| it.arrived_ns + WAIT_AFTER_CRASH_NS) {
            due_ns if due_ns > at_ns => *next_ns = next_ns.or(due_ns),
            _ => core.abandon_request(request),
        }
    }
    Ok(())
}

/// Queues the events on which a replaced version has crashed. Its successor ignores any IDs that it does not
/// know.
pub fn pass_on<E: Environment>(swap: &mut Swap, runner: &mut Runner<E>, crashes: Recovery) {
    let events = crashed::pass_on(runner, crashes.tasks).into_iter().chain(crashes.deferred);
    swap.deliver_first(events.map(Input::Event));
}
