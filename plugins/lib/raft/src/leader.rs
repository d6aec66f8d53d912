//! What a leader remembers about each follower, about reads that wait, and about what it has to send.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

use crate::log::Index;
use crate::members::{Incarnation, Slot};
use crate::message::{Ack, Grant, Outcome};
use crate::timing::Millis;
use crate::transfer::Upload;

/// The state of a term of office.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct LeaderState {
    /// The index of the first entry of the term.
    pub(crate) first: Index,
    /// By slot; the leader's own is not used.
    pub(crate) followers: Vec<Follower>,
    /// Numbers the messages to followers.
    pub(crate) round: u64,
    /// Reads that wait for a majority to confirm the leader, oldest first.
    pub(crate) reads: VecDeque<Reads>,
    /// Whether there is something that a majority has to hear of.
    pub(crate) dirty: bool,
    /// Before this time no new batch is sent.
    pub(crate) next_batch_at: Millis,
    /// When something was last committed or confirmed, or nothing was waiting for that.
    pub(crate) progress_at: Millis,
    /// Until then everyone gets everything at once, not only the nearest majority.
    pub(crate) generous_until: Millis,
}

/// What a leader knows of a follower.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Follower {
    /// The life that answered last.
    pub(crate) incarnation: Option<Incarnation>,
    /// The next entry to send.
    pub(crate) next: Index,
    /// How far its log is known to agree.
    pub(crate) matched: Index,
    /// The leader's round when `matched` last grew. The `~` lets a swap to an older version drop it.
    #[serde(rename = "~matched_in", default)]
    matched_in: u64,
    /// The latest round that it has answered.
    pub(crate) acked: u64,
    /// Conflicts in earlier rounds are settled already.
    pub(crate) rewound_in: u64,
    pub(crate) heard_at: Millis,
    /// When it was last sent something that wants an answer.
    pub(crate) asked_at: Millis,
    pub(crate) rtt_ms: Option<Millis>,
    /// Whether it waits for news: a commit index or a grant.
    pub(crate) wants_news: bool,
    pub(crate) grant: Option<Grant>,
    /// Whether a limit has held entries back. They follow as acknowledgements arrive.
    #[serde(skip)]
    pub(crate) has_backlog: bool,
    #[serde(skip)]
    pub(crate) upload: Option<Upload>,
    /// The earliest time for another large snapshot in one message.
    #[serde(skip)]
    pub(crate) next_snapshot_at: Millis,
}

/// Reads of one node.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Reads {
    pub(crate) slot: Slot,
    pub(crate) grant: Grant,
    /// The first round that was sent after they had come.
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
            wants_news: false,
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
            generous_until: now,
        }
    }
}

impl Follower {
    /// Starts from nothing with another life of the node.
    pub(crate) fn reset_for(&mut self, incarnation: Incarnation, acked: u64) {
        self.incarnation = Some(incarnation);
        self.matched = 0;
        self.acked = acked;
        self.grant = None;
        self.upload = None;
    }

    /// Resets `matched` if the follower has lost entries that it confirmed. Messages can be reordered, so only the reply to
    /// one that was sent after the confirmation proves this.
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
