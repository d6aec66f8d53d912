//! Dispatches each input to the code for elections, replication or client requests.
//!
//! A message from an earlier term is handled as follows:
//!
//! | message | handling |
//! |---|---|
//! | entries, a snapshot or a chunk | It is rejected with the current term, which acknowledges nothing. |
//! | a request for a vote or pre-vote | It is refused with the current term. |
//! | a vote or an acknowledgement | It is dropped. |
//! | forwarded requests | They are served, because their sequence numbers do not depend on the term. |

use crate::core::{Raft, Role};
use crate::interface::{Input, Output};
use crate::machine::StateMachine;
use crate::members::Slot;
use crate::message::{Body, Message};
use crate::timing::Millis;

impl<M: StateMachine> Raft<M> {
    /// Handles an input and returns its outputs. `now` is the server's local time; if it goes backwards, the
    /// previous value is used.
    pub fn step(&mut self, now: Millis, input: Input<M>) -> Vec<Output<M>> {
        let before = self.safety_state();
        self.now = self.now.max(now);
        if self.state_bytes.is_none() {
            // Sizes are not serialized, so compute them on the first step after a start or a hot swap.
            self.measure_state();
            self.log.measure();
        }
        match input {
            Input::Tick => self.tick(),
            Input::Receive(from, message) => self.receive(from, message),
            Input::Propose(ticket, command) => self.propose(ticket, command),
            Input::Query(ticket, query) => self.query(ticket, query),
        }
        self.forward_requests();
        self.step_leader();
        self.assert_safety(&before);
        std::mem::take(&mut self.outputs)
    }

    fn tick(&mut self) {
        self.expire_requests();
        match &self.role {
            Role::Leader(_) => self.tick_leader(),
            Role::Candidate(_) => self.tick_candidate(),
            Role::Follower { .. } if self.now >= self.election_due => self.start_pre_vote(),
            Role::Follower { .. } => {}
        }
    }

    fn receive(&mut self, from: Slot, message: Message<M>) {
        if from == self.me || from >= self.slots() || !message.is_plausible() {
            return;
        }
        if !self.is_volatile && !self.check_history(from, &message) {
            return;
        }
        if message.term > self.term {
            self.enter_term(message.term);
        }
        let (incarnation, term, shows_log) = (message.incarnation, message.term, message.shows_log());
        match message.payload {
            Body::AskVote { pre, last, at } => {
                self.handle_vote_request((from, incarnation), term, pre, last, at)
            }
            Body::Vote { pre, granted, at, .. } => {
                self.handle_vote_response((from, incarnation), term, pre, granted, at)
            }
            Body::Append(append) => self.handle_append_entries(from, term, append),
            Body::Snapshot(snapshot) => self.handle_install_snapshot(from, term, snapshot),
            Body::Chunk(chunk) => self.handle_snapshot_chunk(from, term, chunk),
            Body::Ack(ack) => self.handle_append_response((from, incarnation), term, ack),
            Body::Forward(forward) => self.handle_forward((from, incarnation), forward),
        }
        if shows_log {
            self.abandon_bootstrap();
        }
    }
}
