//! Explains why a guest trapped, with a one-line reason and a backtrace. The guest's own panic message is
//! preferred as the reason.

use std::fmt;
use std::time::Duration;

use glomers_protocol::interface::{LastWords, Told, Trap, TrapCause, backtrace};
use wasmtime::{AsContextMut, Mutability, Trap as TrapCode, Val, WasmBacktrace, WasmCoreDump};

use super::{async_abi, exception, shortage};

/// The toolchain that built a guest. It selects the hint for an abort without a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Toolchain {
    /// C or C++.
    C,
    Go,
    /// JavaScript or Python.
    Interpreter,
    /// The component has replaced its WASI imports with stubs.
    StubbedWasi,
    Other,
}

pub(super) const STUBBED_WASI: &str = "this plugin's WASI imports were replaced with stubs, so printing, clocks and random numbers \
    crash it or give the same values on all nodes; build it without `--stub-wasi` (componentize-py) or `--disable` (jco)";

const NO_ASYNC: &str = "the host has no streams, futures or async calls of WASI 0.3, even for printing; use its `log` and \
    `set-timer`, or build for wasm32-wasip2";

/// The error raised when a guest calls WASI's `exit`.
#[derive(Debug)]
pub(super) struct Exited {
    pub is_success: bool,
}

impl fmt::Display for Exited {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let status = if self.is_success { "exit(0)" } else { "exit with a nonzero status" };
        write!(
            f,
            "the plugin called {status}; only the host may stop a node, so return from the handler instead"
        )
    }
}

impl std::error::Error for Exited {}

/// Builds a trap for an error that the guest returned, with any stack trace that it printed.
pub(super) fn refusal(reason: impl Into<String>, words: &LastWords) -> Trap {
    Trap { reason: reason.into(), frames: words.tell().frames, cause: None }
}

/// Builds a trap from wasmtime's error and the guest's output during the failed event.
pub(super) fn of_error(
    error: &wasmtime::Error,
    output: &LastWords,
    event_timeout: Duration,
    toolchain: Toolchain,
    mut store: impl AsContextMut,
) -> Trap {
    if let Some(reason) = shortage::explain(error) {
        return Trap { cause: Some(TrapCause::Unsupported), ..Trap::new(reason) };
    }
    let Told { reason, frames } = output.tell();
    let termination = Termination::of(error, &mut store);
    let is_failure = matches!(termination, Termination::Exit { is_success: false });
    let reason = match reason {
        _ if is_in_async_stub(error) => format!("the plugin called an async built-in; {NO_ASYNC}"),
        words if exception::is_uncaught(error) => {
            match exception::message(store.as_context_mut()).or(words) {
                Some(message) => format!("uncaught exception: {message}"),
                None => {
                    "uncaught exception without a message; catch it in the handler, and log it".to_owned()
                }
            }
        }
        // An abort, or a failing exit after a stack trace, is how a runtime ends a panic. Report only the
        // panic message.
        Some(words) if matches!(termination, Termination::Abort) || is_failure && !frames.is_empty() => words,
        words if is_failure => match words.or_else(|| output.last_remark()) {
            Some(words) => format!("{words}; then the plugin called exit"),
            None => termination.describe(error, event_timeout, toolchain),
        },
        _ => termination.describe(error, event_timeout, toolchain),
    };
    let frames = if frames.is_empty() { plugin_frames(error) } else { frames };
    Trap { reason, frames, cause: None }
}

/// How a guest terminated, according to wasmtime's error.
#[derive(Clone, Copy)]
enum Termination {
    /// A trap instruction, which is how panics and aborts end.
    Abort,
    Exit {
        is_success: bool,
    },
    StackOverflow,
    Timeout,
    OtherTrap(TrapCode),
    /// A host function or a resource limit returned an error.
    Refusal,
}

impl Termination {
    fn of(error: &wasmtime::Error, mut store: impl AsContextMut) -> Termination {
        if let Some(Exited { is_success }) = error.downcast_ref() {
            return Termination::Exit { is_success: *is_success };
        }
        match error.downcast_ref::<TrapCode>() {
            Some(TrapCode::UnreachableCodeReached) => Termination::Abort,
            Some(TrapCode::Interrupt) => Termination::Timeout,
            Some(TrapCode::StackOverflow) => Termination::StackOverflow,
            Some(TrapCode::MemoryOutOfBounds) if is_stack_exhausted(error, &mut store) => {
                Termination::StackOverflow
            }
            Some(trap) => Termination::OtherTrap(*trap),
            // An import failed because the guest passed it a pointer into an overflowed stack.
            None if is_stack_exhausted(error, &mut store) => Termination::StackOverflow,
            None => Termination::Refusal,
        }
    }

    fn describe(self, error: &wasmtime::Error, event_timeout: Duration, toolchain: Toolchain) -> String {
        match self {
            Termination::Abort => match toolchain {
                Toolchain::C => {
                    "the plugin aborted without a message (abort(), a null pointer in C or C++, or another \
                     trap); add logging to find the place"
                        .to_owned()
                }
                Toolchain::StubbedWasi => format!("the plugin aborted without a message; {STUBBED_WASI}"),
                Toolchain::Go | Toolchain::Interpreter | Toolchain::Other => {
                    "the plugin aborted without a message; add logging to find the place".to_owned()
                }
            },
            Termination::StackOverflow => {
                let limit = if toolchain == Toolchain::Interpreter { "4 MiB" } else { "512 KiB" };
                format!(
                    "stack overflow: infinite recursion, or too much data on the stack, whose limit is {limit}"
                )
            }
            Termination::Timeout => format!(
                "one event took longer than {event_timeout:?}; look for an infinite loop, or raise \
                 --event-timeout"
            ),
            Termination::OtherTrap(trap) => format!("the plugin trapped: {}", with_hint(trap)),
            Termination::Exit { .. } | Termination::Refusal => root_cause(error),
        }
    }
}

/// Formats a trap code, with a hint about its usual cause.
fn with_hint(trap: TrapCode) -> String {
    let hint = match trap {
        TrapCode::MemoryOutOfBounds => " (an invalid pointer or index)",
        TrapCode::IndirectCallToNull | TrapCode::BadSignature | TrapCode::TableOutOfBounds => {
            " (an invalid function pointer)"
        }
        TrapCode::CannotLeaveComponent => {
            " (its allocator or a post-return function called an import, as Go's garbage collector does with generated \
             bindings; for Go, pass the core module from `go build` instead of the component, so that the host can adapt it)"
        }
        _ => "",
    };
    format!("{trap}{hint}")
}

/// Whether an out-of-bounds access was a stack overflow. Compilers put the stack at the bottom of linear
/// memory, so an overflow makes the stack pointer negative instead of corrupting data. This looks for that
/// pointer: a mutable global that is 16-byte aligned and slightly below zero.
fn is_stack_exhausted(error: &wasmtime::Error, mut store: impl AsContextMut) -> bool {
    const MAX_FRAME_BYTES: i32 = 64 << 20;
    let Some(dump) = error.downcast_ref::<WasmCoreDump>() else { return false };
    dump.globals().iter().any(|global| {
        let is_mutable = global.ty(store.as_context_mut()).mutability() == Mutability::Var;
        let value = global.get(store.as_context_mut());
        is_mutable
            && matches!(value, Val::I32(value) if (-MAX_FRAME_BYTES..0).contains(&value) && value % 16 == 0)
    })
}

/// The innermost message, on one line; wasmtime's outer ones only repeat the backtrace.
fn root_cause(error: &wasmtime::Error) -> String {
    let cause = error.root_cause().to_string();
    let cause = cause.lines().collect::<Vec<_>>().join(" ");
    match cause.strip_prefix("unknown import: `").and_then(|rest| rest.split_once('`')) {
        Some((import, _)) if import.starts_with("wasi:cli/std") => {
            format!("the plugin called {import}; {NO_ASYNC}")
        }
        Some((import, _)) => format!("the sandbox does not provide {import}"),
        // Wasmtime has no public type for this error.
        None if cause.contains("fuel allocated for hostcalls") => {
            "the plugin passed more than the limit of 128 MiB to the host at once, as in one batch of disk writes".to_owned()
        }
        None => cause,
    }
}

fn is_in_async_stub(error: &wasmtime::Error) -> bool {
    let innermost = error.downcast_ref::<WasmBacktrace>().and_then(|backtrace| backtrace.frames().first());
    innermost.is_some_and(|frame| frame.func_name() == Some(async_abi::STUB))
}

fn plugin_frames(error: &wasmtime::Error) -> Vec<String> {
    let backtrace = error.downcast_ref::<WasmBacktrace>();
    let frames = backtrace.map(WasmBacktrace::frames).unwrap_or_default();
    backtrace::own(frames.iter().map(wasmtime::FrameInfo::func_name))
}
