//! Probes the unserved requests of a run that has no liveness check.
//!
//! This happens after the run, on a network without faults, and only its result is recorded. The history,
//! the journal, the schedule and all metrics are therefore the same as without it.

use std::mem;
use std::sync::Arc;

use glomers_checker::checker::Anomaly;

use super::{Check, Deadline, Loop, Tolerance};
use crate::Test;
use crate::decisions::Decisions;
use crate::nemesis::FaultAction;
use crate::outcome::Stall;
use crate::run::NS_PER_MS;
use crate::run::inside::Inside;
use crate::schedule::{Schedule, Scripted};
use crate::workload::RPC_TIMEOUT_NS;

/// The minimum time that a node gets to reply. If messages were dropped, the duration of the load is added,
/// because exponential back-off can wait as long again as it has already been failing.
const LEAST_WAIT_NS: u64 = 3 * RPC_TIMEOUT_NS;

/// The budget for waiting, in events. Within it, a simulated node gets the whole recovery time to reply.
const MAX_WORK: u64 = 100_000;

impl Loop<'_> {
    /// Records the nodes that do not serve a type of request even after the run.
    pub(in crate::run) fn follow_up(&mut self) {
        let Some(descriptor) = self.test.workload.descriptor() else { return };
        let applies = self.test.liveness.scope.is_none()
            && self.prober.is_some()
            && !self.unserved.is_empty()
            && (descriptor.is_served_by_every_node || self.may_need_cause())
            && !self.is_cut_short()
            && !self.has_wrong_result();
        if !applies {
            return;
        }
        let mut stalls = self.unrecorded(Self::find_stalls);
        for stall in &mut stalls {
            stall.is_doubt = stall.has_stopped && descriptor.is_served_by_every_node;
        }
        self.world.observed.stalls = stalls;
    }

    /// Whether timeouts can fail the run, and a dropped call may be their cause.
    fn may_need_cause(&self) -> bool {
        let is_partition = |fault: &FaultAction| matches!(fault, FaultAction::StartPartition(..));
        !self.world.observed.waiting.is_empty()
            && !self.world.journal.reasons().is_empty()
            && self.incidents.faults.all().iter().all(|fault| is_partition(&fault.action))
    }

    /// Whether the history already has a violation that no further reply could change. Such runs skip the
    /// follow-up requests, because shrinking repeats them many times.
    fn has_wrong_result(&self) -> bool {
        let checked = self.operations.workload.check(&self.history_with_final_reads_from(0));
        checked.violations.iter().any(|it| !it.kind.is_mere_unavailability() && it.kind != Anomaly::Unseen)
    }

    /// Runs `action` with an empty schedule in place of random decisions, then restores the run's recorded
    /// data.
    fn unrecorded<T>(&mut self, action: impl FnOnce(&mut Self) -> T) -> T {
        self.recorded = Some(self.totals());
        let script = Some(Arc::new(Scripted { schedule: Schedule::default(), fork: None }));
        let world = &mut self.world;
        let decisions =
            mem::replace(&mut world.decisions, Decisions::new(&Test { script, ..self.test.clone() }));
        let (journal, now_ns) = (world.journal.copy_messages(), world.now_ns);
        let outcome = (mem::take(&mut world.observed), mem::take(&mut world.measured));
        let inside = mem::replace(&mut self.inside, Inside::new(self.test).without_allowance());
        let incidents = mem::take(&mut self.incidents);
        let answers: Vec<_> = self.nodes.all.iter().map(|node| node.answers).collect();

        self.leave_history();
        let result = action(self);
        self.return_to_history();

        let world = &mut self.world;
        (world.decisions, world.journal, world.now_ns) = (decisions, journal, now_ns);
        (world.observed, world.measured) = outcome;
        (self.inside, self.incidents) = (inside, incidents);
        self.nodes.all.iter_mut().zip(answers).for_each(|(node, answers)| node.answers = answers);
        result
    }

    fn find_stalls(&mut self) -> Vec<Stall> {
        let began_ns = self.world.now_ns;
        self.begin_stage("probing nodes");
        self.world.network.heal();
        self.calm_network();
        // Advance the clock first, so that the follow-up's log lines can be removed by their timestamps.
        self.advance(began_ns + NS_PER_MS, |_| false);
        let has_faults = !self.world.journal.reasons().is_empty();
        let least_ns = began_ns + LEAST_WAIT_NS + if has_faults { self.load_ns } else { 0 };
        let at_ns = if self.is_simulated(0) { self.deadline().at_ns.max(least_ns) } else { least_ns };
        let stuck = self.probe_until(Deadline { at_ns, least_ns, work: self.work() + MAX_WORK });
        let stalls: Vec<_> = stuck.iter().map(|(node, _)| (*node, self.stall(*node, began_ns))).collect();

        // A node is only slow if it serves on a fast network, or keeps replying after the client's timeout.
        self.world.network.is_fast = true;
        let has_late_replies = stuck.iter().any(|(_, is_late)| *is_late);
        let at_ns = self.world.now_ns + if has_late_replies { LEAST_WAIT_NS } else { RPC_TIMEOUT_NS };
        let stuck = self.probe_until(Deadline { at_ns, least_ns: at_ns, work: 0 });
        let conclude =
            |(node, stall): (usize, Option<Stall>)| match stuck.contains(&(node, false)) && !self.is_over() {
                true => self.stall(node, began_ns),
                false => Some(Stall { has_stopped: false, ..stall? }),
            };
        stalls.into_iter().filter_map(conclude).collect()
    }

    /// Probes the unserved requests. Returns each node that is stuck, and whether it served a request late.
    fn probe_until(&mut self, deadline: Deadline) -> Vec<(usize, bool)> {
        let before: Vec<u64> = (0..self.nodes.len()).map(|node| self.nodes.late_successes(node)).collect();
        let plain = Check::new(self, "follow-up");
        let mut check = Check { tolerance: Tolerance::Crashes, deadline: Some(deadline), ..plain };
        let (probes, _) = self.probe_unserved(&mut check);
        let stuck = probes.iter().filter(|probe| !probe.is_done()).map(|probe| probe.node);
        stuck.map(|node| (node, self.nodes.late_successes(node) > before[node])).collect()
    }
}
