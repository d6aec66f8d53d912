//! What nodes did, event by event, and what it changed in them.

use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::journal::MessageId;

/// Why a node had its turn.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cause {
    /// It was started.
    Start,
    /// A message was handed to it.
    Message(MessageId),
    /// A timer fired, or a call had waited long enough.
    Timer,
    /// What it had written lasts. It wrote it for this message, if it was for one.
    Sync(Option<MessageId>),
    /// Its plugin was to be swapped.
    Swap,
    /// It was killed, or is dead.
    End,
}

/// One event of a node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Turn {
    /// When, in nanoseconds on the run's clock.
    #[serde(rename = "time")]
    pub time_ns: u64,
    /// The node's place in the cluster's list.
    pub node: usize,
    /// Why.
    pub cause: Cause,
    /// The messages it sent, by their numbers in the journal: from the first up to the second, without that.
    #[serde(default, skip_serializing_if = "is_empty")]
    pub sent: [MessageId; 2],
    /// How the node's state [differs](super::difference) from before; none if it is the same.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub change: Option<serde_json::Value>,
}

fn is_empty([start, end]: &[MessageId; 2]) -> bool {
    start == end
}

impl Turn {
    /// The messages it sent.
    pub fn messages(&self) -> Range<MessageId> {
        self.sent[0]..self.sent[1]
    }
}
