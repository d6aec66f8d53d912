//! Lets Ctrl-C cancel a running debugger command.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

/// The progress and the cancellation flag of a debugger command. All clones share the same state.
#[derive(Clone, Default)]
pub struct Work {
    is_stopped: Arc<AtomicBool>,
    percent: Arc<AtomicU64>,
}

impl Work {
    /// Resets the progress and the cancellation flag for the next command.
    pub(super) fn begin(&self) {
        self.is_stopped.store(false, Relaxed);
        self.percent.store(0, Relaxed);
    }

    /// Records that `done` of `all` steps are complete. Returns false if the command has been cancelled.
    pub(super) fn goes_on(&self, done: u64, all: u64) -> bool {
        self.percent.store((done * 100 / all.max(1)).min(100), Relaxed);
        !self.is_stopped.load(Relaxed)
    }

    /// The cancellation flag. Setting it aborts the current command, and leaves the session's position
    /// unchanged.
    pub fn stop(&self) -> &Arc<AtomicBool> {
        &self.is_stopped
    }

    /// The error message for a cancelled command.
    pub(super) fn told(&self) -> String {
        format!("stopped at {}%; the position is unchanged", self.percent.load(Relaxed))
    }
}
