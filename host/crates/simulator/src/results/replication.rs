//! Notices txn-rw-register nodes that do not replicate. Weak consistency models such as read committed allow a node to ignore
//! all others, so no checker objects, but the run then says nothing about replication.

use std::collections::BTreeMap;

use glomers_checker::history::{Kind, Op};
use rustc_hash::FxHashMap;

use crate::Run;
use crate::nemesis::Span;

/// A node is named only after this many reads that could have returned another node's write.
const MIN_READS: usize = 50;

/// What clients wrote to one key.
#[derive(Default)]
struct Writes<'h> {
    /// The node that received each value. Values are unique per key.
    nodes: FxHashMap<i64, &'h str>,
    /// The nodes that acknowledged a write.
    acknowledged_by: Vec<&'h str>,
}

/// The reads of one node.
#[derive(Default)]
struct Reads {
    /// Reads outside faults of a key that had been written through another node.
    chances: usize,
    has_foreign_value: bool,
}

/// Names the nodes that never read a value written through another node, to follow "no anomalies found, but".
pub(super) fn doubt(run: &Run) -> Option<String> {
    let mut keys: FxHashMap<i64, Writes<'_>> = FxHashMap::default();
    let mut reads: BTreeMap<&str, Reads> = BTreeMap::new();
    for op in run.history.each() {
        let Some(node) = run.history.node_of(op.process) else { continue };
        for (f, key, value) in steps(&op) {
            let writes = keys.entry(key).or_default();
            match (f, op.kind) {
                ("w", Kind::Invoke) => writes.nodes.extend(value.map(|value| (value, node))),
                ("w", Kind::Ok) if !writes.acknowledged_by.contains(&node) => {
                    writes.acknowledged_by.push(node)
                }
                ("r", Kind::Ok) => {
                    let reads = reads.entry(node).or_default();
                    let writer = value.and_then(|value| writes.nodes.get(&value));
                    reads.has_foreign_value |= writer.is_some_and(|writer| *writer != node);
                    let is_open = !reads.has_foreign_value && reads.chances < MIN_READS;
                    let is_shared = || writes.acknowledged_by.iter().any(|writer| *writer != node);
                    reads.chances += usize::from(is_open && is_shared() && !is_during_fault(run, op.time_ns));
                }
                _ => {}
            }
        }
    }
    reads.retain(|_, reads| !reads.has_foreign_value && reads.chances >= MIN_READS);
    let first = reads.keys().next()?;
    let others = match reads.len() - 1 {
        0 => String::new(),
        1 => " and 1 other node".to_owned(),
        count => format!(" and {count} other nodes"),
    };
    Some(format!(
        "writes are not replicated: {first}{others} never read a value written through another node"
    ))
}

/// The function, key and value of each step of a transaction.
fn steps(op: &Op) -> impl Iterator<Item = (&str, i64, Option<i64>)> {
    op.value.as_list().unwrap_or_default().iter().filter_map(|step| match step.as_list()? {
        [f, key, value] => Some((f.as_str()?, key.as_i64()?, value.as_i64())),
        _ => None,
    })
}

fn is_during_fault(run: &Run, time_ns: u64) -> bool {
    let lasts = |fault: &Span| fault.from_ns <= time_ns && fault.to_ns.is_none_or(|to_ns| time_ns <= to_ns);
    run.faults.iter().any(|fault| lasts(fault) && !fault.hits_nobody())
}
