//! Probation, and the steps of a rollback: recovers the current state of a version that has crashed, and hands it to the previous one.
//!
//! `recovery` decides when these steps run. The node never continues with a stale state.

use std::sync::Arc;

use super::super::calls::Identity;
use super::super::environment::Environment;
use super::super::event::Event;
use super::super::outbox::Mark;
use super::super::{Node, Phase};
use super::crashed::CrashedTask;
use super::crashed::Risk;
use super::handover::{Direction, hash};
use super::outcome::{Otherwise, SwapEvent};
use super::recording::Capacity;
use super::saving::Readiness;
use crate::guest::Failure;
use crate::guest::{Level, Plugin, Saved, Trap, TrapCause};
use std::collections::BTreeSet;

/// A probation lasts for at least this time and this many events, unless its recording is full earlier. The second condition
/// protects an idle node, whose first message can come much later.
const PROBATION_NS: u64 = 60_000_000_000;
const PROBATION_EVENTS: usize = 1000;

/// The number of versions to which a node can return. It has several if versions replace each other during their probation.
const MAX_FALLBACKS: usize = 4;

/// The state that includes every completed event, `None` if the version that crashed is busy, or why there is no such state.
pub(super) type CurrentState = Result<Option<(Arc<Saved>, Direction)>, String>;

/// The running version is not confirmed yet.
pub(super) struct Probation {
    /// The earlier versions, oldest first. Never empty.
    pub fallbacks: Vec<Plugin>,
    /// Whether the last fallback saved the state that the running instance loaded.
    is_direct: bool,
    otherwise: Otherwise,
    began_ns: u64,
}

/// A rollback that has not completed.
pub(super) struct Rollback {
    /// The first crash.
    pub trap: Trap,
    pub cause: Option<TrapCause>,
    /// The events that crashed, which the previous version gets.
    pub deferred: Vec<Event<'static>>,
    /// The tasks that have crashed. They remain in the instance, but nothing wakes them.
    pub tasks: Vec<CrashedTask>,
    /// When to fail the requests that may be waiting for them.
    pub abandon_at_ns: Option<u64>,
    pub crashes: usize,
    /// The number of crashes outside the requests of clients.
    pub background_crashes: usize,
    /// Whether the node has stopped talking to its peers.
    pub is_silent: bool,
    /// Whether the guest is the instance that has trapped.
    pub needs_replay: bool,
    /// The crash and the reason why the node has not rolled back, once it serves again without having done so.
    pub degradation: Option<String>,
    /// Whether that reason may end by itself.
    pub can_retry: bool,
    /// The size of the recording, and the number of crashed tasks, after the last attempt to reload the instance.
    pub restart_size: u64,
    pub tasks_at_reload: usize,
}

impl<E: Environment> Node<E> {
    /// Starts the probation of the version that has just replaced `previous`.
    pub(super) fn begin_probation(&mut self, previous: Plugin, otherwise: Otherwise) {
        let running = self.runner.plugin.digest;
        // A degraded node must not return to the version that crashed.
        let has_crashed = self.versions.rollback().is_some();
        if let Some(pending) = &mut self.versions.pending {
            pending.inherited = pending.rollback.take().map(|rollback| rollback.tasks).unwrap_or_default();
        }
        if previous.digest != running {
            self.versions.rejected = has_crashed.then_some(previous.digest);
        }
        let is_direct = previous.digest != running && !has_crashed;
        let mut fallbacks =
            self.versions.probation.take().map(|earlier| earlier.fallbacks).unwrap_or_default();
        fallbacks.extend((!has_crashed).then_some(previous));
        fallbacks.retain(|fallback| fallback.digest != running);
        if fallbacks.len() > MAX_FALLBACKS {
            // The oldest one is the last that was confirmed.
            fallbacks.remove(1);
        }
        self.set_probation(fallbacks, is_direct, otherwise);
    }

    fn set_probation(&mut self, fallbacks: Vec<Plugin>, is_direct: bool, otherwise: Otherwise) {
        let is_possible = self.runner.is_recording() && !matches!(self.phase, Phase::Waiting(_));
        let began_ns = self.runner.core().now_ns;
        self.versions.probation = (is_possible && !fallbacks.is_empty()).then_some(Probation {
            fallbacks,
            is_direct,
            otherwise,
            began_ns,
        });
        if self.versions.probation.is_none() {
            self.runner.release_recording();
        }
        self.announce_probation();
    }

    pub(super) fn deliver_probation(&mut self) {
        let event = Event::Probation(self.versions.probation.is_some());
        // After a trap here, the next event fails too, and handles it.
        if !matches!(self.phase, Phase::Waiting(_)) && event.deliver(&mut self.runner.guest).is_ok() {
            self.record(event);
        }
    }

    pub(super) fn is_probation_over(&mut self) -> bool {
        let (Some(probation), Some(recording)) = (&self.versions.probation, &self.runner.recording) else {
            return false;
        };
        self.versions.pending.is_none()
            && recording.inputs >= PROBATION_EVENTS
            && self.runner.core().now_ns.saturating_sub(probation.began_ns) >= PROBATION_NS
    }

    /// Handles a trap in the event that began at `mark`: starts a rollback if the version is on probation, or else ends the node.
    pub(in crate::node) fn recover(&mut self, mark: Mark, trap: Trap, event: Event<'_>) -> Result<(), Trap> {
        if self.versions.probation.is_none() {
            return Err(self.die(mark, trap));
        }
        let (cause, now_ns) = (self.trap_cause(), self.runner.core().now_ns);
        let undone = self.runner.undo_event(mark);
        self.log_further_crash(&trap);
        let pending = self.pending_since(now_ns);
        if pending.rollback.is_none() {
            pending.began_ns = now_ns;
        }
        let rollback = pending.rollback.get_or_insert(Rollback {
            trap,
            cause,
            deferred: Vec::new(),
            tasks: Vec::new(),
            abandon_at_ns: None,
            crashes: 0,
            background_crashes: 0,
            is_silent: false,
            needs_replay: true,
            degradation: None,
            can_retry: true,
            restart_size: 0,
            tasks_at_reload: 0,
        });
        rollback.needs_replay = true;
        rollback.crashes += 1;
        undone.map_err(|reason| self.abandon_rollback(&reason))?;
        self.continue_after_crash(now_ns, event.into_owned())
    }

    /// The version to which the node would roll back.
    pub(super) fn previous_version(&self) -> Option<Plugin> {
        self.versions.probation.as_ref()?.fallbacks.last().cloned()
    }

    /// What a rollback does if the previous version cannot get the state.
    pub(super) fn fallback_policy(&self) -> Option<Otherwise> {
        self.versions.probation.as_ref().map(|probation| probation.otherwise)
    }

    /// Replaces the version that crashed with the previous one. Returns a warning about its state, or why it cannot take over.
    pub(super) fn install_previous(
        &mut self,
        state: Result<(Arc<Saved>, Direction), String>,
    ) -> Result<Option<String>, String> {
        let previous = self.previous_version().ok_or("its probation is over")?;
        let (failed, before) = (self.runner.plugin.digest, self.runner.core().outbox.mark());
        let installed = state.and_then(|(saved, direction)| {
            let installed = self.hand_over(&previous, Some(saved), direction, false);
            installed.map_err(|it| format!("the swap back to the previous version failed: {}", it.reason))
        });
        let installed = match installed {
            Err(reason) if self.fallback_policy() == Some(Otherwise::StartCold) => {
                self.start_cold(&previous, &reason).map_err(|refusal| refusal.reason)
            }
            installed => installed,
        }?;
        self.hold_since(before);
        self.reject(failed);
        Ok(installed.warning.or(installed.remark))
    }

    /// Notes that the previous version has replaced the one with this hash.
    pub(super) fn reject(&mut self, failed: blake3::Hash) {
        self.versions.rejected = Some(failed);
        if let Some(Probation { mut fallbacks, otherwise, .. }) = self.versions.probation.take() {
            fallbacks.pop();
            self.set_probation(fallbacks, false, otherwise);
        }
    }

    /// Rolls back if the state at the swap is still current. Otherwise the node ends.
    pub(super) fn roll_back_without_replay(&mut self, now_ns: u64, reason: String) -> Result<(), Trap> {
        let state = self.state_for_previous(Readiness::Busy).and_then(|state| state.ok_or(reason));
        let warning = self.install_previous(state).map_err(|reason| self.abandon_rollback(&reason))?;
        self.finish_rollback(now_ns, warning)
    }

    /// Keeps an event that crashed for the previous version.
    pub(super) fn defer(&mut self, event: Event<'static>) {
        self.rollback().expect("it is in progress").deferred.extend(event.is_input().then_some(event));
    }

    /// Completes a rollback whose previous version is installed.
    pub(super) fn finish_rollback(&mut self, now_ns: u64, warning: Option<String>) -> Result<(), Trap> {
        let deferred = self.report_rollback(now_ns, warning);
        let pending = self.pending_since(now_ns);
        let held = std::mem::take(&mut pending.held);
        pending.restart(now_ns);
        if pending.request.is_none() {
            self.versions.pending = None;
        }
        if let Err(trap) = deferred.into_iter().try_for_each(|event| self.run(event)) {
            self.fail_queued(held.iter(), &trap.reason);
            return Err(trap);
        }
        self.deliver(&held)
    }

    /// Notes why the node has not rolled back. `can_retry` means that this reason may end by itself.
    pub(super) fn report_degradation(&mut self, reason: &str, can_retry: bool) {
        let rollback = self.rollback().expect("it is in progress");
        rollback.can_retry = can_retry;
        let text = format!("{}; the node cannot roll back: {reason}", rollback.trap.reason);
        let (trap, cause) =
            (Trap { reason: text.clone(), frames: rollback.trap.frames.clone() }, rollback.cause);
        if rollback.degradation.replace(text).is_none() {
            let summary = "the new plugin crashed, and the node is degraded until it gets a corrected file";
            self.log_crash(summary, &trap);
            self.versions.report(SwapEvent::Degraded { trap, cause });
        }
    }

    /// Logs the 2nd, 4th, 8th and further crashes of a degraded node, because there can be one for each request.
    fn log_further_crash(&mut self, trap: &Trap) {
        let Some(rollback) = self.rollback().filter(|rollback| rollback.degradation.is_some()) else {
            return;
        };
        let count = rollback.crashes + 1;
        if count.is_power_of_two() {
            self.log(
                Level::Error,
                &format!("the degraded plugin has crashed {count} times: {}", trap.reason),
            );
        }
    }

    /// Ends the rollback, and returns the events that the previous version must get.
    pub(super) fn report_rollback(&mut self, now_ns: u64, warning: Option<String>) -> Vec<Event<'static>> {
        let pending = self.pending_since(now_ns);
        pending.began_ns = now_ns;
        let Rollback { trap, cause, deferred, tasks, .. } =
            pending.rollback.take().expect("it is in progress");
        self.log_crash(
            "the new plugin crashed, so the node rolled back and the old plugin keeps running",
            &trap,
        );
        if let Some(warning) = warning {
            self.log(Level::Warn, &format!("in the rollback, {warning}"));
        }
        self.versions.report(SwapEvent::RolledBack { trap, cause });
        self.runner.pass_on(tasks).into_iter().chain(deferred).collect()
    }

    /// The state for the previous version, given what the version that crashed has saved.
    pub(super) fn state_for_previous(&mut self, readiness: Readiness) -> CurrentState {
        let (Some(recording), Some(probation)) = (&self.runner.recording, &self.versions.probation) else {
            return Err("its events were not recorded".to_owned());
        };
        let has_written = self.runner.guest.host().tape.as_ref().is_none_or(|tape| tape.has_written);
        let baseline = self.runner.baseline.as_ref().filter(|_| probation.is_direct && !has_written);
        let original = baseline.and_then(|baseline| Some((recording.start.clone()?, baseline.hash)));
        match (readiness, original) {
            (_, Some((original, _))) if recording.inputs == 0 => Ok(Some((original, Direction::Resume))),
            _ if !self.runner.guest.can_migrate() => Err("it does not export `migrate`".to_owned()),
            (Readiness::With(saved), Some((original, loaded))) if loaded == Some(hash(&saved)) => {
                Ok(Some((original, Direction::Resume)))
            }
            (Readiness::With(saved), _) => Ok(Some((Arc::new(saved), Direction::Back))),
            (Readiness::Never(reason), _) => Err(reason),
            _ => Ok(None),
        }
    }

    pub(super) fn rollback(&mut self) -> Option<&mut Rollback> {
        self.versions.pending.as_mut()?.rollback.as_mut()
    }

    pub(super) fn log_crash(&mut self, summary: &str, trap: &Trap) {
        self.log(Level::Error, &format!("{summary}: {}", trap.reason));
        for frame in &trap.frames {
            self.log(Level::Error, &format!("    at {frame}"));
        }
    }

    /// Ends the node with the first crash, and the reason why there is no safe way back.
    pub(super) fn abandon_rollback(&mut self, reason: &str) -> Trap {
        let Trap { reason: crash, frames } = self.rollback().expect("it is in progress").trap.clone();
        let mark = self.runner.core().begin_event();
        self.die(mark, Trap { reason: format!("{crash}; the node cannot roll back: {reason}"), frames })
    }
}

impl<E: Environment> Node<E> {
    /// Delivers the outcome of a call, and keeps it if the call is one of `init`.
    pub(super) fn run_and_keep_outcome(
        &mut self,
        call: u64,
        identity: Identity,
        outcome: Result<&str, Failure>,
    ) -> Result<(), Trap> {
        let is_kept = self.runner.init_calls.keep(call, identity, &outcome);
        let newest = self.core().calls.newest_call();
        self.run(Event::Reply { call, outcome: outcome.map(Into::into) })?;
        if is_kept {
            let following = newest + 1..=self.core().calls.newest_call();
            self.runner.init_calls.add(following);
        }
        Ok(())
    }

    /// Delivers and records an event. If it traps, the node rolls back or ends.
    #[inline(never)]
    pub(in crate::node) fn run_recorded(&mut self, event: Event<'_>) -> Result<(), Trap> {
        if self.keep_for_crashed_task(&event) {
            return Ok(());
        }
        let began_ns = self.versions.probation.is_some().then(|| self.environment().now_ns());
        let mark = self.core().begin_event();
        if let Err(trap) = event.deliver(&mut self.runner.guest) {
            return self.recover(mark, trap, event);
        }
        self.record(event);
        if let (Some(began_ns), Some(recording)) = (began_ns, &mut self.runner.recording) {
            recording.work_ns += self.runner.guest.host().core.environment.now_ns().saturating_sub(began_ns);
            if self.rollback().is_none() {
                self.runner.advance_standby();
            }
        }
        Ok(())
    }

    /// Records an event that the guest has handled, and ends the probation if it is over.
    pub(in crate::node) fn record(&mut self, event: Event<'_>) {
        let is_input = event.is_input();
        match self.runner.append(event) {
            Capacity::Exhausted => self.runner.stop_recording(),
            Capacity::Available if is_input && self.is_probation_over() => self.runner.release_recording(),
            Capacity::Available => return,
        }
        if self.versions.probation.take().is_some() {
            self.log(Level::Debug, "the new plugin has passed its probation");
            self.announce_probation();
        }
    }

    pub(super) fn crashed_tasks(&self) -> &[CrashedTask] {
        self.versions.crashed_tasks()
    }

    pub(super) fn crash_risk(&self) -> Risk {
        Risk::of(self.crashed_tasks())
    }

    /// Keeps the outcome of a call, if it would wake a crashed task.
    pub(super) fn keep_for_crashed_task(&mut self, event: &Event<'_>) -> bool {
        self.rollback().is_some_and(|it| it.tasks.iter_mut().any(|task| task.keep_outcome(event)))
    }

    /// After a crash, the requests whose handlers have neither replied nor crashed, as far as the host can tell.
    pub(super) fn blocked_requests(&mut self) -> Result<BTreeSet<u64>, Trap> {
        let work = if self.versions.rollback().is_some() { self.work()? } else { Vec::new() };
        let mut requests: BTreeSet<_> = work.iter().filter_map(|work| work.request).collect();
        requests.retain(|it| {
            self.core().is_unanswered(*it)
                && self.crashed_tasks().iter().all(|task| task.request != Some(*it))
        });
        Ok(requests)
    }

    /// Whether dropping the crashed tasks, and the handlers that still wait, could expose half of an update.
    pub(super) fn has_half_update(&mut self) -> Result<bool, Trap> {
        let requests = self.blocked_requests()?;
        Ok(self.runner.may_show_half_update(self.versions.crashed_tasks(), &requests))
    }
}
