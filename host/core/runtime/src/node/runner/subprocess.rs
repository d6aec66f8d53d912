//! What the driver of a real node supplies, so that the node can work in copies of its process.

use std::task::Poll;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;

/// The work of a copy that the node waits for. It gets a function that sets a second limit on its CPU time,
/// or removes that for zero.
pub type Task<'a> = &'a mut dyn FnMut(fn(Duration)) -> Vec<u8>;

/// Waits for the output of a [`Task`]. Dropping it ends the copy.
pub type TaskOutput = Box<dyn FnOnce() -> Result<Vec<u8>, CopyError>>;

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
    /// Starts a task in a copy, for at most the given CPU time.
    pub start: fn(Task<'_>, Duration) -> TaskOutput,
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

/// Makes a task's output. The result follows a state's bytes after a line break, so that a large state is neither
/// converted nor moved.
pub(in crate::node) fn pack(result: &impl Serialize, mut state: Vec<u8>) -> Vec<u8> {
    let rest = serde_json::to_vec(result).unwrap_or_default();
    state.reserve_exact(1 + rest.len());
    state.push(b'\n');
    state.extend(rest);
    state
}

/// The reverse of [`pack`].
pub(in crate::node) fn unpack<T: DeserializeOwned>(mut output: Vec<u8>) -> Result<(T, Vec<u8>), CopyError> {
    let rest = output.split_off(memchr::memrchr(b'\n', &output).unwrap_or(0));
    let result = serde_json::from_slice(&rest).map_err(|error| CopyError::System(error.to_string()))?;
    Ok((result, output))
}
