//! Swap models 1 to 3, with which stored schedules replay. Only the simulator selects them, so they have no force and no checks.
//!
//! This file is their boundary: it has every function that chooses between them and the current model.

mod attempt;
mod backoffs;
mod drain;
mod handover;
mod probes;
mod recovery;
mod undrained;
mod unfinished;

use std::sync::Arc;

use glomers_protocol::ErrorCode;

pub(in crate::node) use self::backoffs::Backoffs;
use self::drain::Drain;
use self::unfinished::Findings;
use super::handover::{Criteria, Direction, InitialState, Installation, OnLoss, Refusal};
use super::saving::Readiness;
use super::{Pending, Request, SwapModel};
use crate::guest::{Failure, Guest, Plugin, Saved, Trap};
use crate::node::Node;
use crate::node::calls::Identity;
use crate::node::core::Core;
use crate::node::environment::Environment;
use crate::node::event::Event;

impl SwapModel {
    fn is_current(self) -> bool {
        self == SwapModel::Forecasting
    }
}

/// The progress of a pending swap in an old model.
pub(super) struct OldWait {
    drain: Drain,
    findings: Findings,
}

impl OldWait {
    pub fn of(model: SwapModel, now_ns: u64) -> Option<OldWait> {
        (!model.is_current()).then(|| OldWait::new(now_ns))
    }

    fn new(now_ns: u64) -> OldWait {
        OldWait { drain: Drain::holding(now_ns), findings: Findings::default() }
    }
}

impl Pending {
    fn old(&mut self) -> &mut OldWait {
        self.old.as_mut().expect("the model is an old one")
    }

    /// Whether requests wait.
    pub fn is_holding(&self) -> bool {
        self.old.as_ref().map_or(self.drain.is_holding(), |old| old.drain.is_holding())
    }

    /// Starts to wait again, for another version.
    pub(super) fn restart(&mut self, now_ns: u64) {
        match &mut self.old {
            Some(old) => *old = OldWait::new(now_ns),
            None => {
                self.drain.restart(now_ns);
                self.finding = None;
            }
        }
    }
}

impl<E: Environment> Node<E> {
    /// Starts to wait for a requested version.
    pub(super) fn begin_swap(&mut self, now_ns: u64, request: Request) {
        let model = self.versions.model;
        let pending = self.pending_since(now_ns);
        if model.is_current() {
            return pending.set_request(now_ns, request);
        }
        pending.request = Some(request);
        if !pending.is_holding() {
            pending.began_ns = now_ns;
            return pending.restart(now_ns);
        }
        // Requests that are waiting already keep their deadline.
        pending.old().findings = Findings::default();
        if model != SwapModel::Draining && pending.rollback.is_none() {
            pending.began_ns = now_ns;
        }
    }

    /// When a swap that waits has something to do.
    pub(in crate::node) fn swap_deadline_ns(&self) -> Option<u64> {
        let pending = self.versions.pending.as_ref()?;
        match self.versions.model {
            SwapModel::Forecasting => self.next_attempt_ns(),
            SwapModel::Draining => pending.old.as_ref()?.drain.next_alarm_ns(),
            _ => Some(pending.began_ns.saturating_add(undrained::PATIENCE_NS)),
        }
    }

    /// Whether timers wait for the end of a window, so that they start no new calls while the open ones end.
    #[inline]
    pub(in crate::node) fn defers_timers(&mut self) -> bool {
        self.versions.pending.as_ref().is_some_and(|pending| pending.is_holding())
            && match self.versions.model {
                SwapModel::Draining => self.core().calls.has_calls(),
                _ => self.core().gate.withheld.is_some(),
            }
    }

    /// Advances the swap or the rollback that waits, if there is one.
    #[inline]
    pub(in crate::node) fn continue_swap(&mut self, now_ns: u64) -> Result<(), Trap> {
        if self.versions.pending.is_none() {
            return Ok(());
        }
        match self.versions.model {
            SwapModel::Forecasting => while self.attempt(now_ns)? {},
            SwapModel::Draining => {
                self.note_event_for_swap();
                while self.old_attempt(now_ns)? {}
                self.restart_recording()?;
            }
            _ => while self.advance_old_swap(now_ns)? {},
        }
        Ok(())
    }

    /// Continues after `event` has crashed during a probation, and was taken back.
    pub(super) fn continue_after_crash(&mut self, now_ns: u64, event: Event<'static>) -> Result<(), Trap> {
        match self.versions.model {
            SwapModel::Forecasting => self.contain(now_ns, event),
            SwapModel::Draining => self.old_contain(now_ns, event),
            _ => self.begin_old_rollback(now_ns, event),
        }
    }

    /// Asks the running guest for its state. An error ends the node.
    pub(super) fn save(&mut self) -> Result<Readiness, Trap> {
        match self.versions.model {
            SwapModel::Forecasting => self.save_with(Event::Snapshot, Guest::snapshot),
            SwapModel::Unverified => {
                let mut result = Ok(None);
                self.event(|guest| guest.save().map(|saved| result = saved))?;
                Ok(result.into())
            }
            _ => self.save_with(Event::Save, Guest::save_with_headroom),
        }
    }

    /// Replaces the guest with an instance of `plugin`, which loads `saved` or starts without state. With `accepts_loss`, a loss
    /// of state only causes a warning.
    pub(super) fn hand_over(
        &mut self,
        plugin: &Plugin,
        saved: Option<Arc<Saved>>,
        direction: Direction,
        accepts_loss: bool,
    ) -> Result<Installation, Refusal> {
        let initial = match saved {
            Some(saved) => InitialState::Saved(saved),
            None if matches!(self.phase, crate::node::Phase::Waiting(_)) => InitialState::BeforeInit,
            None => InitialState::Fresh,
        };
        let criteria = Criteria {
            direction,
            on_loss: if accepts_loss { OnLoss::Warn } else { OnLoss::Refuse },
            fallbacks: self.versions.probation.as_ref().map_or(&[], |it| &it.fallbacks),
            due_changes: &self.versions.pending.as_ref().expect("a handover ends a wait").changes,
        };
        if self.versions.model.is_current() {
            self.runner.replace_guest(plugin, initial, criteria)
        } else {
            self.runner.old_hand_over(plugin, initial, criteria)
        }
    }

    /// Tells the guest whether it is on probation.
    pub(super) fn announce_probation(&mut self) {
        if self.versions.model.is_current() {
            self.deliver_probation();
        }
    }

    /// Delivers the outcome of a call. Model 3 notes whether the guest may repeat that call later.
    pub(in crate::node) fn run_outcome(
        &mut self,
        call: u64,
        identity: Identity,
        outcome: Result<&str, Failure>,
    ) -> Result<(), Trap> {
        if self.versions.model.is_current() {
            return self.run_and_keep_outcome(call, identity, outcome);
        }
        let has_failed =
            outcome.as_ref().is_err_and(|failure| failure.code != ErrorCode::KEY_DOES_NOT_EXIST.0);
        let (mark, newest_timer) = (self.core().outbox.mark(), self.core().calls.newest_timer());
        self.run(Event::Reply { call, outcome: outcome.map(Into::into) })?;
        let Core { calls, outbox, now_ns, .. } = self.core();
        if has_failed && calls.has_timers() && outbox.bytes_since(mark) == 0 {
            let new_timers = newest_timer + 1..=calls.newest_timer();
            let wakes_ns = new_timers.filter_map(|timer| calls.timer_deadline_ns(timer)).max();
            calls.backoffs.fail(identity, *now_ns, wakes_ns);
        } else {
            calls.backoffs.settle(identity);
        }
        Ok(())
    }
}
