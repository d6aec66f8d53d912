//! What clients do: operations, and the steps that each is made of.

use std::borrow::Cow;

use glomers_checker::history::Value;

use super::Type;

/// What a generator draws from: the seed's numbers for it, 32 bits at a time.
pub type Draws = rand_chacha::ChaCha8Rng;

/// A kind of operation.
#[derive(Clone, Debug)]
pub struct OperationKind {
    /// Its name in a history.
    pub name: Cow<'static, str>,
    /// What its argument must be. None if clients never begin it, and it only occurs in histories made elsewhere.
    pub argument: Option<Type>,
    /// It changes nothing, or can be repeated without harm. So an unknown outcome counts as `fail`.
    pub is_read: bool,
    /// It may fail each time, whatever the stats checker thinks of that (spec §12.2).
    pub may_always_fail: bool,
}

impl OperationKind {
    /// An operation that may have happened if nobody answers.
    pub(super) const fn writing(name: &'static str, argument: Type) -> OperationKind {
        OperationKind {
            name: Cow::Borrowed(name),
            argument: Some(argument),
            is_read: false,
            may_always_fail: false,
        }
    }

    /// One of histories made elsewhere.
    pub(super) const fn foreign(name: &'static str) -> OperationKind {
        OperationKind { name: Cow::Borrowed(name), argument: None, is_read: false, may_always_fail: false }
    }

    /// One that can be repeated without harm.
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
    /// Whether a client goes on under the same name after an operation whose outcome is unknown.
    pub reusable: bool,
    /// How long a client waits for each reply.
    pub timeout_ms: u64,
    /// Whether definite errors become `fail`. Otherwise every error is an exception and the outcome open.
    pub maps_errors: bool,
}

/// An operation to be done.
#[derive(Clone, Debug, PartialEq)]
pub struct Invocation {
    /// Its name in the history.
    pub f: Cow<'static, str>,
    /// Its argument in the history.
    pub value: Value,
    /// `seek-to-beginning?` in the history: of kafka's `assign`, which Jepsen marks so. No other has anything beside its value.
    pub seek_to_beginning: bool,
}

impl Invocation {
    /// An operation without that.
    pub fn new(f: impl Into<Cow<'static, str>>, value: impl Into<Value>) -> Invocation {
        Invocation { f: f.into(), value: value.into(), seek_to_beginning: false }
    }
}

/// What a client does next for the operation in hand.
#[derive(Clone, Debug, PartialEq)]
pub enum Step {
    /// Send this body, an object without `msg_id`, to the worker's node and wait for the reply.
    Request(String),
    /// The operation has happened; its result.
    Ok(Value),
    /// It has not happened, for this reason.
    Fail(String),
    /// Nobody knows whether it has happened, for this reason.
    Info(String),
    /// The client crashes on purpose: the outcome is open, and the worker gets a new client.
    Crash,
}

/// What the final phase wants of a worker (spec §11.3).
#[derive(Clone, Debug, PartialEq)]
pub enum Final {
    /// This operation, after that many milliseconds.
    Invoke(Invocation, u64),
    /// Nothing more.
    Done,
}
