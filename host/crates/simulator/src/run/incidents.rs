//! What goes wrong in a run, and what the nemesis does to it, as it is told afterwards.

use std::collections::BTreeMap;

use crate::cluster::Death;
use crate::disks::Loss;
use crate::inspection::assertions::Assertions;
use crate::nemesis::{FaultAction, FaultEpisode, Span, Spans};
use crate::offence::Offences;
use crate::operator::Declaration;
use crate::{Aborted, Crash, DiskCrash, Swap};

#[derive(Default)]
pub(super) struct Incidents {
    pub crashes: Vec<Crash>,
    pub offences: Offences,
    pub swaps: Vec<Swap>,
    pub faults: Spans,
    pub assertions: Assertions,
    pub declaration: Declaration,
    /// Disks whose nodes were killed, by that moment, in nanoseconds since the load began, and by the node.
    pub disks: BTreeMap<(u64, usize), DiskCrash>,
    /// Why the run cannot begin.
    pub aborted: Option<Aborted>,
}

impl Incidents {
    pub fn crashed(&mut self, node: &str, time_ns: u64, death: Death) {
        self.crashes.push(Crash { node: node.to_owned(), time_ns, death });
    }

    /// A fault as people read of it, with what it cost.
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

    /// A plugin was swapped, or was not.
    pub fn swapped(&mut self, node: &str, time_ns: u64, outcome: Result<String, String>) {
        self.swaps.push(Swap { node: node.to_owned(), time_ns, outcome });
    }
}
