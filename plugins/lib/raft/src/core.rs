//! A server: its state, its role, and the steps that elections, replication and clients' requests have in common.

use guest_sdk::assert;
use serde::{Deserialize, Serialize};

use crate::ballot::Ballot;
use crate::interface::Output;
use crate::leader::LeaderState;
use crate::limits::Limits;
use crate::log::{Index, Log, Position, Term};
use crate::machine::StateMachine;
use crate::members::{Incarnation, Members, Slot};
use crate::message::{Body, Message};
use crate::replicated::Replicated;
use crate::requests::Requests;
use crate::saved::Record;
use crate::term_ids::TermIds;
use crate::timing::{Millis, Timing};
use crate::transfer::Download;

/// What a server does at present.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Role {
    Follower { leader: Option<Slot> },
    Candidate(Ballot),
    Leader(LeaderState),
}

/// How a leader's history conflicts with this server's.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Divergence {
    /// They know different leaders for one term.
    ReusedTerm,
    /// The leader of this term lacks a committed entry.
    LostCommit { term: Term },
}

/// A server. It has no clock and no random source: time comes with each input, randomness with the beginning of its life.
/// Saved and read again, it is the same server in the same life.
#[derive(Serialize, Deserialize)]
#[serde(bound(serialize = "", deserialize = ""))]
pub struct Raft<M: StateMachine> {
    pub(crate) me: Slot,
    pub(crate) incarnation: Incarnation,
    /// How often it was started in this life, but for the first time.
    #[serde(default)]
    pub(crate) starts: u64,
    /// Whether an earlier life of the node was in a cluster. Then there is none to found.
    #[serde(default)]
    pub(crate) is_successor: bool,
    pub(crate) now: Millis,
    pub(crate) timing: Timing,
    pub(crate) term: Term,
    /// Whom it has voted for in this term. Another life of the same node is somebody else.
    pub(crate) voted_for: Option<(Slot, Incarnation)>,
    pub(crate) log: Log<M::Command>,
    /// Committed entries are applied at once, so this is also how far the log is applied.
    pub(crate) commit: Index,
    pub(crate) state: Replicated<M>,
    pub(crate) role: Role,
    /// When it stands for election if it hears nothing.
    pub(crate) election_due: Millis,
    /// When it last heard from the leader.
    pub(crate) leader_heard_at: Option<Millis>,
    pub(crate) requests: Requests<M>,
    /// The `~` lets a swap to an older version drop this field and the next.
    #[serde(rename = "~term_ids", default, skip_serializing_if = "TermIds::is_empty")]
    pub(crate) term_ids: TermIds,
    #[serde(rename = "~divergence", default, skip_serializing_if = "Option::is_none")]
    pub(crate) divergence: Option<Divergence>,
    /// Whether the server has no disk. It then has no data to keep for an operator, and does not compare histories.
    #[serde(skip)]
    pub(crate) is_volatile: bool,
    /// What was saved last.
    #[serde(default)]
    pub(crate) saved: Option<Record>,
    #[serde(skip)]
    pub(crate) limits: Limits,
    /// The size of the state when it was last compacted, installed or loaded.
    #[serde(skip)]
    pub(crate) state_bytes: Option<usize>,
    #[serde(skip)]
    pub(crate) download: Download,
    /// Empty between two inputs.
    #[serde(skip)]
    pub(crate) outputs: Vec<Output<M>>,
}

impl<M: StateMachine> Raft<M> {
    /// A server that knows nothing yet. Call [`begin`](Self::begin) before the first input.
    ///
    /// # Panics
    /// If `me` is not one of the `slots`.
    pub fn new(me: Slot, slots: usize) -> Self {
        assert!(me < slots, "slot {me} of {slots}");
        Raft {
            me,
            incarnation: 0,
            starts: 0,
            is_successor: false,
            now: 0,
            timing: Timing::new(0),
            term: 0,
            voted_for: None,
            log: Log::new(Position::default(), Members::nobody(slots)),
            commit: 0,
            state: Replicated::new(slots),
            role: Role::Follower { leader: None },
            election_due: 0,
            leader_heard_at: None,
            requests: Requests::default(),
            term_ids: TermIds::default(),
            divergence: None,
            is_volatile: false,
            saved: None,
            limits: Limits::default(),
            state_bytes: None,
            download: Download::default(),
            outputs: Vec::new(),
        }
    }

    /// Begins the server's life. `incarnation` must be drawn at random; `seed` decides what is random later on.
    pub fn begin(&mut self, incarnation: Incarnation, seed: u64) {
        self.incarnation = incarnation;
        self.timing = Timing::new(seed);
        // At a first start somebody should stand at once, but not everybody.
        self.election_due = if self.me == 0 { 0 } else { self.timing.random_election_timeout() };
    }

    /// Begins the life of a node whose disk has lost what an earlier life had promised. It waits until a leader finds it.
    pub fn succeed(&mut self, incarnation: Incarnation, seed: u64) {
        self.begin(incarnation, seed);
        self.is_successor = true;
    }

    /// Whether its life has begun.
    pub fn has_begun(&self) -> bool {
        self.incarnation != 0
    }

    /// Whether it leads, as far as it knows.
    pub fn is_leader(&self) -> bool {
        matches!(self.role, Role::Leader(_))
    }

    /// The slot of the leader of this term, as far as it knows.
    pub(crate) fn leader(&self) -> Option<Slot> {
        match &self.role {
            Role::Follower { leader } => *leader,
            Role::Candidate(_) => None,
            Role::Leader(_) => Some(self.me),
        }
    }

    /// Its copy of the state machine.
    pub fn machine(&self) -> &M {
        &self.state.machine
    }

    /// How many log entries it keeps.
    pub fn kept_entries(&self) -> usize {
        self.log.kept()
    }

    /// A higher term has begun: whatever this server was, it follows now.
    pub(crate) fn enter_term(&mut self, term: Term) {
        self.term = term;
        self.voted_for = None;
        self.become_follower(None);
    }

    /// Follows a leader, or nobody yet.
    pub(crate) fn become_follower(&mut self, leader: Option<Slot>) {
        assert::sometimes!(self.is_leader(), "a leader steps down", {"term": self.term});
        let previous = match self.role {
            Role::Follower { leader } => leader,
            _ => {
                self.reset_election_timer();
                None
            }
        };
        if leader.is_some() && leader != previous {
            self.requests.resend_all(self.now);
        }
        self.role = Role::Follower { leader };
    }

    pub(crate) fn reset_election_timer(&mut self) {
        self.election_due = self.now + self.timing.random_election_timeout();
    }

    /// The position of the last applied entry.
    pub(crate) fn applied(&self) -> Position {
        Position { term: self.log.term(self.commit).unwrap_or(0), index: self.commit }
    }

    /// The silence after which a leader holds nothing for a follower. It is never so short that heartbeats could exceed it.
    pub(crate) fn absent_ms(&self) -> Millis {
        (self.limits.absent_ms as Millis).max(self.timing.election_timeout())
    }

    pub(crate) fn slots(&self) -> usize {
        self.log.members().slots()
    }

    /// Whether it can be one of those who found the cluster.
    pub(crate) fn may_bootstrap(&self) -> bool {
        self.log.is_empty() && !self.is_successor
    }

    pub(crate) fn is_member(&self) -> bool {
        self.log.members().contains(self.me, self.incarnation)
    }

    pub(crate) fn send(&mut self, to: Slot, payload: Body<M>) {
        let needs_term_ids = match &self.role {
            Role::Leader(leadership) => leadership.followers[to].matched == 0,
            _ => matches!(payload, Body::AskVote { .. } | Body::Vote { .. }),
        };
        let term_ids =
            if needs_term_ids && !self.is_volatile { self.term_ids.clone() } else { TermIds::default() };
        let message = Message { incarnation: self.incarnation, term: self.term, payload, term_ids };
        self.outputs.push(Output::Send(to, message));
    }
}
