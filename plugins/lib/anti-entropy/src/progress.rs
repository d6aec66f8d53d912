//! How far a peer has this node's changes. Times are read from any clock that does not go back.

use guest_sdk::assert;
use serde::{Deserialize, Serialize};

/// How far the sender of a batch has the receiver's changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Ack {
    /// Which life of the receiver this is about.
    pub incarnation: u64,
    /// All positions before this one.
    pub upto: u64,
}

/// What was sent to a peer, and what of it has arrived: `acked <= settled <= sent`.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Progress {
    /// The peer has everything before this position.
    pub acked: u64,
    /// Before this position there is nothing that the peer still needs.
    pub settled: u64,
    /// What is before this position has been sent, perhaps in vain.
    pub sent: u64,
    /// Since when the peer has confirmed nothing of what was sent.
    #[serde(alias = "waiting_since")]
    pub unacked_since: Option<u64>,
}

impl Progress {
    /// Passes over what does not concern the peer. `next` finds the next position, from another one on, that does.
    pub fn skip(&mut self, next: impl Fn(u64) -> u64) {
        self.settled = next(self.settled);
        self.sent = next(self.sent.max(self.settled));
        if self.settled == self.sent {
            self.unacked_since = None;
        }
    }

    /// Takes note that everything before `end` goes to the peer now.
    pub fn record_sent(&mut self, end: u64, now: u64) {
        assert::always!(end >= self.sent, "the list of changes never gets shorter", {"end": end, "sent": self.sent});
        assert::sometimes!(self.settled < self.sent, "what was not confirmed is sent again");
        if self.settled < end {
            self.unacked_since.get_or_insert(now);
        }
        self.sent = end;
    }

    /// Takes note of how far the peer has this node's changes. Its word counts even if it takes an earlier one back: then it
    /// has lost its memory, and what it lacks is to be sent again.
    pub fn record_ack(&mut self, upto: u64, now: u64) {
        if upto < self.acked {
            assert::reachable!("a peer takes back what it has confirmed");
            self.settled = upto;
            self.sent = upto;
        }
        if upto != self.acked {
            self.unacked_since = Some(now);
        }
        self.acked = upto;
        self.settled = self.settled.max(upto);
        self.sent = self.sent.max(upto);
        assert::always!(self.acked <= self.settled && self.settled <= self.sent, "no peer has more than it was sent", {
            "acked": self.acked,
            "settled": self.settled,
            "sent": self.sent,
        });
    }
}
