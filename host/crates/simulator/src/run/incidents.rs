//! Collects a run's crashes, protocol violations, swaps and injected faults for its results.

use std::collections::BTreeMap;

use super::world::World;
use crate::cluster::{Cluster, Death, SwapIncident};
use crate::disks::Loss;
use crate::inspection::assertions::Assertions;
use crate::inspection::turns::Cause;
use crate::lifecycle::{Change, Kind};
use crate::nemesis::{FaultAction, FaultEpisode, Span, Spans};
use crate::offence::Offences;
use crate::operator::Declaration;
use crate::outcome::SwapWarning;
use crate::{Aborted, Crash, DiskCrash, Swap};

#[derive(Default)]
pub(super) struct Incidents {
    pub crashes: Vec<Crash>,
    pub offences: Offences,
    pub swaps: Vec<Swap>,
    pub lifecycle: Vec<Change>,
    /// The node of each check of a swap that has passed.
    pub passed_checks: Vec<usize>,
    pub faults: Spans,
    pub assertions: Assertions,
    pub declaration: Declaration,
    /// The effect of each kill on its node's disk, keyed by nanoseconds since the load began and node index.
    pub disks: BTreeMap<(u64, usize), DiskCrash>,
    /// Why the run was aborted, if it was.
    pub aborted: Option<Aborted>,
}

impl Incidents {
    pub fn crashed(&mut self, node: &str, time_ns: u64, death: Death) {
        self.crashes.push(Crash { node: node.to_owned(), time_ns, death });
    }

    /// Records the problems of swaps. A crash of a new version is a violation, even if the node recovered.
    pub fn note_swap_incidents(
        &mut self,
        incidents: Vec<(usize, SwapIncident)>,
        cause: Option<Cause>,
        (names, cluster): (&[String], &dyn Cluster),
        world: &mut World,
    ) {
        for (node, incident) in incidents {
            let (mut death, kind, sequel) = match incident {
                SwapIncident::Forced(text) => {
                    world.observed.swap_warnings.push(SwapWarning {
                        node: names[node].clone(),
                        time_ns: world.now_ns,
                        text,
                    });
                    continue;
                }
                SwapIncident::PassedCheck => {
                    self.passed_checks.push(node);
                    continue;
                }
                SwapIncident::Reset(text) => {
                    world.observed.resets.push((names[node].clone(), text));
                    continue;
                }
                SwapIncident::RolledBack(death) => (death, Kind::Rollback, "rolled back to the old one"),
                SwapIncident::Degraded(death) => (death, Kind::Degradation, "kept serving, degraded"),
                SwapIncident::Stopped(death) => {
                    (death, Kind::Degradation, "was stopped while it waited to roll back")
                }
                SwapIncident::KeepsCrashing(..) => {
                    world.observed.crash_loop.get_or_insert_with(|| names[node].clone());
                    continue;
                }
            };
            let (plugin, text) = (cluster.running_plugin(node), death.reason.clone());
            self.lifecycle.push(Change { cause, plugin, text, ..Change::new(world.now_ns, node, kind) });
            death.reason += &format!(" (in the new version; the node {sequel})");
            self.crashed(&names[node], world.now_ns, death);
        }
    }

    /// Describes a fault for reports, including the data that its targets' disks lost.
    pub fn span(&self, fault: &FaultEpisode, nodes: &[String]) -> Span {
        let (FaultAction::Kill(targets)
        | FaultAction::Corrupt(targets, _)
        | FaultAction::Upgrade(targets)
        | FaultAction::Rollback(targets)) = &fault.action
        else {
            return fault.span(nodes);
        };
        let loss = |node: &usize| {
            let DiskCrash { loss, .. } = self.disks.get(&(fault.from_ns, *node))?;
            (*loss != Loss::default()).then(|| (nodes[*node].clone(), loss.clone()))
        };
        Span { losses: targets.nodes.iter().filter_map(loss).collect(), ..fault.span(nodes) }
    }
}
