//! Records the events of an instance, and replays them to rebuild it after a trap.

use std::collections::{BTreeSet, HashSet};
use std::mem::take;
use std::ops::Range;
use std::sync::Arc;

use super::standby::{Replica, Standby};
use super::startup::Step;
use super::{CopyMethod, Runner};
use crate::guest::{Guest, Plugin, Saved};
use crate::node::calls::Wakeup;
use crate::node::outbox::Mark;
use crate::node::recorder::{Import, Kind, MAX_BYTES, Recorder};
use crate::node::{Environment, Event};

/// Inspections do not count towards [`MAX_BYTES`], because a run must not depend on them. This limit includes
/// them.
const MAX_BYTES_WITH_INSPECTIONS: usize = 4 * MAX_BYTES;

/// Outside a probation, a recording ends when its replay would keep the node from serving for longer than this.
const MAX_UNDO_NS: u64 = 2_000_000_000;

/// How an instance started, and its events since. The recorder's tape has the results of its imports.
#[derive(Default)]
pub(in crate::node) struct Recording {
    /// The state that the instance loaded, or `None` if it started with `init`.
    pub start: Option<Arc<Saved>>,
    /// The calls into the instance with which it was started.
    pub steps: Vec<Step>,
    pub events: Vec<Event<'static>>,
    /// The position of each event's imports on the tape.
    pub imports: Vec<Range<usize>>,
    /// The number of events that can have changed the state.
    pub inputs: usize,
    /// The memory of the events and the tape, without inspections.
    pub input_bytes: usize,
    /// The time that the guest has spent on the events, which estimates the time of a replay.
    /// It is measured only while a crash could cause one, and is zero in a simulation.
    pub work_ns: u64,
    /// The size of the tape after the last event.
    tape_bytes: usize,
    /// The number of the observer that replays this recording, or zero.
    pub observer_number: u64,
}

impl Recording {
    pub fn new(start: Option<Arc<Saved>>, steps: Vec<Step>) -> Recording {
        Recording { start, steps, ..Recording::default() }
    }

    /// The cost of a replay, in units of 1 s of guest time or 2 MiB of events. A degraded node tries to
    /// restart its recording whenever this number grows.
    pub fn size(&self) -> u64 {
        (self.work_ns / 1_000_000_000).max(self.input_bytes as u64 / (2 << 20))
    }
}

impl<E: Environment> Runner<E> {
    /// Records an event that the guest has handled, if there is a recording. One that is full ends.
    pub fn record(&mut self, event: Event<'_>) {
        let (Some(recording), Some(tape)) = (&mut self.recording, &mut self.guest.host().tape) else {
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
        if recording.input_bytes > MAX_BYTES || all_bytes > MAX_BYTES_WITH_INSPECTIONS {
            self.stop_recording();
        }
    }

    /// Stops recording, unless the node needs the recording to survive a failed `save` or to undo a crash.
    pub fn release_recording(&mut self) {
        let is_short = self.recording.as_ref().is_some_and(|recording| recording.work_ns < MAX_UNDO_NS);
        if matches!(self.copy_method, CopyMethod::Replay) || self.contains_crashes && is_short {
            self.standby = Standby::default();
        } else {
            self.stop_recording();
        }
    }

    /// Removes these events from the recording, and withdraws the calls, timers and jobs that they have begun. A
    /// replay then shows whether another event depended on them. Returns false and changes nothing if they have
    /// done more than read and wait.
    pub fn forget(&mut self, events: &BTreeSet<usize>) -> bool {
        let (Some(recording), Recorder { core, tape: Some(tape) }) = (&mut self.recording, self.guest.host())
        else {
            return false;
        };
        let own = || events.iter().flat_map(|index| &tape.imports[recording.imports[*index].clone()]);
        let begun: HashSet<_> = own().filter_map(Import::wakeup).collect();
        let is_lasting = |import: &Import| match import.kind {
            Kind::WAKEUP_MARK => false,
            Kind::CancelTimer(timer) => !begun.contains(&Wakeup::Timer(timer)),
            kind => !matches!(kind, Kind::ReadClock | Kind::Read | Kind::Query | Kind::SetTimer),
        };
        if own().any(is_lasting) {
            return false;
        }
        for wakeup in begun {
            match wakeup {
                Wakeup::Call(call) => core.calls.withdraw(call),
                Wakeup::Timer(id) => {
                    core.calls.cancel_timer(id);
                    core.calls.jobs.open.remove(&id);
                }
            }
        }
        let later = tape.imports.split_off(recording.imports[0].start);
        let (start, ranges) = (tape.commit().end, take(&mut recording.imports));
        for (index, (event, range)) in take(&mut recording.events).into_iter().zip(ranges).enumerate() {
            if !events.contains(&index) {
                tape.imports.extend_from_slice(&later[range.start - start..range.end - start]);
                recording.imports.push(tape.commit());
                recording.events.push(event);
            }
        }
        self.standby = Standby::default();
        true
    }

    fn stop_recording(&mut self) {
        self.standby = Standby::default();
        (self.recording, self.guest.host().tape) = (None, None);
    }

    /// Undoes the effects of the event that began at `mark` and trapped.
    pub fn undo_event(&mut self, mark: Mark) -> Result<(), String> {
        let host = self.guest.host();
        host.core.undo_messages(mark);
        let tape = host.tape.as_mut().ok_or("its events were not recorded")?;
        host.core.undo(std::mem::take(&mut tape.undo));
        Ok(())
    }

    /// Replaces the instance with a new one that has repeated all recorded events.
    pub fn replay(&mut self) -> Result<(), String> {
        self.replica().map(|replica| self.guest.replace_instance(replica))
    }

    /// Returns a new instance that has replayed all recorded events. The host stays with the running guest.
    pub fn replica(&mut self) -> Result<Guest<Recorder<E>>, String> {
        let recorded = self.recording.as_ref().map_or(0, |recording| recording.events.len());
        let Replica { mut guest, position, .. } = self.replay_until(recorded)?;
        let is_complete = guest.host().tape.as_ref().is_some_and(|tape| tape.ends_at(position));
        let replica = guest.lend_host(&mut self.guest);
        if is_complete { Ok(replica) } else { Err(replay_failure(DIVERGED)) }
    }

    /// Like [`Runner::replica`], but replays in another version. Fails unless that version calls the same
    /// imports.
    pub fn replica_in(&mut self, plugin: &Plugin) -> Result<Guest<Recorder<E>>, String> {
        let running = std::mem::replace(&mut self.plugin, plugin.clone());
        // The standby is an instance of the running version.
        self.standby = Standby::default();
        let replica = self.replica();
        self.plugin = running;
        replica
    }

    /// Replays the events before the index `end`, in the standby or else in a new instance. The guest's host
    /// moves to the returned replica.
    pub fn replay_until(&mut self, end: usize) -> Result<Replica<E>, String> {
        // A replay may lead to another version, which a replica that is still starting would not match.
        self.standby.starting = None;
        let standby = self.standby.replica.take();
        self.replay_in(standby.map(|replica| *replica), end)
    }

    /// Like [`Runner::replay_until`], in the given replica or else in a new instance.
    pub fn replay_in(&mut self, replica: Option<Replica<E>>, end: usize) -> Result<Replica<E>, String> {
        let (Some(recording), Some(tape)) = (&self.recording, &mut self.guest.host().tape) else {
            return Err("its events were not recorded".to_owned());
        };
        tape.begin_replay(replica.as_ref().map_or(0, |replica| replica.position));
        let (mut guest, first, started) = match replica {
            Some(replica) => (replica.guest.borrow_host(&mut self.guest), replica.events, Ok(())),
            None => match self.guest.successor(&self.plugin) {
                Ok(mut guest) => {
                    let saved = recording.start.as_deref();
                    let started =
                        recording.steps.iter().try_for_each(|step| self.run_step(&mut guest, step, saved));
                    (guest, 0, started)
                }
                Err(trap) => {
                    self.guest.host().tape.as_mut().and_then(|tape| tape.end_replay());
                    return Err(replay_failure(&trap.reason));
                }
            },
        };
        let replayed = started.and_then(|()| {
            let mut events = recording.events[first..end].iter();
            events.try_for_each(|event| event.deliver(&mut guest)).map_err(|trap| trap.reason)
        });
        match (replayed, guest.host().tape.as_mut().and_then(|tape| tape.end_replay())) {
            (Ok(()), Some(position)) => Ok(Replica { guest, events: end, position }),
            (replayed, _) => {
                guest.give_back(&mut self.guest);
                Err(replay_failure(replayed.as_ref().err().map_or(DIVERGED, String::as_str)))
            }
        }
    }
}

const DIVERGED: &str = "it behaved differently";

fn replay_failure(reason: &str) -> String {
    format!("the replay of its events failed: {reason}")
}
