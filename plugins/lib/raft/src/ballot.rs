//! A candidate's tally of the votes in one election.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::members::{Incarnation, Members, Slot};
use crate::timing::{Millis, smoothed};

/// The votes that a candidate has received in one vote or pre-vote.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Ballot {
    /// Whether this is a pre-vote, which changes no server's term or vote.
    pub(crate) pre: bool,
    pub(crate) votes: BTreeMap<Slot, Incarnation>,
    /// For each slot, whether that server has granted or refused its vote.
    answered: Vec<bool>,
    /// In the election that bootstraps the cluster, the servers that had empty logs in the pre-vote. Only
    /// their votes count.
    electorate: Option<BTreeMap<Slot, Incarnation>>,
    pub(crate) asked_at: Millis,
    pub(crate) rtt_ms: Option<Millis>,
}

impl Ballot {
    /// A ballot in which only the candidate itself has voted.
    pub(crate) fn new(
        pre: bool,
        me: (Slot, Incarnation),
        slots: usize,
        electorate: Option<BTreeMap<Slot, Incarnation>>,
    ) -> Self {
        let answered = (0..slots).map(|slot| slot == me.0).collect();
        Ballot { pre, votes: BTreeMap::from([me]), answered, electorate, asked_at: 0, rtt_ms: None }
    }

    /// The servers that have not replied to the vote request.
    pub(crate) fn pending_voters(&self) -> Vec<Slot> {
        (0..self.answered.len()).filter(|&slot| !self.answered[slot]).collect()
    }

    /// Records a reply that arrived `rtt_ms` after the vote request.
    pub(crate) fn count(&mut self, voter: (Slot, Incarnation), granted: bool, rtt_ms: Millis) {
        self.answered[voter.0] = true;
        self.rtt_ms = Some(smoothed(self.rtt_ms, rtt_ms));
        let is_eligible =
            self.electorate.as_ref().is_none_or(|electorate| electorate.get(&voter.0) == Some(&voter.1));
        if granted && is_eligible {
            self.votes.insert(voter.0, voter.1);
        }
    }

    /// Whether a majority has voted for the candidate. Only members count, except in a bootstrap election,
    /// when there are none yet.
    pub(crate) fn is_won(&self, members: &Members, is_bootstrap: bool) -> bool {
        match is_bootstrap {
            true => self.votes.len() >= members.quorum(),
            false => members.is_quorum(|slot| self.votes.get(&slot).copied()),
        }
    }
}
