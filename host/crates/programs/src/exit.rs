//! How a process ends. A program's own failure is kept apart from a limit or a missing feature of the simulator.

use std::fmt;

use glomers_protocol::interface::backtrace;
use glomers_runtime::sandbox::shortage;
use wasmtime::{FrameInfo, Trap, WasmBacktrace};

/// The end of a process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exit {
    /// Why it ended.
    pub stop: Stop,
    /// The program's own functions that were running, innermost first.
    pub frames: Vec<String>,
}

/// Why a process ended. Host functions return it as their error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Stop {
    /// The program exited with this status.
    Status(u32),
    /// The program aborted, as it does after a panic.
    Abort,
    /// A thread or task aborted. A native Rust program would have unwound it and continued.
    ThreadAbort,
    /// The program panicked inside `catch_unwind`, where a native build continues.
    CaughtPanic,
    /// The program failed right after it could not open this file, which may exist outside the sandbox.
    MissingFile(String),
    /// The program trapped for another reason.
    Trap(String),
    /// The program exceeded a limit, or used a feature that the simulator lacks. The text follows "the program".
    Unsupported(String),
}

impl fmt::Display for Stop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Stop::Status(status) => write!(f, "exited with status {status}"),
            Stop::Abort => f.write_str("aborted"),
            Stop::ThreadAbort => f.write_str(
                "panicked in a thread or task. A native build may survive that, but Rust cannot unwind on WebAssembly",
            ),
            Stop::CaughtPanic => f.write_str(
                "panicked inside catch_unwind. A native build survives that, but Rust cannot unwind on WebAssembly",
            ),
            Stop::MissingFile(path) => {
                write!(f, "failed after it could not open {path:?}. A simulated program sees no files of the real machine")
            }
            Stop::Trap(reason) => write!(f, "crashed: {reason}"),
            Stop::Unsupported(reason) => f.write_str(reason),
        }
    }
}

impl std::error::Error for Stop {}

impl Stop {
    /// Whether a native build might have continued, so that this is no evidence of a bug.
    pub fn is_limitation(&self) -> bool {
        matches!(self, Stop::Unsupported(_) | Stop::ThreadAbort | Stop::CaughtPanic | Stop::MissingFile(_))
    }

    /// The program uses a feature that the simulator lacks, such as "sockets".
    pub(super) fn missing(feature: impl fmt::Display) -> Stop {
        Stop::Unsupported(format!("uses {feature}, which the simulator does not provide"))
    }

    /// The host could not run the program. If a resource limit is the cause, the text names it.
    pub(super) fn host_failure(error: &wasmtime::Error) -> Stop {
        let reason = shortage::explain(error).unwrap_or_else(|| error.root_cause().to_string());
        Stop::Unsupported(format!("could not be run: {reason}"))
    }

    /// The program needs more than `limit` bytes of memory.
    pub(super) fn memory_limit(limit: usize) -> Stop {
        Stop::Unsupported(format!("needs more than {} of memory (--max-memory)", size(limit)))
    }
}

/// A number of bytes, for messages about limits.
pub(super) fn size(bytes: usize) -> String {
    match bytes >> 20 {
        0 => format!("{bytes} bytes"),
        mib => format!("{mib} MiB"),
    }
}

impl Exit {
    /// The exit of a process in which one thread ended with this error.
    pub(super) fn of(error: &wasmtime::Error, is_main_thread: bool) -> Exit {
        let frames = error.downcast_ref::<WasmBacktrace>().map(WasmBacktrace::frames).unwrap_or_default();
        let frames = || frames.iter().map(FrameInfo::func_name);
        let is_rust = frames().flatten().any(|name| demangled(name).contains("rust_panic"));
        let is_task = frames().flatten().any(|name| demangled(name).contains("tokio::runtime::task::"));
        let is_caught =
            frames().flatten().any(|name| demangled(name).starts_with("std::panic::catch_unwind"));
        let stop = match (error.downcast_ref::<Stop>(), error.downcast_ref::<Trap>()) {
            (Some(stop), _) => stop.clone(),
            (_, Some(Trap::UnreachableCodeReached)) if is_rust && (is_task || !is_main_thread) => {
                Stop::ThreadAbort
            }
            (_, Some(Trap::UnreachableCodeReached)) if is_rust && is_caught => Stop::CaughtPanic,
            (_, Some(Trap::UnreachableCodeReached)) => Stop::Abort,
            (_, Some(Trap::StackOverflow)) => {
                Stop::Unsupported("overflowed its 8 MiB stack; look for infinite recursion".to_owned())
            }
            (_, Some(trap)) => Stop::Trap(trap.to_string()),
            (None, None) => Stop::host_failure(error),
        };
        let own = frames().filter(|name| !name.is_some_and(is_library));
        Exit { stop, frames: backtrace::own(own).into_iter().map(with_go_receiver).collect() }
    }
}

fn demangled(name: &str) -> String {
    format!("{:#}", rustc_demangle::demangle(name))
}

/// Whether a function belongs to a library that plugins do not use, so that `backtrace` does not know it. Go's linker writes `_`
/// for `/` in these names.
fn is_library(name: &str) -> bool {
    const PREFIXES: &str =
        "tokio:: futures_ mio:: wasi_thread_start net. net_ os_ sync_ encoding_ internal_ runtime_ log_";
    let name = demangled(name);
    PREFIXES.split(' ').any(|prefix| name.trim_start_matches('<').starts_with(prefix))
}

/// Restores a Go method's name: the linker writes `main.(*node).run` as `main.__node_.run`.
fn with_go_receiver(frame: String) -> String {
    let parts = frame.split_once(".__").and_then(|(package, rest)| Some((package, rest.split_once("_.")?)));
    parts.map(|(package, (receiver, method))| format!("{package}.(*{receiver}).{method}")).unwrap_or(frame)
}
