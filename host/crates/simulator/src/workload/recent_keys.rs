//! Chooses the keys for the strategy `requests`. A request inside a short window only shows a bug if it
//! uses the data that the node is working on, which is usually what was written last.

use glomers_checker::history::Value;
use rand::RngExt;
use rustc_hash::FxHashMap;

use super::probes::{Data, touch};
use super::{Draws, Invocation};

/// The keys of the latest write at each node.
#[derive(Debug, Default)]
pub(crate) struct RecentKeys {
    by_node: FxHashMap<usize, Vec<Value>>,
    last_writer: usize,
}

impl RecentKeys {
    /// Records an operation that a client sends to `node`.
    pub fn note(&mut self, data: Data, node: usize, invocation: &Invocation) {
        let keys = data.changed_keys(invocation);
        if !keys.is_empty() {
            self.by_node.insert(node, keys.into_iter().cloned().collect());
            self.last_writer = node;
        }
    }

    /// The keys of the latest write at this node, and of the latest write in the cluster, which the node may
    /// be replicating. Either group may come last.
    pub fn of(&self, node: usize, draws: &mut Draws) -> Vec<Value> {
        let writers = if draws.random() { [node, self.last_writer] } else { [self.last_writer, node] };
        let mut keys = Vec::new();
        for key in writers.iter().filter_map(|writer| self.by_node.get(writer)).flatten() {
            touch(&mut keys, key);
        }
        keys
    }
}
