//! The limits on one stage of the liveness check: its time, its work, and a verdict that is already certain.

use glomers_checker::checker::Anomaly;
use glomers_checker::checker::verdict::Finding;
use glomers_protocol::diagnostics;

use super::Loop;
use super::pile_up::PileUp;
use crate::liveness::may_be_late;
use crate::run::operations::Operations;
use crate::workload::{RPC_TIMEOUT_NS, apply_strict_checks};

/// After this much work, in events, a stage gives up as soon as a tenth of the recovery time has passed.
/// Nodes in a livelock would otherwise exceed a search's event limit, and the run would have no verdict.
const MAX_WORK: u64 = 500_000;

/// How many bytes of messages count as one event.
const BYTES_PER_EVENT: u64 = 256;

/// Like `BYTES_PER_EVENT`, for messages that are over twice as long as any before the stage. There is no load
/// any more, so they show a state that keeps growing, and each second costs more than the last.
const GROWN_BYTES_PER_EVENT: u64 = 2;

/// A stage is long after this time. Most end sooner, and a check of the history would only slow them down.
const LONG_NS: u64 = RPC_TIMEOUT_NS;

/// The current stage.
pub(in crate::run) struct Stage {
    /// The text beside the spinner.
    activity: &'static str,
    began_ns: u64,
    /// Whether the stage has looked for a violation in the history.
    has_checked: bool,
}

/// Measures how much the messages grow during the stages.
#[derive(Default)]
pub(in crate::run) struct Growth {
    longest: usize,
    /// The length above which a message has grown. `None` before the first stage.
    limit: Option<usize>,
    /// The total length of such messages.
    bytes: u64,
    pile_up: PileUp,
}

impl Growth {
    pub fn add_message(&mut self, now_ns: u64, body: &str) {
        self.pile_up.add_message(now_ns, body);
        let length = body.len();
        self.longest = self.longest.max(length);
        if self.limit.is_some_and(|limit| length > limit) {
            self.bytes += length as u64;
        }
    }
}

/// The limits on the time and the work of a wait.
#[derive(Clone, Copy)]
pub(super) struct Deadline {
    pub at_ns: u64,
    /// The earliest time at which the limit on `work` applies.
    pub least_ns: u64,
    pub work: u64,
}

impl Loop<'_> {
    pub(super) fn begin_stage(&mut self, activity: &'static str) {
        self.stage = Some(Stage { activity, began_ns: self.world.now_ns, has_checked: false });
        let is_watched = self.test.liveness.scope.is_some();
        self.world.growth.pile_up = PileUp::since(is_watched.then_some(self.world.now_ns));
        self.world.growth.limit = Some(2 * self.world.growth.longest);
    }

    fn long_stage(&self) -> Option<&Stage> {
        self.stage.as_ref().filter(|stage| self.world.now_ns >= stage.began_ns + LONG_NS)
    }

    /// Names a long stage beside the spinner.
    pub(in crate::run) fn show_stage(&self) {
        if let Some(stage) = self.long_stage() {
            diagnostics::step(stage.activity);
        }
    }

    /// The work of the run so far, in events. Events that throttling has avoided count too.
    pub(super) fn work(&self) -> u64 {
        let world = &self.world;
        let of_bytes = world.journal.bytes() / BYTES_PER_EVENT + world.growth.bytes / GROWN_BYTES_PER_EVENT;
        world.unthrottled_events() + of_bytes
    }

    pub(super) fn deadline(&self) -> Deadline {
        let (now_ns, wait_ns) = (self.world.now_ns, self.test.liveness.recovery_time_ns);
        Deadline {
            at_ns: now_ns.saturating_add(wait_ns),
            least_ns: now_ns.saturating_add(wait_ns / 10),
            work: self.work() + MAX_WORK,
        }
    }

    pub(super) fn has_passed(&mut self, deadline: Deadline) -> bool {
        let now_ns = self.world.now_ns;
        let may_give_up = (deadline.least_ns..deadline.at_ns).contains(&now_ns);
        if let Some(waited_ns) = self.world.growth.pile_up.certain_after_ns().filter(|_| may_give_up) {
            self.world.observed.pile_up_ns = Some(waited_ns);
            return true;
        }
        now_ns >= deadline.at_ns || now_ns >= deadline.least_ns && self.work() >= deadline.work
    }

    /// Ends the liveness check if its stage is long and the verdict is already certain.
    pub(super) fn end_long_stage_if_certain(&mut self) {
        if self.recorded.is_none() && self.long_stage().is_some_and(|stage| !stage.has_checked) {
            self.end_if(self.has_certain_violation(self.checked.as_ref().unwrap_or(&self.operations)));
        }
    }

    /// Records the result of `has_certain_violation` for this stage.
    pub(super) fn end_if(&mut self, is_certain: bool) {
        self.world.observed.is_recovery_skipped |= is_certain;
        self.stage.iter_mut().for_each(|stage| stage.has_checked = true);
    }

    /// Whether the history has a violation that no further reply can change. That is unknown for the checker
    /// of a workload component.
    pub(super) fn has_certain_violation(&self, load: &Operations<'_>) -> bool {
        if self.test.workload.descriptor().is_none() {
            return false;
        }
        let history = self.history_of(&load.records, 0);
        let mut checked = load.workload.check(&history);
        apply_strict_checks(&mut checked, || load.workload.check_ignored_replies(&history));
        let may_change = |Finding { kind, .. }: &Finding| {
            kind.is_mere_unavailability()
                || may_be_late(*kind)
                || matches!(kind, Anomaly::LostWrite | Anomaly::NotConverged)
        };
        !checked.violations.iter().all(may_change)
    }
}
