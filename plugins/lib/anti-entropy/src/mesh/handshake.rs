//! The data of the handshake that a node makes with each peer when it starts. `recovery.rs` has the
//! algorithm.

use std::ops::Not;

use guest_sdk::Notify;
use serde::{Deserialize, Serialize};

/// The handshake fields of a batch header. Older versions do not send them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Handshake {
    /// The random ID of the sender's latest start.
    pub start: u64,
    /// The receiver's start ID, echoed back. It proves that this header was sent after the receiver last
    /// started.
    pub echo: Option<u64>,
    /// Whether this header only requests a reply, because the sender has not yet verified that its disk is
    /// current.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub is_probe: bool,
    /// Whether the batch leaves out part of a backlog.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub is_partial: bool,
    /// The incarnation that the sender abandoned when it found that its disk was out of date.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retired: Option<u64>,
    /// Whether the sender has known an earlier incarnation of the receiver.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub knew_predecessor: bool,
}

/// This node's side of all handshakes.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Recovery {
    pub start: u64,
    pub retired: Option<u64>,
    /// Whether the disk is known to have lost data that the peers have not all returned yet.
    pub has_lost_data: bool,
    /// Notified when waiting writes may be able to proceed.
    #[serde(skip)]
    pub progress: Notify,
}

/// The state of the handshake with one peer.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct PeerRecovery {
    pub phase: Phase,
    /// The peer's latest [`Handshake::start`].
    pub start: Option<u64>,
    /// An incarnation of the peer whose delayed batches are ignored.
    pub retired: Option<u64>,
    /// Whether the peer's incarnation has changed. The `~` lets a swap to an older version drop this field.
    #[serde(rename = "~knew_predecessor", default, skip_serializing_if = "Not::not")]
    pub knew_predecessor: bool,
}

/// How far this node has caught up with a peer since it started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Phase {
    /// The change log on disk ended at `end`, and the peer has not yet reported whether it has later changes.
    Unverified { end: u64 },
    /// None of the peer's backlog has arrived.
    Waiting,
    /// Part of the peer's backlog has arrived.
    Loading,
    /// The peer's whole backlog has arrived.
    #[default]
    CaughtUp,
}

impl Phase {
    pub fn unverified_end(self) -> Option<u64> {
        match self {
            Phase::Unverified { end } => Some(end),
            _ => None,
        }
    }
}
