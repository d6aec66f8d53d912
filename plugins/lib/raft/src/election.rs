//! Leader election (§5.2 and §5.4.1 of the paper) with pre-vote (dissertation, §9.6). This includes the
//! bootstrap election, in which servers with empty logs form the cluster.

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
    /// Starts a pre-vote. A non-member campaigns only to bootstrap the cluster.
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

    /// Sends `RequestVote` to each server that has not replied yet.
    fn request_votes(&mut self) {
        let Role::Candidate(ballot) = &mut self.role else { return };
        ballot.asked_at = self.now;
        let pre = ballot.pre;
        for slot in ballot.pending_voters() {
            self.send(slot, Body::AskVote { pre, last: self.log.last(), at: self.now });
        }
    }

    /// Handles `RequestVote`. A server votes for at most one candidate per term, and only if the candidate's
    /// log is at least as up to date as its own.
    ///
    /// A pre-vote is refused while a leader is active. Granting one does not reset the election timer,
    /// because a candidate that can send but not receive would then block elections forever.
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
        let cluster_exists = is_bootstrap && !self.may_bootstrap();
        self.send(candidate.0, Body::Vote { pre, granted, at, cluster_exists });
    }

    /// Gives up bootstrapping for good, because a new cluster would deny the data on a peer's disk.
    pub(crate) fn abandon_bootstrap(&mut self) {
        if self.may_bootstrap() && !self.is_volatile {
            self.is_successor = true;
            self.become_follower(self.leader());
        }
    }

    /// Whether this server is the leader, or has heard from one within the minimum election timeout.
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
            // The network is slower than estimated, so give this election more time.
            self.timing.set_rtt(sample_ms);
            self.reset_election_timer();
        }
        // A bootstrap election is tallied at the next tick, so that more than a bare majority become initial
        // members.
        if !self.log.is_empty() {
            self.tally_votes();
        }
    }

    /// Tallies the votes. Without a majority, restarts a timed-out election or resends overdue vote requests.
    pub(crate) fn tick_candidate(&mut self) {
        self.tally_votes();
        let Role::Candidate(ballot) = &self.role else { return };
        if self.now >= self.election_due {
            self.start_pre_vote();
        } else if self.now - ballot.asked_at >= self.timing.retransmit_timeout() {
            self.request_votes();
        }
    }

    /// With a majority, advances from the pre-vote to the real vote, or from the real vote to leadership.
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

    /// Becomes leader and appends a no-op, which commits the entries of earlier terms (§8 of the paper). The
    /// cluster's first leader appends the initial membership instead.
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
        // Give the term a random ID, for divergence detection. The incarnation is random for each new disk,
        // and the request number for each restart.
        self.term_ids.insert(self.term, (self.incarnation ^ self.requests.last_seq()) as u32);
        self.divergence = None;
        let next = self.log.last().index + 1;
        self.role = Role::Leader(LeaderState::new(self.slots(), next, self.now));
        self.log.push(Entry { term: self.term, payload });
        self.broadcast_append();
    }
}
