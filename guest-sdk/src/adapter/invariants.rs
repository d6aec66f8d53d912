//! The usual invariants of a replicated log, for
//! [`Node::declare_invariants`](crate::Node::declare_invariants).
//!
//! Each is a name and an expression. It reads the top-level fields of the inspected state that its
//! description lists. An empty log has index 0 and term 0.
//!
//! A hunt evaluates an invariant whenever one of those fields changes. Comparing all pairs of nodes is
//! expensive, so such invariants read fields that change rarely.

use serde::Serialize;

/// Commits up to this index appear in the inspected state at once, so that a short run can show a violation
/// before a deposed leader rejoins.
const EARLY_INDEXES: u64 = 16;

/// Two nodes apply the same commands in the same order, even if one is some commands behind.
///
/// Reads `commands`, from [`KvStore::digests`](super::KvStore::digests).
pub const SAME_COMMANDS: (&str, &str) = (
    "all nodes apply the same commands",
    "nodes.all(a, nodes.all(b, a.state.commands.count > b.state.commands.count \
     || !(string(a.state.commands.count) in b.state.commands.digests) \
     || b.state.commands.digests[string(a.state.commands.count)] == a.state.commands.digest))",
);

/// Raft's election safety. Reads `role`, which is `"leader"` on a leader, and `term`.
pub const ONE_LEADER_PER_TERM: (&str, &str) = (
    "one leader per term",
    "nodes.all(a, a.state.role != 'leader' \
     || nodes.all(b, b.state.role != 'leader' || a.id == b.id || a.state.term != b.state.term))",
);

/// Raft's leader completeness. Reads `election` and `settled`, from [`RaftMilestones`].
pub const LEADER_COMPLETENESS: (&str, &str) = (
    "a leader has every entry that was committed before its term",
    "nodes.all(a, nodes.all(b, a.state.election.term <= b.state.settled.term \
     || a.state.election.last_index >= b.state.settled.index && a.state.election.last_term >= b.state.settled.term))",
);

/// A node applies only committed entries, and commits only entries that it has. Reads the indexes `applied`,
/// `commit` and `last_index`.
pub const INDEXES_IN_ORDER: (&str, &str) = (
    "applied <= committed <= last index",
    "nodes.all(n, n.state.applied <= n.state.commit && n.state.commit <= n.state.last_index)",
);

/// The latest election and a recent commit that a node has seen, for [`LEADER_COMPLETENESS`]. Add it to the
/// inspected state with `#[serde(flatten)]`.
///
/// A commit index alone does not say in which term it was reached, and a deposed leader may lack later
/// commits. These two facts stay true after their leaders are gone. They need not be durable.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct RaftMilestones {
    election: Election,
    /// The commit that the invariant checks. Beyond [`EARLY_INDEXES`], it is updated from `latest` only when
    /// the node leaves a term, because only the leader of a later term can lack it.
    settled: Commit,
    #[serde(skip)]
    latest: Commit,
}

/// The leader of `term` was elected with a log that ended in `last_index` and `last_term`.
#[derive(Clone, Copy, Debug, Default, Serialize)]
struct Election {
    term: u64,
    last_index: u64,
    last_term: u64,
}

/// The leader of `term` committed its own entry at `index`.
#[derive(Clone, Copy, Debug, Default, Serialize)]
struct Commit {
    index: u64,
    term: u64,
}

impl RaftMilestones {
    /// Call this for each entry that enters the log. The first entry of a term shows where its leader's log
    /// ended.
    pub fn record_append(&mut self, index: u64, term: u64, previous_term: u64) {
        if term > previous_term {
            self.election = Election { term, last_index: index.saturating_sub(1), last_term: previous_term };
        }
    }

    /// Call this when the leader of `leader_term` has committed the entry at `index`, whose term is `term`.
    pub fn record_commit(&mut self, index: u64, term: u64, leader_term: u64) {
        self.record_term(leader_term);
        if term == leader_term && index > self.latest.index {
            self.latest = Commit { index, term };
            if index <= EARLY_INDEXES {
                self.settled = self.latest;
            }
        }
    }

    /// Call this with the node's term whenever it may have changed.
    pub fn record_term(&mut self, term: u64) {
        if term > self.latest.term {
            self.settled = self.latest;
        }
    }
}
