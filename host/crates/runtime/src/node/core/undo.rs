//! Undoes the effects of an event that trapped. This is possible because messages leave the node only after
//! their event ends.

use super::super::Environment;
use super::super::outbox::Mark;
use super::super::recorder::Undo;
use super::Core;
use crate::guest::Change;

impl<E: Environment> Core<E> {
    /// Discards the messages since `mark`, and reopens the requests that the current event has replied to.
    pub(in crate::node) fn undo_messages(&mut self, mark: Mark) {
        self.outbox.rewind(mark);
        for (number, request) in self.answered.drain(..) {
            self.requests.put_back(number, request);
        }
    }

    /// Undoes calls, timers and disk writes. Fails if the disk cannot be restored.
    pub(in crate::node) fn undo(&mut self, effects: Vec<Undo>) -> Result<(), String> {
        let (mut previous, mut is_complete) = (Vec::new(), true);
        for effect in effects.into_iter().rev() {
            match effect {
                Undo::OpenedCall(call) => self.calls.withdraw(call),
                Undo::SetTimer(timer) => self.calls.cancel_timer(timer),
                Undo::CancelledTimer { timer, deadline_ns } => self.calls.put_timer(timer, deadline_ns),
                Undo::Wrote(Ok(change)) => previous.push(change),
                Undo::Wrote(Err(_)) => is_complete = false,
            }
        }
        self.restore_disk(previous)?;
        if is_complete { Ok(()) } else { Err("it overwrote an unreadable value on the disk".to_owned()) }
    }

    fn restore_disk(&mut self, previous: Vec<Change>) -> Result<(), String> {
        if previous.is_empty() {
            return Ok(());
        }
        // The event may have synced its writes, so the restored values need a sync too. No guest waits for
        // it.
        let call = self.calls.open_sync().map_err(|error| error.to_string())?;
        self.calls.withdraw(call);
        let disk = self.environment.disk(&self.id)?;
        previous.iter().for_each(|change| disk.contents().apply(change));
        disk.write(previous, true);
        disk.sync(call);
        Ok(())
    }
}
