//! Supports clusters in which only some nodes serve requests. A fault-free run measures which do, and the
//! liveness check then requires no more than that.

use super::{Check, Loop, Probe};
use crate::liveness::Failure;
use crate::run::Phase;
use crate::server_profile::Refusals;

impl Loop<'_> {
    /// Sends a write and then a read to every node, until all have served it or the recovery time is over.
    pub(in crate::run) fn measure_refusals(&mut self) -> Refusals {
        self.phase = Phase::Quiet;
        self.world.begin_load(self.test);
        let mut check = Check::new(self, "refusals");
        let [writes, reads] = [true, false].map(|is_write| {
            let mut probes = self.draw_probes_of_kind(&mut check, is_write);
            // Count refusals as part of the design only if some node serves. If none does, the cluster is
            // broken.
            let is_partial = self.complete_all(&mut check, &mut probes).is_err()
                && probes.iter().any(Probe::is_done)
                && !self.is_cut_short();
            let refusing = probes.iter().filter(|probe| is_partial && !probe.is_done());
            refusing.map(|probe| self.nodes.names[probe.node].clone()).collect()
        });
        Refusals { reads, writes }
    }

    /// Completes a write and a read at every node. If some nodes refuse one of the two even without faults, a
    /// single node is enough for it.
    pub(super) fn probe_nodes(&mut self, check: &mut Check) -> Result<(), Failure> {
        if check.needs_all_readers && check.needs_all_writers {
            let mut probes: Vec<Probe> =
                self.served_nodes().map(|node| self.draw_probe(check, node)).collect();
            return self.complete_all(check, &mut probes);
        }
        for (is_write, needs_all) in [(true, check.needs_all_writers), (false, check.needs_all_readers)] {
            let mut probes = self.draw_probes_of_kind(check, is_write);
            match needs_all {
                true => self.complete_all(check, &mut probes)?,
                false => self.complete_any(check, &mut probes)?,
            }
        }
        Ok(())
    }

    /// A write or a read for each node. Any operation of a workload component counts as a write.
    pub(super) fn draw_probes_of_kind(&mut self, check: &mut Check, is_write: bool) -> Vec<Probe> {
        let mut probes: Vec<Probe> = self.served_nodes().map(|node| self.draw_probe(check, node)).collect();
        for Probe { requests, .. } in &mut probes {
            requests.retain(|(_, request)| {
                request.as_ref().is_none_or(|op| check.data.is_write(&op.f, &op.value)) == is_write
            });
        }
        probes.retain(|probe| !probe.is_done());
        probes
    }
}
