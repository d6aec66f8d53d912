//! Asserts the safety properties (figure 3 of the paper) that one server can check across a step.
//! `replication.rs` asserts those that depend on a received message.

use guest_sdk::assert;

use crate::core::Raft;
use crate::log::{Index, Position, Term};
use crate::machine::StateMachine;
use crate::members::{Incarnation, Slot};

/// The values that a step must not roll back.
pub(crate) struct SafetyState {
    term: Term,
    vote: Option<(Slot, Incarnation)>,
    commit: Index,
    last: Position,
    is_leader: bool,
}

impl<M: StateMachine> Raft<M> {
    /// Captures the state before a step, for `assert_safety`.
    pub(crate) fn safety_state(&self) -> SafetyState {
        SafetyState {
            term: self.term,
            vote: self.voted_for,
            commit: self.commit,
            last: self.log.last(),
            is_leader: self.is_leader(),
        }
    }

    /// Asserts that a step has not rolled back the term, the vote, the commit index or a leader's log.
    pub(crate) fn assert_safety(&self, before: &SafetyState) {
        let (term, commit, last) = (self.term, self.commit, self.log.last());
        assert::always!(term >= before.term, "the term never goes back", {"term": term, "before": before.term});
        assert::always!(commit >= before.commit, "the commit index never goes back", {
            "commit": commit,
            "before": before.commit,
        });
        assert::always!(commit <= last.index, "only what is in the log is committed", {
            "commit": commit,
            "last_index": last.index,
        });
        if term != before.term {
            return;
        }
        assert::always!(before.vote.is_none_or(|vote| self.voted_for == Some(vote)), "a server votes once a term", {
            "term": term,
            "vote": self.voted_for,
            "before": before.vote,
        });
        if before.is_leader && self.is_leader() {
            let is_kept = self.log.term(before.last.index).is_none_or(|term| term == before.last.term);
            assert::always!(is_kept && last.index >= before.last.index, "a leader only appends to its log", {
                "last": last,
                "before": before.last,
            });
        }
    }
}
