//! Finds out whether the guest can be replaced now. The checks run from the cheapest to the most expensive.

use super::obstacle::Obstacle;
use super::polls::Depth;
use super::schedule::Occasion;
use super::{long_polls, polls};
use crate::guest::{Guest, Level, Plugin, Saved, Trap, Work};
use crate::node::runner::copies::Instance;
use crate::node::swap::lost_work;
use crate::node::swap::lost_work::finding::{Finding, Validity};
use crate::node::swap::lost_work::forecast::{Forecast, STEPS};
use crate::node::swap::saving::{self, SaveOutcome};
use crate::node::task_names::{count_tasks, summarize};
use crate::node::{Core, Environment, Event, Node, Phase};

/// How long an open request blocks a swap. A limit is needed because a peer's request never expires. After
/// it, the handler is treated like any other task.
const MAX_REQUEST_AGE_NS: u64 = 5_000_000_000;

/// An obstacle describes only the oldest jobs, because the node looks for it after each event.
const MAX_COUNTED_JOBS: usize = 100;

const HALF_DONE: &str = "which had not replied within 5 s; run longer work inside `uninterrupted`";
const MAY_REPEAT: &str = "so that job may be repeated; to prevent this, run the job inside `uninterrupted`";

pub(in crate::node::swap) enum Assessment {
    /// No unfinished work blocks the replacement.
    Clear(SaveOutcome),
    Obstructed(Obstacle),
}

/// The result of the checks that precede a save.
pub(in crate::node::swap) enum Survey {
    Decided(Assessment),
    Idle(Idle),
}

/// A guest in which only its state can still show an obstacle.
#[derive(Clone)]
pub(in crate::node::swap) struct Idle {
    pub work: Vec<Work>,
    /// In a rollback, a description and the hashes of the open calls that may be long polls.
    slow_calls: Option<(String, Vec<u64>)>,
}

/// Whether `plugin` can take over without losing work.
pub fn assess<E: Environment>(
    node: &mut Node<E>,
    plugin: &Plugin,
    occasion: Occasion,
) -> Result<Assessment, Trap> {
    let idle = match survey(node, plugin, occasion)? {
        Survey::Decided(assessment) => return Ok(assessment),
        Survey::Idle(idle) => idle,
    };
    Ok(match saving::save(node)? {
        SaveOutcome::Busy => {
            let core = node.core();
            core.calls.expire_lost(core.now_ns);
            Assessment::Obstructed(Obstacle::Busy)
        }
        SaveOutcome::Saved(saved) => match examine(node, plugin, idle, &saved) {
            Some(obstacle) => Assessment::Obstructed(obstacle),
            None => Assessment::Clear(SaveOutcome::Saved(saved)),
        },
        other => Assessment::Clear(other),
    })
}

/// The first half of [`assess`], which does not take the guest's state.
pub fn survey<E: Environment>(
    node: &mut Node<E>,
    plugin: &Plugin,
    occasion: Occasion,
) -> Result<Survey, Trap> {
    let obstructed = |obstacle| Survey::Decided(Assessment::Obstructed(obstacle));
    if let Some(save) = without_saving(node, plugin) {
        return Ok(Survey::Decided(Assessment::Clear(save)));
    }
    if let Some(obstacle) = known_obstacle(node.runner.core(), node.swapper.finding()) {
        return Ok(obstructed(obstacle));
    }
    let slow_calls = match (awaited_call(node), long_polls::candidates(node, occasion)) {
        (Some(call), None) => return Ok(obstructed(Obstacle::Calls(call))),
        (call, digests) => call.zip(digests),
    };
    let work = saving::list_work(node)?;
    Ok(listed_obstacle(node, &work, occasion)?.map_or(Survey::Idle(Idle { work, slow_calls }), obstructed))
}

/// The second half of [`assess`], which runs copies of a guest that has saved this state.
pub fn examine<E: Environment>(
    node: &mut Node<E>,
    plugin: &Plugin,
    idle: Idle,
    saved: &Saved,
) -> Option<Obstacle> {
    let awaited =
        idle.slow_calls.filter(|(_, digests)| !long_polls::are_restarted(node, plugin, saved, digests));
    if let Some(obstacle) =
        awaited.map(|(call, _)| Obstacle::Calls(call)).or_else(|| polls::confirm(node, Depth::State))
    {
        return Some(obstacle);
    }
    let Node { swapper, runner, history, .. } = node;
    let (work, crashed) = (idle.work.clone(), swapper.crashed_tasks());
    let comparison =
        lost_work::compare_copies(runner, history, plugin, saved, work, crashed, swapper.finding());
    swapper.note_comparison(comparison);
    add_caveats(node, &idle.work);
    node.swapper.finding().map(Finding::obstacle)
}

/// Returns the guest's state for `plugin`, or why there is none, without checking for unfinished work.
pub fn ignoring_work<E: Environment>(node: &mut Node<E>, plugin: &Plugin) -> Result<SaveOutcome, Trap> {
    without_saving(node, plugin).map_or_else(|| saving::save(node), Ok)
}

/// Handles the cases that need no call of `save`, because no state can pass to `plugin`. Returns `None`
/// otherwise.
fn without_saving<E: Environment>(node: &Node<E>, plugin: &Plugin) -> Option<SaveOutcome> {
    if node.swapper.rejected() == Some(plugin.digest) {
        return Some(SaveOutcome::Rejected);
    }
    if matches!(node.phase, Phase::Waiting(_)) {
        return Some(SaveOutcome::BeforeInit);
    }
    if node.runner.guest.can_migrate() && plugin.can_migrate() {
        return None;
    }
    let which = if node.runner.guest.can_migrate() { "new" } else { "running" };
    Some(SaveOutcome::CannotMigrate(format!("the {which} plugin does not export `migrate`")))
}

/// Returns an obstacle that can be found without calling the guest: an open job, or recently found lost work.
fn known_obstacle<E>(core: &Core<E>, finding: Option<&Finding>) -> Option<Obstacle> {
    if let Some(names) = summarize(core.calls.jobs.open_names().take(MAX_COUNTED_JOBS)) {
        return Some(Obstacle::Jobs(names));
    }
    finding.filter(|it| it.is_recent(it.work.peers(core), core.now_ns)).map(Finding::obstacle)
}

fn awaited_call<E: Environment>(node: &mut Node<E>) -> Option<String> {
    let core = node.core();
    let (awaited, _) = core.calls.oldest_awaited(core.now_ns, false)?;
    core.calls.describe(|call| call == awaited)
}

/// Looks for an obstacle in the guest's task list: lost work that is still pending, or an open handler.
fn listed_obstacle<E: Environment>(
    node: &mut Node<E>,
    work: &[Work],
    occasion: Occasion,
) -> Result<Option<Obstacle>, Trap> {
    let core = node.runner.core();
    if let Some(peers) = node.swapper.finding().map(|finding| finding.work.peers(core)) {
        let tasks = count_tasks(work);
        node.swapper.note_tasks(&tasks, peers, core.now_ns);
        if let Some(finding) = node.swapper.finding()
            && finding.validity(&tasks, peers, occasion, core.now_ns) == Validity::Holds
        {
            return Ok(Some(finding.obstacle()));
        }
    }
    let Some(names) = open_handlers(core, work) else { return Ok(None) };
    Ok(if hands_over_requests(node, work)? { None } else { Some(Obstacle::Handlers(names)) })
}

/// Names the handlers whose replies are awaited.
pub fn open_handlers<E>(core: &Core<E>, work: &[Work]) -> Option<String> {
    summarize(work.iter().filter(|it| it.request.is_some_and(|it| is_awaited(core, it))).map(|it| &*it.name))
}

fn is_awaited<E>(core: &Core<E>, request: u64) -> bool {
    core.requests.get(request).is_some_and(|it| core.now_ns < it.arrived_ns + MAX_REQUEST_AGE_NS)
}

/// Whether the saved state includes the open requests, so that a new instance would reply to them. A negative
/// result is cached until the wait ends.
fn hands_over_requests<E: Environment>(node: &mut Node<E>, work: &[Work]) -> Result<bool, Trap> {
    if node.swapper.wait().awaits_handlers || node.swapper.recovery().is_some() {
        return Ok(false);
    }
    if work.iter().any(|work| work.request.is_some() && work.is_calling) {
        return Ok(false);
    }
    // Use `save` instead of `snapshot`, because it declines immediately if a request exists only on a
    // handler's stack.
    let save = saving::save_with(node, Event::Save, Guest::save)?;
    let (plugin, world) = (node.runner.plugin.clone(), node.core().present());
    let answers_all = |copy: &mut Instance<E>| {
        Forecast::new(&plugin).run_until(copy, STEPS);
        work.iter().filter_map(|work| work.request).all(|it| copy.host().core.requests.get(it).is_none())
    };
    let hands_over = match save {
        SaveOutcome::Saved(saved) => {
            node.runner.with_reloaded(&plugin, &saved, world, answers_all) == Some(true)
        }
        _ => false,
    };
    if !hands_over {
        node.swapper.await_handlers();
    }
    Ok(hands_over)
}

/// Notes the work that a swap would now end, and what the last comparison could not check.
pub fn add_caveats<E: Environment>(node: &mut Node<E>, work: &[Work]) {
    let Node { swapper, runner, .. } = node;
    let callers = summarize(work.iter().filter(|work| work.is_calling).map(|work| &*work.name));
    let core = runner.core();
    let is_late = |it| core.is_unanswered(it) && !is_awaited(core, it) && !core.abandoned.contains(&it);
    let late =
        summarize(work.iter().filter(|work| work.request.is_some_and(is_late)).map(|work| &*work.name));
    if let Some(names) = late {
        swapper.add_caveat(Level::Warn, format!("the host ended {names}, {HALF_DONE}"));
    }
    if swapper.finding().is_some() {
        return;
    }
    if let Some(names) = summarize(runner.core().calls.awaited_destinations()) {
        let callers = callers.map(|names| format!(" in {names}")).unwrap_or_default();
        let text = format!("the host gave up an overdue call to {names}{callers}, {MAY_REPEAT}");
        swapper.add_caveat(Level::Warn, text);
    }
    if let Some(part) = &swapper.wait().comparison.unchecked {
        swapper.add_caveat(Level::Info, format!("the host could not check {part}"));
    }
}
