//! Keeps a node serving after a crash during probation.
//!
//! The node takes back the event that crashed, and rebuilds the instance from its recording. When that instance is idle, it hands its
//! state to the previous version, which also gets the request that crashed. If that is not safe, the node is degraded: the rebuilt
//! instance keeps serving, each request that crashes it fails, and a corrected file can take over its state.

use std::sync::Arc;

use glomers_protocol::ErrorCode;

use super::super::Node;
use super::super::calls::{CallKind, Wakeup};
use super::super::environment::Environment;
use super::super::event::Event;
use super::drain::{Drain, Occasion};
use super::handover::Direction;
use super::outcome::{Otherwise, SwapEvent};
use super::saving::Readiness;
use super::unfinished::{Findings, Obstacle};
use crate::guest::{Level, Trap};

/// The delay before a timer or an outcome that crashed is delivered again. It doubles with each crash, up to 64 times this.
const BACKOFF_NS: u64 = 1_000_000_000;

/// A degraded node restarts its recording whenever that has grown by this much work or memory.
const RESTART_NS: u64 = 1_000_000_000;
const RESTART_BYTES: u64 = 2 << 20;

impl<E: Environment> Node<E> {
    /// Swaps a degraded node's version for itself at an idle moment. Otherwise each further crash would replay more events, and the
    /// one after the recording is full would end the node.
    pub(super) fn restart_recording(&mut self) -> Result<(), Trap> {
        let Some(recording) = &self.versions.recording else { return Ok(()) };
        let size = (recording.work_ns / RESTART_NS).max(recording.input_bytes as u64 / RESTART_BYTES);
        let is_idle = !self.core().calls.has_calls()
            && self.versions.pending.as_ref().is_some_and(|pending| !pending.is_holding());
        let Some(rollback) = self.rollback().filter(|it| is_idle && size > it.restart_size) else {
            return Ok(());
        };
        rollback.restart_size = size;
        let Readiness::With(saved) = self.save()? else { return Ok(()) };
        let running = self.versions.running.clone();
        if self.obstacle_after_save(&running, &saved)?.is_none()
            && self.hand_over(&running, Some(Arc::new(saved)), Direction::Forward, &[]).is_ok()
        {
            // The new recording does not start from a state of the previous version.
            self.versions.baseline = None;
            self.rollback().expect("it is in progress").restart_size = 0;
        }
        Ok(())
    }

    /// Continues after `event` has crashed and was taken back. The rollback exists already.
    pub(super) fn contain(&mut self, now_ns: u64, event: Event<'static>) -> Result<(), Trap> {
        let mut is_stuck = false;
        match event.wakeup().and_then(|wakeup| self.omit_handler(wakeup)) {
            Some(message) => self.defer(message),
            None => {
                is_stuck = self.redeliver_later(now_ns, event);
                if self.replay().is_err() {
                    // The state at the swap may still be current. Otherwise the node ends.
                    let state = self.current_state()?.and_then(|state| state.ok_or("it is busy".to_owned()));
                    let installed =
                        self.install_previous(state).map_err(|reason| self.abandon_rollback(&reason))?;
                    return self.finish(now_ns, installed);
                }
            }
        }
        let pending = self.pending_since(now_ns);
        let rollback = pending.rollback.as_mut().expect("it is in progress");
        rollback.needs_replay = false;
        let is_degraded = rollback.degradation.is_some();
        if is_degraded && pending.request.is_some() {
            self.settle_deferred(now_ns);
            return Ok(());
        }
        if rollback.crashes == 1 || is_degraded {
            (pending.drain, pending.findings) = (Drain::holding(now_ns), Findings::default());
        }
        // A degraded node has waited before, and a stuck one would wait in vain.
        if is_degraded || is_stuck {
            pending.drain.wait_only_until(now_ns, now_ns);
        }
        self.continue_swap(now_ns)
    }

    fn defer(&mut self, event: Event<'static>) {
        self.rollback().expect("it is in progress").deferred.extend(event.is_input().then_some(event));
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

    fn after_backoff_ns(&mut self, now_ns: u64) -> u64 {
        let crashes = self.rollback().map_or(1, |rollback| rollback.crashes);
        now_ns.saturating_add(BACKOFF_NS << crashes.saturating_sub(1).min(6))
    }

    /// Rolls back, degrades the node, or returns what is in the way.
    pub(super) fn attempt_rollback(
        &mut self,
        now_ns: u64,
        occasion: Occasion,
    ) -> Result<Option<Obstacle>, Trap> {
        let Some(previous) = self.previous_version() else {
            return self.give_up_rollback(now_ns, "its recording is full", false).map(|()| None);
        };
        if let Some(obstacle) = self.obstacle_before_save(occasion)? {
            return Ok(Some(obstacle));
        }
        let Some(state) = self.current_state()?.transpose() else {
            let calls = &self.guest.host().core.calls;
            if calls.has_calls() || calls.has_timers() || !self.waits_for_deferred_timer() {
                return Ok(Some(self.calls_obstacle().unwrap_or(Obstacle::Busy)));
            }
            let reason = "one of its handlers waits for the timer on which it crashed";
            return self.give_up_rollback(now_ns, reason, true).map(|()| None);
        };
        if let Ok((saved, _)) = &state
            && let Some(obstacle) = self.obstacle_after_save(&previous, saved)?
        {
            // The retry may wait for the timer that crashed, which fires again only when the node is degraded.
            if matches!(obstacle, Obstacle::Retry(_)) && self.waits_for_deferred_timer() {
                return self.give_up_rollback(now_ns, &format!("it {obstacle}"), true).map(|()| None);
            }
            return Ok(Some(obstacle));
        }
        match self.install_previous(state) {
            Ok(warning) => self.finish(now_ns, warning)?,
            Err(reason) => self.give_up_rollback(now_ns, &reason, false)?,
        }
        Ok(None)
    }

    pub(super) fn waits_for_deferred_timer(&mut self) -> bool {
        self.rollback()
            .is_some_and(|rollback| rollback.deferred.iter().any(|it| matches!(it, Event::Timer(_))))
    }

    /// Completes a rollback whose previous version is installed.
    fn finish(&mut self, now_ns: u64, warning: Option<String>) -> Result<(), Trap> {
        let deferred = self.report_rollback(now_ns, warning);
        let pending = self.pending_since(now_ns);
        let held = std::mem::take(&mut pending.held);
        (pending.drain, pending.findings) = (Drain::holding(now_ns), Findings::default());
        if pending.request.is_none() {
            self.versions.pending = None;
        }
        if let Err(trap) = deferred.into_iter().try_for_each(|event| self.run(event)) {
            self.fail_queued(held.iter(), &trap.reason);
            return Err(trap);
        }
        self.deliver(&held)
    }

    /// Keeps serving with the version that crashed. `can_retry` means that a rollback may succeed when it is idle.
    pub(super) fn give_up_rollback(
        &mut self,
        now_ns: u64,
        reason: &str,
        can_retry: bool,
    ) -> Result<(), Trap> {
        if self.fallback_policy() == Some(Otherwise::StartCold)
            && let Ok(warning) = self.install_previous(Err(reason.to_owned()))
        {
            return self.finish(now_ns, warning);
        }
        self.settle_deferred(now_ns);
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
        let has_request = self.pending_since(now_ns).request.is_some();
        self.end_hold(if has_request { Drain::holding(now_ns) } else { Drain::retrying(now_ns) })
    }

    /// Fails the requests that crashed, and sets the timers that crashed again.
    fn settle_deferred(&mut self, now_ns: u64) {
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

    /// Logs the 2nd, 4th, 8th and further crashes of a degraded node, because there can be one for each request.
    pub(super) fn log_further_crash(&mut self, trap: &Trap) {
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
}
