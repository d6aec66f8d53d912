//! The swaps of models 1 and 2, with which stored schedules replay.
//!
//! They hold back the requests of peers too, do not wait for open calls, and are not tried again. A crash ends the node unless it
//! rolls back, and a difference that both versions show is only a warning.

use glomers_protocol::ErrorCode;

use crate::guest::Trap;
use crate::node::environment::Environment;
use crate::node::event::Event;
use crate::node::swap::saving::Readiness;
use crate::node::{Node, calls};

/// How long a guest may be busy.
pub(super) const PATIENCE_NS: u64 = 5_000_000_000;

/// How often a busy version may crash while its work in flight ends. Each crash costs a replay.
const MAX_CRASHES: usize = 32;

fn still_busy(plugin: &str) -> String {
    format!("{plugin} was still busy after {} s", PATIENCE_NS / 1_000_000_000)
}

impl<E: Environment> Node<E> {
    /// Returns false if the guest is busy.
    pub(super) fn advance_old_swap(&mut self, now_ns: u64) -> Result<bool, Trap> {
        let Some(pending) = &self.versions.pending else { return Ok(false) };
        let waited_ns = now_ns.saturating_sub(pending.began_ns);
        if pending.rollback.is_some() {
            return self.advance_old_rollback(now_ns, waited_ns);
        }
        let before = self.runner.core().outbox.mark();
        if let Some(request) = pending.request.clone() {
            let installed = match self.readiness(&request.plugin)? {
                Readiness::Busy if waited_ns < PATIENCE_NS => return Ok(false),
                Readiness::Busy => Err(still_busy("the running plugin")),
                readiness => self.upgrade(&request, readiness).map_err(|refusal| refusal.reason),
            };
            self.hold_since(before);
            match installed {
                Ok(installation) => self.report_swap(installation, waited_ns),
                Err(reason) => self.refuse_swap(reason),
            }
        }
        let held = self.versions.pending.take().map(|pending| pending.held).unwrap_or_default();
        self.deliver(&held).map(|()| true)
    }

    /// Continues after `event` has crashed and was taken back.
    pub(super) fn begin_old_rollback(&mut self, now_ns: u64, event: Event<'static>) -> Result<(), Trap> {
        let rollback = self.rollback().expect("it is in progress");
        rollback.deferred.extend(event.is_input().then_some(event));
        if rollback.crashes > MAX_CRASHES {
            return Err(self.abandon_rollback(&format!("it crashed {MAX_CRASHES} more times")));
        }
        self.advance_old_rollback(now_ns, 0).map(drop)
    }

    /// Returns false if the version that crashed is still busy.
    fn advance_old_rollback(&mut self, now_ns: u64, waited_ns: u64) -> Result<bool, Trap> {
        if self.previous_version().is_none() {
            return Err(self.abandon_rollback("its probation ended while it was busy"));
        }
        let state = match self.current_state()?.transpose() {
            None if waited_ns < PATIENCE_NS => return self.fail_deferred_call(),
            state => state.unwrap_or_else(|| Err(still_busy("it"))),
        };
        let warning = self.install_previous(state).map_err(|reason| self.abandon_rollback(&reason))?;
        let deferred = self.report_rollback(now_ns, warning);
        deferred.into_iter().try_for_each(|event| self.run(event)).map(|()| true)
    }

    /// A version that is busy may be waiting for the reply that crashed it. It gets a timeout instead, which leaves the outcome open.
    fn fail_deferred_call(&mut self) -> Result<bool, Trap> {
        let Some(rollback) = self.rollback() else { return Ok(false) };
        let is_answered = |event: &mut Event<'_>| matches!(event, Event::Reply { outcome: Ok(_), .. });
        let Some(Event::Reply { call, .. }) = rollback.deferred.pop_if(is_answered) else { return Ok(false) };
        let failure = calls::failure(ErrorCode::TIMEOUT, "the plugin crashed on the reply to this call");
        self.run(Event::Reply { call, outcome: Err(failure) }).map(|()| true)
    }
}
