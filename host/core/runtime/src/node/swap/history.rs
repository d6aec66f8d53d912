//! What the swap has learned about a node's instances, beyond the states of its [`Swapper`](super::Swapper).

use super::background::Background;
use super::handover::Baseline;
use super::handover::restart::DiskChecks;
use super::handover::watched::RestartResult;
use super::request::audit::Audit;
use crate::node::Environment;
use crate::node::calls::Replies;
use crate::node::runner::Runner;

/// The swap's data that outlasts a wait. The steps that examine instances take it together with the runner.
pub(in crate::node) struct History {
    pub(super) baseline: Option<Baseline>,
    /// The recent replies, which are kept only for a plugin with protected jobs.
    pub(super) replies: Option<Box<Replies>>,
    pub(super) disk_checks: DiskChecks,
    /// The versions that have run since the last disk write before the recording began.
    pub(super) disk_readers: Vec<blake3::Hash>,
    pub(super) audit: Option<Audit>,
    /// The running check of a restart, with the version that it checks.
    pub(super) restart_check: Option<([u8; 32], Background<RestartResult>)>,
    /// When the node last stopped serving for an attempt or a crash, on the environment's clock.
    pub(super) paused_ns: u64,
}

impl History {
    pub(in crate::node) fn new() -> History {
        History {
            baseline: None,
            replies: None,
            disk_checks: DiskChecks::default(),
            disk_readers: Vec::new(),
            audit: None,
            restart_check: None,
            paused_ns: u64::MAX,
        }
    }

    /// When the driver must next poll the audit or the check of a restart.
    #[inline]
    pub(super) fn next_poll_ns(&self) -> Option<u64> {
        let audit_ns = self.audit.as_ref().map(|audit| audit.check.due_ns);
        audit_ns.into_iter().chain(self.restart_check.as_ref().map(|(_, check)| check.due_ns)).min()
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
