//! The messages between Raft servers. Each carries the sender's incarnation and term.

use serde::{Deserialize, Serialize};

use crate::log::{Entry, Index, Position, Term};
use crate::machine::StateMachine;
use crate::members::Incarnation;
use crate::replicated::Replicated;
use crate::term_ids::TermIds;

/// A message from one server to another.
#[derive(Clone, Serialize, Deserialize)]
#[serde(bound(serialize = "", deserialize = ""))]
pub struct Message<M: StateMachine> {
    /// The sender's incarnation.
    pub incarnation: Incarnation,
    /// The sender's term.
    pub term: Term,
    /// The request or response.
    pub payload: Body<M>,
    /// The IDs of recent terms, for detecting divergence. They are sent in elections, and by a leader until
    /// the follower's log matches its own.
    #[serde(default, skip_serializing_if = "TermIds::is_empty")]
    pub term_ids: TermIds,
}

/// The largest term or index accepted from a peer. No real cluster reaches it, and larger values could
/// overflow.
const MAX_TERM_OR_INDEX: u64 = 1 << 53;

impl<M: StateMachine> Message<M> {
    /// Whether the term and index are in range. The receiver drops the message otherwise.
    pub(crate) fn is_plausible(&self) -> bool {
        let index = match &self.payload {
            Body::Append(append) => append.prev.index,
            Body::Snapshot(snapshot) => snapshot.last.index,
            Body::Chunk(chunk) => chunk.last.index,
            _ => 0,
        };
        self.term <= MAX_TERM_OR_INDEX && index <= MAX_TERM_OR_INDEX
    }

    /// Whether the message proves that some server has had a log.
    pub(crate) fn shows_log(&self) -> bool {
        match &self.payload {
            Body::AskVote { last, .. } => last.index > 0,
            // An older version sends only the IDs.
            Body::Vote { cluster_exists, .. } => *cluster_exists || !self.term_ids.is_empty(),
            // These come from a leader, or go to one.
            Body::Append(_) | Body::Snapshot(_) | Body::Chunk(_) | Body::Ack(_) | Body::Forward(_) => true,
        }
    }
}

/// The kinds of Raft message.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", bound(serialize = "", deserialize = ""))]
pub enum Body<M: StateMachine> {
    /// The paper's `RequestVote`: a candidate asks for a vote.
    AskVote {
        /// Whether this is a pre-vote for the next term (dissertation, §9.6).
        pre: bool,
        /// The position of the candidate's last log entry.
        last: Position,
        /// The send time on the candidate's clock, for measuring the round trip.
        at: u64,
    },
    /// The response to `RequestVote`.
    Vote {
        /// Whether this is the response to a pre-vote.
        pre: bool,
        /// Whether the vote is granted.
        granted: bool,
        /// The send time of the request, echoed back.
        at: u64,
        /// Tells a candidate with an empty log that it must not bootstrap a cluster.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        cluster_exists: bool,
    },
    /// The paper's `AppendEntries`. Without entries, it is a heartbeat.
    Append(Append<M::Command>),
    /// The paper's `InstallSnapshot`, for a follower that needs compacted entries.
    Snapshot(Snapshot<M>),
    /// Part of a snapshot that is too large for one message.
    Chunk(Chunk),
    /// The reply to entries, a snapshot or a chunk.
    Ack(Ack),
    /// Client requests that a follower forwards to the leader.
    Forward(Forward<M::Command>),
}

/// The header of the leader's messages: [`Append`], [`Snapshot`] and [`Chunk`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Lead {
    /// A sequence number that increases with each message from the leader.
    pub round: u64,
    /// The send time on the leader's clock, for measuring the round trip.
    pub at: u64,
    /// The leader's commit index.
    pub commit: Index,
    /// The leader's round trip to the nearest majority, in milliseconds. Followers derive their timeouts from
    /// it.
    pub rtt: u64,
    /// The read index for the receiver's pending reads, once it is confirmed.
    pub grant: Option<Grant>,
}

/// The arguments of `AppendEntries`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Append<C> {
    /// The leader's message header.
    pub lead: Lead,
    /// The position before the first entry: the paper's `prevLogIndex` and `prevLogTerm`.
    pub prev: Position,
    /// The entries to append. Empty in a heartbeat.
    pub entries: Vec<Entry<C>>,
    /// Whether the follower must reply on success. It always reports a conflict.
    pub ack: bool,
}

/// The arguments of `InstallSnapshot`, with the whole state in one message.
#[derive(Clone, Serialize, Deserialize)]
#[serde(bound(serialize = "", deserialize = ""))]
pub struct Snapshot<M: StateMachine> {
    /// The leader's message header.
    pub lead: Lead,
    /// The last entry that the state includes.
    pub last: Position,
    /// The replicated state after applying the entry at `last`.
    pub state: Replicated<M>,
}

/// Part of a snapshot's JSON text.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Chunk {
    /// The leader's message header.
    pub lead: Lead,
    /// The last entry that the snapshot includes.
    pub last: Position,
    /// Identifies the transfer within the term.
    pub transfer: u64,
    /// The position of this chunk, from 0.
    pub number: usize,
    /// The number of chunks in the snapshot.
    pub count: usize,
    /// This chunk's part of the JSON text.
    pub text: String,
}

/// A follower's response to entries, a snapshot or a chunk.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Ack {
    /// The sequence number of the leader's message that this acknowledges.
    pub round: u64,
    /// The send time of the acknowledged message, echoed back.
    pub at: u64,
    /// Whether the follower's log matched, and how far.
    pub outcome: Outcome,
    /// Whether the follower's version understands [`Chunk`]. It is set only when reporting a conflict.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub accepts_chunks: bool,
}

impl Ack {
    pub(crate) fn new(lead: &Lead, outcome: Outcome) -> Ack {
        Ack {
            round: lead.round,
            at: lead.at,
            accepts_chunks: matches!(outcome, Outcome::Conflict(_)),
            outcome,
        }
    }

    /// The reply to a message of an earlier term. Its sender may lead again by now, and rounds restart in
    /// each term, so the reply names no round.
    pub(crate) fn rejection(lead: &Lead) -> Ack {
        Ack { round: 0, ..Ack::new(lead, Outcome::Matched(0)) }
    }

    /// Whether this is a [rejection](Self::rejection), even from an older version that echoes the round. Any
    /// message that a follower accepts covers at least the first entry.
    pub(crate) fn is_rejection(&self) -> bool {
        matches!(self.outcome, Outcome::Matched(0))
    }
}

/// The result of `AppendEntries` or `InstallSnapshot`.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// The follower's log agrees with the leader's up to this index.
    Matched(Index),
    /// The follower's log does not contain `prev`. The position is its last entry that could match the
    /// leader's log, so the leader need not back up one entry at a time (§5.3 of the paper).
    Conflict(Position),
    /// The follower has part of a snapshot.
    Received {
        /// The ID of the snapshot transfer.
        transfer: u64,
        /// The number of chunks before the first missing one.
        chunks: usize,
    },
}

/// A confirmed read index. Once a server has applied the log up to `index`, it can answer its reads numbered
/// up to `upto` linearizably.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Grant {
    /// The incarnation that requested the read index.
    pub incarnation: Incarnation,
    /// The sequence number of the last read that this grant covers.
    pub upto: u64,
    /// The read index (dissertation, §6.4).
    pub index: Index,
}

/// A batch of client requests that a server forwards to the leader.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Forward<C> {
    /// The lowest sequence number among the sender's pending commands.
    pub low: u64,
    /// The commands, each with its sequence number.
    pub commands: Vec<(u64, C)>,
    /// Requests a read index for all reads up to this sequence number.
    pub reads: Option<u64>,
}
