//! The types that describe a client operation: its kind, its invocation, and the client's steps.

use std::borrow::Cow;

use glomers_checker::history::Value;

use super::Type;

/// The seeded random stream from which a workload generates operations.
pub type Draws = rand_chacha::ChaCha8Rng;

/// A kind of operation.
#[derive(Clone, Debug)]
pub struct OperationKind {
    /// The operation's name in a history.
    pub name: Cow<'static, str>,
    /// The type of the argument, or `None` if the operation occurs only in imported histories.
    pub argument: Option<Type>,
    /// Whether the operation is read-only or safe to repeat. If so, an unknown outcome is recorded as `fail`.
    pub is_read: bool,
    /// Whether the operation is exempt from the stats checker's rule that each kind must succeed once
    /// (spec §12.2).
    pub may_always_fail: bool,
}

impl OperationKind {
    /// Creates a kind of operation whose outcome is unknown after a timeout.
    pub(super) const fn writing(name: &'static str, argument: Type) -> OperationKind {
        OperationKind {
            name: Cow::Borrowed(name),
            argument: Some(argument),
            is_read: false,
            may_always_fail: false,
        }
    }

    /// Creates a kind of operation that occurs only in imported histories.
    pub(super) const fn foreign(name: &'static str) -> OperationKind {
        OperationKind { name: Cow::Borrowed(name), argument: None, is_read: false, may_always_fail: false }
    }

    /// Creates a kind of operation that is safe to repeat, so that a timeout counts as `fail`.
    pub(super) const fn reading(name: &'static str, argument: Type) -> OperationKind {
        OperationKind {
            name: Cow::Borrowed(name),
            argument: Some(argument),
            is_read: true,
            may_always_fail: false,
        }
    }
}

/// How the clients of a workload behave (spec §6.3).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Clients {
    /// Whether a client is reused, under the same name, after an operation with an unknown outcome.
    pub reusable: bool,
    /// How long a client waits for each reply.
    pub timeout_ms: u64,
    /// Whether definite errors become `fail`. Otherwise every error is an exception with an unknown outcome.
    pub maps_errors: bool,
}

/// An operation for a client to perform.
#[derive(Clone, Debug, PartialEq)]
pub struct Invocation {
    /// The operation's name in the history.
    pub f: Cow<'static, str>,
    /// The operation's argument in the history.
    pub value: Value,
    /// Jepsen's `seek-to-beginning?` flag, which makes a kafka `assign` start at offset 0. Other operations
    /// do not use it.
    pub seek_to_beginning: bool,
}

impl Invocation {
    /// Creates an invocation that does not seek to the beginning.
    pub fn new(f: impl Into<Cow<'static, str>>, value: impl Into<Value>) -> Invocation {
        Invocation { f: f.into(), value: value.into(), seek_to_beginning: false }
    }
}

/// A client's next step in its current operation.
#[derive(Clone, Debug, PartialEq)]
pub enum Step {
    /// Send this body, an object without `msg_id`, to the worker's node and wait for the reply.
    Request(String),
    /// The operation succeeded with this result.
    Ok(Value),
    /// The operation definitely had no effect. Holds the reason.
    Fail(String),
    /// The operation's outcome is unknown. Holds the reason.
    Info(String),
    /// The client crashes deliberately. The outcome is unknown, and the worker gets a new client.
    Crash,
}

/// A worker's next action in the final phase (spec §11.3).
#[derive(Clone, Debug, PartialEq)]
pub enum Final {
    /// Invoke the operation after a delay in milliseconds.
    Invoke(Invocation, u64),
    /// The worker has no more final operations.
    Done,
}
