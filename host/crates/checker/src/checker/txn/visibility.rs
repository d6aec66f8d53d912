//! Checks atomic visibility, which Elle does not check: a transaction that sees one write of another transaction must
//! see all of its writes.
//!
//! Suppose that a reader has seen a write of transaction T, and T also wrote key y. The reader's value of y must then
//! come from T or from a later writer, so T must precede any other writer of that value. The history is read atomic if
//! no such read of y returns the initial state, and if these orders form no cycle with the other write and read
//! dependencies (Biswas and Enea, "On the Complexity of Checking Transactional Consistency", 2019). Monotonic atomic
//! view is weaker: it constrains a read of y only if the reader saw T in an earlier read.

use rustc_hash::{FxHashMap, FxHashSet};

use super::phenomena;
use super::transaction::{Action, Key, Shape, Transactions, Version};
use crate::checker::Anomaly;
use crate::checker::cycles::evidence::named;
use crate::checker::cycles::graph::Graph;
use crate::checker::verdict::Finding;

/// The maximum number of transactions that a finding names.
const MAX_NAMED: usize = 8;

/// A read of a key that the reading transaction has not written yet.
#[derive(Clone, Copy)]
struct Read {
    key: Key,
    /// The number of the transaction whose write the read returned. `None` for the initial state.
    writer: Option<u32>,
}

/// An atomic visibility constraint. Transaction `reader` read the key `witness` and saw a write of transaction `seen`.
/// `read` is a read by `reader` of a key that `seen` also wrote, so it must not return a value older than that of
/// `seen`.
struct Constraint {
    reader: usize,
    seen: u32,
    witness: Key,
    read: Read,
}

/// Returns a strict warning about the first read that violates atomic visibility (a fractured read).
pub(super) fn fractured_read(transactions: &Transactions, includes_earlier_reads: bool) -> Option<Finding> {
    let (writers, nullable) = (writers(transactions), keys_with_null_writes(transactions));
    let (mut edges, mut constraints) = (FxHashSet::default(), Vec::new());
    for (reader, _) in transactions.committed() {
        let reads = external_reads(transactions, reader, &writers, &mut edges);
        let mut by_key: FxHashMap<Key, Vec<usize>> = FxHashMap::default();
        reads.iter().enumerate().for_each(|(place, read)| by_key.entry(read.key).or_default().push(place));
        let mut visible = FxHashSet::default();
        for (place, &Read { key: witness, writer }) in reads.iter().enumerate() {
            let Some(seen) = writer.filter(|writer| visible.insert(*writer)) else { continue };
            edges.insert((seen, reader as u32));
            let written = phenomena::writes(transactions.micro_ops(transactions.get(seen as usize)));
            let places =
                written.filter_map(|version| by_key.get(&transactions.key_of_version(version))).flatten();
            for read in
                places.filter(|other| includes_earlier_reads || **other > place).map(|other| reads[*other])
            {
                let constraint = Constraint { reader, seen, witness, read };
                match read.writer {
                    None if nullable.contains(&read.key) => {}
                    None => return Some(constraint.finding(transactions)),
                    Some(writer) if writer != seen => {
                        edges.insert((seen, writer));
                        constraints.push(constraint);
                    }
                    Some(_) => {}
                }
            }
        }
    }
    let cycles = Graph::of_pairs(transactions.iter().count(), &Vec::from_iter(edges)).components();
    let cycle_of: FxHashMap<u32, usize> = cycles
        .iter()
        .enumerate()
        .flat_map(|(cycle, members)| members.iter().map(move |member| (*member, cycle)))
        .collect();
    let is_in_cycle = |constraint: &&Constraint| {
        cycle_of.get(&constraint.seen).is_some_and(|cycle| {
            constraint.read.writer.and_then(|writer| cycle_of.get(&writer)) == Some(cycle)
        })
    };
    // Prefer a read whose writer completed before `seen`, because that read is most likely the fractured one.
    let in_cycles = constraints.iter().filter(is_in_cycle);
    match in_cycles.min_by_key(|constraint| constraint.read.writer > Some(constraint.seen)) {
        Some(constraint) => Some(constraint.finding(transactions)),
        None => Some(circular_flow(transactions, cycles.first()?)),
    }
}

/// Reports a cycle that consists only of write and read dependencies. Elle can miss such a cycle if a transaction reads
/// a key twice.
pub(super) fn circular_flow(transactions: &Transactions, members: &[u32]) -> Finding {
    let history = transactions.history;
    let ops: Vec<_> =
        members.iter().take(MAX_NAMED).map(|member| transactions.get(*member as usize).op).collect();
    let names: Vec<_> = ops.iter().map(|op| named(history, *op).to_string()).collect();
    let text = format!(
        "circular information flow: each of {} depends on a write of another of them",
        names.join(", ")
    );
    Finding::at(Anomaly::G1c, &history.ops()[ops[0]], text).strictly()
}

/// For each version, the transaction that wrote it. `None` unless the version was written exactly once, by a
/// transaction that may have committed.
pub(super) fn writers(transactions: &Transactions) -> Vec<Option<u32>> {
    let (mut writers, mut counts) =
        (vec![None; transactions.version_count()], vec![0u32; transactions.version_count()]);
    for (number, transaction) in transactions.iter() {
        for version in phenomena::writes(transactions.micro_ops(transaction)).map(|version| version as usize)
        {
            counts[version] += 1;
            writers[version] =
                Some(number as u32).filter(|_| counts[version] == 1 && transaction.outcome.is_possible());
        }
    }
    writers
}

/// The registers to which a transaction wrote `null`. A read of `null` from such a register is not necessarily a read
/// of its initial state.
pub(super) fn keys_with_null_writes(transactions: &Transactions) -> FxHashSet<Key> {
    let is_null =
        |version: &Version| transactions.shape == Shape::Register && transactions.value(*version).is_null();
    let versions = 0..transactions.version_count() as Version;
    versions.filter(is_null).map(|version| transactions.key_of_version(version)).collect()
}

/// A transaction's reads of keys that it has not written yet. A read is included only if it returns the initial state
/// or has a known writer. Also adds to `edges` the order of writers that each list reveals.
fn external_reads(
    transactions: &Transactions,
    reader: usize,
    writers: &[Option<u32>],
    edges: &mut FxHashSet<(u32, u32)>,
) -> Vec<Read> {
    let (mut reads, mut written) = (Vec::new(), FxHashSet::default());
    let writer_of =
        |version: &Version| writers[*version as usize].filter(|writer| *writer as usize != reader);
    for micro_op in transactions.micro_ops(transactions.get(reader)) {
        let key = micro_op.key;
        match micro_op.action {
            Action::Write(_) => _ = written.insert(key),
            Action::Read(seen) if !written.contains(&key) => {
                let versions = transactions.elements(seen);
                let pairs =
                    versions.windows(2).filter_map(|pair| writer_of(&pair[0]).zip(writer_of(&pair[1])));
                edges.extend(pairs.filter(|(earlier, later)| earlier != later));
                match versions.last() {
                    None => reads.push(Read { key, writer: None }),
                    Some(version) => {
                        reads.extend(writer_of(version).map(|writer| Read { key, writer: Some(writer) }))
                    }
                }
            }
            Action::Read(_) => {}
        }
    }
    reads
}

impl Constraint {
    fn finding(&self, transactions: &Transactions) -> Finding {
        let (history, op_of) = (transactions.history, |number: usize| transactions.get(number).op);
        let (reader, seen) = (op_of(self.reader), op_of(self.seen as usize));
        let instead = match self.read.writer {
            None => "its initial state".to_owned(),
            Some(writer) => format!("the older write of {}", named(history, op_of(writer as usize))),
        };
        let text = format!(
            "fractured read: {} saw the write of {} to key {}, but not its write to key {}, where it read {instead}; the consistency model \
             forbids this, but Maelstrom does not detect it",
            named(history, reader),
            named(history, seen),
            transactions.key_value(self.witness).told(),
            transactions.key_value(self.read.key).told(),
        );
        Finding::at(Anomaly::GSingleItem, &history.ops()[reader], text)
            .involving([(seen, "wrote both keys"), (reader, "saw only one")])
            .strictly()
    }
}

#[cfg(test)]
pub(super) mod tests;
