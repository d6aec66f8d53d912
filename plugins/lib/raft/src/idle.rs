//! Computes how long ticks will have no effect, so that an idle server can sleep through them.

use crate::ballot::Ballot;
use crate::core::{Raft, Role};
use crate::leader::LeaderState;
use crate::machine::StateMachine;
use crate::timing::Millis;

impl<M: StateMachine> Raft<M> {
    /// The time until a tick has work to do, unless another input arrives first. Returns 0 if no tick may be
    /// skipped.
    pub(crate) fn idle_ms(&self) -> Millis {
        if self.requests.waiting() > self.limits.idle_requests {
            return 0;
        }
        let (due, forward_from) = match &self.role {
            Role::Follower { leader } => (self.election_due, leader.map(|_| self.requests.next_batch_at)),
            Role::Candidate(ballot) => (self.next_ballot_step(ballot), None),
            Role::Leader(leadership) => (self.next_leader_step(leadership), Some(self.now)),
        };
        due.min(self.requests.next_due(forward_from)).saturating_sub(self.now)
    }

    /// Advances time to `now` without running the skipped ticks. At most [`idle_ms`](Self::idle_ms) may have
    /// passed, so none of them had work to do.
    pub(crate) fn idle_until(&mut self, now: Millis) {
        self.now = self.now.max(now);
        if let Role::Leader(leadership) = &mut self.role
            && self.commit == self.log.last().index
            && leadership.reads.is_empty()
        {
            leadership.progress_at = self.now;
        }
    }

    /// When a candidate must next tally its votes, resend its requests or start a new election.
    fn next_ballot_step(&self, ballot: &Ballot) -> Millis {
        if ballot.is_won(self.log.members(), self.log.is_empty()) {
            return self.now;
        }
        self.election_due.min(ballot.asked_at + self.timing.retransmit_timeout())
    }

    /// When a leader must next send a batch or a heartbeat, retransmit, or check its quorum.
    fn next_leader_step(&self, leadership: &LeaderState) -> Millis {
        let is_waiting = self.commit < self.log.last().index || !leadership.reads.is_empty();
        // Do not sleep during a membership change. It alters the quorum, so the next step may commit it
        // without another message.
        let is_busy = self.commit < self.log.members_since()
            || leadership.followers.iter().any(|follower| follower.upload.is_some())
            || self.quorum_rtt(leadership).is_some_and(|rtt_ms| Some(rtt_ms) != self.timing.measured_rtt());
        if is_busy {
            return self.now;
        }
        let followers = leadership.followers.iter().enumerate().filter(|(slot, _)| *slot != self.me);
        let deadlines = followers.map(|(_, follower)| {
            let heartbeat_at = follower.asked_at + self.timing.heartbeat_interval();
            let missed_at = follower.heard_at + self.timing.check_quorum_timeout();
            if missed_at >= self.now { heartbeat_at.min(missed_at) } else { heartbeat_at }
        });
        let batch_at = leadership.dirty.then_some(leadership.next_batch_at);
        let repeat_at = is_waiting.then(|| leadership.progress_at + self.timing.retransmit_timeout());
        deadlines.chain(batch_at).chain(repeat_at).min().unwrap_or(self.now + self.timing.election_timeout())
    }
}
