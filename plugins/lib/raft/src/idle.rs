//! Says for how long ticks would change nothing, so that an idle server need not be woken for them.

use crate::core::{Raft, Role};
use crate::leader::Leadership;
use crate::machine::StateMachine;
use crate::timing::Millis;

impl<M: StateMachine> Raft<M> {
    /// The time until a tick has something to do, unless another input comes first. 0 if the next one may.
    pub(crate) fn idle_ms(&self) -> Millis {
        let due = match &self.role {
            _ if self.requests.waiting() > 0 => self.now,
            Role::Follower { .. } => self.election_due,
            Role::Candidate(_) => self.now,
            Role::Leader(leadership) => self.next_duty(leadership),
        };
        due.saturating_sub(self.now)
    }

    /// Has the effect of all ticks up to `now`, which must lie within [`idle_ms`](Self::idle_ms).
    pub(crate) fn idle_until(&mut self, now: Millis) {
        self.now = self.now.max(now);
        if let Role::Leader(leadership) = &mut self.role {
            leadership.progress_at = self.now;
        }
    }

    /// When a leader next has to send a heartbeat or check its quorum.
    fn next_duty(&self, leadership: &Leadership) -> Millis {
        let is_busy = leadership.dirty
            || self.commit < self.log.last().index
            || !leadership.reads.is_empty()
            || leadership.followers.iter().any(|follower| follower.upload.is_some())
            || self.quorum_rtt(leadership).is_some_and(|rtt_ms| Some(rtt_ms) != self.timing.measured_rtt());
        if is_busy {
            return self.now;
        }
        let followers = leadership.followers.iter().enumerate().filter(|(slot, _)| *slot != self.me);
        let duties = followers.map(|(_, follower)| {
            let heartbeat_at = follower.asked_at + self.timing.heartbeat();
            let missed_at = follower.heard_at + self.timing.resignation();
            if missed_at >= self.now { heartbeat_at.min(missed_at) } else { heartbeat_at }
        });
        duties.min().unwrap_or(self.now + self.timing.election())
    }
}
