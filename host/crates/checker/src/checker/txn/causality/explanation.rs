//! Describes a violation of causal consistency, with the chain of dependencies that proves it.

use std::collections::VecDeque;
use std::collections::hash_map::Entry;
use std::iter;

use rustc_hash::FxHashMap;

use super::{Causality, Miss, Sessions};
use crate::checker::Anomaly;
use crate::checker::cycles::evidence::named;
use crate::checker::txn::transaction::Key;
use crate::checker::txn::visibility::circular_flow;
use crate::checker::verdict::Finding;

/// The maximum number of dependencies that a finding lists.
const MAX_LINKS: usize = 12;

impl Causality<'_, '_> {
    pub(super) fn explain_cycle(&self, members: &[u32]) -> Finding {
        let finding = circular_flow(self.transactions, members);
        if self.sessions == Sessions::Ignored {
            return finding;
        }
        let text = format!("{}, or follows it in the same process", finding.text);
        Finding { kind: Anomaly::G1cProcess, text, ..finding }
    }

    pub(super) fn explain_miss(&self, Miss { reader, key, writer, source }: Miss) -> Finding {
        let instead = source.map(|source| {
            format!("; it read the write of {}, which other dependencies show to be older", self.name(source))
        });
        let text = format!(
            "causality violation: {} depends on {}, but missed its write to key {}{}",
            self.name(reader),
            self.name(writer),
            self.transactions.key_value(key).told(),
            instead.unwrap_or_default()
        );
        let links = self.links(writer, reader);
        let mut details: Vec<String> =
            links.iter().take(MAX_LINKS).map(|link| self.describe(*link)).collect();
        if links.len() > MAX_LINKS {
            details.push(format!("the chain has {} dependencies in all", links.len()));
        }
        // The order of two writes may depend on session order, even if this chain contains no session edge.
        let needs_sessions = self.sessions == Sessions::Ordered
            && (source.is_some() || links.iter().any(|link| self.key_read(*link).is_none()));
        let kind = if needs_sessions { Anomaly::GSingleItemProcess } else { Anomaly::GSingleItem };
        let finding = Finding::at(kind, &self.transactions.history.ops()[self.op(reader)], text);
        Finding { details, ..finding }
            .involving([(self.op(writer), "wrote the key"), (self.op(reader), "missed the write")])
            .strictly()
    }

    /// A shortest chain of direct dependencies from `from` to `to`, as `(parent, child)` pairs.
    fn links(&self, from: u32, to: u32) -> Vec<(u32, u32)> {
        let (mut child_of, mut queue) = (FxHashMap::default(), VecDeque::from([to]));
        while let Some(child) = queue.pop_front().filter(|child| *child != from) {
            for &parent in &self.nodes[child as usize].parents {
                if let Entry::Vacant(entry) = child_of.entry(parent) {
                    entry.insert(child);
                    queue.push_back(parent);
                }
            }
        }
        let link = |parent: u32| Some((parent, *child_of.get(&parent)?));
        iter::successors(link(from), |(_, child)| link(*child)).collect()
    }

    /// A key from which the child transaction read a write of the parent transaction, if there is one.
    fn key_read(&self, (parent, child): (u32, u32)) -> Option<Key> {
        let mut reads = self.nodes[child as usize].reads.iter();
        reads.find(|read| self.sources(read).any(|source| source == parent)).map(|read| read.key)
    }

    fn describe(&self, link: (u32, u32)) -> String {
        let (parent, child) = (self.name(link.0), self.name(link.1));
        match self.key_read(link).map(|key| self.transactions.key_value(key).told()) {
            Some(key) => format!("{child} read the write of {parent} to key {key}"),
            None => format!("{child} follows {parent} in the same process"),
        }
    }

    fn op(&self, number: u32) -> usize {
        self.transactions.get(number as usize).op
    }

    fn name(&self, number: u32) -> String {
        named(self.transactions.history, self.op(number)).to_string()
    }
}
