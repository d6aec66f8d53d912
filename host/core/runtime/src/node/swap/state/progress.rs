//! The progress of a wait, and the transitions that change it. Each of them panics if there is no wait.

use std::mem::take;

use glomers_protocol::is_client;

use super::Swapper;
use crate::guest::{Failure, Level};
use crate::node::inbox::{Inbox, QueuedMessage};
use crate::node::outbox::Outbox;
use crate::node::swap::lost_work::Comparison;
use crate::node::swap::lost_work::forecast::Changes;
use crate::node::swap::recovery::crashed::CrashedTask;
use crate::node::swap::wait::admission::{Admission, Decision, Facts};
use crate::node::swap::wait::polls::Polls;
use crate::node::swap::wait::schedule::{HoldKind, HoldSchedule, Occasion, Peers, Polling};
use crate::node::task_names::Counts;

/// The progress of a pending swap, rollback or refresh. They share one wait, so that queued requests keep
/// their order.
pub(in crate::node::swap) struct Wait {
    /// The start of the waiting time that the log reports.
    pub began_ns: u64,
    /// The requests that have arrived during the current hold.
    pub held: Inbox,
    pub schedule: HoldSchedule,
    pub recheck: Recheck,
    pub admission: Admission,
    pub polls: Polls,
    /// Whether the swap must wait for open handlers, because their requests were found not to be in the saved
    /// state.
    pub awaits_handlers: bool,
    /// The result of the last search for work that a swap would lose.
    pub comparison: Comparison,
    /// Notes for the log about the calls that the current attempt gives up, and the work that it could not
    /// check.
    caveats: Vec<(Level, String)>,
    /// The crashed tasks of a replaced version, from [`Swapper::swap_in`] to [`Swapper::end_request`].
    pub inherited: Vec<CrashedTask>,
}

/// An extra attempt that the previous attempt has asked for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::node::swap) enum Recheck {
    None,
    At(u64),
    Running,
}

impl Wait {
    pub fn next_attempt_ns(&self) -> u64 {
        let scheduled_ns = self.schedule.next_alarm_ns();
        if let Recheck::At(at_ns) = self.recheck { scheduled_ns.min(at_ns) } else { scheduled_ns }
    }

    pub(super) fn new(now_ns: u64, node_index: u64) -> Wait {
        Wait {
            began_ns: now_ns,
            held: Inbox::default(),
            schedule: HoldSchedule::new(now_ns, node_index),
            recheck: Recheck::None,
            admission: Admission::new(),
            polls: Polls::default(),
            awaits_handlers: false,
            comparison: Comparison::default(),
            caveats: Vec::new(),
            inherited: Vec::new(),
        }
    }
}

/// The schedule. [`HoldSchedule`] describes the transitions that have no comment here.
impl Swapper {
    /// Counts the waiting time that the log reports from now.
    pub(in crate::node::swap) fn reset_waiting_time(&mut self, now_ns: u64) {
        self.progress().began_ns = now_ns;
    }

    /// Begins an attempt if one is due, and returns why it is. Besides the scheduled attempts, one is due as
    /// soon as the guest sends the message that a swap would have lost.
    pub(in crate::node::swap) fn begin_attempt(&mut self, outbox: &Outbox, now_ns: u64) -> Option<Occasion> {
        let wait = self.progress();
        let has_sent = wait.comparison.finding.as_mut().is_some_and(|finding| finding.note_output(outbox));
        let is_recheck = matches!(wait.recheck, Recheck::At(at_ns) if now_ns >= at_ns);
        let occasion =
            wait.schedule.take_occasion(now_ns).or((has_sent || is_recheck).then_some(Occasion::Event))?;
        wait.recheck = if is_recheck { Recheck::Running } else { Recheck::None };
        wait.caveats.clear();
        Some(occasion)
    }

    /// Makes an attempt due at this time, unless another one comes first.
    pub(in crate::node::swap) fn recheck_at(&mut self, at_ns: u64) {
        self.progress().recheck = Recheck::At(at_ns);
    }

    pub(in crate::node::swap) fn give_up_at(&mut self, at_ns: u64) {
        self.progress().schedule.give_up_at(at_ns);
    }

    pub(in crate::node::swap) fn poll_later(&mut self, now_ns: u64, polling: Polling) {
        self.progress().schedule.poll_later(now_ns, polling);
    }

    pub(in crate::node::swap) fn begin_hold(&mut self, now_ns: u64, peers: Peers) -> Option<HoldKind> {
        self.progress().schedule.begin_hold(now_ns, peers)
    }

    pub(in crate::node::swap) fn begin_window(&mut self, now_ns: u64, round_trip_ns: u64, requests: usize) {
        self.progress().schedule.begin_window(now_ns, round_trip_ns, requests);
    }

    pub(in crate::node::swap) fn begin_gap(&mut self, now_ns: u64, wall_clock_ns: u64, requests: usize) {
        self.progress().schedule.begin_gap(now_ns, wall_clock_ns, requests);
    }

    pub(in crate::node::swap) fn note_held_peer(&mut self) {
        self.progress().schedule.note_held_peer();
    }

    /// Decides whether jobs may begin. When the earlier jobs have ended, the next hold is due at once,
    /// because the waiting ones cannot begin meanwhile.
    pub(in crate::node::swap) fn decide_admission(&mut self, now_ns: u64, facts: Facts) -> Decision {
        let Wait { admission, schedule, .. } = self.progress();
        let was_draining = admission.is_draining();
        let decision = admission.decide(facts);
        if was_draining && admission.is_drained() {
            schedule.end_gap(now_ns);
        }
        decision
    }

    /// Returns the held requests of peers, and keeps holding those of clients.
    pub(in crate::node::swap) fn release_peers(&mut self) -> Vec<QueuedMessage> {
        self.progress().held.extract(|message| !is_client(&message.src))
    }
}

/// What the node learns about the guest's work.
impl Swapper {
    /// See [`Polls::keep_reply`].
    pub(in crate::node::swap) fn keep_reply(&mut self, digest: u64, outcome: &Result<&str, Failure>) -> bool {
        self.progress().polls.keep_reply(digest, outcome)
    }

    /// Lets the current window withhold calls that look like polls.
    pub(in crate::node::swap) fn expect_polls(&mut self) {
        self.progress().polls.is_refuted = false;
    }

    /// Notes that a withheld call was not a poll, so that the current window withholds no more calls.
    pub(in crate::node::swap) fn refute_polls(&mut self) {
        self.progress().polls.is_refuted = true;
    }

    /// Notes that the saved state lacks the open requests.
    pub(in crate::node::swap) fn await_handlers(&mut self) {
        self.progress().awaits_handlers = true;
    }

    /// Updates the finding, if there is one, with the guest's current tasks.
    pub(in crate::node::swap) fn note_tasks(&mut self, tasks: &Counts, peers: Peers, now_ns: u64) {
        if let Some(finding) = &mut self.progress().comparison.finding {
            finding.note_tasks(tasks, peers, now_ns);
        }
    }

    pub(in crate::node::swap) fn note_comparison(&mut self, comparison: Comparison) {
        self.progress().comparison = comparison;
    }

    /// Notes the changes that the guest is about to make to its state, when no comparison has run.
    pub(in crate::node::swap) fn note_due_changes(&mut self, changes: Changes) {
        self.progress().comparison.changes = changes;
    }

    pub(in crate::node::swap) fn add_caveat(&mut self, level: Level, caveat: String) {
        self.progress().caveats.push((level, caveat));
    }

    pub(in crate::node::swap) fn take_caveats(&mut self) -> Vec<(Level, String)> {
        take(&mut self.progress().caveats)
    }
}
