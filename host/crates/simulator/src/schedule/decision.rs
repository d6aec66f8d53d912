//! The entries of a schedule, as the engine holds them. `compat::decision` converts them.

use super::{Entry, MessageName};
use crate::nemesis::{CallFailure, FaultEpisode};

/// The internal counterpart of [`Entry`], in which every fault and every failure of a call has named fields.
#[derive(Clone, Debug)]
pub(crate) enum Decision {
    /// The decisions about a message. The network, a service and the nemesis can each add to them.
    Message(MessageName, MessageFate),
    Fault(FaultEpisode),
    /// An entry of any other kind, which the released type represents exactly.
    Other(Entry),
}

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
