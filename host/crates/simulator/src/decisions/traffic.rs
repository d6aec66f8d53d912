//! What planners learn from messages without knowing the protocol: which node is busiest, and which messages
//! are rare.

use rustc_hash::FxHashMap;

/// A number of messages for each node.
#[derive(Debug)]
pub(super) struct Traffic(Vec<u32>);

impl Traffic {
    pub fn new(nodes: usize) -> Traffic {
        Traffic(vec![0; nodes])
    }

    pub fn count(&mut self, node: usize) {
        self.0[node] += 1;
    }

    /// Halves the weight of the messages counted so far.
    pub fn decay(&mut self) {
        self.0.iter_mut().for_each(|count| *count /= 2);
    }

    /// The node with the most messages, which is usually the leader if there is one.
    pub fn busiest(&self) -> usize {
        (0..self.0.len()).max_by_key(|node| self.0[*node]).expect("a cluster has nodes")
    }
}

/// How unusual a message is for its sender.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rarity {
    Common,
    /// The node has not sent this shape recently.
    Rare,
    /// The node has sent a rare message of this shape at the same moment.
    RareAgain,
}

/// Remembers when each node last sent each shape of message. The caller chooses the clock: time, or a count
/// of messages.
#[derive(Debug)]
pub(super) struct Shapes {
    /// A shape becomes rare again after this long without use, on the caller's clock.
    memory: u64,
    last: FxHashMap<(usize, u64), (u64, Rarity)>,
}

impl Shapes {
    pub fn new(memory: u64) -> Shapes {
        Shapes { memory, last: FxHashMap::default() }
    }

    /// Records a message and classifies it.
    pub fn note(&mut self, now: u64, node: usize, shape: u64) -> Rarity {
        let rarity = match self.last.get(&(node, shape)) {
            Some((last, Rarity::Rare)) if *last == now => Rarity::RareAgain,
            Some((last, _)) if now - last < self.memory => Rarity::Common,
            _ => Rarity::Rare,
        };
        self.last.insert((node, shape), (now, rarity));
        rarity
    }
}
