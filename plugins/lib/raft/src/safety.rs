//! What the paper promises (figure 3), as far as one server can see it between two inputs. What shows only in a message is
//! asserted where that is taken: in `replication.rs`.

use guest_sdk::assert;

use crate::core::Raft;
use crate::log::{Index, Position, Term};
use crate::machine::StateMachine;
use crate::members::{Incarnation, Slot};

/// What a server must not take back.
pub(crate) struct SafetyState {
    term: Term,
    vote: Option<(Slot, Incarnation)>,
    commit: Index,
    last: Position,
    is_leader: bool,
}

impl<M: StateMachine> Raft<M> {
    /// What it must not take back from now on.
    pub(crate) fn safety_state(&self) -> SafetyState {
        SafetyState {
            term: self.term,
            vote: self.voted_for,
            commit: self.commit,
            last: self.log.last(),
            is_leader: self.is_leader(),
        }
    }

    /// Asserts that it has taken back nothing.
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
