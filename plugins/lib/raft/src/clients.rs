//! Handles client requests. A server forwards each request to the leader, retries it until it is committed,
//! and replies from its own state machine. The leader's handling of forwarded requests is here too.

use std::collections::BTreeMap;

use guest_sdk::size::Budget;

use crate::core::{Raft, Role};
use crate::interface::{Output, Refusal, Ticket};
use crate::leader::Reads;
use crate::log::{Entry, Index, Numbered, Payload};
use crate::machine::StateMachine;
use crate::members::{Incarnation, Slot};
use crate::message::{Body, Forward, Grant};

// These methods run on the server that the client contacted.
impl<M: StateMachine> Raft<M> {
    pub(crate) fn propose(&mut self, ticket: Ticket, command: M::Command) {
        let added_bytes = self.state.machine.added_bytes(&command);
        if let Err(refusal) = self.requests.add_command(ticket, command, added_bytes, self.now, &self.limits)
        {
            self.outputs.push(Output::Refuse(ticket, refusal));
        }
    }

    pub(crate) fn query(&mut self, ticket: Ticket, query: M::Query) {
        if let Err(refusal) = self.requests.add_read(ticket, query, self.now, &self.limits) {
            self.outputs.push(Output::Refuse(ticket, refusal));
        }
    }

    /// Forwards the requests that are due, if a leader is known. Commands wait until this server is a member,
    /// because the leader would drop them.
    pub(crate) fn forward_requests(&mut self) {
        let leader = match &self.role {
            Role::Leader(_) => self.me,
            Role::Follower { leader: Some(leader) } => *leader,
            _ => return,
        };
        let is_own = leader == self.me;
        if !is_own && self.now < self.requests.next_batch_at {
            return;
        }
        let next_due_at = self.now + self.timing.forward_timeout();
        let budget = Budget::new(self.limits.batch_bytes);
        let forward = self.requests.due(self.now, next_due_at, self.is_member(), budget);
        if forward.commands.is_empty() && forward.reads.is_none() {
            return;
        }
        if is_own {
            return self.handle_forward((self.me, self.incarnation), forward);
        }
        self.requests.next_batch_at = self.now + self.timing.batch_interval();
        self.send(leader, Body::Forward(forward));
    }

    /// Commits and applies the log up to `index`, replies to this server's clients, and compacts the log.
    /// Returns the other servers whose commands were applied, since they need the new commit index.
    pub(crate) fn commit_to(&mut self, index: Index) -> BTreeMap<Slot, Incarnation> {
        let mut origins = BTreeMap::new();
        while self.commit < index {
            let Some(entry) = self.log.entry(self.commit + 1) else { break };
            self.commit += 1;
            let answer = self.state.apply(&entry.payload);
            let Payload::Command(command) = &entry.payload else { continue };
            if (command.slot, command.incarnation) != (self.me, self.incarnation) {
                origins.insert(command.slot, command.incarnation);
            } else if let Some((ticket, answer)) = self.requests.take_command(command.seq).zip(answer) {
                self.outputs.push(Output::Answer(ticket, answer));
            }
        }
        if self.commit >= self.download.last.index {
            self.download.chunks.clear();
        }
        self.skip_used_numbers();
        self.compact();
        self.answer_reads();
        origins
    }

    /// Skips the sequence numbers that this server used before its disk was restored from a backup. New
    /// commands that reused them would be dropped as duplicates.
    pub(crate) fn skip_used_numbers(&mut self) {
        let highest = self.state.highest_seq(self.me, self.incarnation);
        if let Some(used) = highest.filter(|&used| used > self.requests.last_seq()) {
            self.starts = self.requests.renumber_above(used);
            self.fail_settled_commands();
        }
    }

    /// Answers each read whose read index has been applied.
    pub(crate) fn answer_reads(&mut self) {
        for (ticket, query) in self.requests.take_reads(self.commit) {
            self.outputs.push(Output::Answer(ticket, self.state.machine.query(&query)));
        }
    }

    /// Fails the waiting commands that the state already covers, as after installing a snapshot. They may
    /// have taken effect, but their results are not available.
    pub(crate) fn fail_settled_commands(&mut self) {
        let is_settled = |seq| self.state.is_settled(self.me, self.incarnation, seq);
        let settled = self.requests.take_settled(is_settled);
        self.outputs.extend(settled.map(|ticket| Output::Refuse(ticket, Refusal::Unknown)));
    }

    /// Fails the requests that have timed out.
    pub(crate) fn expire_requests(&mut self) {
        let is_leaderless = matches!(self.role, Role::Candidate(_) | Role::Follower { leader: None });
        let expired = self.requests.take_expired(self.now, is_leaderless);
        self.outputs.extend(expired.map(|(ticket, refusal)| Output::Refuse(ticket, refusal)));
    }
}

// These methods run on the leader.
impl<M: StateMachine> Raft<M> {
    /// Handles forwarded commands and reads. A server that is not the leader drops them, and the sender
    /// retries.
    pub(crate) fn handle_forward(
        &mut self,
        (slot, incarnation): (Slot, Incarnation),
        forward: Forward<M::Command>,
    ) {
        let low = forward.low;
        for (seq, command) in forward.commands {
            self.append_command(Numbered { slot, incarnation, seq, low, command });
        }
        let commit = self.commit;
        let Role::Leader(leadership) = &mut self.role else { return };
        if let Some(upto) = forward.reads {
            // A new leader's commit index may be stale until it commits an entry of its own term
            // (dissertation, §6.4).
            let grant = Grant { incarnation, upto, index: commit.max(leadership.first) };
            leadership.reads.push_back(Reads { slot, grant, confirmed_by: leadership.round + 1 });
            leadership.dirty = true;
        }
    }

    /// Appends a command, unless it is already in the log. Commands from non-members are dropped, which makes
    /// it safe to delete a removed member's session.
    fn append_command(&mut self, command: Numbered<M::Command>) {
        let is_settled = self.state.is_settled(command.slot, command.incarnation, command.seq);
        let is_member = self.log.members().contains(command.slot, command.incarnation);
        let is_in_flight = self.is_in_flight(&command);
        let Role::Leader(leadership) = &mut self.role else { return };
        if is_settled && command.slot != self.me {
            leadership.followers[command.slot].needs_commit_update = true;
        }
        if is_member && !is_settled && !is_in_flight {
            leadership.dirty = true;
            self.log.push(Entry { term: self.term, payload: Payload::Command(command) });
        }
    }

    fn is_in_flight(&self, command: &Numbered<M::Command>) -> bool {
        self.log.after(self.commit, usize::MAX).any(|entry| match &entry.payload {
            Payload::Command(other) => other.name() == command.name(),
            _ => false,
        })
    }
}
