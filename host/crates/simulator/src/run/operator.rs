//! Carries out operator actions, upgrades and rollbacks, and restores the membership at the end of a run.

use super::{Event, Loop, NS_PER_MS, QUIET_NS};
use crate::nemesis::FaultAction;
use crate::operator::{self, ADD_NODE, OPERATOR, REMOVE_NODE};

/// The time between two `add-node` actions after the load. Most protocols change one member at a time.
const READMISSION_GAP_NS: u64 = 500 * NS_PER_MS;

impl Loop<'_> {
    /// Announces an operator action about `node` to every live node.
    pub(super) fn announce_action(&mut self, action: &str, node: usize) {
        let body = operator::body(action, &self.nodes.names[node]);
        for (state, name) in self.nodes.all.iter().zip(self.nodes.names) {
            if state.is_alive() {
                self.world.announce(OPERATOR, name, &body, 0);
            }
        }
    }

    /// Restarts a node on the same disk with another plugin. A node that is down uses that plugin when it
    /// next starts.
    pub(super) fn change_version(&mut self, node: usize, is_upgraded: bool) {
        let was_running = self.nodes.all[node].is_alive();
        self.kill(node);
        self.update_connections();
        self.nodes.cluster.choose_version(node, is_upgraded);
        if was_running {
            self.start_node(node);
        }
    }

    /// The nodes that the operator has tried to remove.
    pub(super) fn removed_nodes(&self) -> Vec<usize> {
        let removals = self.incidents.faults.all().iter().filter_map(|fault| match &fault.action {
            FaultAction::Operator(name, targets) if name == REMOVE_NODE => Some(&targets.nodes),
            _ => None,
        });
        let mut nodes: Vec<usize> = removals.flatten().copied().collect();
        nodes.sort_unstable();
        nodes.dedup();
        nodes
    }

    /// Schedules `add-node` for each removed node. An action can fail unnoticed, so it is repeated throughout
    /// the quiet period.
    pub(super) fn plan_readmissions(&mut self) {
        let times_ns = (0..QUIET_NS).step_by(READMISSION_GAP_NS as usize);
        for (node, after_ns) in self.removed_nodes().into_iter().cycle().zip(times_ns) {
            self.world.plan_after(after_ns, Event::Readmit { node });
        }
    }

    /// Sends `add-node` for a node that does not serve requests, if it may have been removed from the
    /// cluster.
    pub(super) fn readmit_if_possible(&mut self, node: usize) {
        let is_declared = self.incidents.declaration.actions.iter().any(|action| action == ADD_NODE);
        if is_declared || self.removed_nodes().contains(&node) {
            self.announce_action(ADD_NODE, node);
        }
    }
}
