//! Events of a run that neither the history nor the messages show, for its timeline.

use serde::{Deserialize, Serialize};

use super::MessageId;

/// A timeline event: a schedule entry that took effect, or a write by the liveness check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Note {
    /// The event's time in nanoseconds since the load began, or 0 if it preceded the load.
    #[serde(rename = "time")]
    pub time_ns: u64,
    /// A description of the event. If `message` is set, this is only a predicate, such as "is lost".
    pub text: String,
    /// The message that the event affected, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<MessageId>,
}
