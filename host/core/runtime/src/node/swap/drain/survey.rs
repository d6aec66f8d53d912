//! Finds the obstacles that need no saved state. The checks run from the cheapest to the most expensive.

use crate::guest::{Guest, Trap, Work};
use crate::node::runner::Runner;
use crate::node::runner::copies::Instance;
use crate::node::swap::handover::plan::Survey;
use crate::node::swap::lost_work::forecast::{Forecast, STEPS};
use crate::node::swap::obstacle::Obstacle;
use crate::node::swap::saving;
use crate::node::swap::schedule::Occasion;
use crate::node::swap::state::{Goal, Swap};
use crate::node::task_names::{count_tasks, summarize};
use crate::node::{Core, Environment, Event};

/// An obstacle describes only the oldest jobs, because the node looks for it after each event.
const MAX_COUNTED_JOBS: usize = 100;

/// A call that has been open for this long may be a long poll.
const SLOW_NS: u64 = 100_000_000;

pub fn survey<E: Environment>(
    swap: &mut Swap,
    runner: &mut Runner<E>,
    now_ns: u64,
    occasion: Occasion,
) -> Result<Survey, Trap> {
    let core = runner.core();
    let are_calls_slow = swap.wait().slow_calls_ns.take().is_some_and(|at_ns| now_ns >= at_ns);
    let jobs = summarize(core.calls.jobs.open_names().take(MAX_COUNTED_JOBS)).map(Obstacle::Jobs);
    let recent = swap.wait().finding.as_ref().filter(|it| it.is_recent(it.work.peers(core), core.now_ns));
    let mut survey = Survey { obstacle: jobs.or(recent.cloned().map(Obstacle::Lost)), ..Survey::default() };
    if survey.obstacle.is_none()
        && let Some((awaited, _)) = core.calls.oldest_awaited(core.now_ns, false)
        && let Some(call) = core.calls.describe(|call| call == awaited)
    {
        let is_due = are_calls_slow || occasion >= Occasion::EndOfWindow;
        match long_polls(swap, core, now_ns, occasion).filter(|_| is_due) {
            Some(digests) => survey.long_polls = Some((call, digests)),
            None => survey.obstacle = Some(Obstacle::Calls(call)),
        }
    }
    // Only the report at the deadline needs the tasks of a guest that has such an obstacle.
    if survey.obstacle.is_none() || occasion == Occasion::Deadline {
        survey.work = saving::list_work(runner)?;
    }
    if survey.obstacle.is_none() {
        survey.obstacle = listed_obstacle(swap, runner, &survey.work, occasion)?;
    }
    Ok(survey)
}

/// Returns the hashes of the awaited calls, if a rollback has waited for a whole hold and all of them may be
/// long polls. Such a loop always has a call open, so the node would stay with a version that crashes.
fn long_polls<E>(swap: &mut Swap, core: &Core<E>, now_ns: u64, occasion: Occasion) -> Option<Vec<u64>> {
    let (is_rollback, wait) = (swap.goal() == Some(Goal::Rollback), swap.wait());
    let has_waited = occasion >= Occasion::EndOfHold || wait.schedule.completed_holds() > 0;
    let calls = (is_rollback && has_waited).then(|| core.calls.awaited_without_writes(core.now_ns))??;
    let slow_ns = calls.iter().map(|(opened_ns, _)| opened_ns + SLOW_NS).max()?;
    if core.now_ns < slow_ns && (wait.schedule.is_holding() || wait.schedule.has_deadline()) {
        wait.slow_calls_ns = Some(now_ns + (slow_ns - core.now_ns));
    }
    (core.now_ns >= slow_ns).then(|| calls.into_iter().map(|(_, digest)| digest).collect())
}

/// Looks for an obstacle in the guest's task list: lost work that is still pending, or an open handler.
fn listed_obstacle<E: Environment>(
    swap: &mut Swap,
    runner: &mut Runner<E>,
    work: &[Work],
    occasion: Occasion,
) -> Result<Option<Obstacle>, Trap> {
    let core = runner.core();
    if let Some(finding) = &mut swap.wait().finding {
        let (tasks, peers) = (count_tasks(work), finding.work.peers(core));
        finding.note_tasks(&tasks, peers, core.now_ns);
        if !finding.is_outdated(&tasks, peers, occasion, core.now_ns) {
            return Ok(Some(Obstacle::Lost(finding.clone())));
        }
    }
    let Some(names) = open_handlers(core, work) else { return Ok(None) };
    let is_calling = work.iter().any(|work| work.request.is_some() && work.is_calling);
    if !is_calling && !swap.wait().awaits_handlers && swap.recovery.is_none() {
        if hands_over_requests(runner, work)? {
            return Ok(None);
        }
        swap.wait().awaits_handlers = true;
    }
    Ok(Some(Obstacle::Handlers(names)))
}

/// Names the handlers that have not replied. The host cannot see what they have changed, so a swap waits for
/// them even after their requests have expired.
pub fn open_handlers<E: Environment>(core: &Core<E>, work: &[Work]) -> Option<String> {
    let is_open = |request| core.is_unanswered(request) && !core.abandoned.contains(&request);
    summarize(work.iter().filter(|it| it.request.is_some_and(is_open)).map(|it| &*it.name))
}

/// Whether the saved state includes the open requests, so that a new instance would reply to them.
fn hands_over_requests<E: Environment>(runner: &mut Runner<E>, work: &[Work]) -> Result<bool, Trap> {
    let requests = || work.iter().filter_map(|work| work.request);
    if requests().any(|it| runner.core().is_unanswered(it) && runner.core().requests.get(it).is_none()) {
        return Ok(false);
    }
    // Unlike `snapshot`, `save` declines at once if a request exists only on a handler's stack.
    let saved = match saving::save_with(runner, Event::Save, Guest::save) {
        Ok(Some(saved)) => saved,
        Ok(None) => return Ok(false),
        Err(stop) => return stop.refusal().map(|_| false),
    };
    let (plugin, world) = (runner.plugin.clone(), runner.core().present());
    let answers_all = |copy: &mut Instance<E>| {
        Forecast::new(&plugin).run_until(copy, STEPS);
        requests().all(|it| copy.host().core.requests.get(it).is_none())
    };
    Ok(runner.with_reloaded(&plugin, &saved, world, answers_all) == Some(true))
}
