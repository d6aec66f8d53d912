//! Tracks how much of this node's change log a peer has received. Times may come from any monotonic clock.

use guest_sdk::assert;
use serde::{Deserialize, Serialize};

/// A cumulative acknowledgement of a peer's change log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Ack {
    /// The incarnation whose log is acknowledged.
    pub incarnation: u64,
    /// All changes before this position have been received.
    pub upto: u64,
}

/// A peer's progress through this node's change log. Invariant: `acked <= settled <= sent`.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Progress {
    /// The peer has acknowledged all changes before this position.
    pub acked: u64,
    /// Every change before this position is either acknowledged or not addressed to the peer.
    pub settled: u64,
    /// The changes before this position have been sent, but may not have arrived.
    pub sent: u64,
    /// When the wait for the next acknowledgement began, or `None` if none is outstanding. The `~`
    /// allows the start hook's [`skip`](Self::skip) to clear it in a swap.
    #[serde(rename = "~unacked_since", alias = "unacked_since", alias = "waiting_since")]
    pub unacked_since: Option<u64>,
}

impl Progress {
    /// Skips the changes that the peer does not need. `next` returns the first needed position at or after
    /// its argument.
    pub fn skip(&mut self, next: impl Fn(u64) -> u64) {
        self.settled = next(self.settled);
        self.sent = next(self.sent.max(self.settled));
        if self.settled == self.sent {
            self.unacked_since = None;
        }
    }

    /// Records that the changes before `end` have been sent to the peer.
    pub fn record_sent(&mut self, end: u64, now: u64) {
        assert::always!(end >= self.sent, "the list of changes never gets shorter", {"end": end, "sent": self.sent});
        assert::sometimes!(self.settled < self.sent, "what was not confirmed is sent again");
        if self.settled < end {
            self.unacked_since.get_or_insert(now);
        }
        self.sent = end;
    }

    /// Records an acknowledgement. A lower one than before may mean that the peer has lost data, so sending
    /// resumes from there.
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
