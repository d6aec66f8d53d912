//! Ends a phase of a campaign when its time limit expires or the user interrupts. Runs in progress are
//! cancelled too.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread;
use std::time::{Duration, Instant};

use glomers_simulator::Test;

/// How often the watcher thread checks the time limit and the interrupt flag.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The time limit of one phase of a campaign. An interrupt makes it expire at once.
pub(super) struct Deadline {
    limit: Limit,
    /// Set shortly after the deadline expires. Runs in progress then stop early, and their results must be
    /// discarded.
    pub cancelled: Arc<AtomicBool>,
    /// The watcher thread sets `cancelled` when the deadline expires. Dropping this sender ends the thread.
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
    /// Creates a deadline that expires after `budget`, or as soon as `interrupt` is set.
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

    /// The time until the deadline. It is zero after an interrupt.
    pub fn remaining(&self) -> Duration {
        self.limit.remaining()
    }

    pub fn is_over(&self) -> bool {
        self.remaining().is_zero()
    }

    /// Returns `test`, changed so that its runs stop at this deadline.
    pub fn bound(&self, test: Test) -> Test {
        Test { given_up: self.cancelled.clone(), ..test }
    }

    /// Whether the deadline has cancelled the runs of the tests returned by [`bound`](Self::bound). If so,
    /// their results may be incomplete.
    pub fn has_cancelled(&self) -> bool {
        self.cancelled.load(Relaxed)
    }
}
