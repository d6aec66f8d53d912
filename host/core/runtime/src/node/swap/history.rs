//! What the swap has learned about a node's instances, beyond the states of its [`Swapper`](super::Swapper).

use super::handover::Baseline;
use super::handover::restart::DiskChecks;
use super::model::{Rules, SwapModel};
use crate::node::Environment;
use crate::node::calls::Replies;
use crate::node::runner::Runner;

/// The swap's data that outlasts a wait. The steps that examine instances take it together with the runner.
pub(in crate::node) struct History {
    pub(super) rules: Rules,
    pub(super) baseline: Option<Baseline>,
    /// The recent replies, which are kept only for a plugin with protected jobs.
    pub(super) replies: Option<Box<Replies>>,
    pub(super) disk_checks: DiskChecks,
    /// When the node last stopped serving for an attempt or a crash, on the environment's clock.
    pub(super) paused_ns: u64,
}

impl History {
    pub(super) fn new(model: SwapModel) -> History {
        History {
            rules: model.rules(),
            baseline: None,
            replies: None,
            disk_checks: DiskChecks::default(),
            paused_ns: u64::MAX,
        }
    }

    pub(super) fn begin_pause<E: Environment>(&mut self, runner: &mut Runner<E>) {
        self.disk_checks.refused_rollback = None;
        self.paused_ns = runner.core().environment.now_ns();
    }

    /// The time that the current attempt has taken. It is zero in a simulation, and before the first attempt.
    pub(super) fn pause_ns<E: Environment>(&self, runner: &mut Runner<E>) -> u64 {
        runner.core().environment.now_ns().saturating_sub(self.paused_ns)
    }
}
