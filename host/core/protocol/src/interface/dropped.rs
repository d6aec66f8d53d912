//! Replies of a guest that the node does not send, and why.

use std::fmt;

use crate::quote;

/// Why a reply was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum DropCause {
    /// The request timeout had passed, so the client had given up.
    TooLate,
    /// The request had been answered already.
    SecondReply,
}

/// A reply that the guest made and the node did not send.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct DroppedReply {
    /// Why the node dropped the reply.
    pub cause: DropCause,
    /// The beginning of its body, escaped for a terminal.
    pub excerpt: String,
}

impl DroppedReply {
    /// The record of a dropped reply with this body.
    #[doc(hidden)]
    pub fn new(cause: DropCause, body: &str) -> DroppedReply {
        DroppedReply { cause, excerpt: quote(body) }
    }
}

impl fmt::Display for DroppedReply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let what = match self.cause {
            DropCause::TooLate => "a reply sent after --request-timeout",
            DropCause::SecondReply => "a second reply to the same request",
        };
        write!(f, "dropped {what}: {}", self.excerpt)
    }
}
