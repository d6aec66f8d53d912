//! Stops a search at its time limit or on Ctrl-C, so that it can still report its partial results.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::Result;
use signal_hook::SigId;
use signal_hook::consts::SIGINT;

use super::status::INTERRUPTED;

/// The stop condition of a running search. While it exists, the first Ctrl-C stops the search, and the second
/// exits the process.
pub(super) struct Limit {
    began: Instant,
    budget: Duration,
    is_interrupted: Arc<AtomicBool>,
    signals: [SigId; 2],
}

impl Limit {
    /// Starts the timer and installs the Ctrl-C handler.
    pub fn new(budget: Duration) -> Result<Limit> {
        let is_interrupted = Arc::new(AtomicBool::new(false));
        let signals = flag_on_signal(SIGINT, INTERRUPTED, &is_interrupted)?;
        Ok(Limit { began: Instant::now(), budget, is_interrupted, signals })
    }

    /// A limit that only Ctrl-C triggers, for a campaign that enforces its own time budget.
    pub fn until_interrupt() -> Result<Limit> {
        Limit::new(Duration::MAX)
    }

    /// Whether the search has to end.
    pub fn is_over(&self) -> bool {
        self.is_interrupted() || self.began.elapsed() > self.budget
    }

    /// Whether the user has pressed Ctrl-C.
    pub fn is_interrupted(&self) -> bool {
        self.is_interrupted.load(Ordering::Relaxed)
    }

    /// The flag that Ctrl-C sets.
    pub fn interrupt(&self) -> Arc<AtomicBool> {
        self.is_interrupted.clone()
    }
}

/// Installs handlers that set `flag` on `signal`. If the flag is already set, the process exits with
/// `status`.
pub(super) fn flag_on_signal(signal: i32, status: u8, flag: &Arc<AtomicBool>) -> io::Result<[SigId; 2]> {
    // Register the exit handler first. Otherwise the first signal would set the flag and then exit because of
    // it.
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
