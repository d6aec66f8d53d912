//! Elections (§5.2 and §5.4.1 of the paper) with pre-votes (dissertation, §9.6), and the founding of a cluster by servers
//! that know nothing.

use std::collections::BTreeMap;

use guest_sdk::assert;

use crate::ballot::Ballot;
use crate::core::{Raft, Role};
use crate::leader::LeaderState;
use crate::log::{Entry, Payload, Position, Term};
use crate::machine::StateMachine;
use crate::members::{Incarnation, Members, Slot};
use crate::message::Body;
use crate::timing::Millis;

impl<M: StateMachine> Raft<M> {
    /// Asks who would vote. Servers that are not members do not stand, except to found the cluster.
    pub(crate) fn start_pre_vote(&mut self) {
        self.reset_election_timer();
        if self.is_member() || self.may_bootstrap() {
            self.become_candidate(true, None);
        }
    }

    fn become_candidate(&mut self, pre: bool, electorate: Option<BTreeMap<Slot, Incarnation>>) {
        let me = (self.me, self.incarnation);
        self.role = Role::Candidate(Ballot::new(pre, me, self.slots(), electorate));
        self.request_votes();
    }

    /// Asks those who have not answered.
    fn request_votes(&mut self) {
        let Role::Candidate(ballot) = &mut self.role else { return };
        ballot.asked_at = self.now;
        let pre = ballot.pre;
        for slot in ballot.pending_voters() {
            self.send(slot, Body::AskVote { pre, last: self.log.last(), at: self.now });
        }
    }

    /// A vote is given to one candidate a term whose log is as up to date as one's own. A pre-vote binds nobody, is
    /// refused as long as there is a leader, and holds nobody up: who asks may be deaf to the answer.
    pub(crate) fn handle_vote_request(
        &mut self,
        candidate: (Slot, Incarnation),
        term: Term,
        pre: bool,
        last: Position,
        at: Millis,
    ) {
        let up_to_date = term == self.term && last.is_at_least_as_up_to_date_as(self.log.last());
        let is_bootstrap = last.index == 0;
        let granted = up_to_date
            && (!is_bootstrap || self.may_bootstrap())
            && match pre {
                true => !self.has_leader(),
                false => self.voted_for.is_none_or(|voted_for| voted_for == candidate),
            };
        assert::sometimes!(!up_to_date && term == self.term, "a vote is refused for an older log");
        if granted && !pre {
            self.voted_for = Some(candidate);
            self.become_follower(None);
            self.reset_election_timer();
        }
        self.send(candidate.0, Body::Vote { pre, granted, at });
    }

    /// Whether a leader was heard less than the shortest election timeout ago.
    fn has_leader(&self) -> bool {
        let heard_lately =
            self.leader_heard_at.is_some_and(|heard_at| self.now - heard_at < self.timing.election_timeout());
        self.is_leader() || heard_lately
    }

    pub(crate) fn handle_vote_response(
        &mut self,
        voter: (Slot, Incarnation),
        term: Term,
        pre: bool,
        granted: bool,
        at: Millis,
    ) {
        let (now, current) = (self.now, self.term);
        let Role::Candidate(ballot) = &mut self.role else { return };
        if ballot.pre != pre || term != current {
            return;
        }
        let sample_ms = now.saturating_sub(at);
        ballot.count(voter, granted, sample_ms);
        if sample_ms > self.timing.rtt() {
            // On a slow network a ballot takes longer than was thought.
            self.timing.set_rtt(sample_ms);
            self.reset_election_timer();
        }
        // A founder waits for the next tick, so that it finds more founders than the bare majority.
        if !self.log.is_empty() {
            self.tally_votes();
        }
    }

    /// At each tick of a candidate.
    pub(crate) fn tick_candidate(&mut self) {
        self.tally_votes();
        let Role::Candidate(ballot) = &self.role else { return };
        if self.now >= self.election_due {
            self.start_pre_vote();
        } else if self.now - ballot.asked_at >= self.timing.retransmit_timeout() {
            self.request_votes();
        }
    }

    /// Goes on to the real vote, or to govern, once there is a majority.
    fn tally_votes(&mut self) {
        let is_bootstrap = self.log.is_empty();
        let Role::Candidate(ballot) = &self.role else { return };
        if !ballot.is_won(self.log.members(), is_bootstrap) {
            return;
        }
        let (pre, votes, rtt_ms) = (ballot.pre, ballot.votes.clone(), ballot.rtt_ms);
        if pre {
            self.term += 1;
            self.voted_for = Some((self.me, self.incarnation));
            self.become_candidate(false, is_bootstrap.then_some(votes));
        } else {
            self.become_leader(is_bootstrap.then_some(votes), rtt_ms);
        }
    }

    /// Becomes leader. Its first entry commits what predecessors left; that of the founder names the members.
    fn become_leader(
        &mut self,
        initial_members: Option<BTreeMap<Slot, Incarnation>>,
        rtt_ms: Option<Millis>,
    ) {
        let payload = match initial_members {
            None => Payload::Noop,
            Some(initial_members) => {
                let mut members = Members::nobody(self.slots());
                initial_members.into_iter().for_each(|(slot, incarnation)| members.admit(slot, incarnation));
                Payload::Members(members)
            }
        };
        if let Some(rtt_ms) = rtt_ms {
            self.timing.set_rtt(rtt_ms);
        }
        assert::reachable!("an election is won", {"term": self.term});
        // The incarnation is random for each new disk, and the request number for each restart.
        self.term_ids.insert(self.term, (self.incarnation ^ self.requests.last_seq()) as u32);
        self.divergence = None;
        let next = self.log.last().index + 1;
        self.role = Role::Leader(LeaderState::new(self.slots(), next, self.now));
        self.log.push(Entry { term: self.term, payload });
        self.broadcast_append();
    }
}
