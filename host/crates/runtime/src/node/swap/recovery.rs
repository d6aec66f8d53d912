//! Keeps a node serving after a crash during probation.
//!
//! The node takes back the event that crashed, and rebuilds the instance from its recording. When that instance is idle, it hands its
//! state to the previous version. If that is not safe, the node is degraded: it keeps its state, and serves until it gets a new file.

use std::sync::Arc;

use glomers_protocol::is_client;

use super::super::Node;

use super::super::environment::Environment;
use super::super::event::Event;
use super::Request;
use super::comparison::losses;
use super::copies::Instance;
use super::crashed::Risk;
use super::drain::Occasion;
use super::handover::{Direction, Installation, migrated};
use super::obstacle::{LostWork, Obstacle};
use super::outcome::Otherwise;
use super::saving::Readiness;
use crate::guest::{Level, Plugin, Saved, Trap};

/// A rollback replays the recording in the previous version only if that takes less than this.
const MAX_REPLAY_NS: u64 = 1_000_000_000;

/// How long the node waits for other work after a task has crashed. That work may be waiting for the task.
const CRASHED_PATIENCE_NS: u64 = 1_200_000_000;

const UNFINISHED: &str =
    "the task that crashed may hold unsent data, or have made a call that the old version would repeat";

/// An instance of another version, and the state that it was compared with.
type Replayed<E> = (Instance<E>, Arc<Saved>);

impl<E: Environment> Node<E> {
    /// Continues after `event` has crashed and was taken back. The rollback exists already.
    pub(super) fn contain(&mut self, now_ns: u64, event: Event<'static>) -> Result<(), Trap> {
        let omitted = event.wakeup().and_then(|wakeup| self.runner.omit_handler(wakeup));
        if omitted.is_none()
            && let Err(reason) = self.runner.replay()
        {
            self.defer(event);
            return self.roll_back_without_replay(now_ns, reason);
        }
        self.rollback().expect("it is in progress").needs_replay = false;
        let event = omitted.unwrap_or(event);
        let task = if event.wakeup().is_some() {
            let work = self.work()?;
            self.runner.stop_task(event.clone(), &work)
        } else {
            None
        };
        let is_in_background = match (&task, &event) {
            (Some(task), _) => !task.is_of_client || task.request.is_none(),
            (None, Event::Message { src, .. }) => !is_client(src),
            (None, _) => false,
        };
        // Only a harmless handler is known to leave nothing undone.
        let may_leave_work =
            task.as_ref().is_some_and(|task| task.request.is_none() || task.risk > Risk::None);
        let pending = self.pending_since(now_ns);
        if pending.rollback.as_ref().is_some_and(|rollback| rollback.crashes == 1) {
            pending.restart(now_ns);
        }
        let rollback = pending.rollback.as_mut().expect("it is in progress");
        rollback.background_crashes += usize::from(is_in_background);
        rollback.deferred.extend((task.is_none() && event.is_input()).then_some(event));
        if task.is_some() {
            rollback.abandon_at_ns.get_or_insert(now_ns + CRASHED_PATIENCE_NS);
        }
        rollback.tasks.extend(task);
        if rollback.degradation.is_some() {
            return self.limit_damage();
        }
        if !rollback.tasks.is_empty() {
            pending.drain.give_up_at(now_ns + CRASHED_PATIENCE_NS);
        }
        let is_short = self.runner.recording.as_ref().is_some_and(|it| it.work_ns < MAX_REPLAY_NS);
        if let Some(previous) = self.previous_version().filter(|_| may_leave_work && is_short)
            && let Some((replica, _)) = self.replay_in(&previous)?
        {
            let failed = self.runner.continue_with(&previous, replica);
            self.reject(failed.digest);
            return self.finish_rollback(now_ns, None);
        }
        self.continue_swap(now_ns)
    }

    /// Replays the recording in another version. If that does and saves the same, it is as if it had been running all along, so it
    /// can finish the crashed tasks with their real outcomes.
    fn replay_in(&mut self, plugin: &Plugin) -> Result<Option<Replayed<E>>, Trap> {
        let replica = self.runner.replica_in(plugin);
        let Ok((state, replica)) = replica.map(|replica| self.runner.state_of(replica)) else {
            return Ok(None);
        };
        let states = match (self.save()?, state) {
            (Readiness::With(before), Some(after)) => Some((Arc::new(before), after)),
            // A guest without `handover` does not save while a task waits.
            _ => {
                let start = self.runner.recording.as_ref().and_then(|recording| recording.start.clone());
                start.and_then(|start| {
                    self.runner.started_state(plugin, Some(&start)).map(|after| (start, after))
                })
            }
        };
        let is_kept = |(before, after): &(Arc<Saved>, Saved)| {
            **before == *after
                || losses(&before.bytes, &after.bytes, true)
                    .is_some_and(|lost| lost.iter().all(|it| it.was_blank && it.is_dropped))
        };
        Ok(states.filter(is_kept).map(|(saved, _)| (replica, saved)))
    }

    /// Tries once to let a requested version finish the crashed tasks.
    pub(super) fn swap_by_replay(&mut self, now_ns: u64, request: &Request) -> Result<bool, Trap> {
        if request.was_replayed
            || self.crashed_tasks().is_empty()
            || request.plugin.digest == self.runner.plugin.digest
        {
            return Ok(false);
        }
        self.pending_since(now_ns).request = Some(Request { was_replayed: true, ..request.clone() });
        let Some((replica, saved)) = self.replay_in(&request.plugin)? else { return Ok(false) };
        if !request.options.is_check {
            let failed = self.runner.continue_with(&request.plugin, replica);
            self.begin_probation(failed, request.otherwise);
        }
        let installation = Installation { state: migrated(&saved), warning: None, remark: None };
        self.end_request(now_ns, request, Ok(installation)).map(|()| true)
    }

    /// Whether a degraded node abandons this work for a new file, without force.
    pub(super) fn prefers_cure_to(&self, obstacle: &Obstacle) -> bool {
        self.versions.rollback().is_some_and(|rollback| match obstacle {
            Obstacle::HalfUpdate | Obstacle::Busy => false,
            // These end by themselves, unless they depend on a crashed task or on a peer to which the node does not talk.
            Obstacle::Calls(_) | Obstacle::Lost(LostWork::Message { .. }, _) => {
                rollback.is_silent || !rollback.tasks.is_empty()
            }
            Obstacle::Handlers(_) | Obstacle::Lost(..) => true,
        })
    }

    /// Rolls back, degrades the node, or returns what is in the way.
    pub(super) fn attempt_rollback(
        &mut self,
        now_ns: u64,
        occasion: Occasion,
    ) -> Result<Option<Obstacle>, Trap> {
        let previous = match (self.crash_risk(), self.previous_version()) {
            (Risk::None, Some(previous)) => previous,
            (Risk::None, None) => return self.degrade(now_ns, "its recording is full", false),
            (Risk::LostWork, _) => return self.degrade(now_ns, UNFINISHED, false),
            (Risk::HalfUpdate, _) => {
                return self.degrade(now_ns, &format!("it {}", Obstacle::HalfUpdate), false);
            }
        };
        let has_tasks = !self.crashed_tasks().is_empty();
        let readiness = match self.readiness_or_obstacle(&previous, occasion)? {
            Ok(_) if has_tasks && self.has_half_update()? => {
                return self.degrade(now_ns, &format!("it {}", Obstacle::HalfUpdate), false);
            }
            Ok(readiness) => readiness,
            Err(obstacle) if occasion < Occasion::Deadline => return Ok(Some(obstacle)),
            Err(Obstacle::Busy) if has_tasks => {
                return self.degrade(now_ns, "it declines to save while its work waits", true);
            }
            Err(obstacle) => {
                let reason = format!("it {}", self.explain(&obstacle)?);
                return self.degrade(now_ns, &reason, true);
            }
        };
        let state = self.state_for_previous(readiness).and_then(|state| state.ok_or("it is busy".to_owned()));
        match self.install_previous(state) {
            Ok(warning) => self.finish_rollback(now_ns, warning).map(|()| None),
            Err(reason) => self.degrade(now_ns, &reason, false),
        }
    }

    /// Fails the requests whose handlers have not ended since a task crashed. They may wait for it, or have crashed in its event.
    pub(super) fn abandon_blocked_handlers(&mut self, now_ns: u64) -> Result<(), Trap> {
        let Some(at_ns) = self.rollback().and_then(|it| it.abandon_at_ns.take_if(|at_ns| now_ns >= *at_ns))
        else {
            return Ok(());
        };
        // Without `handover`, the host does not know which requests have handlers.
        let blocked = if self.runner.guest.has_handover() {
            self.blocked_requests()?
        } else {
            self.core().requests.numbers().collect()
        };
        for request in blocked {
            let due_ns = self.core().requests.get(request).map(|it| it.arrived_ns + CRASHED_PATIENCE_NS);
            match due_ns.filter(|due_ns| *due_ns > at_ns).zip(self.rollback()) {
                Some((due_ns, rollback)) => _ = rollback.abandon_at_ns.get_or_insert(due_ns),
                None => self.core().abandon_request(request),
            }
        }
        Ok(())
    }

    /// Keeps serving with the version that crashed. `can_retry` means that a rollback may succeed when it is idle.
    fn degrade(&mut self, now_ns: u64, reason: &str, can_retry: bool) -> Result<Option<Obstacle>, Trap> {
        if self.fallback_policy() == Some(Otherwise::StartCold)
            && let Ok(warning) = self.install_previous(Err(reason.to_owned()))
        {
            return self.finish_rollback(now_ns, warning).map(|()| None);
        }
        self.report_degradation(reason, can_retry);
        self.limit_damage()?;
        self.end_hold(now_ns)?;
        if let Some(pending) = self.versions.pending.as_mut().filter(|pending| pending.request.is_some()) {
            pending.restart(now_ns);
        }
        Ok(None)
    }

    /// Fails the requests that crashed. A node whose background work keeps crashing, or cannot be restarted, stops talking to its peers:
    /// its heartbeats would keep them from replacing it.
    fn limit_damage(&mut self) -> Result<(), Trap> {
        let has_own_work = self.crashed_tasks().iter().any(|task| task.request.is_none())
            && self.work()?.iter().any(|work| !work.is_from_start);
        let may_restart = self.needs_reload();
        let Some(rollback) = self.rollback() else { return Ok(()) };
        let has_lost_loop =
            rollback.tasks.iter().any(|task| task.request.is_none() && !(task.is_of_client && has_own_work));
        let falls_silent =
            !rollback.is_silent && (rollback.background_crashes > 1 || has_lost_loop && !may_restart);
        rollback.is_silent |= falls_silent;
        for request in std::mem::take(&mut rollback.deferred).iter().filter_map(Event::request) {
            self.core().interrupt_request(request, "the plugin crashed on this request");
        }
        if falls_silent {
            self.log(Level::Error, "the plugin crashes outside clients' requests, so the node stops talking to its peers until it gets a corrected file");
            self.core().gate.silenced = serde_json::from_str(&self.runner.node_ids).unwrap_or_default();
        }
        Ok(())
    }

    /// A reload frees what harmless crashed tasks hold. It also restarts the recording: each further crash would replay more events,
    /// and the one after the recording is full would end the node.
    pub(super) fn needs_reload(&self) -> bool {
        let (Some(rollback), Some(recording)) = (self.versions.rollback(), &self.runner.recording) else {
            return false;
        };
        // A guest without an SDK may keep its tasks in its state, so the next version must get their events.
        let can_drop_tasks =
            rollback.tasks.is_empty() || self.crash_risk() == Risk::None && self.runner.guest.lists_tasks();
        let has_new_task = rollback.tasks.len() > rollback.tasks_at_reload && !rollback.is_silent;
        !rollback.can_retry && can_drop_tasks && (has_new_task || recording.size() > rollback.restart_size)
    }

    pub(super) fn attempt_reload(
        &mut self,
        now_ns: u64,
        occasion: Occasion,
    ) -> Result<Option<Obstacle>, Trap> {
        let running = self.runner.plugin.clone();
        let readiness = match self.readiness_or_obstacle(&running, occasion)? {
            Err(obstacle) if occasion < Occasion::EndOfHold && !matches!(obstacle, Obstacle::Lost(..)) => {
                return Ok(Some(obstacle));
            }
            readiness => readiness.ok(),
        };
        let (silenced, before) = (self.core().gate.silenced.clone(), self.core().outbox.mark());
        if let Some(Readiness::With(saved)) = readiness
            && !self.has_half_update()?
            && self.hand_over(&running, Some(Arc::new(saved)), Direction::Forward, false).is_ok()
        {
            let core = self.core();
            let sent = core.outbox.split_off(before);
            core.outbox.append(&sent, |dest| !silenced.contains(dest));
            // The new recording does not start from a state of the previous version.
            (core.gate.silenced, self.runner.baseline) = (silenced, None);
            self.announce_probation();
            self.rollback().expect("it is in progress").tasks.clear();
        }
        let size = self.runner.recording_size().unwrap_or(0);
        let rollback = self.rollback().expect("it is in progress");
        (rollback.restart_size, rollback.tasks_at_reload) = (size, rollback.tasks.len());
        self.limit_damage()?;
        self.end_hold(now_ns).map(|()| None)
    }
}
