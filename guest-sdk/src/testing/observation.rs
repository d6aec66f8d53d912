//! Read-only access to a test cluster's nodes, logs, services and counters.

use std::sync::atomic::Ordering;
use std::time::Duration;

use serde_json::Value;

use super::{Cluster, run_plugin};
use crate::handler::Handler;
use crate::host::{Level, Store};
use crate::inspect::Inspect;
use crate::instance::Instance;
use crate::node::Node;

impl<S: Handler> Cluster<S> {
    /// Returns the handle to a running node, so that a test can read its state.
    ///
    /// # Panics
    /// If there is no such node, or it is dead.
    pub fn node(&self, name: &str) -> &Node<S> {
        self.running(name).node()
    }

    /// Returns the inspected state of a running node.
    ///
    /// # Panics
    /// If there is no such node, or it is dead.
    pub fn inspect(&self, name: &str) -> Value
    where
        S: Inspect,
    {
        let json = run_plugin(name, || self.running(name).inspect());
        serde_json::from_str(&json)
            .unwrap_or_else(|_| "cannot be shown: its JSON is longer than 1 MiB".into())
    }

    /// Whether a [`sometimes!`](crate::assert::sometimes!) of this name has held on some node, or a
    /// [`reachable!`](crate::assert::reachable!) was reached.
    pub fn has_seen(&self, name: &str) -> bool {
        self.seen.contains(name)
    }

    /// The names of all nodes, dead or alive.
    pub fn names(&self) -> &[String] {
        &self.names
    }

    /// The lines that a node has logged since it was last started.
    pub fn log(&self, name: &str) -> Vec<(Level, String)> {
        self.member(name).host.logged()
    }

    /// The value of a key in a service, if it exists.
    pub fn stored(&self, store: Store, key: Value) -> Option<&Value> {
        self.services.get(store, &key)
    }

    /// How many messages nodes have sent to nodes and services, and services to nodes: Maelstrom's `servers`
    /// (spec §12.4).
    pub fn messages_sent(&self) -> u64 {
        self.messages_sent
    }

    /// Virtual time since the start.
    pub fn now(&self) -> Duration {
        Duration::from_nanos(self.now.load(Ordering::Relaxed))
    }

    fn running(&self, name: &str) -> &Instance<S> {
        self.member(name).instance.as_ref().unwrap_or_else(|| panic!("{name} is dead"))
    }
}
