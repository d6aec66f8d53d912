//! The replicated state: the state machine, the membership, and the sessions that deduplicate commands.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::log::{Numbered, Payload};
use crate::machine::StateMachine;
use crate::members::{Incarnation, Members, Slot};

/// The state after applying a prefix of the log. A snapshot is a copy of it.
#[derive(Clone, Serialize, Deserialize)]
#[serde(bound(serialize = "", deserialize = ""))]
pub struct Replicated<M: StateMachine> {
    /// The application's state.
    pub machine: M,
    /// The membership as of the last applied entry.
    pub members: Members,
    sessions: Vec<Option<Session>>,
}

/// Records which commands of one incarnation have been applied (dissertation, §6.3).
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Session {
    incarnation: Incarnation,
    /// Every command with a lower sequence number has been applied, or abandoned by its node.
    low: u64,
    applied: BTreeSet<u64>,
}

impl<M: StateMachine> Replicated<M> {
    /// The state before the first entry.
    pub fn new(slots: usize) -> Self {
        Replicated { machine: M::default(), members: Members::nobody(slots), sessions: vec![None; slots] }
    }

    /// Whether this state belongs to a cluster of `slots` nodes.
    pub fn fits(&self, slots: usize) -> bool {
        self.members.slots() == slots && self.sessions.len() == slots
    }

    /// The highest sequence number among an incarnation's applied commands.
    pub(crate) fn highest_seq(&self, slot: Slot, incarnation: Incarnation) -> Option<u64> {
        let session = self.sessions.get(slot)?.as_ref()?;
        session.applied.last().copied().filter(|_| session.incarnation == incarnation)
    }

    /// Whether a command must be skipped, because it was already applied or its node has abandoned it.
    pub fn is_settled(&self, slot: Slot, incarnation: Incarnation, seq: u64) -> bool {
        let session = self.sessions.get(slot).and_then(Option::as_ref);
        session
            .filter(|session| session.incarnation == incarnation)
            .is_some_and(|session| seq < session.low || session.applied.contains(&seq))
    }

    /// Applies the next entry. Returns a result only for a command that is applied for the first time.
    pub fn apply(&mut self, payload: &Payload<M::Command>) -> Option<M::Answer> {
        match payload {
            Payload::Noop => None,
            Payload::Members(members) => {
                self.change_members(members);
                None
            }
            Payload::Command(command) => self.apply_command(command),
        }
    }

    /// Applies a membership change and deletes the sessions of removed members. That is safe because leaders
    /// refuse their commands.
    fn change_members(&mut self, members: &Members) {
        for (slot, session) in self.sessions.iter_mut().enumerate() {
            if session.as_ref().is_some_and(|session| !members.contains(slot, session.incarnation)) {
                *session = None;
            }
        }
        self.members = members.clone();
    }

    fn apply_command(&mut self, command: &Numbered<M::Command>) -> Option<M::Answer> {
        let &Numbered { slot, incarnation, seq, low, .. } = command;
        if !self.members.contains(slot, incarnation) || self.is_settled(slot, incarnation, seq) {
            return None;
        }
        let new = || Session { incarnation, low: 0, applied: BTreeSet::new() };
        let session = self.sessions[slot].get_or_insert_with(new);
        session.applied.insert(seq);
        session.low = session.low.max(low.min(seq));
        session.applied = session.applied.split_off(&session.low);
        Some(self.machine.apply(&command.command))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::simulation::Journal;

    fn replicated() -> Replicated<Journal> {
        let mut replicated = Replicated::new(1);
        replicated.apply(&Payload::Members(members(5)));
        replicated
    }

    fn members(incarnation: Incarnation) -> Members {
        let mut members = Members::nobody(1);
        members.admit(0, incarnation);
        members
    }

    fn command(incarnation: Incarnation, seq: u64, low: u64) -> Payload<u64> {
        Payload::Command(Numbered { slot: 0, incarnation, seq, low, command: seq })
    }

    #[test]
    fn a_command_that_is_twice_in_the_log_is_applied_once() {
        let mut replicated = replicated();
        let answers = [2, 1, 2, 1, 3].map(|seq| replicated.apply(&command(5, seq, 1)));
        assert_eq!(answers, [Some(1), Some(2), None, None, Some(3)]);
        assert_eq!(replicated.machine, Journal(vec![2, 1, 3]));
    }

    #[test]
    fn a_command_that_its_node_has_given_up_is_not_applied() {
        let mut replicated = replicated();
        assert_eq!(
            [(9, 9), (8, 1)].map(|(seq, low)| replicated.apply(&command(5, seq, low))),
            [Some(1), None]
        );
    }

    #[test]
    fn only_members_have_their_commands_applied() {
        let mut replicated = replicated();
        assert_eq!(replicated.apply(&command(6, 1, 1)), None);
        replicated.apply(&command(5, 1, 1));
        replicated.apply(&Payload::Members(members(6)));
        assert_eq!([5, 6].map(|incarnation| replicated.apply(&command(incarnation, 1, 1))), [None, Some(2)]);
    }
}
