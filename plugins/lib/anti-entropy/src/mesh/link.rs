//! The replication state for one peer: the progress in each direction, and when the next batch is due. All
//! times are counted in intervals.

use std::time::Duration;

use guest_sdk::assert;
use serde::{Deserialize, Serialize};

use super::handshake::{Handshake, PeerRecovery, Phase};
use super::limits::Limits;
use crate::progress::{Ack, Progress};

/// The header of a batch: the range of the sender's changes that it covers, and an acknowledgement of the
/// receiver's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Header {
    /// The sender's incarnation. A new value means that the sender has lost data.
    pub(crate) incarnation: u64,
    /// The batch covers positions `from..upto` of the sender's log. The receiver has acknowledged all earlier
    /// ones.
    pub(crate) from: u64,
    /// The exclusive end of the range that starts at [`from`](Self::from).
    pub(crate) upto: u64,
    /// How much of the receiver's log the sender has, or `None` before their first contact.
    pub(crate) ack: Option<Ack>,
    /// Whether the receiver must acknowledge this batch.
    pub(crate) confirm: bool,
    /// The startup handshake, which older versions omit.
    pub(crate) handshake: Option<Handshake>,
}

/// The timeouts of the mesh protocol, counted in intervals.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Timeouts {
    /// The delay before unacknowledged changes are resent, if there are no new ones.
    pub repeat: u64,
    /// How long a peer may acknowledge nothing before it is suspected to be unreachable.
    pub suspect: u64,
    /// The time between batches to a peer that is suspected or has never replied.
    pub probe: u64,
}

impl Timeouts {
    /// Whether a newly started node should still wait for peers that have not replied. The grace period lasts
    /// for two seconds.
    pub fn is_grace_period(self, now: u64) -> bool {
        now <= 2 * self.probe
    }

    pub fn of(interval: Duration, limits: &Limits) -> Self {
        let interval_ms = u64::try_from(interval.as_millis()).unwrap_or(u64::MAX).max(1);
        let at_least = |ms: u64, intervals: u64| ms.div_ceil(interval_ms).max(intervals);
        Timeouts {
            repeat: at_least(200, 2),
            suspect: at_least(limits.suspect_ms as u64, 4),
            probe: at_least(1000, 1),
        }
    }
}

/// The replication state for one peer.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Link {
    #[serde(flatten)]
    pub progress: Progress,
    last_sent: Option<u64>,
    /// How much of the peer's change log this node has received.
    pub heard: Option<Ack>,
    /// Whether the peer waits for an acknowledgement.
    pub owes_ack: bool,
    /// The log position at which the size limit truncated the latest batch, if it did.
    #[serde(skip)]
    pub cut: Option<u64>,
    /// The state of the handshake with this peer. The `~` lets a swap to an older version drop this field.
    #[serde(rename = "~recovery", default)]
    pub recovery: PeerRecovery,
}

impl Link {
    /// Resets the replication progress in both directions, but keeps the handshake state.
    pub fn reset(&mut self) {
        *self = Link { recovery: self.recovery, ..Link::default() };
    }

    /// Whether the peer has yet to confirm that this node's disk is current.
    pub fn is_unverified(&self) -> bool {
        self.recovery.phase.unverified_end().is_some()
    }

    /// Whether the next batch must request a reply, to complete the startup handshake. At first contact, the
    /// peer replies without a request.
    pub fn needs_reply(&self) -> bool {
        self.is_unverified() || (self.recovery.phase != Phase::CaughtUp && self.heard.is_some())
    }

    /// Whether a batch must be sent to the peer now. `end` is the end of this node's change log.
    pub fn is_due(&self, end: u64, now: u64, timeouts: Timeouts) -> bool {
        let Progress { settled, sent, unacked_since, .. } = self.progress;
        let paused = |intervals| self.last_sent.is_none_or(|last| now - last >= intervals);
        let retry = if timeouts.is_grace_period(now) { timeouts.repeat } else { timeouts.probe };
        if self.needs_reply() && paused(retry) {
            return true;
        }
        if self.is_unverified() {
            return self.owes_ack && paused(1);
        }
        let is_suspect = unacked_since.is_some_and(|since| now - since >= timeouts.suspect);
        assert::sometimes!(is_suspect, "a silent peer is suspected");
        assert::sometimes!(is_suspect && sent < end, "a silent peer gets fewer batches");
        let pause = match sent < end {
            _ if is_suspect => timeouts.probe,
            true => 1,
            false => timeouts.repeat,
        };
        self.owes_ack && paused(1)
            || settled < end && paused(pause)
            || self.heard.is_none() && paused(timeouts.probe)
    }

    /// Records that the changes before `end` have been sent to the peer.
    pub fn record_sent(&mut self, end: u64, now: u64) {
        if !self.is_unverified() {
            self.progress.record_sent(end, now);
        }
        self.last_sent = Some(now);
        self.owes_ack = false;
    }
}
