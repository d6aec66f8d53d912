//! Measures how long a cluster needs to serve requests again after it has lost a node. A search scales its faults to that time.

use super::{Check, Loop, Probe};
use crate::nemesis::FaultAction;
use crate::network::Links;
use crate::run::Phase;

impl Loop<'_> {
    /// Cuts off one node after another, and returns the longest time until another node has completed a read and a write. One of
    /// them is the leader, if there is any. Attempts that never end do not count.
    pub(in crate::run) fn measure_failover(&mut self) -> u64 {
        self.phase = Phase::Quiet;
        self.world.begin_load(self.test);
        let mut check = Check::new(self, "failover");
        let (mut longest_ns, count) = (0, self.nodes.len());
        for victim in 0..count {
            if self.probe_nodes(&mut check).is_err() {
                break;
            }
            self.act(FaultAction::StartPartition(
                None,
                Links::such_that(count, |src, dest| src == victim || dest == victim),
            ));
            let others = self.served_nodes().filter(|node| *node != victim);
            let mut probes: Vec<Probe> = others.map(|node| self.draw_probe(&mut check, node)).collect();
            let began_ns = self.world.now_ns;
            self.retry(&mut check, &mut probes, |probes| probes.iter().any(Probe::is_done));
            if !probes.iter().any(Probe::is_done) {
                break;
            }
            longest_ns = longest_ns.max(self.world.now_ns - began_ns);
            self.act(FaultAction::StopPartition);
        }
        longest_ns
    }
}
