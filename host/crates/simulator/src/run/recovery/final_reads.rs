//! The final reads of a workload whose reads may be stale. A wrong result may only be late, so it is read
//! again until it is right or the recovery time is over. The checker takes each node's last read.

use std::slice;

use glomers_checker::history::Value;

use super::{Check, Deadline, LONGEST_PAUSE_NS, Loop, Probe, Tolerance};
use crate::liveness::Failure;
use crate::run::NS_PER_MS;

/// The pause before the first repetition, and the factor by which it grows. Each repetition lengthens the
/// timeline.
const FIRST_PAUSE_NS: u64 = 5_000 * NS_PER_MS;
const PAUSE_FACTOR: u64 = 4;

impl Loop<'_> {
    /// Ends all faults and reads every written key. Fails if a node that must serve reads does not.
    pub(super) fn read_finally(&mut self) -> Result<(), Failure> {
        let mut check = Check { tolerance: Tolerance::DamagedNodes, ..Check::new(self, "final-reads") };
        self.calm_network();
        self.end_faults();
        self.stay_quiet();
        self.begin_stage("awaiting reads");
        check.needs_all_readers &= !self.has_dead_node();
        let mut first_failure = None;
        let outcome = self.settle(&mut check, &mut first_failure);
        self.world.observed.are_final_reads_unfinished = outcome.is_err() || self.is_interrupted();
        first_failure.map_or(outcome, Err)
    }

    fn settle(&mut self, check: &mut Check, first_failure: &mut Option<Failure>) -> Result<(), Failure> {
        self.read_keys(check, &self.unsettled_keys(check), first_failure)?;
        let (deadline, mut pause_ns) = (self.deadline(), FIRST_PAUSE_NS);
        let mut keys = self.unsettled_keys(check);
        while !keys.is_empty() && !self.is_interrupted() {
            self.write_spare_key(check);
            self.pause_until(self.world.now_ns + pause_ns, deadline);
            pause_ns = pause_ns.saturating_mul(PAUSE_FACTOR);
            if self.has_passed(deadline) {
                return self.read_keys(check, &keys, first_failure);
            }
            // Read one key first. While it stays wrong, another round is needed whatever the other keys
            // return.
            self.read_keys(check, &keys[..1], first_failure)?;
            if !self.unsettled_keys(check).contains(&keys[0]) {
                self.read_keys(check, &keys[1..], first_failure)?;
                keys = self.unsettled_keys(check);
            }
        }
        Ok(())
    }

    /// Sends each node a write, whose outcome does not matter. A new Raft leader may leave the entries of
    /// earlier terms uncommitted until it gets one, and acknowledged writes would then seem lost.
    fn write_spare_key(&mut self, check: &mut Check) {
        let first = self.operations.records.len();
        let probe =
            |node| Some(Probe::new(node, vec![(node, Some(check.data.spare_write((first + node) as i64)?))]));
        let mut probes: Vec<Probe> = self.served_nodes().filter_map(probe).collect();
        self.try_once(check, &mut probes);
    }

    /// Reads each key at every node. If only some nodes are stuck, the others still show whether writes were
    /// lost.
    fn read_keys(
        &mut self,
        check: &mut Check,
        keys: &[Value],
        first_failure: &mut Option<Failure>,
    ) -> Result<(), Failure> {
        for key in keys {
            let reads = check.data.reads(slice::from_ref(key));
            let Err(failure) = self.read_everywhere(check, &reads) else { continue };
            let is_partial =
                matches!(&failure, Failure::Stuck(nodes) if nodes.len() < self.served_nodes().len());
            if !is_partial || self.is_interrupted() {
                return Err(failure);
            }
            check.needs_all_readers = false;
            first_failure.get_or_insert(failure);
        }
        Ok(())
    }

    pub(super) fn pause_until(&mut self, until_ns: u64, deadline: Deadline) {
        let until_ns = until_ns.min(deadline.at_ns);
        for _ in 0..until_ns.saturating_sub(self.world.now_ns).div_ceil(LONGEST_PAUSE_NS) {
            if !self.has_passed(deadline) {
                self.advance(until_ns.min(self.world.now_ns + LONGEST_PAUSE_NS), |_| false);
            }
        }
    }

    fn unsettled_keys(&self, check: &Check) -> Vec<Value> {
        check.data.unsettled_keys(&self.history_with_final_reads_from(0))
    }
}
