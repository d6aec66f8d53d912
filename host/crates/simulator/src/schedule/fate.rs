//! The decisions about one message, as the engine holds them.

use crate::nemesis::CallFailure;

/// How a message differs from an ordinary delivery. This is the internal counterpart of the released
/// [`Fate`](super::Fate), which documents the shared fields.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct MessageFate {
    pub is_lost: bool,
    pub latency_ms: Option<u64>,
    pub again_ms: Option<u64>,
    pub versions_back: u64,
    pub replicas: Vec<usize>,
    /// How the call fails, if the message is a request to a service. A request has no `replicas`.
    pub failure: Option<CallFailure>,
}
