//! Ends a phase of a campaign, including its runs in progress, at a time limit or an interrupt.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread;
use std::time::{Duration, Instant};

use glomers_simulator::Test;

/// How often the clock and the interrupt are checked on behalf of runs in progress.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The end of a phase.
pub(super) struct Deadline {
    limit: Limit,
    /// Set soon after the limit is reached. A run that sees it stops, and its result is meaningless.
    pub cancelled: Arc<AtomicBool>,
    /// Dropping it ends the thread that sets `cancelled`.
    _watcher: Sender<()>,
}

#[derive(Clone)]
struct Limit {
    began: Instant,
    budget: Duration,
    interrupt: Arc<AtomicBool>,
}

impl Limit {
    fn remaining(&self) -> Duration {
        if self.interrupt.load(Relaxed) {
            Duration::ZERO
        } else {
            self.budget.saturating_sub(self.began.elapsed())
        }
    }
}

impl Deadline {
    /// Starts the clock.
    pub fn new(budget: Duration, interrupt: &Arc<AtomicBool>) -> Deadline {
        let limit = Limit { began: Instant::now(), budget, interrupt: interrupt.clone() };
        let (cancelled, (sender, dropped)) = (Arc::<AtomicBool>::default(), mpsc::channel());
        let (watched, flag) = (limit.clone(), cancelled.clone());
        thread::spawn(move || {
            while !watched.remaining().is_zero() {
                if dropped.recv_timeout(POLL_INTERVAL) != Err(RecvTimeoutError::Timeout) {
                    return;
                }
            }
            flag.store(true, Relaxed);
        });
        Deadline { limit, cancelled, _watcher: sender }
    }

    /// The time that is left: none after an interrupt.
    pub fn remaining(&self) -> Duration {
        self.limit.remaining()
    }

    pub fn is_over(&self) -> bool {
        self.remaining().is_zero()
    }

    /// The same test, with runs that stop at this deadline.
    pub fn bound(&self, test: Test) -> Test {
        Test { given_up: self.cancelled.clone(), ..test }
    }

    /// Whether a run of a [bound](Self::bound) test may have been cut short.
    pub fn has_cancelled(&self) -> bool {
        self.cancelled.load(Relaxed)
    }
}
