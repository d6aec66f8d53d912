//! A server's status, for state inspection and cluster-wide invariants.

use serde::Serialize;

use crate::core::{Raft, Role};
use crate::log::{Index, Position, Term};
use crate::machine::StateMachine;
use crate::members::Slot;

/// The safety properties of figure 3 of the paper, over the [`Standing`] of all nodes. A plugin that flattens
/// it into its inspected state can declare them.
///
/// They read only fields that change a few times per term, so a hunt seldom evaluates them. A server's
/// commits are therefore compared once it has entered a later term. Positions stand for entries, because a
/// term and an index name one entry.
pub const INVARIANTS: [(&str, &str); 3] = [
    (
        "at most one leader per term",
        "nodes.all(a, a.state.role != 'leader' || nodes.all(b, \
            b.state.role != 'leader' || a.id == b.id || a.state.term != b.state.term))",
    ),
    (
        "committed prefixes agree",
        "nodes.all(a, a.state.term_ends.all(end, end.term >= a.state.commit_term || nodes.all(b, \
            (b.state.earlier_commit.term <= end.term) == (b.state.earlier_commit.index <= end.index))))",
    ),
    (
        "a leader has every committed entry",
        "nodes.all(a, a.state.role != 'leader' || a.state.term_ends.size() == 0 || nodes.all(b, \
            b.state.term > a.state.term || b.state.earlier_commit.term < a.state.term_ends[0].term || \
            a.state.term_ends.exists(end, \
            end.term == b.state.earlier_commit.term && end.index >= b.state.earlier_commit.index)))",
    ),
];

/// A server's status, in the terms of the Raft paper.
#[derive(Debug, Serialize)]
pub struct Standing<'n> {
    /// `follower`, `pre-candidate`, `candidate` or `leader`.
    pub role: &'static str,
    /// The server's current term.
    pub term: Term,
    /// The candidate that received this server's vote in the current term.
    pub voted_for: Option<&'n str>,
    /// The current leader, if known.
    pub leader: Option<&'n str>,
    /// The commit index, which is also the last applied index.
    pub commit: Index,
    /// The term of the last committed entry.
    pub commit_term: Term,
    /// The last committed entry from before the current term, or zeros if it is unknown.
    pub earlier_commit: Position,
    /// The last entries of the latest terms before `last_term`, oldest first.
    pub term_ends: Vec<Position>,
    /// The index of the last log entry.
    pub last_index: Index,
    /// The term of the last entry.
    pub last_term: Term,
    /// The index of the last compacted entry.
    pub snapshot_index: Index,
    /// How many servers may vote.
    pub members: usize,
    /// The number of pending client requests.
    pub waiting: usize,
}

impl<M: StateMachine> Raft<M> {
    /// Returns this server's status. `names` holds the node names, indexed by slot.
    pub fn standing<'n>(&self, names: &'n [String]) -> Standing<'n> {
        let name = |slot: Slot| names.get(slot).map(String::as_str);
        let role = match &self.role {
            Role::Follower { .. } => "follower",
            Role::Candidate(ballot) if ballot.pre => "pre-candidate",
            Role::Candidate(_) => "candidate",
            Role::Leader(_) => "leader",
        };
        let (last, applied, term_ends) = (self.log.last(), self.applied(), self.log.term_ends());
        let earlier_commit = match applied.term < self.term {
            true => applied,
            false => term_ends.last().copied().unwrap_or_default(),
        };
        Standing {
            role,
            term: self.term,
            voted_for: self.voted_for.and_then(|(slot, _)| name(slot)),
            leader: self.leader().and_then(name),
            commit: self.commit,
            commit_term: applied.term,
            earlier_commit,
            term_ends: term_ends.to_vec(),
            last_index: last.index,
            last_term: last.term,
            snapshot_index: self.log.base().index,
            members: self.log.members().count(),
            waiting: self.requests.waiting(),
        }
    }
}
