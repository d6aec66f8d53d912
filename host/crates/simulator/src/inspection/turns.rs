//! Records of turns. A turn is one step of a node: it handles an event, sends messages and changes its state.

use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::journal::MessageId;

/// The event that triggered a node's step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cause {
    /// The node was started.
    Start,
    /// The node received this message.
    Message(MessageId),
    /// A timer fired, or a call timed out.
    Timer,
    /// A disk sync completed. The ID is that of the message that led to the write, if any.
    Sync(Option<MessageId>),
    /// A swap of the node's plugin was requested.
    Swap,
    /// The node was killed or died.
    End,
}

/// One step of a node, in which it handles one event.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Turn {
    /// The time of the step, in nanoseconds on the run's clock.
    #[serde(rename = "time")]
    pub time_ns: u64,
    /// The node's index in the cluster.
    pub node: usize,
    /// The event that triggered the step.
    pub cause: Cause,
    /// The journal IDs of the messages that the node sent, as a half-open range.
    #[serde(default, skip_serializing_if = "is_empty")]
    pub sent: [MessageId; 2],
    /// The number of lines in the node's log when the step began, or 0 if that is unknown.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub logged: usize,
    /// The [difference](super::difference) from the node's previous state, or `None` if the state is
    /// unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub change: Option<serde_json::Value>,
}

fn is_empty([start, end]: &[MessageId; 2]) -> bool {
    start == end
}

fn is_zero(count: &usize) -> bool {
    *count == 0
}

impl Turn {
    /// The IDs of the messages that the node sent in this step.
    pub fn messages(&self) -> Range<MessageId> {
        self.sent[0]..self.sent[1]
    }
}
