//! Undoes the effects of an event that trapped. This is possible because messages leave the node only after
//! their event ends.

use super::super::Environment;
use super::super::outbox::Mark;
use super::super::recorder::Undo;
use super::Core;

impl<E: Environment> Core<E> {
    /// Discards the messages since `mark`, and reopens the requests that the current event has replied to.
    pub(in crate::node) fn undo_messages(&mut self, mark: Mark) {
        self.outbox.rewind(mark);
        for (number, request) in self.answered.drain(..) {
            self.requests.put_back(number, request);
        }
    }

    /// Undoes calls, timers and jobs, and drops the staged writes.
    pub(in crate::node) fn undo(&mut self, effects: Vec<Undo>) {
        self.staged = None;
        for effect in effects.into_iter().rev() {
            match effect {
                Undo::OpenedCall(call) => self.calls.withdraw(call),
                Undo::SetTimer(timer) => self.calls.cancel_timer(timer),
                Undo::CancelledTimer { timer, deadline_ns } => self.calls.put_timer(timer, deadline_ns),
                Undo::BeganJob(job) => _ = self.calls.jobs.open.remove(&job),
                Undo::EndedJob(job, name) => _ = self.calls.jobs.open.insert(job, name),
            }
        }
    }
}
