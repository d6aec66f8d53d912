//! Watches standard input from a second thread. The event loop cannot do that while a handler runs, and a
//! pause of the process looks like an idle period to a thread that blocks in `read`.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::SeqCst;
use std::time::{Duration, Instant};
use std::{io, thread};

use rustix::event::{PollFd, PollFlags, Timespec, poll};

use crate::process::Sleeper;

/// The time between two observations. The age of a request is underestimated by at most this much.
pub(super) const INTERVAL_NS: u64 = 50_000_000;

/// After a longer gap, only the event loop may record an empty input. The observer could not tell whether the
/// input had stayed empty, or whether the loop has just read old requests from it.
const MAX_GAP_NS: u64 = 3 * INTERVAL_NS;

const STACK_BYTES: usize = 64 << 10;

/// What has been seen of the input. The thread ends when this is dropped. Times are on the node's clock.
pub(super) struct Observer {
    origin: Instant,
    empty_ns: AtomicU64,
    closed_ns: AtomicU64,
}

impl Observer {
    /// Starts the thread. After a gap, it interrupts the calling thread's system calls until that thread has
    /// called [`Observer::end_gap`].
    pub fn start(origin: Instant) -> io::Result<Arc<Observer>> {
        let observer =
            Arc::new(Observer { origin, empty_ns: AtomicU64::new(0), closed_ns: AtomicU64::new(u64::MAX) });
        let (shared, event_loop) = (Arc::downgrade(&observer), Sleeper::this_thread()?);
        thread::Builder::new().name("input".into()).stack_size(STACK_BYTES).spawn(move || {
            while let Some(observer) = shared.upgrade() {
                observer.observe(&event_loop);
                thread::sleep(Duration::from_nanos(INTERVAL_NS));
            }
        })?;
        Ok(observer)
    }

    pub fn now_ns(&self) -> u64 {
        self.origin.elapsed().as_nanos() as u64
    }

    /// When the input was last seen empty.
    pub fn empty_ns(&self) -> u64 {
        self.empty_ns.load(SeqCst)
    }

    /// When the input was first seen closed, or `u64::MAX`.
    pub fn closed_ns(&self) -> u64 {
        self.closed_ns.load(SeqCst)
    }

    pub fn record_empty(&self, time_ns: u64) {
        self.empty_ns.fetch_max(time_ns, SeqCst);
    }

    /// Looks at the input, if the thread has stopped recording. Only the event loop may call this.
    pub fn end_gap(&self, now_ns: u64) {
        if self.has_gap(now_ns) && input_events().is_empty() {
            self.record_empty(now_ns);
        }
    }

    fn has_gap(&self, now_ns: u64) -> bool {
        now_ns.saturating_sub(self.empty_ns()) > MAX_GAP_NS
    }

    fn observe(&self, event_loop: &Sleeper) {
        let (now_ns, events) = (self.now_ns(), input_events());
        if events.contains(PollFlags::HUP) {
            self.closed_ns.fetch_min(now_ns, SeqCst);
        } else if events.is_empty() && self.has_gap(now_ns) {
            event_loop.interrupt();
        } else if events.is_empty() {
            self.record_empty(now_ns);
        }
    }
}

/// The state of the input, without waiting. After an error, it counts as readable.
fn input_events() -> PollFlags {
    let mut input = [PollFd::from_borrowed_fd(rustix::stdio::stdin(), PollFlags::IN)];
    poll(&mut input, Some(&Timespec::default())).map_or(PollFlags::IN, |_| input[0].revents())
}
