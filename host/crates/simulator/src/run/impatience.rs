//! The `give-up` fault, during which the clients of a node wait only briefly for a reply. A plugin sees their
//! requests expire at the same moment, as it would with a shorter `--request-timeout`.

use std::time::Duration;

use super::{Loop, NS_PER_MS};
use crate::nemesis::FaultAction;

impl Loop<'_> {
    /// How long the clients of a node wait, in milliseconds, if a fault makes them give up early. The latest
    /// fault applies.
    fn patience_ms(&self, node: usize) -> Option<u64> {
        let of_node = |fault: &FaultAction| match fault {
            FaultAction::GiveUp(targets, timeout_ms) if targets.nodes.contains(&node) => Some(*timeout_ms),
            _ => None,
        };
        self.impatience.iter().rev().find_map(of_node)
    }

    /// Applies the active `give-up` faults to all nodes.
    pub(super) fn set_impatience(&mut self, faults: Vec<FaultAction>) {
        self.impatience = faults;
        (0..self.nodes.len()).for_each(|node| self.update_expiry(node));
    }

    /// Tells a node when its clients give up. A node that has not answered `init` is left alone, so that
    /// `init` cannot expire.
    pub(super) fn update_expiry(&mut self, node: usize) {
        if self.nodes.all[node].is_ready && self.nodes.all[node].is_alive() {
            self.nodes.cluster.shorten_requests(node, self.patience_ms(node).map(Duration::from_millis));
            self.plan_alarm(node);
        }
    }

    /// The timeout of a client's next request to a node, which is `usual_ns` without the fault.
    pub(super) fn timeout_of(&mut self, client: usize, node: usize, usual_ns: u64) -> u64 {
        let short_ns =
            self.patience_ms(node).map(|ms| ms * NS_PER_MS).filter(|short_ns| *short_ns < usual_ns);
        let client = self.clients.get(client);
        client.is_impatient = short_ns.is_some();
        client.was_impatient |= client.is_impatient;
        short_ns.unwrap_or(usual_ns)
    }
}
