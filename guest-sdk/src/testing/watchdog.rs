//! Fails a test whose plugin never returns from an event. Rust cannot interrupt a thread, so this ends the
//! process. `storm` detects an endless series of events.

use std::io::{self, Write};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;
use std::{env, process, thread};

/// The host allows an event 5 s, but a test is not optimized.
const DEFAULT_LIMIT_SECONDS: f64 = 60.0;

/// Time is counted in ticks, so that a stop in a debugger counts as only one.
const TICK: Duration = Duration::from_millis(100);

/// The exit status of a test binary with a failed test.
const FAILED: i32 = 101;

thread_local! {
    /// Counts the starts and the ends of this thread's events, so it is odd during an event.
    static PROGRESS: Arc<AtomicU64> = start();
}

/// Limits the duration of an event, which lasts until this is dropped.
pub(super) struct Watch(Arc<AtomicU64>);

impl Watch {
    pub(super) fn begin() -> Watch {
        let progress = PROGRESS.with(Arc::clone);
        progress.fetch_add(1, Ordering::Relaxed);
        Watch(progress)
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

fn start() -> Arc<AtomicU64> {
    let progress = Arc::default();
    let (watched, test) = (Arc::downgrade(&progress), thread::current());
    thread::spawn(move || supervise(&watched, test.name().unwrap_or("a test")));
    progress
}

/// Returns when the test's thread has ended.
fn supervise(progress: &Weak<AtomicU64>, test: &str) {
    let limit = env::var("GLOMERS_SPIN_LIMIT").ok().and_then(|text| text.parse().ok());
    let limit_seconds = limit.filter(|seconds| *seconds > 0.0).unwrap_or(DEFAULT_LIMIT_SECONDS);
    let (mut previous, mut stuck) = (0, Duration::ZERO);
    while let Some(count) = progress.upgrade().map(|count| count.load(Ordering::Relaxed)) {
        stuck = if count == previous && count % 2 == 1 { stuck + TICK } else { Duration::ZERO };
        if stuck.as_secs_f64() >= limit_seconds {
            // The test runner would capture the output of `eprintln!`, and never show it.
            let _ =
                writeln!(io::stderr(), "{test} failed: the plugin does not return; look for an endless loop");
            process::exit(FAILED);
        }
        previous = count;
        thread::sleep(TICK);
    }
}
