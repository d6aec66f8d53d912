//! What the driver of a real node supplies, so that the node can work in copies of its process.

use std::task::Poll;
use std::time::Duration;

/// The work of a copy that the node waits for. It gets a function that sets a second limit on its CPU time,
/// or removes that for zero.
pub type Task<'a> = &'a mut dyn FnMut(fn(Duration)) -> Vec<u8>;

/// The work of a copy that runs beside the node.
pub type BackgroundTask<'a> = &'a mut dyn FnMut() -> Vec<u8>;

/// Lets the guests in a copy check their time limits. A signal handler may call it.
pub type Tick = Box<dyn Fn() + Send + Sync>;

/// A copy, or why the system has not started it.
type Spawned = Result<Box<dyn Child>, String>;

/// Why a copy has returned nothing.
#[derive(Debug)]
pub enum CopyError {
    /// Its guest has used up the CPU time.
    TimeLimit,
    /// The system has not started the copy, or has ended it. That is not the plugin's fault.
    System(String),
}

/// The ways in which a driver runs work outside the node's thread.
#[derive(Clone, Copy, Debug)]
pub struct Subprocess {
    /// Runs a task in a copy, for at most the given CPU time. Returns its output, or why there is none.
    pub run: fn(Task<'_>, Duration) -> Result<Vec<u8>, CopyError>,
    /// Makes a copy for a task that may take the given wall time. The copy calls the tick every 20 ms.
    pub spawn: fn(BackgroundTask<'_>, Tick, Duration) -> Spawned,
    /// Runs a task on another thread of this process, or drops it.
    pub thread: fn(Box<dyn FnOnce() + Send>),
}

/// A copy that runs beside the node. It starts its task at the first poll, and ends when it is dropped.
pub trait Child {
    /// Waits for at most `patience`, and returns the task's output or why there is none.
    fn poll(&mut self, patience: Duration) -> Poll<Result<Vec<u8>, String>>;
    /// Adds the copy's log to the node's. Otherwise it is discarded.
    fn forward_log(&mut self);
}
