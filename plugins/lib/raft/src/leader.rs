//! The leader's volatile state: each follower's progress, pending reads, and the timing of batches.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

use crate::log::Index;
use crate::members::{Incarnation, Slot};
use crate::message::{Ack, Grant, Outcome};
use crate::timing::Millis;
use crate::transfer::Upload;

/// The state that a leader keeps for the duration of its term.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct LeaderState {
    /// The index of the first entry of the term.
    pub(crate) first: Index,
    /// Each follower's progress, indexed by slot. The leader's own element is unused.
    pub(crate) followers: Vec<Follower>,
    /// The sequence number of the last message to any follower.
    pub(crate) round: u64,
    /// Reads that wait for a majority to confirm the leader, oldest first.
    pub(crate) reads: VecDeque<Reads>,
    /// Whether new entries or reads are waiting for the next batch.
    pub(crate) dirty: bool,
    /// The earliest time for the next batch.
    pub(crate) next_batch_at: Millis,
    /// When the leader last committed an entry, confirmed a read or was idle. The retransmission timeout
    /// starts here.
    pub(crate) progress_at: Millis,
    /// Until this time, batches go to all followers instead of only the nearest majority.
    #[serde(rename = "generous_until")]
    pub(crate) send_to_all_until: Millis,
}

/// The leader's record of one follower's replication progress.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Follower {
    /// The incarnation that sent the follower's latest reply.
    pub(crate) incarnation: Option<Incarnation>,
    /// The index of the next entry to send: the paper's `nextIndex`.
    pub(crate) next: Index,
    /// The highest index known to be replicated on the follower: the paper's `matchIndex`.
    pub(crate) matched: Index,
    /// The leader's message sequence number when `matched` last increased. The `~` lets a swap to an older
    /// version drop this field.
    #[serde(rename = "~matched_in", default)]
    matched_in: u64,
    /// The sequence number of the latest message that the follower has acknowledged.
    pub(crate) acked: u64,
    /// The sequence number of the first message after `next` was last decreased. Rejections of earlier
    /// messages are stale, and are ignored.
    pub(crate) rewound_in: u64,
    pub(crate) heard_at: Millis,
    /// When the leader last sent this follower a message that requires a reply.
    pub(crate) asked_at: Millis,
    pub(crate) rtt_ms: Option<Millis>,
    /// Whether the follower needs a new commit index or read index to reply to its clients.
    #[serde(rename = "wants_news")]
    pub(crate) needs_commit_update: bool,
    pub(crate) grant: Option<Grant>,
    /// Whether a size limit has kept some entries from being sent. They are sent as acknowledgements arrive.
    #[serde(skip)]
    pub(crate) has_backlog: bool,
    #[serde(skip)]
    pub(crate) upload: Option<Upload>,
    /// The earliest time to resend a large snapshot to a follower that does not accept chunks.
    #[serde(skip)]
    pub(crate) next_snapshot_at: Millis,
}

/// A batch of one server's reads that waits for a majority to confirm the leader.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Reads {
    pub(crate) slot: Slot,
    pub(crate) grant: Grant,
    /// The sequence number of the first message sent after the reads arrived. A majority must acknowledge
    /// that message or a later one.
    pub(crate) confirmed_by: u64,
}

impl LeaderState {
    pub(crate) fn new(slots: usize, first: Index, now: Millis) -> Self {
        let follower = || Follower {
            incarnation: None,
            next: first,
            matched: 0,
            matched_in: 0,
            acked: 0,
            rewound_in: 0,
            heard_at: now,
            asked_at: now,
            rtt_ms: None,
            needs_commit_update: false,
            grant: None,
            has_backlog: false,
            upload: None,
            next_snapshot_at: 0,
        };
        LeaderState {
            first,
            followers: (0..slots).map(|_| follower()).collect(),
            round: 0,
            reads: VecDeque::new(),
            dirty: false,
            next_batch_at: now,
            progress_at: now,
            send_to_all_until: now,
        }
    }
}

impl Follower {
    /// Resets the progress for a new incarnation of the follower, which has lost its log.
    pub(crate) fn reset_for(&mut self, incarnation: Incarnation, acked: u64) {
        self.incarnation = Some(incarnation);
        self.matched = 0;
        self.acked = acked;
        self.grant = None;
        self.upload = None;
    }

    /// Resets `matched` if the follower has lost entries that it acknowledged, as after a restore from a
    /// backup. Replies can be reordered, so a rejection counts only if its request was sent after that
    /// acknowledgement arrived.
    pub(crate) fn check_for_restore(&mut self, ack: &Ack, current_round: u64) {
        match ack.outcome {
            Outcome::Matched(index) if index > self.matched => self.matched_in = current_round,
            Outcome::Conflict(hint) if hint.index < self.matched && ack.round > self.matched_in => {
                self.matched = 0
            }
            _ => {}
        }
    }

    pub(crate) fn is_absent(&self, now: Millis, absent_ms: Millis) -> bool {
        now - self.heard_at > absent_ms
    }

    /// Records that the follower's log agrees up to an index, which may complete a snapshot transfer.
    pub(crate) fn confirm(&mut self, index: Index) {
        self.matched = self.matched.max(index);
        self.next = self.next.max(self.matched + 1);
        if self.upload.take_if(|upload| upload.image.last.index <= index).is_some() {
            self.next = self.matched + 1;
            self.has_backlog = true;
        }
    }
}
