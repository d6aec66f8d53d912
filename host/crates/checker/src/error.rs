//! Errors that prevent a check. A consistency violation is a result, not an error.

use std::fmt;

use crate::checker::catalog;
use crate::history::{HistoryError, ReadError};

/// The reason why a history could not be built, read or checked.
#[derive(Debug)]
#[non_exhaustive]
pub enum Error {
    /// No built-in checker has this name.
    UnknownChecker(String),
    /// The history contains an operation that the checker does not support.
    UnknownOperation {
        /// The index of the operation's invocation.
        index: usize,
        /// The operation's name.
        name: String,
        /// The operations that the checker supports.
        expected: &'static [&'static str],
    },
    /// The operations name several keys, but the checker is configured for a single object.
    MultipleKeys,
    /// Invocations and completions do not match.
    History(HistoryError),
    /// The input is unreadable or is not a history.
    Read(ReadError),
    /// The input is empty.
    NoHistory,
    /// The input contains more than one history.
    MultipleHistories,
    /// A recorded value has no JSON representation.
    Value {
        /// The index of the record that holds the value.
        index: usize,
        /// The serializer's message.
        reason: String,
    },
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Error::UnknownChecker(name) => {
                let names: Vec<_> = catalog::ALL.iter().map(|checker| checker.name).collect();
                write!(f, "unknown checker `{name}`; expected one of: {}", names.join(", "))
            }
            Error::UnknownOperation { index, name, expected } => {
                write!(f, "operation {index} is `{name}`; the checker supports: {}", expected.join(", "))
            }
            Error::MultipleKeys => f.write_str("the history has several keys; set `Options::is_independent`"),
            Error::History(error) => error.fmt(f),
            Error::Read(error) => error.fmt(f),
            Error::NoHistory => f.write_str("the input contains no history"),
            Error::MultipleHistories => {
                f.write_str("the input contains several histories; use `history::read_histories`")
            }
            Error::Value { index, reason } => {
                write!(f, "cannot record the value of operation {index}: {reason}")
            }
        }
    }
}

impl std::error::Error for Error {}
