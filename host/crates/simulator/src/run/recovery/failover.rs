//! Measures how long a cluster needs to serve requests again after it has lost a node. A search scales its
//! faults to that time.

use super::{Check, Loop, Probe};
use crate::nemesis::{CallFailure, Fault, FaultAction, Outage, Targets};
use crate::network::Links;
use crate::run::{NS_PER_MS, Phase};

/// The time that peers get to reconnect to a restarted node, before the next one is killed.
const RECONNECT_NS: u64 = 5_000 * NS_PER_MS;

impl Loop<'_> {
    /// Cuts off one node after another, and returns the longest time until another node has completed a read
    /// and a write. This covers the leader, if there is one. Attempts that never end do not count.
    ///
    /// If the test has the fault `service`, the node also loses its services. If it has `kill-process`, it
    /// kills the nodes instead. The result is then 0 unless every attempt ends.
    pub(in crate::run) fn measure_failover(&mut self) -> u64 {
        self.phase = Phase::Quiet;
        self.world.begin_load(self.test);
        let mut check = Check::new(self, "failover");
        let (mut longest_ns, count) = (0, self.nodes.len());
        let (kills, mut survived) = (self.test.faults.has(Fault::KillProcess), 0);
        for victim in 0..count {
            if self.probe_nodes(&mut check).is_err() {
                break;
            }
            // A node may take a lease only when it gets a request.
            let probe = self.served_nodes().contains(&victim).then(|| self.draw_probe(&mut check, victim));
            self.try_once(&mut check, &mut Vec::from_iter(probe));
            let targets = Targets { share: None, nodes: vec![victim] };
            let mut faults = vec![if kills {
                FaultAction::KillProcess(targets.clone())
            } else {
                FaultAction::StartPartition(
                    None,
                    Links::such_that(count, |src, dest| src == victim || dest == victim),
                )
            }];
            if self.test.faults.has(Fault::Service) {
                faults.push(FaultAction::FailServices(targets, Outage::Total(CallFailure::LostRequest)));
            }
            faults.iter().for_each(|fault| self.act(fault.clone()));
            let others = self.served_nodes().filter(|node| *node != victim);
            let mut probes: Vec<Probe> = others.map(|node| self.draw_probe(&mut check, node)).collect();
            let began_ns = self.world.now_ns;
            self.retry(&mut check, &mut probes, |probes| probes.iter().any(Probe::is_done));
            if !probes.iter().any(Probe::is_done) {
                break;
            }
            longest_ns = longest_ns.max(self.world.now_ns - began_ns);
            survived += 1;
            faults.into_iter().for_each(|fault| self.end_fault(fault));
            if kills && survived < count {
                self.advance(self.world.now_ns + RECONNECT_NS, |_| false);
            }
        }
        if kills && survived < count { 0 } else { longest_ns }
    }
}
