//! What clients of this server want, from the request to the answer: passed on to the leader, repeated when nothing comes
//! back, and answered from this server's own copy of the state. Also the leader's acceptance of what others pass on.

use std::collections::BTreeMap;

use guest_sdk::size::Budget;

use crate::core::{Raft, Role};
use crate::interface::{Output, Refusal, Ticket};
use crate::leader::Reads;
use crate::log::{Entry, Index, Numbered, Payload};
use crate::machine::StateMachine;
use crate::members::{Incarnation, Slot};
use crate::message::{Body, Forward, Grant};

// The side of the server whose clients they are.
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

    /// Passes on what is due, if there is a leader. Before this server is a member nobody would take its commands.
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

    /// Commits and applies up to `index`; answers the commands of own clients, and drops entries no longer needed.
    /// Returns the nodes of other clients whose commands were among them.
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

    /// After a restore, the log can hold commands of this server that its disk does not know. New commands need higher
    /// numbers, or they would be dropped as duplicates.
    pub(crate) fn skip_used_numbers(&mut self) {
        let highest = self.state.highest_seq(self.me, self.incarnation);
        if let Some(used) = highest.filter(|&used| used > self.requests.last_seq()) {
            self.starts = self.requests.renumber_above(used);
            self.fail_settled_commands();
        }
    }

    /// Answers the reads that were granted and whose index is applied.
    pub(crate) fn answer_reads(&mut self) {
        for (ticket, query) in self.requests.take_reads(self.commit) {
            self.outputs.push(Output::Answer(ticket, self.state.machine.query(&query)));
        }
    }

    /// After a snapshot: what it includes has happened, but nobody can tell with what answer.
    pub(crate) fn fail_settled_commands(&mut self) {
        let is_settled = |seq| self.state.is_settled(self.me, self.incarnation, seq);
        let settled = self.requests.take_settled(is_settled);
        self.outputs.extend(settled.map(|ticket| Output::Refuse(ticket, Refusal::Unknown)));
    }

    /// Refuses what has waited too long.
    pub(crate) fn expire_requests(&mut self) {
        let is_leaderless = matches!(self.role, Role::Candidate(_) | Role::Follower { leader: None });
        let expired = self.requests.take_expired(self.now, is_leaderless);
        self.outputs.extend(expired.map(|(ticket, refusal)| Output::Refuse(ticket, refusal)));
    }
}

// The leader's side.
impl<M: StateMachine> Raft<M> {
    /// Takes what a server passes on. A server that does not lead drops it, and it will be sent again.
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
            // Before an entry of its own term is committed a leader does not know what is (dissertation, §6.4).
            let grant = Grant { incarnation, upto, index: commit.max(leadership.first) };
            leadership.reads.push_back(Reads { slot, grant, confirmed_by: leadership.round + 1 });
            leadership.dirty = true;
        }
    }

    /// Appends a command, unless it is in the log already. Commands of lives that are not members are refused:
    /// that is what makes it safe to forget their sessions.
    fn append_command(&mut self, command: Numbered<M::Command>) {
        let is_settled = self.state.is_settled(command.slot, command.incarnation, command.seq);
        let is_member = self.log.members().contains(command.slot, command.incarnation);
        let is_in_flight = self.is_in_flight(&command);
        let Role::Leader(leadership) = &mut self.role else { return };
        if is_settled && command.slot != self.me {
            leadership.followers[command.slot].wants_news = true;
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
