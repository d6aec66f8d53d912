//! Cluster membership. Changes are log entries, as in chapter 4 of Ongaro's dissertation, with two
//! differences: a member is one *incarnation* of a node, and the quorum size never changes.

use serde::{Deserialize, Serialize};

/// A node's index in the cluster's node list.
pub type Slot = usize;

/// A random ID that a node keeps until it loses its persistent state.
pub type Incarnation = u64;

/// The voting incarnation of each slot, or `None` if the slot is vacant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Members(Vec<Option<Incarnation>>);

impl Members {
    /// Creates a membership in which all slots are vacant.
    pub fn nobody(slots: usize) -> Self {
        Members(vec![None; slots])
    }

    /// How many slots there are, vacant ones included.
    pub fn slots(&self) -> usize {
        self.0.len()
    }

    /// The number of voting members.
    pub fn count(&self) -> usize {
        self.0.iter().flatten().count()
    }

    /// How many votes are a majority: more than half of the slots, whether vacant or not.
    pub fn quorum(&self) -> usize {
        self.slots() / 2 + 1
    }

    /// Makes `incarnation` the voting member of `slot`.
    pub fn admit(&mut self, slot: Slot, incarnation: Incarnation) {
        self.0[slot] = Some(incarnation);
    }

    /// Whether this incarnation is a voting member.
    pub fn contains(&self, slot: Slot, incarnation: Incarnation) -> bool {
        self.0.get(slot) == Some(&Some(incarnation))
    }

    /// Whether a majority of members has voted. `voted` returns the incarnation that voted in a slot, if any.
    pub fn is_quorum(&self, voted: impl Fn(Slot) -> Option<Incarnation>) -> bool {
        let votes = (0..self.slots())
            .filter(|&slot| voted(slot).is_some_and(|incarnation| self.contains(slot, incarnation)));
        votes.count() >= self.quorum()
    }

    /// The next membership change that is needed to admit the incarnations in `seen`, or `None` if all are
    /// members.
    ///
    /// Replacing an incarnation takes two changes: one vacates the slot, and the next fills it. Consecutive
    /// memberships thus never give a slot to different incarnations, so their majorities always share a
    /// member.
    pub fn step_towards(&self, seen: impl Fn(Slot) -> Option<Incarnation>) -> Option<Members> {
        let step = |(slot, &held): (Slot, &Option<Incarnation>)| match (held, seen(slot)) {
            (Some(held), Some(seen)) if held != seen => None,
            (None, seen) => seen,
            (held, _) => held,
        };
        let next: Vec<_> = self.0.iter().enumerate().map(step).collect();
        (next != self.0).then_some(Members(next))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn vacant_slots_count_against_a_majority() {
        let members = Members(vec![Some(1), Some(2), None, None, None]);
        assert!(!members.is_quorum(|slot| [Some(1), Some(2), Some(3), Some(4), Some(5)][slot]));
    }

    #[test]
    fn a_vote_of_another_incarnation_does_not_count() {
        let members = Members(vec![Some(1), Some(2), Some(3)]);
        assert!(members.is_quorum(|slot| [Some(1), None, Some(3)][slot]));
        assert!(!members.is_quorum(|slot| [Some(1), None, Some(4)][slot]));
    }

    #[test]
    fn a_restarted_node_is_replaced_in_two_steps_and_new_ones_are_admitted_in_one() {
        let seen = |slot: Slot| [None, Some(7), Some(3), Some(9)][slot];
        let first = Members(vec![Some(1), Some(2), Some(3), None]);
        let second = first.step_towards(seen).expect("a step");
        assert_eq!(second, Members(vec![Some(1), None, Some(3), Some(9)]));
        let third = second.step_towards(seen).expect("a step");
        assert_eq!(third, Members(vec![Some(1), Some(7), Some(3), Some(9)]));
        assert_eq!(third.step_towards(seen), None);
    }
}
