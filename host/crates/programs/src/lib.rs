//! Ordinary stdio programs, compiled to WASI commands, as deterministic processes.
//!
//! An [`Executable`] is compiled once. Each [`Process`] runs it on fibers until all its threads block. Like a
//! [`Node`](glomers_runtime::node::Node), a process does no I/O: a driver passes in the time and the input, and takes the output.

mod command;
mod descriptors;
mod executable;
mod exit;
mod files;
mod goroutines;
mod kernel;
mod memory;
mod process;
mod rewrite;
mod scheduler;
mod script;
mod sockets;
mod source;
mod threads;
mod wasi;

pub use self::executable::Executable;
pub use self::exit::{Exit, Stop};
pub use self::files::{Damage, DiskRequest, SyncScope};
pub use self::goroutines::GoroutineStack;
pub use self::kernel::{Options, Output, PIPE_BYTES, Time};
pub use self::process::Process;
pub use self::scheduler::{Preemption, mix};
pub use self::script::SCRIPT_WORLD;
pub use self::sockets::{Hosts, SharedStack, Stack};

/// Stops every program that is computing now, as if it had exceeded its CPU limit.
pub fn end_calls() {
    glomers_runtime::sandbox::shared_engines::end_program_calls();
}
