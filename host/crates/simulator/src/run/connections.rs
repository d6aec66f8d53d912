//! Closes and reopens the connections of ordered links, and notifies their nodes.

use serde_json::json;

use super::{Event, Loop, NS_PER_MS};
use crate::network::{LinkMode, NETWORK, State};

/// How long nodes take to reconnect, in addition to a round trip.
const RECONNECT_MS: u64 = 10;

impl Loop<'_> {
    /// Closes the connections that faults block, and plans to reopen the others.
    pub(super) fn update_connections(&mut self) {
        if self.test.variation.links == LinkMode::Unordered {
            return;
        }
        for pair in (0..self.nodes.len()).flat_map(|high| (0..high).map(move |low| (low, high))) {
            if self.world.network.is_blocked(pair) {
                self.disconnect(pair);
            } else {
                self.plan_reconnection(pair);
            }
        }
    }

    /// Closes the connections that have lost a message.
    pub(super) fn close_broken_connections(&mut self) {
        for pair in self.world.network.take_broken() {
            self.announce_disconnection(pair);
            self.plan_reconnection(pair);
        }
    }

    fn disconnect(&mut self, pair: (usize, usize)) {
        if self.world.network.connections.state(pair) == State::Open {
            self.world.network.connections.set_state(pair, State::Closed);
            self.announce_disconnection(pair);
        }
    }

    /// Notifies both nodes of a disconnection, each after the last message that was in flight to it.
    fn announce_disconnection(&mut self, (one, other): (usize, usize)) {
        for (peer, node) in [(one, other), (other, one)] {
            let due_ns = self.world.network.connections.drained_ns((peer, node));
            self.notify(node, "disconnected", peer, due_ns);
        }
    }

    /// Schedules a closed connection to reopen after its in-flight messages have drained.
    fn plan_reconnection(&mut self, (one, other): (usize, usize)) {
        let connections = &mut self.world.network.connections;
        if connections.state((one, other)) != State::Closed {
            return;
        }
        connections.set_state((one, other), State::Opening);
        let drained_ns = connections.drained_ns((one, other)).max(connections.drained_ns((other, one)));
        let delay_ns = (RECONNECT_MS + 2 * self.test.network.latency.mean_ms).saturating_mul(NS_PER_MS);
        let at_ns = drained_ns.max(self.world.now_ns).saturating_add(delay_ns);
        self.world.plan(at_ns, Event::Reconnect { one, other });
    }

    pub(super) fn reconnect(&mut self, one: usize, other: usize) {
        if self.world.network.is_blocked((one, other)) {
            return self.world.network.connections.set_state((one, other), State::Closed);
        }
        self.world.network.connections.set_state((one, other), State::Open);
        self.notify(one, "reconnected", other, 0);
        self.notify(other, "reconnected", one, 0);
    }

    fn notify(&mut self, node: usize, kind: &str, peer: usize, due_ns: u64) {
        if self.test.variation.links == LinkMode::Connections {
            let body = json!({"type": kind, "peer": self.nodes.names[peer]}).to_string();
            self.world.announce(NETWORK, &self.nodes.names[node], &body, due_ns);
        }
    }
}
