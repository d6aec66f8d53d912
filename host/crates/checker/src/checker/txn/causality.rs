//! Checks causal consistency, which Elle does not check: a transaction must see every write in its causal past.
//!
//! Transaction A causally precedes B if B read a write of A or, optionally, if A ran before B in the same process
//! (session order). The relation is transitive, and the transactions that precede a reader are its *causal past*. A
//! read of a list must contain every append in that past. A read of a register must return the latest write in that
//! past, so all other writers in that past must precede the writer whose value was read. The history is causally
//! consistent if these write orders and the causal order form no cycle (Biswas and Enea, "On the Complexity of Checking
//! Transactional Consistency").
//!
//! Vector clocks would need one entry per session, and a history can have as many sessions as transactions. The check
//! instead splits the transactions into blocks. For one block at a time, it stores each transaction's causal past as a
//! bit mask.

mod explanation;
#[cfg(test)]
mod tests;

use std::ops::Range;

use rustc_hash::{FxHashMap, FxHashSet};

use super::phenomena;
use super::transaction::{Action, Key, Outcome, Shape, Transactions, Version};
use super::visibility::{keys_with_null_writes, writers};
use crate::checker::cycles::graph::Graph;
use crate::checker::verdict::Finding;

/// A bit set of transactions within one block.
type Mask = u128;
const BLOCK_SIZE: usize = Mask::BITS as usize;

/// The number of steps charged for each inferred overwrite. Overwrites are stored, so this charge makes the step limit
/// also bound memory use.
const STEPS_PER_OVERWRITE: usize = 200;

/// Whether a transaction depends on the earlier transactions of its process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Sessions {
    Ignored,
    Ordered,
}

/// The check reached its step limit before it had a result.
#[derive(Debug)]
pub(super) struct OverBudget;

/// Returns one violation of causal consistency as a strict warning, if the history has any.
pub(super) fn check(
    transactions: &Transactions,
    sessions: Sessions,
    max_steps: usize,
) -> Result<Option<Finding>, OverBudget> {
    let causality = Causality::new(transactions, sessions);
    let mut edges = causality.edges();
    let graph = Graph::of_pairs(causality.nodes.len(), &edges);
    if let Some(cycle) = graph.components().first() {
        return Ok(Some(causality.explain_cycle(cycle)));
    }
    let mut sweep = Sweep::new(&causality, graph.places());
    for start in (0..causality.nodes.len()).step_by(BLOCK_SIZE) {
        if let Err(missed) = sweep.visit_block(start..causality.nodes.len().min(start + BLOCK_SIZE)) {
            return Ok(Some(causality.explain_miss(missed)));
        }
        if sweep.steps > max_steps {
            return Err(OverBudget);
        }
    }
    edges.extend(&causality.append_order);
    edges.extend(sweep.overwrites.iter().filter_map(|miss| Some((miss.writer, miss.source?))));
    let cycles = Graph::of_pairs(causality.nodes.len(), &edges).components();
    let Some(cycle) = cycles.first() else { return Ok(None) };
    let is_member = |number: u32| cycle.binary_search(&number).is_ok();
    // Causal edges always lead forwards in the topological order, so a cycle between register writes must contain an
    // overwrite edge that leads backwards.
    let closes_cycle = |miss: &&Miss| {
        let is_earlier = |source| sweep.position(source) < sweep.position(miss.writer);
        is_member(miss.writer) && miss.source.is_some_and(|source| is_member(source) && is_earlier(source))
    };
    Ok(Some(match sweep.overwrites.iter().find(closes_cycle) {
        Some(miss) => causality.explain_miss(*miss),
        None => causality.explain_cycle(cycle),
    }))
}

/// A missed write: `writer` wrote `key` and is in the causal past of `reader`, but `reader` did not return that write.
/// Transactions are identified by their numbers.
#[derive(Clone, Copy)]
struct Miss {
    reader: u32,
    key: Key,
    writer: u32,
    /// For a register, the transaction whose write the read returned instead.
    source: Option<u32>,
}

/// A read of a key, with the versions that it returned.
struct Read<'t> {
    key: Key,
    versions: &'t [Version],
}

/// A transaction in the causal order.
#[derive(Default)]
struct Node<'t> {
    /// The transaction's external reads, which observe the writes of other transactions or the initial state.
    reads: Vec<Read<'t>>,
    /// The transactions that this transaction directly depends on.
    parents: Vec<u32>,
}

/// The direct causal dependencies of a history.
struct Causality<'t, 'h> {
    transactions: &'t Transactions<'h>,
    sessions: Sessions,
    /// The transaction that wrote each version, if that is known.
    writers: Vec<Option<u32>>,
    /// One node per transaction, indexed by transaction number.
    nodes: Vec<Node<'t>>,
    /// The pairs of transactions whose appends are adjacent in a list.
    append_order: FxHashSet<(u32, u32)>,
}

impl<'t, 'h> Causality<'t, 'h> {
    fn new(transactions: &'t Transactions<'h>, sessions: Sessions) -> Self {
        let (nodes, append_order) = Default::default();
        let mut this =
            Causality { transactions, sessions, writers: writers(transactions), nodes, append_order };
        let nullable = keys_with_null_writes(transactions);
        let mut last_committed = FxHashMap::default();
        for (number, transaction) in transactions.iter() {
            let is_committed = transaction.outcome == Outcome::Ok;
            let mut node = if is_committed { this.add_reads(number, &nullable) } else { Node::default() };
            let process = transactions.history.ops()[transaction.op].process;
            node.parents.extend(last_committed.get(&process));
            // Only committed transactions extend the session order, because a transaction with an unknown outcome may
            // take effect after its process's next transaction.
            if is_committed && sessions == Sessions::Ordered {
                last_committed.insert(process, number as u32);
            }
            node.parents.sort_unstable();
            node.parents.dedup();
            this.nodes.push(node);
        }
        this
    }

    /// Collects the reads of a committed transaction, and records the order of appends that they show.
    fn add_reads(&mut self, number: usize, nullable: &FxHashSet<Key>) -> Node<'t> {
        let transactions = self.transactions;
        let (mut node, mut written) = (Node::default(), FxHashSet::default());
        for step in transactions.micro_ops(transactions.get(number)) {
            let Action::Read(seen) = step.action else {
                written.insert(step.key);
                continue;
            };
            let read = Read { key: step.key, versions: transactions.elements(seen) };
            let sources: Vec<u32> = self.sources(&read).filter(|source| *source as usize != number).collect();
            let is_initial = read.versions.is_empty() && !nullable.contains(&read.key);
            let has_unknown_source = sources.is_empty() && !is_initial;
            if transactions.shape == Shape::Register && (has_unknown_source || written.contains(&read.key)) {
                continue;
            }
            let pairs = sources.windows(2).map(|pair| (pair[0], pair[1]));
            self.append_order.extend(pairs.filter(|(earlier, later)| earlier != later));
            node.parents.extend(sources);
            node.reads.push(read);
        }
        node
    }

    /// The known writers of the versions that a read returned.
    fn sources(&self, read: &Read<'t>) -> impl Iterator<Item = u32> {
        read.versions.iter().filter_map(|version| self.writers[*version as usize])
    }

    fn edges(&self) -> Vec<(u32, u32)> {
        let nodes = self.nodes.iter().zip(0..);
        nodes.flat_map(|(node, number)| node.parents.iter().map(move |parent| (*parent, number))).collect()
    }
}

/// The writes to one key by the transactions of one block.
#[derive(Default)]
struct BlockWrites {
    writers: Mask,
    /// One entry for each additional write by a transaction that wrote the key more than once. The entry is that
    /// transaction's bit.
    repeated: Vec<Mask>,
}

/// Compares each read with its causal past. A position is an index into a topological order.
struct Sweep<'c, 't, 'h> {
    causality: &'c Causality<'t, 'h>,
    /// The position of each transaction.
    positions: Vec<u32>,
    /// The transaction at each position.
    order: Vec<u32>,
    /// For each key, the position just after the last transaction that reads it.
    read_until: Vec<usize>,
    /// The positions of the current block.
    block: Range<usize>,
    /// One mask per position, from the block's start onwards. The mask for transaction T holds the block's transactions
    /// that are in T's causal past, and T itself if T is in the block.
    pasts: Vec<Mask>,
    /// The register writes that reads missed. A miss is legal only if `Miss::source` overwrote the value that
    /// `Miss::writer` wrote.
    overwrites: Vec<Miss>,
    steps: usize,
}

impl<'c, 't, 'h> Sweep<'c, 't, 'h> {
    fn new(causality: &'c Causality<'t, 'h>, positions: Vec<u32>) -> Self {
        let mut order: Vec<u32> = (0..positions.len() as u32).collect();
        order.sort_unstable_by_key(|number| positions[*number as usize]);
        let mut read_until = vec![0; causality.transactions.key_count()];
        for (position, number) in order.iter().enumerate() {
            for read in &causality.nodes[*number as usize].reads {
                read_until[read.key as usize] = position + 1;
            }
        }
        let (block, pasts, overwrites, steps) = Default::default();
        Sweep { causality, positions, order, read_until, block, pasts, overwrites, steps }
    }

    fn position(&self, number: u32) -> usize {
        self.positions[number as usize] as usize
    }

    /// The mask that contains only this transaction. Empty if the transaction is outside the current block.
    fn bit(&self, number: u32) -> Mask {
        let position = self.position(number);
        if self.block.contains(&position) { 1 << (position - self.block.start) } else { 0 }
    }

    fn past(&self, number: u32) -> Mask {
        self.position(number).checked_sub(self.block.start).map_or(0, |offset| self.pasts[offset])
    }

    /// The transaction in `set` with the highest position.
    fn latest(&self, set: Mask) -> Option<u32> {
        Some(self.order[self.block.start + set.checked_ilog2()? as usize])
    }

    fn block_writes(&self) -> FxHashMap<Key, BlockWrites> {
        let (transactions, mut by_key) = (self.causality.transactions, FxHashMap::default());
        for &number in &self.order[self.block.clone()] {
            for version in phenomena::writes(transactions.micro_ops(transactions.get(number as usize))) {
                let writes: &mut BlockWrites =
                    by_key.entry(transactions.key_of_version(version)).or_default();
                if writes.writers & self.bit(number) != 0 {
                    writes.repeated.push(self.bit(number));
                }
                writes.writers |= self.bit(number);
            }
        }
        by_key
    }

    /// Checks all reads against the writes of the transactions in `block`. Fails if a read misses a write that cannot
    /// have been overwritten.
    fn visit_block(&mut self, block: Range<usize>) -> Result<(), Miss> {
        self.block = block;
        self.pasts.clear();
        let (causality, by_key) = (self.causality, self.block_writes());
        // Stop after the last reader of the block's keys. Most workloads use each key only briefly, so this makes the
        // whole check nearly linear.
        let end = by_key.keys().map(|key| self.read_until[*key as usize]).max().unwrap_or(0);
        for position in self.block.start..end {
            let reader = self.order[position];
            let Node { reads, parents } = &causality.nodes[reader as usize];
            let past = parents.iter().fold(0, |past, parent| past | self.past(*parent));
            self.pasts.push(past | self.bit(reader));
            self.steps += 1 + parents.len() + reads.len();
            for (read, writes) in reads.iter().filter_map(|read| Some((read, by_key.get(&read.key)?))) {
                match causality.transactions.shape {
                    Shape::List => self.visit_list(reader, read, past, writes)?,
                    Shape::Register => self.visit_register(reader, read, past & writes.writers)?,
                }
            }
        }
        Ok(())
    }

    fn visit_list(
        &mut self,
        reader: u32,
        read: &Read<'t>,
        past: Mask,
        writes: &BlockWrites,
    ) -> Result<(), Miss> {
        let (mut listed, mut unlisted) = (0, writes.repeated.clone());
        for bit in self.causality.sources(read).map(|source| self.bit(source)) {
            if listed & bit != 0
                && let Some(index) = unlisted.iter().position(|writer| *writer == bit)
            {
                unlisted.swap_remove(index);
            }
            listed |= bit;
        }
        self.steps += read.versions.len() + writes.repeated.len();
        let incomplete = unlisted.iter().fold(writes.writers & !listed, |set, writer| set | writer);
        let missed = self.latest(past & incomplete);
        missed.map_or(Ok(()), |writer| Err(Miss { reader, key: read.key, writer, source: None }))
    }

    fn visit_register(&mut self, reader: u32, read: &Read<'t>, visible: Mask) -> Result<(), Miss> {
        let source = self.causality.sources(read).next();
        // Skip the writers whose order already follows from the causal order or from another stored overwrite.
        let mut unordered = visible & !source.map_or(0, |source| self.past(source));
        while let Some(writer) = self.latest(unordered) {
            let miss = Miss { reader, key: read.key, writer, source };
            if source.is_none() {
                return Err(miss);
            }
            self.overwrites.push(miss);
            self.steps += STEPS_PER_OVERWRITE;
            unordered &= !self.past(writer);
        }
        Ok(())
    }
}
