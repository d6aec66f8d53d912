//! Measures how long the whole process was paused, for example by SIGSTOP. The event loop cannot do that
//! alone, because a pause and an idle period look the same to a thread that blocks in `read`.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use std::{io, mem, thread};

use crate::process::Sleeper;

/// The time between two readings of the clock. A pause is overestimated by at most this much.
const INTERVAL: Duration = Duration::from_millis(100);

const STACK_BYTES: usize = 64 << 10;

/// A thread that reads the clock at a fixed interval, until this handle is dropped.
pub(super) struct Heartbeat(Arc<Mutex<Clock>>);

struct Clock {
    last_read: Instant,
    /// The total length of the pauses that the event loop has not taken yet.
    paused: Duration,
}

impl Clock {
    fn read(&mut self) -> &mut Duration {
        let now = Instant::now();
        let gap = now - mem::replace(&mut self.last_read, now);
        if gap > 2 * INTERVAL {
            self.paused += gap;
        }
        &mut self.paused
    }
}

impl Heartbeat {
    /// Starts the heartbeat thread. After a pause, it keeps interrupting the calling thread's system calls
    /// until that thread calls [`Heartbeat::take_pause`].
    pub fn start() -> io::Result<Heartbeat> {
        let clock = Arc::new(Mutex::new(Clock { last_read: Instant::now(), paused: Duration::ZERO }));
        let (shared, event_loop) = (Arc::downgrade(&clock), Sleeper::this_thread()?);
        thread::Builder::new().name("heartbeat".into()).stack_size(STACK_BYTES).spawn(move || {
            while let Some(heartbeat) = shared.upgrade().map(Heartbeat) {
                if heartbeat.has_pause() {
                    event_loop.interrupt();
                }
                thread::sleep(INTERVAL);
            }
        })?;
        Ok(Heartbeat(clock))
    }

    pub fn has_pause(&self) -> bool {
        !self.0.lock().unwrap_or_else(PoisonError::into_inner).read().is_zero()
    }

    /// How long the process was paused since the last call, if at all.
    pub fn take_pause(&self) -> Option<Duration> {
        let pause = mem::take(self.0.lock().unwrap_or_else(PoisonError::into_inner).read());
        (!pause.is_zero()).then_some(pause)
    }
}
