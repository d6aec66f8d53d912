//! Operator actions and link events, as the simulator sends them.

use std::time::Duration;

use serde_json::{Value, json};

use super::{Cluster, Event};
use crate::handler::Handler;

impl<S: Handler> Cluster<S> {
    /// Sends an operator action about `node`, such as `remove-node`, to every running node.
    pub fn operate(&mut self, action: &str, node: &str) {
        for dest in self.names.clone() {
            self.inject("operator", &dest, json!({"type": "operator", "action": action, "node": node}));
        }
    }

    /// Reports to both nodes that their connection broke or was restored. The link itself does not change:
    /// use [`cut`](Self::cut) and [`heal`](Self::heal) for that.
    pub fn notify_link(&mut self, a: &str, b: &str, is_connected: bool) {
        let kind = if is_connected { "reconnected" } else { "disconnected" };
        self.inject("network", a, json!({"type": kind, "peer": b}));
        self.inject("network", b, json!({"type": kind, "peer": a}));
    }

    fn inject(&mut self, src: &str, dest: &str, body: Value) {
        let (src, dest, body) = (src.to_owned(), dest.to_owned(), body.to_string());
        self.schedule(Duration::ZERO, Event::Message { src, dest, request: None, body });
    }
}
