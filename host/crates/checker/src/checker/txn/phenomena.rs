//! Anomalies that the list and register checkers detect without a dependency graph: aborted reads, intermediate reads
//! and lost updates (spec 13.3).

use rustc_hash::FxHashMap;

use super::transaction::{Action, Key, MicroOp, Outcome, Seen, Shape, Transaction, Transactions, Version};
use crate::checker::checked::partial_check;
use crate::checker::cycles::evidence::{Case, Field, named};
use crate::checker::places::Places;
use crate::checker::verdict::Finding;
use crate::history::Value;

/// The maximum number of stored cases of one anomaly. If every read contains aborted writes, all the cases would not
/// fit in memory.
const TOLD: usize = 1000;

/// The first `TOLD` cases of an anomaly, and the number of remaining cases.
#[derive(Default)]
pub(super) struct Cases {
    pub first: Vec<Case>,
    pub others: usize,
}

impl Cases {
    fn add(&mut self, case: impl FnOnce() -> Case) {
        match self.first.len() < TOLD {
            true => self.first.push(case()),
            false => self.others += 1,
        }
    }
}

/// Finds G1a: committed reads of a value that a failed transaction wrote. For a list, every element is checked.
pub(super) fn aborted_reads(transactions: &Transactions) -> Cases {
    let mut aborted = Places::none(transactions.version_count());
    for (number, transaction) in transactions.iter().filter(|(_, it)| it.outcome == Outcome::Fail) {
        for version in writes(transactions.micro_ops(transaction)) {
            aborted.set(version as usize, number);
        }
    }
    let mut cases = Cases::default();
    for (reader, micro_op, seen) in committed_reads(transactions) {
        for &version in transactions.elements(seen) {
            if let Some(writer) = aborted.get(version as usize) {
                let writer = transactions.get(writer).op;
                let what = "which failed";
                cases.add(|| dirty_read(transactions, reader, micro_op, version, writer, what));
            }
        }
    }
    cases
}

/// Finds G1b: committed reads of a value that another transaction wrote and then overwrote itself. For a list, only the
/// last element is checked.
pub(super) fn intermediate_reads(transactions: &Transactions) -> Cases {
    let mut intermediate = Places::none(transactions.version_count());
    for (number, transaction) in transactions.iter() {
        let mut final_write = FxHashMap::default();
        for micro_op in transactions.micro_ops(transaction) {
            let Action::Write(version) = micro_op.action else { continue };
            if let Some(overwritten) = final_write.insert(micro_op.key, version) {
                intermediate.set(overwritten as usize, number);
            }
        }
    }
    let mut cases = Cases::default();
    for (reader, micro_op, seen) in committed_reads(transactions) {
        let Some(&version) = transactions.elements(seen).last() else { continue };
        let writer = intermediate.get(version as usize).map(|writer| transactions.get(writer).op);
        if let Some(writer) = writer.filter(|writer| *writer != reader.op) {
            let what = "which wrote that key again later";
            cases.add(|| dirty_read(transactions, reader, micro_op, version, writer, what));
        }
    }
    cases
}

fn dirty_read(
    transactions: &Transactions,
    reader: &Transaction,
    micro_op: MicroOp,
    version: Version,
    writer: usize,
    what: &str,
) -> Case {
    let mut fields = vec![
        ("op", Field::Op(reader.op)),
        ("mop", Field::Value(transactions.micro_op_value(micro_op))),
        ("writer", Field::Op(writer)),
    ];
    if transactions.shape == Shape::List {
        fields.push(("element", Field::Value(transactions.value(version).clone())));
    }
    let text = format!(
        "{} read {} of key {}, written by {}, {what}",
        named(transactions.history, reader.op),
        transactions.value(version).told(),
        transactions.key_value(micro_op.key).told(),
        named(transactions.history, writer),
    );
    Case { op: Some(reader.op), fields, text }
}

/// Finds lost updates: two or more committed transactions read the same state of a key, and then wrote that key.
pub(super) fn lost_updates(transactions: &Transactions) -> Vec<Case> {
    let mut group_of: FxHashMap<(Key, Option<&[Version]>), usize> = FxHashMap::default();
    let mut groups: Vec<(Key, Seen, Vec<usize>)> = Vec::new();
    for (_, transaction) in transactions.committed() {
        for (key, seen) in updated(transactions.micro_ops(transaction)) {
            let state = (seen != Seen::Nothing).then(|| transactions.elements(seen));
            let group = *group_of.entry((key, state)).or_insert_with(|| {
                groups.push((key, seen, Vec::new()));
                groups.len() - 1
            });
            groups[group].2.push(transaction.op);
        }
    }
    let lost = groups.into_iter().filter(|(_, _, ops)| ops.len() > 1);
    lost.map(|(key, seen, ops)| lost_update(transactions, key, seen, ops)).collect()
}

/// The keys that a transaction read and then wrote, each with the result of the first read.
fn updated(micro_ops: &[MicroOp]) -> Vec<(Key, Seen)> {
    let mut updated = Vec::new();
    let mut first_read: FxHashMap<Key, Option<Seen>> = FxHashMap::default();
    for micro_op in micro_ops {
        match micro_op.action {
            Action::Read(seen) => {
                first_read.entry(micro_op.key).or_insert(Some(seen));
            }
            Action::Write(_) => {
                let read = first_read.get_mut(&micro_op.key).and_then(Option::take);
                updated.extend(read.map(|seen| (micro_op.key, seen)));
            }
        }
    }
    updated
}

fn lost_update(transactions: &Transactions, key: Key, seen: Seen, ops: Vec<usize>) -> Case {
    let key = transactions.key_value(key).clone();
    let value = transactions.seen_value(seen);
    let names: Vec<_> = ops.iter().map(|op| named(transactions.history, *op)).collect();
    let text = format!(
        "{} each read key {key} as {value} and then wrote it",
        names.join(", "),
        key = key.told(),
        value = value.told()
    );
    let op = ops.last().copied();
    let fields = vec![("key", Field::Value(key)), ("value", Field::Value(value)), ("txns", Field::Ops(ops))];
    Case { op, fields, text }
}

/// The versions that these micro-operations write.
pub(super) fn writes(micro_ops: &[MicroOp]) -> impl Iterator<Item = Version> {
    micro_ops.iter().filter_map(|micro_op| match micro_op.action {
        Action::Write(version) => Some(version),
        Action::Read(_) => None,
    })
}

/// All reads of committed transactions.
pub(super) fn committed_reads<'t>(
    transactions: &'t Transactions,
) -> impl Iterator<Item = (&'t Transaction, MicroOp, Seen)> {
    transactions.committed().flat_map(|(_, transaction)| {
        let reads = transactions.micro_ops(transaction).iter().filter_map(|micro_op| match micro_op.action {
            Action::Read(seen) => Some((*micro_op, seen)),
            Action::Write(_) => None,
        });
        reads.map(move |(micro_op, seen)| (transaction, micro_op, seen))
    })
}

/// Warns if every read was empty, although some reads began after a write of their key was acknowledged. Such a history
/// cannot reveal the anomalies that a model forbids.
pub(super) fn blindness(transactions: &Transactions) -> Option<Finding> {
    if committed_reads(transactions).any(|(.., seen)| !transactions.elements(seen).is_empty()) {
        return None;
    }
    let mut written: FxHashMap<Key, usize> = FxHashMap::default();
    for (_, writer) in transactions.committed() {
        let writes =
            transactions.micro_ops(writer).iter().filter(|step| matches!(step.action, Action::Write(_)));
        writes.for_each(|step| _ = written.entry(step.key).or_insert(writer.op));
    }
    let is_late = |reader: &Transaction, key: Key| {
        let began = transactions.history.partner(reader.op);
        written.get(&key).zip(began).is_some_and(|(acknowledged, began)| *acknowledged < began)
    };
    let missed = committed_reads(transactions).filter(|(reader, read, _)| is_late(reader, read.key)).count();
    let text = format!(
        "every read was empty, including {missed} after a write of the same key, so nothing was checked"
    );
    (missed > 0).then(|| partial_check(text))
}

/// Builds an `internal` case, for a read that contradicts its own transaction. `expected` is the correct value in
/// Elle's notation, and `should` describes that value in words.
pub(super) fn internal(
    transactions: &Transactions,
    op: usize,
    micro_op: MicroOp,
    expected: Value,
    should: &str,
) -> Case {
    let text = format!(
        "{} read {}, but its own earlier steps imply {should}",
        named(transactions.history, op),
        transactions.micro_op_value(micro_op).told(),
    );
    let fields = vec![
        ("op", Field::Op(op)),
        ("mop", Field::Value(transactions.micro_op_value(micro_op))),
        ("expected", Field::Value(expected)),
    ];
    Case { op: Some(op), fields, text }
}
