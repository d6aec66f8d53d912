//! Records the events of an instance, and replays them to rebuild it after a trap.

use std::ops::Range;
use std::sync::Arc;

use super::super::environment::Environment;
use super::super::event::Event;
use super::super::outbox::Mark;
use super::super::recorder::Tape;
use super::super::{Node, Phase};
use super::saving::Protection;
use crate::guest::{Level, Saved};

/// A recording ends when it takes this much memory, not counting the state that it starts from.
const MAX_BYTES: usize = 64 << 20;

/// Inspections do not count towards [`MAX_BYTES`], because a run must not depend on them. This limit includes them.
const MAX_BYTES_WITH_INSPECTIONS: usize = 4 * MAX_BYTES;

/// How an instance started, and its events since. The recorder's tape has the results of its imports.
pub(in crate::node) struct Recording {
    /// The state that it loaded, or `None` if it started with `init`.
    pub(super) start: Option<Arc<Saved>>,
    pub(super) events: Vec<Event<'static>>,
    /// The position of each event's imports on the tape.
    pub(super) imports: Vec<Range<usize>>,
    /// The number of events that can have changed the state.
    pub(super) inputs: usize,
    /// The memory of the events and the tape, without inspections.
    input_bytes: usize,
    /// The size of the tape after the last event.
    tape_bytes: usize,
}

impl Recording {
    pub(super) fn new(start: Option<Arc<Saved>>) -> Recording {
        // Verification calls `save` directly after `load`.
        let events = start.iter().map(|_| Event::Save).collect();
        let imports = start.iter().map(|_| 0..0).collect();
        Recording { start, events, imports, inputs: 0, input_bytes: 0, tape_bytes: 0 }
    }

    /// A copy of this recording and its tape, with only the events for which `is_kept` is true.
    pub(super) fn without(&self, tape: &Tape, is_kept: &[bool]) -> (Recording, Tape) {
        let mut copy =
            Recording { start: self.start.clone(), events: Vec::new(), imports: Vec::new(), ..*self };
        let (mut omitted, mut shift) = (Vec::new(), 0);
        for ((event, imports), is_kept) in self.events.iter().zip(&self.imports).zip(is_kept) {
            if *is_kept {
                copy.events.push(event.clone());
                copy.imports.push(imports.start - shift..imports.end - shift);
            } else {
                copy.inputs -= 1;
                shift += imports.len();
                omitted.push(imports.clone());
            }
        }
        (copy, tape.without(&omitted))
    }
}

impl<E: Environment> Node<E> {
    /// Records an event that the guest has handled, and ends the probation if it is over.
    pub(in crate::node) fn record(&mut self, event: Event<'_>) {
        let (Some(recording), Some(tape)) = (&mut self.versions.recording, &mut self.guest.host().tape)
        else {
            return;
        };
        recording.imports.push(tape.commit());
        let is_input = event.is_input();
        if !matches!(event, Event::Inspect) {
            recording.input_bytes += event.bytes() + tape.bytes - recording.tape_bytes;
        }
        recording.tape_bytes = tape.bytes;
        recording.inputs += usize::from(is_input);
        recording.events.push(event.into_owned());
        let all_bytes = tape.bytes + size_of_val(&recording.events[..]);
        let is_full = recording.input_bytes > MAX_BYTES || all_bytes > MAX_BYTES_WITH_INSPECTIONS;
        if is_full || is_input && self.is_probation_over() {
            if self.versions.probation.take().is_some() {
                self.log(Level::Debug, "the new plugin has passed its probation");
            }
            self.drop_recording(is_full);
        }
    }

    /// Stops recording, unless the node needs the recording to survive a failed `save` and `is_full` is false.
    pub(super) fn drop_recording(&mut self, is_full: bool) {
        if is_full || !matches!(self.versions.protection, Protection::Replay) {
            (self.versions.recording, self.guest.host().tape) = (None, None);
        }
    }

    /// Takes back the effects of the event that began at `mark` and trapped.
    pub(super) fn undo_event(&mut self, mark: Mark) -> Result<(), String> {
        let host = self.guest.host();
        host.core.undo_messages(mark);
        let tape = host.tape.as_mut().ok_or("its events were not recorded")?;
        host.core.undo(std::mem::take(&mut tape.undo))
    }

    /// Replaces the instance that has trapped with one in the state before the event that began at `mark`.
    pub(super) fn restore_instance(&mut self, mark: Mark) -> Result<(), String> {
        self.undo_event(mark)?;
        self.replay()
    }

    /// Replaces the instance with a new one that has repeated all recorded events.
    pub(super) fn replay(&mut self) -> Result<(), String> {
        debug_assert!(!matches!(self.phase, Phase::Waiting(_)), "only an initialised guest has events");
        let (Some(recording), Some(tape)) = (&self.versions.recording, &mut self.guest.host().tape) else {
            return Err("its events were not recorded".to_owned());
        };
        tape.begin_replay();
        let failed = |reason: String| format!("the replay of its events failed: {reason}");
        let mut copy = self.guest.successor(&self.versions.running).map_err(|trap| failed(trap.reason))?;
        let replayed = self.start_instance(&mut copy, recording.start.as_deref()).and_then(|()| {
            recording.events.iter().try_for_each(|event| event.deliver(&mut copy)).map_err(|trap| trap.reason)
        });
        let is_exact = copy.host().tape.as_mut().is_some_and(|tape| tape.end_replay());
        match replayed {
            Ok(()) if is_exact => {
                self.guest = copy;
                Ok(())
            }
            replayed => {
                copy.give_back(&mut self.guest);
                Err(failed(replayed.err().unwrap_or_else(|| "it behaved differently".to_owned())))
            }
        }
    }
}
