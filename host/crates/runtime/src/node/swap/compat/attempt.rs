//! Attempts the swap or the rollback that waits, and decides what happens if the guest is not ready.

use super::drain::{Drain, Occasion};
use super::unfinished::Obstacle;
use crate::guest::Trap;
use crate::node::environment::Environment;
use crate::node::swap::Request;
use crate::node::swap::handover::{Harm, Refusal};
use crate::node::swap::saving::Readiness;
use crate::node::{Node, Phase};

impl<E: Environment> Node<E> {
    /// Makes one attempt, if one is due. Returns whether another may follow at once.
    pub(super) fn old_attempt(&mut self, now_ns: u64) -> Result<bool, Trap> {
        let Some(pending) = &mut self.versions.pending else { return Ok(false) };
        let Some(occasion) = pending.old().drain.take_occasion(now_ns) else { return Ok(false) };
        // A degraded node takes a corrected file instead of rolling back.
        let is_degraded = pending.rollback.as_ref().is_some_and(|rollback| rollback.degradation.is_some());
        let request = pending.request.clone().filter(|_| pending.rollback.is_none() || is_degraded);
        let obstacle = match &request {
            Some(request) => self.old_attempt_swap(now_ns, request, occasion)?,
            None => self.old_attempt_rollback(now_ns, occasion)?,
        };
        let Some(obstacle) = obstacle else { return Ok(true) };
        match (occasion, request) {
            (Occasion::Event, _) => return Ok(self.swap_deadline_ns().is_some_and(|at_ns| at_ns <= now_ns)),
            (Occasion::EndOfWindow, _) => self.old_end_window(now_ns)?,
            (Occasion::Deadline, None) => {
                let reason = format!("it {}", self.describe(&obstacle)?);
                self.old_give_up_rollback(now_ns, &reason, true)?;
            }
            (Occasion::Deadline, Some(_)) => {
                let reason = self.describe(&obstacle)?;
                self.refuse_swap(format!("the running plugin {reason}. The node swaps when that has ended"));
                self.old_end_hold(Drain::retrying(now_ns))?;
            }
        }
        Ok(true)
    }

    /// Swaps, refuses for good, or returns what is in the way.
    fn old_attempt_swap(
        &mut self,
        now_ns: u64,
        request: &Request,
        occasion: Occasion,
    ) -> Result<Option<Obstacle>, Trap> {
        let plugin = &request.plugin;
        let must_drain = self.runner.guest.can_migrate()
            && plugin.can_migrate()
            && self.versions.rejected != Some(plugin.digest);
        if must_drain && let Some(obstacle) = self.obstacle_before_save(occasion)? {
            return Ok(Some(obstacle));
        }
        let readiness = self.readiness(plugin)?;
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
            Ok(installation) => self.report_swap(installation, waited_ns),
            Err(Refusal { harm: Some(Harm::AbandonedWork), .. }) => {
                self.findings().drops_timers = true;
                self.wait_only_for_timers();
                return Ok(Some(Obstacle::Timers));
            }
            Err(refusal) => self.refuse_swap(refusal.reason),
        }
        self.pending_since(now_ns).request = None;
        self.old_end_hold(Drain::retrying(now_ns)).map(|()| None)
    }

    /// Fires the timers that are due, and delivers the requests of peers.
    fn old_end_window(&mut self, now_ns: u64) -> Result<(), Trap> {
        if matches!(self.phase, Phase::Running) {
            self.fire_alarms(now_ns, true)?;
        }
        self.release_peers()
    }

    /// Delivers the requests that have waited. If a swap or a rollback remains, it continues with `next`.
    pub(super) fn old_end_hold(&mut self, next: Drain) -> Result<(), Trap> {
        let Some(pending) = &mut self.versions.pending else { return Ok(()) };
        let held = std::mem::take(&mut pending.held);
        pending.old().drain = next;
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
        pending.old().drain.note_event(can_retry && !self.runner.core().calls.has_calls());
    }
}
