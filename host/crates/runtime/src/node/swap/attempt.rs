//! Attempts the swap or the rollback that waits, and decides what happens if the guest is not ready.

use glomers_protocol::{Body, is_client};

use super::super::environment::Environment;
use super::super::inbox::Waiting;
use super::super::{Node, Phase};
use super::drain::{Drain, Occasion};
use super::handover::{Harm, Installation, Refusal};
use super::outcome::{SwapEvent, Swapped};
use super::saving::{Protection, Readiness};
use super::unfinished::Obstacle;
use super::{Request, refuse_swap};
use crate::guest::Trap;

impl<E: Environment> Node<E> {
    /// Makes one attempt, if one is due. Returns whether another may follow at once.
    pub(super) fn attempt(&mut self, now_ns: u64) -> Result<bool, Trap> {
        let Some(pending) = &mut self.versions.pending else { return Ok(false) };
        let Some(occasion) = pending.drain.take_occasion(now_ns) else { return Ok(false) };
        // A degraded node takes a corrected file instead of rolling back.
        let is_degraded = pending.rollback.as_ref().is_some_and(|rollback| rollback.degradation.is_some());
        let request = pending.request.clone().filter(|_| pending.rollback.is_none() || is_degraded);
        let obstacle = match &request {
            Some(request) => self.attempt_swap(now_ns, request, occasion)?,
            None => self.attempt_rollback(now_ns, occasion)?,
        };
        let Some(obstacle) = obstacle else { return Ok(true) };
        match (occasion, request) {
            (Occasion::Event, _) => return Ok(self.swap_deadline_ns().is_some_and(|at_ns| at_ns <= now_ns)),
            (Occasion::EndOfWindow, _) => self.end_window(now_ns)?,
            (Occasion::Deadline, None) => {
                let reason = format!("it {}", self.describe(&obstacle)?);
                self.give_up_rollback(now_ns, &reason, true)?;
            }
            (Occasion::Deadline, Some(request)) => {
                let is_retried = !request.options.is_single_attempt;
                let sequel = if is_retried { ". The node swaps when that has ended" } else { "" };
                let harm =
                    if matches!(obstacle, Obstacle::Timers) { Harm::LostTimers } else { Harm::AbandonedWork };
                let reason = format!("the running plugin {}{sequel}", self.describe(&obstacle)?);
                self.refuse_request(&request, Refusal { reason, harm: Some(harm) });
                self.pending_since(now_ns).request.take_if(|_| !is_retried);
                self.end_hold(Drain::retrying(now_ns))?;
            }
        }
        Ok(true)
    }

    /// Swaps, refuses for good, or returns what is in the way.
    fn attempt_swap(
        &mut self,
        now_ns: u64,
        request: &Request,
        occasion: Occasion,
    ) -> Result<Option<Obstacle>, Trap> {
        let plugin = &request.plugin;
        let may_abandon = request.accepted.contains(&Harm::AbandonedWork) && occasion == Occasion::Deadline;
        let abandoned = if may_abandon { self.obstacle_before_save(Occasion::Event)? } else { None };
        // Abandoned work takes its timers with it.
        let with_timers;
        let request = if may_abandon {
            with_timers = Request {
                accepted: [&request.accepted[..], &[Harm::LostTimers]].concat(),
                ..request.clone()
            };
            &with_timers
        } else {
            request
        };
        let must_drain = !may_abandon
            && self.guest.can_migrate()
            && plugin.can_migrate()
            && self.versions.rejected != Some(plugin.digest);
        if must_drain && let Some(obstacle) = self.obstacle_before_save(occasion)? {
            return Ok(Some(obstacle));
        }
        let mut readiness = self.readiness(plugin)?;
        if may_abandon && matches!(readiness, Readiness::Busy) && self.abandon_handlers() {
            readiness = self.readiness(plugin)?;
        }
        match &readiness {
            Readiness::Busy => return Ok(Some(self.calls_obstacle().unwrap_or(Obstacle::Busy))),
            Readiness::With(saved) if must_drain => {
                if let Some(obstacle) = self.obstacle_after_save(plugin, saved)? {
                    return Ok(Some(obstacle));
                }
            }
            _ => {}
        }
        let before = self.core().outbox.mark();
        let installed = self.upgrade(request, readiness);
        self.hold_since(before);
        let waited_ns = now_ns.saturating_sub(self.pending_since(now_ns).began_ns);
        match installed {
            Ok(Installation { state, warning }) if request.options.is_check => {
                let doubt = warning.map(|warning| format!("; but {warning}")).unwrap_or_default();
                let text = format!("it can be swapped {}{doubt}", Swapped { waited_ns, held: 0, state });
                self.versions.report(SwapEvent::Checked { outcome: Ok(text) });
            }
            Ok(mut installation) => {
                let abandoned =
                    abandoned.map(|obstacle| format!("it was forced while the old plugin {obstacle}"));
                installation.warning = abandoned
                    .into_iter()
                    .chain(installation.warning)
                    .reduce(|one, other| format!("{one}; {other}"));
                self.report_swap(installation, waited_ns);
            }
            Err(Refusal { harm: Some(Harm::LostTimers), .. }) => {
                self.findings().drops_timers = true;
                self.wait_only_for_timers();
                return Ok(Some(Obstacle::Timers));
            }
            Err(refusal) => self.refuse_request(request, refusal),
        }
        self.pending_since(now_ns).request = None;
        self.end_hold(Drain::retrying(now_ns)).map(|()| None)
    }

    fn refuse_request(&mut self, request: &Request, Refusal { mut reason, harm }: Refusal) {
        if let Some(harm) = harm {
            self.versions.named_harms =
                Some((request.plugin.digest, [&request.accepted[..], &[harm]].concat()));
            // Only a node in its own process has an operator.
            if matches!(self.versions.protection, Protection::Subprocess(_)) {
                let how = if request.options.is_single_attempt {
                    "pass --force"
                } else {
                    "send SIGUSR2 to the node"
                };
                reason += &format!(". To swap anyway, {how}");
            }
        }
        if request.options.is_check {
            self.versions.report(SwapEvent::Checked { outcome: Err(reason) });
        } else {
            refuse_swap(self, reason);
        }
    }

    /// Fires the timers that are due, and delivers the requests of peers.
    fn end_window(&mut self, now_ns: u64) -> Result<(), Trap> {
        if matches!(self.phase, Phase::Running) {
            self.fire_alarms(now_ns, true)?;
        }
        let Some(pending) = &mut self.versions.pending else { return Ok(()) };
        let released = pending.held.extract(|message| !is_client(&message.src));
        let mut messages = released.iter();
        while let Some(Waiting { src, body, arrived_ns }) = messages.next() {
            let fields = Body::scan(body).map_err(|error| Trap::new(format!("malformed body: {error}")))?;
            if let Err(trap) = self.dispatch(src, body, fields, *arrived_ns) {
                self.fail_queued(messages, &trap.reason);
                return Err(trap);
            }
        }
        Ok(())
    }

    /// Delivers the requests that have waited. If a swap or a rollback remains, it continues with `next`.
    pub(super) fn end_hold(&mut self, next: Drain) -> Result<(), Trap> {
        let Some(pending) = &mut self.versions.pending else { return Ok(()) };
        let held = std::mem::take(&mut pending.held);
        pending.drain = next;
        if pending.request.is_none() && pending.rollback.is_none() {
            self.versions.pending = None;
        }
        self.deliver(&held)?;
        self.note_event_for_swap();
        Ok(())
    }

    pub(super) fn note_event_for_swap(&mut self) {
        let Some(pending) = &mut self.versions.pending else { return };
        let can_retry = pending.request.is_some() || pending.rollback.as_ref().is_some_and(|it| it.can_retry);
        pending.drain.note_event(can_retry && !self.guest.host().core.calls.has_calls());
    }
}
