//! Events of a run that neither the history nor the messages show, for its timeline.

use serde::{Deserialize, Serialize};

use super::MessageId;

/// An entry of a schedule that took effect, or a write of the liveness check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Note {
    /// Nanoseconds since the load began, or 0 if it was earlier.
    #[serde(rename = "time")]
    pub time_ns: u64,
    /// What happened. With a message, this is only the predicate of the sentence.
    pub text: String,
    /// The message that it happened to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<MessageId>,
}
