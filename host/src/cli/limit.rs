//! How long a search may go on: for a time, and until Ctrl-C. What it has by then counts.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::Result;
use signal_hook::SigId;
use signal_hook::consts::SIGINT;

use super::status::INTERRUPTED;

/// The limit of a search that has begun. Until it is dropped Ctrl-C ends the search, and only
/// the second one the process.
pub(super) struct Limit {
    began: Instant,
    budget: Duration,
    is_interrupted: Arc<AtomicBool>,
    signals: [SigId; 2],
}

impl Limit {
    /// Begins now.
    pub fn new(budget: Duration) -> Result<Limit> {
        let is_interrupted = Arc::new(AtomicBool::new(false));
        let signals = flag_on_signal(SIGINT, INTERRUPTED, &is_interrupted)?;
        Ok(Limit { began: Instant::now(), budget, is_interrupted, signals })
    }

    /// Ends only at Ctrl-C, for a campaign, which keeps its own time.
    pub fn until_interrupt() -> Result<Limit> {
        Limit::new(Duration::MAX)
    }

    /// Whether the search has to end.
    pub fn is_over(&self) -> bool {
        self.is_interrupted() || self.began.elapsed() > self.budget
    }

    /// Whether somebody wants it to end before its time.
    pub fn is_interrupted(&self) -> bool {
        self.is_interrupted.load(Ordering::Relaxed)
    }

    /// The flag that Ctrl-C sets.
    pub fn interrupt(&self) -> Arc<AtomicBool> {
        self.is_interrupted.clone()
    }
}

/// From now on a signal sets the flag; one that finds it set ends the process with this status.
pub(super) fn flag_on_signal(signal: i32, status: u8, flag: &Arc<AtomicBool>) -> io::Result<[SigId; 2]> {
    // In this order, or the first one would find what it has set itself.
    let end = signal_hook::flag::register_conditional_shutdown(signal, status.into(), Arc::clone(flag))?;
    Ok([end, signal_hook::flag::register(signal, Arc::clone(flag))?])
}

impl Drop for Limit {
    fn drop(&mut self) {
        for signal in self.signals {
            signal_hook::low_level::unregister(signal);
        }
    }
}
