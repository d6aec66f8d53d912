//! Keeps the cost of a rollback independent of the time on probation.
//!
//! A replay repeats all work since the swap. Once that is much, a second instance replays the recording while
//! the node runs, and a crash leaves it only the last events. It has no effects, so no guest and no
//! simulation can tell whether it exists. It runs on the serving thread, so it replays in short steps, even
//! when it is far behind.

use std::collections::VecDeque;
use std::sync::mpsc::TryRecvError;

use super::background_start::Starting;
use super::{CopyMethod, Runner};
use crate::guest::{Guest, Level};
use crate::node::{Environment, Recorder};

/// The time in the guest after which a standby is worth its memory and its `load`.
const FIRST_STEP_NS: u64 = 100_000_000;

/// That `load` costs about as much as the swap's pause, so the standby also waits until a replay would take this
/// many times as long.
const PAUSE_FACTOR: u64 = 5;

/// The time in the guest between two steps. A request can wait this long for the replay of earlier requests.
const STEP_NS: u64 = 50_000;

/// The speed of a standby that is behind, relative to the running instance.
const CATCH_UP_PERCENT: u64 = 125;

/// An instance that has repeated the beginning of the recording.
pub(in crate::node) struct Replica<E> {
    pub guest: Guest<Recorder<E>>,
    /// The number of those events, and the position on the tape after them.
    pub events: usize,
    pub position: usize,
}

pub(in crate::node) struct Standby<E> {
    /// Its guest has no host.
    pub replica: Option<Box<Replica<E>>>,
    /// Set while another thread starts the replica.
    pub(super) starting: Option<Starting>,
    backlog: Backlog,
    /// The work of the recording at which it starts.
    start_ns: u64,
    has_failed: bool,
}

impl<E> Default for Standby<E> {
    fn default() -> Self {
        Standby::after_pause(0)
    }
}

impl<E> Standby<E> {
    pub fn after_pause(pause_ns: u64) -> Self {
        let start_ns = FIRST_STEP_NS.max(PAUSE_FACTOR * pause_ns);
        Standby { replica: None, starting: None, backlog: Backlog::default(), start_ns, has_failed: false }
    }
}

/// The length of the recording at one step.
#[derive(Clone, Copy)]
struct Mark {
    work_ns: u64,
    events: usize,
}

/// The work that the standby has yet to replay.
#[derive(Default)]
struct Backlog {
    marks: VecDeque<Mark>,
    /// The work of the recording at the last step.
    stepped_ns: u64,
    /// The work that the steps so far were allowed to replay.
    allowed_ns: u64,
}

impl Backlog {
    /// Adds the work up to `now`. Returns the index at which this step's replay ends, which is at most
    /// `limit`.
    fn step(&mut self, now: Mark, limit: usize) -> Option<usize> {
        let share_ns = (now.work_ns - self.stepped_ns) * CATCH_UP_PERCENT / 100;
        self.allowed_ns = now.work_ns.min(self.allowed_ns + share_ns);
        self.stepped_ns = now.work_ns;
        self.marks.push_back(now);
        let mut end = None;
        while let Some(&mark) = self.marks.front().filter(|mark| mark.work_ns <= self.allowed_ns) {
            if mark.events > limit {
                // An allowance that grew during the wait would end in one long step.
                self.allowed_ns = mark.work_ns;
                return Some(limit);
            }
            end = Some(mark.events);
            self.marks.pop_front();
        }
        end
    }
}

impl<E: Environment> Runner<E> {
    /// Lets the standby take a step, if one is due.
    pub fn advance_standby(&mut self) {
        let Some(recording) = self.recording.as_ref() else { return };
        let now = Mark { work_ns: recording.work_ns, events: recording.events.len() };
        if now.work_ns < self.standby.backlog.stepped_ns + STEP_NS || self.standby.has_failed {
            return;
        }
        let reached = self.standby.replica.as_ref().map_or(0, |replica| replica.events);
        let limit = if now.work_ns < self.standby.start_ns || self.awaits_standby() { 0 } else { now.events };
        let end = self.standby.backlog.step(now, limit);
        let Some(end) = end.filter(|end| *end > reached) else { return };
        let began_ns = self.standby.replica.is_none().then(|| self.core().environment.now_ns());
        match self.replay_until(end) {
            Ok(mut replica) => {
                replica.guest = replica.guest.lend_host(&mut self.guest);
                self.standby.replica = Some(Box::new(replica));
            }
            Err(_) => self.standby.has_failed = true,
        }
        if let Some(began_ns) = began_ns {
            self.log_pause(began_ns, "to start a standby instance, which keeps a rollback short");
        }
    }

    /// Starts the standby of a real node on another thread. Returns true until it is ready.
    fn awaits_standby(&mut self) -> bool {
        let (CopyMethod::Subprocess(subprocess), None) = (self.copy_method, &self.standby.replica) else {
            return false;
        };
        let starting = self.standby.starting.take().or_else(|| self.start_in_background(subprocess));
        match starting.as_ref().map(Starting::try_recv) {
            Some(Ok((instance, position))) => {
                self.standby.replica =
                    Some(Box::new(Replica { guest: instance.attach(), events: 0, position }));
                self.log(Level::Debug, "started a standby instance, which keeps a rollback short");
            }
            Some(Err(TryRecvError::Empty)) => self.standby.starting = starting,
            Some(Err(TryRecvError::Disconnected)) | None => self.standby.has_failed = true,
        }
        self.standby.replica.is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The standby's position after each of these events. It may not start before the event `start`.
    fn positions(costs_ns: &[u64], start: usize) -> Vec<usize> {
        let (mut backlog, mut work_ns, mut reached) = (Backlog::default(), 0, 0);
        let step = |(events, cost_ns)| {
            work_ns += cost_ns;
            let limit = if events > start { events } else { 0 };
            reached = backlog.step(Mark { work_ns, events }, limit).unwrap_or(reached);
            reached
        };
        (1..).zip(costs_ns.iter().copied()).map(step).collect()
    }

    #[test]
    fn a_standby_that_has_waited_catches_up_in_short_steps() {
        let positions = positions(&[STEP_NS; 500], 100);
        assert_eq!((positions[99], positions[499]), (0, 500));
        assert!(positions.windows(2).all(|pair| pair[1] - pair[0] <= 2), "{positions:?}");
    }

    #[test]
    fn cheap_events_do_not_delay_the_replay_of_expensive_ones() {
        let costs_ns = [&[STEP_NS; 100][..], &[100 * STEP_NS; 4]].concat();
        assert_eq!(positions(&costs_ns, 100).last(), Some(&104));
    }
}
