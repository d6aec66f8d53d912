//! What a node knows about one peer: how far the peer has this node's changes, how far this node has the peer's, and
//! when the next batch is due. All times are counts of intervals.

use std::time::Duration;

use guest_sdk::assert;
use serde::{Deserialize, Serialize};

use super::handshake::{Handshake, PeerRecovery, Phase};
use super::limits::Limits;
use crate::progress::{Ack, Progress};

/// Which changes of its sender a batch covers, and what the sender has of the receiver's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Header {
    /// The sender's life: another number means that it has lost its memory since.
    pub(crate) incarnation: u64,
    /// The batch covers the positions `from..upto`; what is before `from` the receiver has confirmed.
    pub(crate) from: u64,
    /// See [`from`](Self::from).
    pub(crate) upto: u64,
    /// How far the sender has the receiver's changes, if it has ever heard from it.
    pub(crate) ack: Option<Ack>,
    /// Whether there is something in here that the receiver should confirm.
    pub(crate) confirm: bool,
    /// Older versions omit it.
    pub(crate) handshake: Option<Handshake>,
}

/// How many intervals to wait for what.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Timeouts {
    /// Before the same is sent again, when there is nothing new.
    pub repeat: u64,
    /// Before a peer that confirms nothing is taken to be cut off.
    pub suspect: u64,
    /// Between batches to such a peer, or to one that has never been heard.
    pub probe: u64,
}

impl Timeouts {
    /// Whether a node that started at time 0 still waits for silent peers. This lasts for two seconds.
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

/// One peer.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Link {
    #[serde(flatten)]
    pub progress: Progress,
    last_sent: Option<u64>,
    /// How far this node has the peer's changes.
    pub heard: Option<Ack>,
    /// Whether the peer waits for an acknowledgement.
    pub owes_ack: bool,
    /// Where the latest batch was cut short, if it was.
    #[serde(skip)]
    pub cut: Option<u64>,
    /// The `~` lets a swap to an older version drop it.
    #[serde(rename = "~recovery", default)]
    pub recovery: PeerRecovery,
}

impl Link {
    /// Forgets all positions.
    pub fn reset(&mut self) {
        *self = Link { recovery: self.recovery, ..Link::default() };
    }

    /// Whether the peer has yet to confirm that this node's disk is current.
    pub fn is_unverified(&self) -> bool {
        self.recovery.phase.unverified_end().is_some()
    }

    /// Whether the handshake must ask for a reply. A peer that was never heard replies without being asked.
    pub fn needs_reply(&self) -> bool {
        self.is_unverified() || (self.recovery.phase != Phase::CaughtUp && self.heard.is_some())
    }

    /// Whether a batch must go now, given where this node's changes end.
    pub fn is_due(&self, end: u64, now: u64, patience: Timeouts) -> bool {
        let Progress { settled, sent, unacked_since, .. } = self.progress;
        let paused = |intervals| self.last_sent.is_none_or(|last| now - last >= intervals);
        let retry = if patience.is_grace_period(now) { patience.repeat } else { patience.probe };
        if self.needs_reply() && paused(retry) {
            return true;
        }
        if self.is_unverified() {
            return self.owes_ack && paused(1);
        }
        let is_suspect = unacked_since.is_some_and(|since| now - since >= patience.suspect);
        assert::sometimes!(is_suspect, "a silent peer is suspected");
        assert::sometimes!(is_suspect && sent < end, "a silent peer gets fewer batches");
        let pause = match sent < end {
            _ if is_suspect => patience.probe,
            true => 1,
            false => patience.repeat,
        };
        self.owes_ack && paused(1)
            || settled < end && paused(pause)
            || self.heard.is_none() && paused(patience.probe)
    }

    /// Takes note that everything up to `end` goes to the peer now.
    pub fn record_sent(&mut self, end: u64, now: u64) {
        if !self.is_unverified() {
            self.progress.record_sent(end, now);
        }
        self.last_sent = Some(now);
        self.owes_ack = false;
    }
}
