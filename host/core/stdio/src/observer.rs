//! Watches standard input from a second thread. The event loop cannot do that while a handler runs, and a
//! pause of the process looks like an idle period to a thread that blocks in `read`.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use std::{io, thread};

use rustix::event::{PollFd, PollFlags, Timespec, poll};

use super::arrivals::Arrivals;

/// The time between two observations. The age of a request is underestimated by at most this much.
pub(super) const INTERVAL_NS: u64 = 50_000_000;

/// A longer gap means that the process was paused. The event loop then gets [`HEAD_START`] to report its
/// read, because old requests that it has just taken would look as if they had not arrived yet.
const MAX_GAP_NS: u64 = 3 * INTERVAL_NS;
const HEAD_START: Duration = Duration::from_millis(20);

const STACK_BYTES: usize = 64 << 10;

/// What has been seen of the input. The thread ends when this is dropped. Times are on the node's clock.
pub(super) struct Observer {
    origin: Instant,
    arrivals: Mutex<Arrivals>,
    closed_ns: AtomicU64,
}

impl Observer {
    pub fn start(origin: Instant) -> io::Result<Arc<Observer>> {
        let mut previous_ns = origin.elapsed().as_nanos() as u64;
        let arrivals = Mutex::new(Arrivals::new(previous_ns));
        let observer = Arc::new(Observer { origin, arrivals, closed_ns: AtomicU64::new(u64::MAX) });
        let shared = Arc::downgrade(&observer);
        thread::Builder::new().name("input".into()).stack_size(STACK_BYTES).spawn(move || {
            while let Some(observer) = shared.upgrade() {
                let now_ns = observer.now_ns();
                if now_ns - std::mem::replace(&mut previous_ns, now_ns) > MAX_GAP_NS {
                    thread::sleep(HEAD_START);
                }
                observer.observe(now_ns);
                thread::sleep(Duration::from_nanos(INTERVAL_NS));
            }
        })?;
        Ok(observer)
    }

    pub fn now_ns(&self) -> u64 {
        self.origin.elapsed().as_nanos() as u64
    }

    pub fn arrivals(&self) -> MutexGuard<'_, Arrivals> {
        self.arrivals.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// When the input was first seen closed, or `u64::MAX`.
    pub fn closed_ns(&self) -> u64 {
        self.closed_ns.load(SeqCst)
    }

    fn observe(&self, now_ns: u64) {
        let mut input = [PollFd::from_borrowed_fd(rustix::stdio::stdin(), PollFlags::IN)];
        if poll(&mut input, Some(&Timespec::default())).is_ok() && input[0].revents().contains(PollFlags::HUP)
        {
            self.closed_ns.fetch_min(now_ns, SeqCst);
        }
        self.arrivals().observe(now_ns, waiting_bytes());
    }
}

/// The number of unread bytes in the pipe.
pub(super) fn waiting_bytes() -> u64 {
    rustix::io::ioctl_fionread(rustix::stdio::stdin()).unwrap_or_default()
}
