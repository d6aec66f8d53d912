//! The event timeout, measured in the CPU time of the calling thread. Time in which the thread is preempted,
//! stopped or blocked does not count, so machine load cannot change a verdict.
//!
//! Reading that clock is a system call, which would cost more than a typical event. It is read only at the
//! engine's ticks, so the time before a call's first tick is free.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::time::Duration;

use cpu_time::ThreadTime;
use wasmtime::UpdateDeadline;

/// Decides when the current call into a guest is interrupted.
pub struct Deadline {
    timeout: Duration,
    /// Whether a call has been interrupted.
    pub has_expired: bool,
    /// The thread's CPU time at the first tick of this call.
    first_tick: Option<Duration>,
    /// The engine's cancellation counter. A call is cancelled once this differs from
    /// `cancellations_at_start`.
    cancellations: Arc<AtomicU64>,
    cancellations_at_start: u64,
}

impl Deadline {
    pub(super) fn new(timeout: Duration, cancellations: Arc<AtomicU64>) -> Deadline {
        Deadline {
            timeout,
            has_expired: false,
            first_tick: None,
            cancellations_at_start: cancellations.load(SeqCst),
            cancellations,
        }
    }

    /// Starts timing the next call.
    #[inline]
    pub fn restart(&mut self, timeout: Duration) {
        self.timeout = timeout;
        self.first_tick = None;
        self.cancellations_at_start = self.cancellations.load(SeqCst);
    }

    /// Interrupts the guest if its call has timed out or was cancelled. Runs on the guest's thread at each
    /// epoch tick.
    pub fn check(&mut self) -> wasmtime::Result<UpdateDeadline> {
        let now = ThreadTime::try_now()?.as_duration();
        let used = now.saturating_sub(*self.first_tick.get_or_insert(now));
        let is_cancelled = self.cancellations.load(SeqCst) != self.cancellations_at_start;
        self.has_expired = used > self.timeout || is_cancelled;
        Ok(if self.has_expired { UpdateDeadline::Interrupt } else { UpdateDeadline::Continue(1) })
    }
}
