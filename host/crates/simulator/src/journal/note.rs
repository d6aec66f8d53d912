//! Events of a run that neither the history nor the messages show, for its timeline.

use serde::{Deserialize, Serialize};

use super::MessageId;

/// A timeline event: a schedule entry that took effect, a call's timeout, or a write by the liveness check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Note {
    /// The event's time in nanoseconds since the load began, or 0 if it preceded the load.
    #[serde(rename = "time")]
    pub time_ns: u64,
    /// A description of the event. If `message` is set, this is only a predicate, such as "is lost".
    pub text: String,
    /// The message that the event affected, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<MessageId>,
    /// If the event is a call's timeout, the caller's index in the cluster and the call's `msg_id`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeout: Option<(usize, u64)>,
}

impl Note {
    /// A note that concerns no message.
    pub(crate) fn new(time_ns: u64, text: String) -> Note {
        Note { time_ns, text, message: None, timeout: None }
    }
}
