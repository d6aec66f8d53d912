//! Probation and rollback: returns to the previous version if a new one crashes.
//!
//! The node takes back the event that crashed, and replays the earlier ones in a fresh instance of the new version. That instance has
//! the current state, which it hands over as in any swap. The previous version then gets the event that crashed. If a step fails, the
//! node ends: it never continues with a stale state.

use std::sync::Arc;

use glomers_protocol::ErrorCode;

use super::super::environment::Environment;
use super::super::event::Event;
use super::super::outbox::Mark;
use super::super::{Node, Phase, calls};
use super::handover::{Direction, hash};
use super::outcome::{Otherwise, SwapEvent};
use super::saving::Readiness;
use super::{PATIENCE_NS, still_busy};
use crate::guest::{Level, Plugin, Saved, Trap, TrapCause};

/// A probation lasts for at least this time and this many events, unless its recording is full earlier. The second condition
/// protects an idle node, whose first message can come much later.
const PROBATION_NS: u64 = 60_000_000_000;
const PROBATION_EVENTS: usize = 1000;

/// The number of versions to which a node can return. It has several if versions replace each other during their probation.
const MAX_FALLBACKS: usize = 4;

/// How often a busy version may crash while its work in flight ends. Each crash costs a replay.
const MAX_CRASHES: usize = 32;

/// The state that includes every completed event, `None` if the version that crashed is busy, or why there is no such state.
type CurrentState = Result<Option<(Arc<Saved>, Direction)>, String>;

/// The running version is not confirmed yet.
pub(super) struct Probation {
    /// The earlier versions, oldest first. Never empty.
    fallbacks: Vec<Plugin>,
    /// Whether the last fallback saved the state that the running instance loaded.
    is_direct: bool,
    otherwise: Otherwise,
    began_ns: u64,
}

/// A rollback that has not completed.
pub(super) struct Rollback {
    /// The first crash.
    trap: Trap,
    cause: Option<TrapCause>,
    /// The events that crashed, which the previous version gets.
    deferred: Vec<Event<'static>>,
    crashes: usize,
    /// Whether the guest is the instance that has trapped.
    needs_replay: bool,
}

impl<E: Environment> Node<E> {
    /// Starts the probation of the version that has just replaced `previous`.
    pub(super) fn begin_probation(&mut self, previous: Plugin, otherwise: Otherwise) {
        let running = self.versions.running.digest;
        let is_direct = previous.digest != running;
        if is_direct {
            self.versions.rejected = None;
        }
        let mut fallbacks =
            self.versions.probation.take().map(|earlier| earlier.fallbacks).unwrap_or_default();
        fallbacks.push(previous);
        fallbacks.retain(|fallback| fallback.digest != running);
        if fallbacks.len() > MAX_FALLBACKS {
            // The oldest one is the last that was confirmed.
            fallbacks.remove(1);
        }
        self.set_probation(fallbacks, is_direct, otherwise);
    }

    fn set_probation(&mut self, fallbacks: Vec<Plugin>, is_direct: bool, otherwise: Otherwise) {
        let is_possible = self.versions.recording.is_some() && !matches!(self.phase, Phase::Waiting(_));
        let began_ns = self.guest.host().core.now_ns;
        self.versions.probation = (is_possible && !fallbacks.is_empty()).then_some(Probation {
            fallbacks,
            is_direct,
            otherwise,
            began_ns,
        });
        if self.versions.probation.is_none() {
            self.drop_recording(false);
        }
    }

    pub(super) fn is_probation_over(&mut self) -> bool {
        let (Some(probation), Some(recording)) = (&self.versions.probation, &self.versions.recording) else {
            return false;
        };
        self.versions.pending.is_none()
            && recording.inputs >= PROBATION_EVENTS
            && self.guest.host().core.now_ns.saturating_sub(probation.began_ns) >= PROBATION_NS
    }

    /// Handles a trap in the event that began at `mark`: starts a rollback if the version is on probation, or else ends the node.
    pub(in crate::node) fn recover(&mut self, mark: Mark, trap: Trap, event: Event<'_>) -> Result<(), Trap> {
        if self.versions.probation.is_none() {
            return Err(self.die(mark, trap));
        }
        let (cause, now_ns) = (self.trap_cause(), self.guest.host().core.now_ns);
        let undone = self.undo_event(mark);
        let pending = self.pending_since(now_ns);
        if pending.rollback.is_none() {
            pending.began_ns = now_ns;
        }
        let first = Rollback { trap, cause, deferred: Vec::new(), crashes: 0, needs_replay: true };
        let rollback = pending.rollback.get_or_insert(first);
        rollback.needs_replay = true;
        rollback.crashes += 1;
        rollback.deferred.extend(event.is_input().then(|| event.into_owned()));
        match undone {
            Ok(()) if rollback.crashes <= MAX_CRASHES => self.advance_rollback(now_ns, 0).map(drop),
            Ok(()) => Err(self.abandon_rollback(&format!("it crashed {MAX_CRASHES} more times"))),
            Err(reason) => Err(self.abandon_rollback(&reason)),
        }
    }

    /// Returns false if the version that crashed is still busy.
    pub(super) fn advance_rollback(&mut self, now_ns: u64, waited_ns: u64) -> Result<bool, Trap> {
        let Some(Probation { fallbacks, otherwise, .. }) = &self.versions.probation else {
            return Err(self.abandon_rollback("its probation ended while it was busy"));
        };
        let (mut fallbacks, otherwise) = (fallbacks.clone(), *otherwise);
        let previous = fallbacks.pop().expect("a probation has a fallback");
        let (failed, before) = (self.versions.running.digest, self.guest.host().core.outbox.mark());
        let state = match self.current_state()? {
            Ok(None) if waited_ns < PATIENCE_NS => return self.fail_deferred_call(),
            Ok(None) => Err(still_busy("it")),
            Ok(Some(state)) => Ok(state),
            Err(reason) => Err(reason),
        };
        let installed = state.and_then(|(saved, direction)| {
            let installed = self.hand_over(&previous, Some(saved), direction);
            installed.map_err(|reason| format!("the swap back to the previous version failed: {reason}"))
        });
        let installed = match installed {
            Err(reason) if otherwise == Otherwise::StartCold => self.start_cold(&previous, &reason),
            installed => installed,
        };
        let warning = installed.map_err(|reason| self.abandon_rollback(&reason))?.warning;
        self.hold_since(before);
        self.set_probation(fallbacks, false, otherwise);
        self.versions.rejected = Some(failed);
        let pending = self.pending_since(now_ns);
        pending.began_ns = now_ns;
        let Rollback { trap, cause, deferred, .. } = pending.rollback.take().expect("it is in progress");
        self.log_rollback(&trap, warning);
        self.versions.report(SwapEvent::RolledBack { trap, cause });
        deferred.into_iter().try_for_each(|event| self.run(event)).map(|()| true)
    }

    /// Recovers the state for the previous version. An error ends the node.
    fn current_state(&mut self) -> Result<CurrentState, Trap> {
        let (Some(recording), Some(probation)) = (&self.versions.recording, &self.versions.probation) else {
            return Ok(Err("its events were not recorded".to_owned()));
        };
        let has_written = self.guest.host().tape.as_ref().is_none_or(|tape| tape.has_written);
        let baseline = self.versions.baseline.as_ref().filter(|_| probation.is_direct && !has_written);
        let original = baseline.and_then(|baseline| Some((recording.start.clone()?, baseline.hash)));
        if let Some((original, _)) = original.as_ref().filter(|_| recording.inputs == 0) {
            return Ok(Ok(Some((Arc::clone(original), Direction::Resume))));
        }
        if !self.guest.can_migrate() {
            return Ok(Err("it does not export `migrate`".to_owned()));
        }
        if self.rollback().is_some_and(|rollback| std::mem::take(&mut rollback.needs_replay))
            && let Err(reason) = self.replay()
        {
            return Ok(Err(reason));
        }
        Ok(match (self.save()?, original) {
            (Readiness::With(saved), Some((original, loaded))) if loaded == Some(hash(&saved)) => {
                Ok(Some((original, Direction::Resume)))
            }
            (Readiness::With(saved), _) => Ok(Some((Arc::new(saved), Direction::Back))),
            (Readiness::Never(reason), _) => Err(reason),
            _ => Ok(None),
        })
    }

    /// A version that is busy may be waiting for the reply that crashed it. It gets a timeout instead, which leaves the outcome open.
    fn fail_deferred_call(&mut self) -> Result<bool, Trap> {
        let Some(rollback) = self.rollback() else { return Ok(false) };
        let is_answered = |event: &mut Event<'_>| matches!(event, Event::Reply { outcome: Ok(_), .. });
        let Some(Event::Reply { call, .. }) = rollback.deferred.pop_if(is_answered) else { return Ok(false) };
        let failure = calls::failure(ErrorCode::TIMEOUT, "the plugin crashed on the reply to this call");
        self.run(Event::Reply { call, outcome: Err(failure) }).map(|()| true)
    }

    fn rollback(&mut self) -> Option<&mut Rollback> {
        self.versions.pending.as_mut()?.rollback.as_mut()
    }

    fn log_rollback(&mut self, trap: &Trap, warning: Option<String>) {
        let text = "the new plugin crashed, so the node rolled back and the old plugin keeps running";
        self.log(Level::Error, &format!("{text}: {}", trap.reason));
        for frame in &trap.frames {
            self.log(Level::Error, &format!("    at {frame}"));
        }
        if let Some(warning) = warning {
            self.log(Level::Warn, &format!("in the rollback, {warning}"));
        }
    }

    /// Ends the node with the first crash, and the reason why there is no safe way back.
    fn abandon_rollback(&mut self, reason: &str) -> Trap {
        let Trap { reason: crash, frames } = self.rollback().expect("it is in progress").trap.clone();
        let mark = self.guest.host().core.begin_event();
        self.die(mark, Trap { reason: format!("{crash}; the node cannot roll back: {reason}"), frames })
    }
}
