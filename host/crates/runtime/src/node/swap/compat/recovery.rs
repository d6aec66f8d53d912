//! Keeps a node serving after a crash during probation.
//!
//! The node takes back the event that crashed, and rebuilds the instance from its recording. When that instance is idle, it hands its
//! state to the previous version, which also gets the request that crashed. If that is not safe, the node is degraded: the rebuilt
//! instance keeps serving, each request that crashes it fails, and a corrected file can take over its state.

use std::sync::Arc;

use glomers_protocol::ErrorCode;

use super::drain::{Drain, Occasion};
use super::unfinished::Obstacle;
use crate::guest::Trap;
use crate::node::Node;
use crate::node::calls::{CallKind, Wakeup};
use crate::node::environment::Environment;
use crate::node::event::Event;
use crate::node::swap::handover::Direction;
use crate::node::swap::outcome::Otherwise;
use crate::node::swap::rollback::CurrentState;
use crate::node::swap::saving::Readiness;

/// The delay before a timer or an outcome that crashed is delivered again. It doubles with each crash, up to 64 times this.
const BACKOFF_NS: u64 = 1_000_000_000;

impl<E: Environment> Node<E> {
    /// Swaps a degraded node's version for itself at an idle moment. Otherwise each further crash would replay more events, and the
    /// one after the recording is full would end the node.
    pub(super) fn restart_recording(&mut self) -> Result<(), Trap> {
        let Some(recording) = &self.runner.recording else { return Ok(()) };
        let size = recording.size();
        let is_idle = !self.core().calls.has_calls()
            && self.versions.pending.as_ref().is_some_and(|pending| !pending.is_holding());
        let Some(rollback) = self.rollback().filter(|it| is_idle && size > it.restart_size) else {
            return Ok(());
        };
        rollback.restart_size = size;
        let Readiness::With(saved) = self.save()? else { return Ok(()) };
        let running = self.runner.plugin.clone();
        if self.obstacle_after_save(&running, &saved)?.is_none()
            && self.hand_over(&running, Some(Arc::new(saved)), Direction::Forward, false).is_ok()
        {
            // The new recording does not start from a state of the previous version.
            self.runner.baseline = None;
            self.rollback().expect("it is in progress").restart_size = 0;
        }
        Ok(())
    }

    /// Continues after `event` has crashed and was taken back. The rollback exists already.
    pub(super) fn old_contain(&mut self, now_ns: u64, event: Event<'static>) -> Result<(), Trap> {
        let mut is_stuck = false;
        match event.wakeup().and_then(|wakeup| self.runner.omit_handler(wakeup)) {
            Some(message) => self.defer(message),
            None => {
                is_stuck = self.redeliver_later(now_ns, event);
                if let Err(reason) = self.runner.replay() {
                    return self.roll_back_without_replay(now_ns, reason);
                }
            }
        }
        let pending = self.pending_since(now_ns);
        let rollback = pending.rollback.as_mut().expect("it is in progress");
        rollback.needs_replay = false;
        let is_degraded = rollback.degradation.is_some();
        if is_degraded && pending.request.is_some() {
            self.old_settle_deferred(now_ns);
            return Ok(());
        }
        if rollback.crashes == 1 || is_degraded {
            pending.restart(now_ns);
        }
        // A degraded node has waited before, and a stuck one would wait in vain.
        if is_degraded || is_stuck {
            pending.old().drain.wait_only_until(now_ns, now_ns);
        }
        self.continue_swap(now_ns)
    }

    /// The instance still waits for an event that crashed it. A reply becomes a timeout, as if the network had lost it. Returns true if
    /// there is no such substitute, so that the same event has to come again.
    fn redeliver_later(&mut self, now_ns: u64, event: Event<'static>) -> bool {
        let later_ns = self.after_backoff_ns(now_ns);
        let (call, kind, at_ns) = match event {
            Event::Reply { call, outcome: Err(failure) } if failure.code == ErrorCode::TIMEOUT.0 => {
                (call, CallKind::Message, later_ns)
            }
            Event::Reply { call, .. } => (call, CallKind::Message, now_ns),
            Event::Synced(call) => (call, CallKind::Sync, later_ns),
            other => {
                self.defer(other);
                return false;
            }
        };
        self.core().calls.reopen(call, kind, at_ns);
        at_ns > now_ns
    }

    /// Recovers the state for the previous version. An error ends the node.
    pub(super) fn current_state(&mut self) -> Result<CurrentState, Trap> {
        let known = self.state_for_previous(Readiness::Busy);
        if !matches!(known, Ok(None)) {
            return Ok(known);
        }
        if self.rollback().is_some_and(|rollback| std::mem::take(&mut rollback.needs_replay))
            && let Err(reason) = self.runner.replay()
        {
            return Ok(Err(reason));
        }
        self.save().map(|readiness| self.state_for_previous(readiness))
    }

    fn after_backoff_ns(&mut self, now_ns: u64) -> u64 {
        let crashes = self.rollback().map_or(1, |rollback| rollback.crashes);
        now_ns.saturating_add(BACKOFF_NS << crashes.saturating_sub(1).min(6))
    }

    /// Rolls back, degrades the node, or returns what is in the way.
    pub(super) fn old_attempt_rollback(
        &mut self,
        now_ns: u64,
        occasion: Occasion,
    ) -> Result<Option<Obstacle>, Trap> {
        let Some(previous) = self.previous_version() else {
            return self.old_give_up_rollback(now_ns, "its recording is full", false).map(|()| None);
        };
        if let Some(obstacle) = self.obstacle_before_save(occasion)? {
            return Ok(Some(obstacle));
        }
        let Some(state) = self.current_state()?.transpose() else {
            let calls = &self.runner.core().calls;
            if calls.has_calls() || calls.has_timers() || !self.waits_for_deferred_timer() {
                return Ok(Some(self.calls_obstacle().unwrap_or(Obstacle::Busy)));
            }
            let reason = "one of its handlers waits for the timer on which it crashed";
            return self.old_give_up_rollback(now_ns, reason, true).map(|()| None);
        };
        if let Ok((saved, _)) = &state
            && let Some(obstacle) = self.obstacle_after_save(&previous, saved)?
        {
            // The retry may wait for the timer that crashed, which fires again only when the node is degraded.
            if matches!(obstacle, Obstacle::Retry(_)) && self.waits_for_deferred_timer() {
                return self.old_give_up_rollback(now_ns, &format!("it {obstacle}"), true).map(|()| None);
            }
            return Ok(Some(obstacle));
        }
        match self.install_previous(state) {
            Ok(warning) => self.finish_rollback(now_ns, warning)?,
            Err(reason) => self.old_give_up_rollback(now_ns, &reason, false)?,
        }
        Ok(None)
    }

    pub(super) fn waits_for_deferred_timer(&mut self) -> bool {
        self.rollback()
            .is_some_and(|rollback| rollback.deferred.iter().any(|it| matches!(it, Event::Timer(_))))
    }

    /// Keeps serving with the version that crashed. `can_retry` means that a rollback may succeed when it is idle.
    pub(super) fn old_give_up_rollback(
        &mut self,
        now_ns: u64,
        reason: &str,
        can_retry: bool,
    ) -> Result<(), Trap> {
        if self.fallback_policy() == Some(Otherwise::StartCold)
            && let Ok(warning) = self.install_previous(Err(reason.to_owned()))
        {
            return self.finish_rollback(now_ns, warning);
        }
        self.old_settle_deferred(now_ns);
        self.report_degradation(reason, can_retry);
        let has_request = self.pending_since(now_ns).request.is_some();
        self.old_end_hold(if has_request { Drain::holding(now_ns) } else { Drain::retrying(now_ns) })
    }

    /// Fails the requests that crashed, and sets the timers that crashed again.
    fn old_settle_deferred(&mut self, now_ns: u64) {
        let later_ns = self.after_backoff_ns(now_ns);
        for event in std::mem::take(&mut self.rollback().expect("it is in progress").deferred) {
            if let Some(Wakeup::Timer(timer)) = event.wakeup() {
                self.core().calls.put_timer(timer, later_ns);
                self.core().calls.backoffs.postpone(now_ns, later_ns);
            } else if let Event::Message { request: Some(request), .. } = event {
                self.core().fail_request(request, ErrorCode::CRASH, "the plugin crashed on this request");
            }
        }
    }
}
