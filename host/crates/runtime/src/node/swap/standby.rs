//! Keeps the cost of a rollback independent of the time on probation.
//!
//! A replay repeats all work since the swap. Once that is much, a second instance replays the recording while
//! the node runs, and a crash leaves it only the last events. It has no effects, so no guest and no
//! simulation can tell whether it exists.

use super::super::environment::Environment;
use super::super::recorder::Recorder;
use super::runner::Runner;
use crate::guest::Guest;

/// The time in the guest after which a standby is worth its memory and its `load`.
const FIRST_STEP_NS: u64 = 100_000_000;

/// The time in the guest after which it catches up again.
const STEP_NS: u64 = 20_000_000;

/// It stays behind a handler that a crash could omit, but only for this much time in the guest.
const MAX_LAG_NS: u64 = 2_000_000_000;

/// An instance that has repeated the beginning of the recording.
pub(super) struct Replica<E> {
    pub guest: Guest<Recorder<E>>,
    /// The number of those events, and the position on the tape after them.
    pub events: usize,
    pub position: usize,
}

pub(super) struct Standby<E> {
    /// Its guest has no host.
    pub(super) replica: Option<Box<Replica<E>>>,
    /// The work of the recording at the last step, and at the last step that made progress.
    stepped_ns: u64,
    advanced_ns: u64,
    has_failed: bool,
}

impl<E> Default for Standby<E> {
    fn default() -> Self {
        Standby { replica: None, stepped_ns: FIRST_STEP_NS - STEP_NS, advanced_ns: 0, has_failed: false }
    }
}

impl<E: Environment> Runner<E> {
    /// Lets the standby catch up, if that is due.
    pub(super) fn advance_standby(&mut self) {
        let Some(recording) = self.recording.as_ref() else { return };
        let (work_ns, recorded) = (recording.work_ns, recording.events.len());
        if work_ns < self.standby.stepped_ns + STEP_NS || self.standby.has_failed {
            return;
        }
        self.standby.stepped_ns = work_ns;
        let reached = self.standby.replica.as_ref().map_or(0, |replica| replica.events);
        let may_wait = work_ns - self.standby.advanced_ns < MAX_LAG_NS;
        let end = self.first_omissible(reached).filter(|_| may_wait).unwrap_or(recorded);
        if end == reached {
            return;
        }
        self.standby.advanced_ns = work_ns;
        match self.replay_until(end) {
            Ok(mut replica) => {
                replica.guest = replica.guest.lend_host(&mut self.guest);
                self.standby.replica = Some(Box::new(replica));
            }
            Err(_) => self.standby.has_failed = true,
        }
    }
}
