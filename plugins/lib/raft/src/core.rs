//! The state of a Raft server, and the transitions that elections, replication and client requests share.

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

/// A server's current role (§5.1 of the paper), with the state that only that role needs.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Role {
    Follower { leader: Option<Slot> },
    Candidate(Ballot),
    Leader(LeaderState),
}

/// How a leader's history conflicts with this server's.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Divergence {
    /// The two servers know different leaders for the same term.
    ReusedTerm,
    /// The leader of this term lacks a committed entry.
    LostCommit { term: Term },
}

/// A Raft server that does no I/O. The caller supplies the time with each input, and a random seed at
/// startup. Serializing it for a hot swap preserves its incarnation.
#[derive(Serialize, Deserialize)]
#[serde(bound(serialize = "", deserialize = ""))]
pub struct Raft<M: StateMachine> {
    pub(crate) me: Slot,
    pub(crate) incarnation: Incarnation,
    /// How many times this incarnation has restarted.
    #[serde(default)]
    pub(crate) starts: u64,
    /// Whether a peer or an earlier incarnation of this node had a log while this server had none. If so, it
    /// must not bootstrap a new cluster.
    #[serde(default)]
    pub(crate) is_successor: bool,
    pub(crate) now: Millis,
    pub(crate) timing: Timing,
    pub(crate) term: Term,
    /// The paper's `votedFor`. Two incarnations of one node are different candidates.
    pub(crate) voted_for: Option<(Slot, Incarnation)>,
    pub(crate) log: Log<M::Command>,
    /// The paper's `commitIndex`. Entries are applied as soon as they commit, so it is also `lastApplied`.
    pub(crate) commit: Index,
    pub(crate) state: Replicated<M>,
    pub(crate) role: Role,
    /// When the election timeout expires.
    pub(crate) election_due: Millis,
    /// When the last message from the leader arrived.
    pub(crate) leader_heard_at: Option<Millis>,
    pub(crate) requests: Requests<M>,
    /// The IDs of recent terms. The `~` prefix lets a swap to an older version drop a field.
    #[serde(rename = "~term_ids", default, skip_serializing_if = "TermIds::is_empty")]
    pub(crate) term_ids: TermIds,
    #[serde(rename = "~divergence", default, skip_serializing_if = "Option::is_none")]
    pub(crate) divergence: Option<Divergence>,
    /// Whether the first entry was committed before the last restart, which has reset `commit`.
    #[serde(rename = "~had_committed", default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) had_committed: bool,
    /// Whether the server keeps its state only in memory. It then skips divergence detection, which exists to
    /// protect data on disk.
    #[serde(skip)]
    pub(crate) is_volatile: bool,
    /// The record that was last written to disk, kept to detect changes.
    #[serde(default)]
    pub(crate) saved: Option<Record>,
    #[serde(skip)]
    pub(crate) limits: Limits,
    /// The size of the state when it was last compacted, installed or loaded.
    #[serde(skip)]
    pub(crate) state_bytes: Option<usize>,
    #[serde(skip)]
    pub(crate) download: Download,
    /// The outputs of the current step. Empty between steps.
    #[serde(skip)]
    pub(crate) outputs: Vec<Output<M>>,
}

impl<M: StateMachine> Raft<M> {
    /// Creates a follower with an empty log. Call [`begin`](Self::begin) before the first input.
    ///
    /// # Panics
    /// If `me` is not less than `slots`.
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
            had_committed: false,
            is_volatile: false,
            saved: None,
            limits: Limits::default(),
            state_bytes: None,
            download: Download::default(),
            outputs: Vec::new(),
        }
    }

    /// Starts an incarnation. `incarnation` must be random, and `seed` seeds the election timeouts.
    pub fn begin(&mut self, incarnation: Incarnation, seed: u64) {
        self.incarnation = incarnation;
        self.timing = Timing::new(seed);
        // One server campaigns immediately, so that a new cluster gets a leader quickly and without a split
        // vote.
        self.election_due = if self.me == 0 { 0 } else { self.timing.random_election_timeout() };
    }

    /// Starts a new incarnation on a node whose log is unreadable. It waits for a leader and never bootstraps
    /// a cluster, which could replace committed data with an empty state.
    pub fn succeed(&mut self, incarnation: Incarnation, seed: u64) {
        self.begin(incarnation, seed);
        self.is_successor = true;
    }

    /// Whether the server has been started, and so has an incarnation.
    pub fn has_begun(&self) -> bool {
        self.incarnation != 0
    }

    /// Whether this server believes that it is the leader.
    pub fn is_leader(&self) -> bool {
        matches!(self.role, Role::Leader(_))
    }

    /// The slot of the current term's leader, if known.
    pub(crate) fn leader(&self) -> Option<Slot> {
        match &self.role {
            Role::Follower { leader } => *leader,
            Role::Candidate(_) => None,
            Role::Leader(_) => Some(self.me),
        }
    }

    /// This server's copy of the state machine.
    pub fn machine(&self) -> &M {
        &self.state.machine
    }

    /// The number of log entries that have not been compacted.
    pub fn kept_entries(&self) -> usize {
        self.log.kept()
    }

    /// Adopts a higher term and reverts to follower (§5.1 of the paper).
    pub(crate) fn enter_term(&mut self, term: Term) {
        self.term = term;
        self.voted_for = None;
        self.become_follower(None);
    }

    /// Becomes a follower of `leader`, which is `None` while the leader is unknown.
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

    /// The highest index that is known to be committed, even if it has not been applied since a restart.
    pub(crate) fn known_commit(&self) -> Index {
        self.commit.max(Index::from(self.had_committed))
    }

    /// How long a follower may be silent before the leader stops retaining a snapshot or extra entries for
    /// it. This is at least an election timeout, so that the gap between heartbeats cannot exceed it.
    pub(crate) fn absent_ms(&self) -> Millis {
        (self.limits.absent_ms as Millis).max(self.timing.election_timeout())
    }

    pub(crate) fn slots(&self) -> usize {
        self.log.members().slots()
    }

    /// Whether this server may campaign or vote in the election that bootstraps the cluster.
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
