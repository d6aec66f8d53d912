//! The level and the origin of a line in a node's log.

#[cfg(feature = "wasm")]
use wasmtime::component::{ComponentType, Lift};

/// The severity of a log line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(feature = "wasm", derive(ComponentType, Lift), component(enum))]
#[repr(u8)]
pub enum Level {
    /// A detailed record of each step.
    #[cfg_attr(feature = "wasm", component(name = "trace"))]
    Trace,
    /// Information for debugging.
    #[cfg_attr(feature = "wasm", component(name = "debug"))]
    Debug,
    /// A notable event in normal operation.
    #[cfg_attr(feature = "wasm", component(name = "info"))]
    Info,
    /// An unexpected event that the node can tolerate.
    #[cfg_attr(feature = "wasm", component(name = "warn"))]
    Warn,
    /// A failure.
    #[cfg_attr(feature = "wasm", component(name = "error"))]
    Error,
}

impl Level {
    /// The level's label in a log line.
    pub fn name(self) -> &'static str {
        match self {
            Level::Trace => "TRACE",
            Level::Debug => "DEBUG",
            Level::Info => "INFO",
            Level::Warn => "WARN",
            Level::Error => "ERROR",
        }
    }
}

/// Where a log line comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// The host itself.
    Host,
    /// The component, through the `log` import.
    Plugin,
    /// The component's standard output.
    Stdout,
    /// The component's standard error.
    Stderr,
}

impl Origin {
    /// The origin's label in a log line.
    pub fn name(self) -> &'static str {
        match self {
            Origin::Host => "host",
            Origin::Plugin => "plugin",
            Origin::Stdout => "stdout",
            Origin::Stderr => "stderr",
        }
    }
}

/// Formats the prefix of a line in a log that several nodes share. `node` is empty before `init`.
pub fn log_prefix(node: &str, level: Level, origin: Origin) -> String {
    let node = if node.is_empty() { "-" } else { node };
    format!("{node} {} {}: ", level.name(), origin.name())
}
