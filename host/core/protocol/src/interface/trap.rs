//! Describes why a guest crashed or was stopped.

use std::fmt;

/// A fatal failure of a guest. Its memory is in an unknown state, so it cannot be called again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Trap {
    /// The cause on one line: the guest's own crash message if it printed one, and otherwise the host's.
    pub reason: String,
    /// The stack frames of the author's code, innermost first, with source locations if the language reports
    /// them.
    pub frames: Vec<String>,
    /// The kind of failure, if callers treat it specially.
    pub cause: Option<TrapCause>,
}

/// A cause of a [`Trap`] that callers treat specially.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum TrapCause {
    /// The guest exceeded its memory limit.
    MemoryLimit,
    /// An event exceeded its time limit.
    EventTimeout,
    /// The guest trapped while its state was being inspected, and had memory left.
    Inspection,
    /// The host lacks a resource or a feature that the guest needs. This is not evidence of a bug in the guest.
    Unsupported,
}

impl Trap {
    /// Creates a trap without stack frames, for a failure that the host detects.
    pub fn new(reason: impl Into<String>) -> Trap {
        Trap { reason: reason.into(), frames: Vec::new(), cause: None }
    }
}

impl fmt::Display for Trap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.reason)
    }
}

impl std::error::Error for Trap {}
