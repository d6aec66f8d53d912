//! The inputs and results of a workload's checks: history entries, cluster events and findings.

use std::time::Duration;

use serde::de::DeserializeOwned;
use serde_json::Value;

/// The type of a history entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// An operation begins.
    Invoke,
    /// The operation took effect.
    Ok,
    /// The operation did not take effect, and never will.
    Fail,
    /// The outcome is unknown: the operation may have taken effect, may do so later, or may never.
    Info,
}

/// An entry of a history.
#[derive(Clone, Debug)]
pub struct Entry {
    /// Its index in the history, from 0.
    pub index: u64,
    /// The time since the load began.
    pub time: Duration,
    /// The entry's type.
    pub kind: Kind,
    /// The logical process. A worker gets a new one after each operation that ended as [`Kind::Info`].
    pub process: u64,
    /// The operation's name.
    pub f: String,
    /// The argument of an invocation, or the result of a successful completion.
    pub value: Value,
    /// Why the operation failed, or why its outcome is unknown.
    pub error: Value,
    /// Whether it belongs to the final phase.
    pub is_final: bool,
}

impl Entry {
    /// Deserializes the value. Returns `None` if it is not a `T`.
    pub fn read<T: DeserializeOwned>(&self) -> Option<T> {
        T::deserialize(&self.value).ok()
    }
}

/// A message or a state change in the cluster, as a [`Monitor`](super::Monitor) sees it.
#[derive(Clone, Debug)]
pub enum Event {
    /// A message was sent.
    Sent(Message),
    /// A message was received.
    Received(Message),
    /// A node's inspected state has changed.
    Changed {
        /// The node's name.
        node: String,
        /// Its state, or `null` if it is down.
        state: Value,
    },
}

/// A message on the network.
#[derive(Clone, Debug)]
pub struct Message {
    /// The sender's name.
    pub src: String,
    /// The receiver's name.
    pub dest: String,
    /// The message's body.
    pub body: Value,
}

/// A violation that a check has found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The name of the violated rule: a few words that are the same for every violation.
    pub rule: String,
    /// What happened, in a sentence without a full stop.
    pub text: String,
    /// The indexes of the relevant entries, in reading order, each with its role in the finding.
    pub involved: Vec<(u64, String)>,
}

impl Finding {
    /// A finding about the whole history.
    pub fn new(rule: &str, text: impl Into<String>) -> Finding {
        Finding { rule: rule.to_owned(), text: text.into(), involved: Vec::new() }
    }

    /// Adds a relevant entry, with its role in a few words. The last entry is the one where the violation
    /// becomes visible.
    pub fn with(mut self, entry: &Entry, part: &str) -> Finding {
        self.involved.push((entry.index, part.to_owned()));
        self
    }
}
