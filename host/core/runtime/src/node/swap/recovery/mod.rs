//! Keeps a node serving after a crash during probation.
//!
//! The node takes back the event that crashed, rebuilds the instance from its recording, and stops the task
//! that waited for that event. `rollback` or `degraded` continues from there.

pub(super) mod attribution;
pub(super) mod crashed;
pub(super) mod degraded;
pub(super) mod disk_evidence;
pub(super) mod probation;
pub(super) mod rollback;

use std::collections::BTreeSet;
use std::sync::Arc;

use glomers_protocol::is_client;

use self::attribution::{Attribution, attribute};
use self::crashed::{CrashedTask, Risk};
use super::handover::comparison::losses;
use super::lost_work::forecast;
use super::saving::{self, SaveOutcome};
use super::state::{Health, Recovery, Retry};
use super::{attempt, reports};
use crate::guest::{Plugin, Saved, Trap};
use crate::node::outbox::Mark;
use crate::node::runner::copies::Instance;
use crate::node::{Environment, Event, Node};

/// A rollback replays the recording in the previous version only if that takes less than this.
const MAX_REPLAY_NS: u64 = 1_000_000_000;

/// How long the node waits for other work after a task has crashed. That work may be waiting for the task.
const WAIT_AFTER_CRASH_NS: u64 = 1_200_000_000;

/// A replica of another version that behaves like the running one.
pub(super) struct Replayed<E> {
    pub replica: Instance<E>,
    /// The running version's state, against which the replica was verified.
    pub saved: Arc<Saved>,
}

/// What the node knows about a crash once it has rebuilt the instance.
#[derive(Clone, Copy, Debug)]
struct Crash {
    is_degraded: bool,
    attribution: Attribution,
    /// Whether dropping the task that crashed may leave work unfinished.
    may_leave_work: bool,
    /// How long a replay of the recording would take, if there is one.
    replay_ns: Option<u64>,
}

/// What the node does about a crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Response {
    StayDegraded,
    /// Do not roll back, because the earlier versions crash too.
    Degrade,
    /// First try a replay in the previous version, which could then finish the task.
    ReplayOrRollBack,
    RollBack,
}

fn choose_response(crash: Crash) -> Response {
    match crash {
        Crash { is_degraded: true, .. } => Response::StayDegraded,
        Crash { attribution: Attribution::OldCrash, .. } => Response::Degrade,
        Crash { may_leave_work: true, replay_ns: Some(..MAX_REPLAY_NS), .. } => Response::ReplayOrRollBack,
        _ => Response::RollBack,
    }
}

/// Handles a trap in the event that began at `mark`. Without a probation, it ends the node.
pub fn recover<E: Environment>(
    node: &mut Node<E>,
    mark: Mark,
    trap: Trap,
    event: Event<'_>,
) -> Result<(), Trap> {
    if node.swapper.probation().is_none() {
        return Err(node.die(mark, trap));
    }
    let now_ns = node.core().now_ns;
    let undone = node.runner.undo_event(mark);
    // Do not reproduce a crash that exceeded a limit, because reaching the limit again would be just as slow.
    let is_examined = undone.is_ok() && trap.cause.is_none();
    let attribution = if is_examined { attribute(node, &trap, &event)? } else { Attribution::Unknown };
    if attribution == Attribution::OldException {
        return Ok(());
    }
    // Check again: the attribution can fill the recording, which ends the probation.
    if node.swapper.probation().is_none() {
        return Err(node.die(mark, trap));
    }
    if let Health::Degraded(recovery, _) = node.swapper.health() {
        reports::further_crash(node, recovery.crashes + 1, &trap);
    }
    node.swapper.crash(now_ns, node.runner.node_index(), trap);
    undone.map_err(|reason| rollback::end_node(node, &reason))?;
    contain(node, now_ns, event.into_owned(), attribution)
}

/// Rebuilds the instance as it was before `event`, and then attempts the rollback unless it was given up.
fn contain<E: Environment>(
    node: &mut Node<E>,
    now_ns: u64,
    event: Event<'static>,
    attribution: Attribution,
) -> Result<(), Trap> {
    node.history.begin_pause(&mut node.runner);
    let omitted = event.wakeup().and_then(|wakeup| node.runner.omit_handler(wakeup));
    if omitted.is_none()
        && attribution == Attribution::Unknown
        && let Err(reason) = node.runner.replay()
    {
        node.swapper.recovery_mut().defer(event);
        return rollback::without_replay(node, now_ns, reason);
    }
    let event = omitted.unwrap_or(event);
    // A new message wakes no task.
    let work = event.wakeup().map(|_| saving::list_work(node)).transpose()?;
    let task = work.and_then(|work| crashed::stop_task(&mut node.runner, event.clone(), &work));
    // A crashed task may leave work unfinished, unless it is a request handler that is safe to drop.
    // Any open job may be its own.
    let has_jobs = node.core().calls.jobs.oldest().is_some();
    let may_leave_work =
        task.as_ref().is_some_and(|task| has_jobs || task.request.is_none() || task.risk > Risk::None);
    let recovery = node.swapper.recovery_mut();
    keep_interrupted_work(recovery, now_ns, event, task);
    if recovery.crashes == 1 {
        node.swapper.restart_wait(now_ns);
    }
    let is_degraded = node.swapper.degradation().is_some();
    let replay_ns = node.runner.recording.as_ref().map(|recording| recording.work_ns);
    let restored = match choose_response(Crash { is_degraded, attribution, may_leave_work, replay_ns }) {
        Response::StayDegraded => return degraded::limit_damage(node),
        Response::Degrade => {
            return degraded::begin(node, now_ns, "the previous version crashes there too", Retry::Never);
        }
        Response::ReplayOrRollBack => rollback::install_by_replay(node)?,
        Response::RollBack => None,
    };
    if let Some(restored) = restored {
        return rollback::finish(node, now_ns, restored);
    }
    if !node.swapper.crashed_tasks().is_empty() {
        node.swapper.give_up_at(now_ns + WAIT_AFTER_CRASH_NS);
    }
    attempt::advance(node, now_ns)
}

/// Stores the crashed task, or the event if no task waited for it, so that another version can handle it.
fn keep_interrupted_work(
    recovery: &mut Recovery,
    now_ns: u64,
    event: Event<'static>,
    task: Option<CrashedTask>,
) {
    let is_in_background = match (&task, &event) {
        (Some(task), _) => !task.is_of_client || task.request.is_none(),
        (None, Event::Message { src, .. }) => !is_client(src),
        (None, _) => false,
    };
    recovery.background_crashes += usize::from(is_in_background);
    let Some(task) = task else { return recovery.defer(event) };
    recovery.abandon_at_ns.get_or_insert(now_ns + WAIT_AFTER_CRASH_NS);
    recovery.tasks.push(task);
}

/// Replays the recording in another version. If that version calls the same imports and reaches the same
/// state, it can take the guest's place, and finish the crashed tasks with their real outcomes.
pub(super) fn replay_in<E: Environment>(
    node: &mut Node<E>,
    plugin: &Plugin,
) -> Result<Option<Replayed<E>>, Trap> {
    let Ok(replica) = node.runner.replica_in(plugin) else { return Ok(None) };
    let (state, replica) = node.runner.state_of(replica);
    let states = match (saving::save(node)?, state) {
        (SaveOutcome::Saved(before), Some(after)) => Some((Arc::new(before), after)),
        // A guest without `handover` does not save while a task waits, so verify the recording's initial
        // state instead.
        _ => {
            let start = node.runner.recording.as_ref().and_then(|recording| recording.start.clone());
            start.and_then(|start| {
                forecast::started_state(&mut node.runner, plugin, Some(&start)).map(|after| (start, after))
            })
        }
    };
    let is_kept = |(before, after): &(Arc<Saved>, Saved)| {
        **before == *after
            || losses(&before.bytes, &after.bytes)
                .is_some_and(|lost| lost.iter().all(|it| it.was_blank && it.is_dropped))
    };
    Ok(states.filter(is_kept).map(|(saved, _)| Replayed { replica, saved }))
}

/// After a crash, the requests whose handlers have neither replied nor crashed, as far as the host can tell.
pub(super) fn blocked_requests<E: Environment>(node: &mut Node<E>) -> Result<BTreeSet<u64>, Trap> {
    if node.swapper.recovery().is_none() {
        return Ok(BTreeSet::new());
    }
    let requests = saving::list_work(node)?.into_iter().filter_map(|work| work.request);
    let has_crashed = |request| node.swapper.crashed_tasks().iter().any(|task| task.request == Some(request));
    Ok(requests.filter(|it| node.runner.core().is_unanswered(*it) && !has_crashed(*it)).collect())
}

/// Whether dropping the crashed tasks and the open handlers could leave a half-finished update in the state.
pub(super) fn has_half_update<E: Environment>(node: &mut Node<E>) -> Result<bool, Trap> {
    let requests = blocked_requests(node)?;
    Ok(crashed::may_show_half_update(&mut node.runner, node.swapper.crashed_tasks(), &requests))
}

/// Fails the requests whose handlers are still open some time after a task crashed. They may be waiting for
/// that task, or may have been running in the event that crashed.
pub(super) fn abandon_blocked_handlers<E: Environment>(node: &mut Node<E>, now_ns: u64) -> Result<(), Trap> {
    let at_ns = node.swapper.recovery().and_then(|recovery| recovery.abandon_at_ns);
    let Some(at_ns) = at_ns.filter(|at_ns| now_ns >= *at_ns) else { return Ok(()) };
    // Without `handover`, the host does not know which requests have handlers.
    let blocked = if node.runner.guest.has_handover() {
        blocked_requests(node)?
    } else {
        node.core().requests.numbers().collect()
    };
    let mut next_ns = None;
    for request in blocked {
        match node.core().requests.get(request).map(|it| it.arrived_ns + WAIT_AFTER_CRASH_NS) {
            Some(due_ns) if due_ns > at_ns => next_ns = next_ns.or(Some(due_ns)),
            _ => node.core().abandon_request(request),
        }
    }
    node.swapper.recovery_mut().abandon_at_ns = next_ns;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_new_crash_is_rolled_back_and_only_unfinished_work_is_worth_a_short_replay() {
        let attribution = Attribution::NewCrash;
        let usual = Crash { is_degraded: false, attribution, may_leave_work: true, replay_ns: Some(0) };
        for (crash, expected) in [
            (usual, Response::ReplayOrRollBack),
            (Crash { may_leave_work: false, ..usual }, Response::RollBack),
            (Crash { replay_ns: Some(MAX_REPLAY_NS), ..usual }, Response::RollBack),
            (Crash { replay_ns: None, ..usual }, Response::RollBack),
            (Crash { attribution: Attribution::OldCrash, ..usual }, Response::Degrade),
            (Crash { is_degraded: true, ..usual }, Response::StayDegraded),
        ] {
            assert_eq!(choose_response(crash), expected, "{crash:?}");
        }
    }
}
