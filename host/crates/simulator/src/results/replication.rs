//! Notices txn-rw-register nodes that do not store or replicate writes. Weak consistency models such as read
//! committed allow a node to ignore every other transaction, so no checker objects, but the run then says
//! nothing about the store.

use std::collections::BTreeMap;

use glomers_checker::history::{Kind, Op, Process};
use rustc_hash::FxHashMap;

use super::doubt::{and_others, is_disturbed};
use crate::Run;

/// The minimum number of reads from which a conclusion is drawn.
const MIN_READS: usize = 50;

/// How long after a fault a node may still be catching up with its peers.
const CATCH_UP_NS: u64 = 2_000_000_000;

/// A kind of write that each node must return in some read, to show that it stores and replicates data. The
/// more basic kinds come first.
#[derive(Clone, Copy)]
enum Evidence {
    OtherTransaction,
    Overwrite,
    OtherClient,
    OtherNode,
}

/// The transaction that performed a read or a write.
#[derive(Clone, Copy)]
struct Origin<'h> {
    /// The history index of the transaction's invocation.
    invocation: usize,
    process: Process,
    node: &'h str,
}

#[derive(Clone, Copy)]
struct Write<'h> {
    origin: Origin<'h>,
    /// Whether the same node had already acknowledged a write of this key.
    is_overwrite: bool,
}

/// The clients' writes to one key.
#[derive(Default)]
struct Register<'h> {
    /// The writes by value. Values are unique per key.
    writes: FxHashMap<i64, Write<'h>>,
    /// A sample of the acknowledged writes: one for each combination of process and `is_overwrite`.
    acknowledged: Vec<Write<'h>>,
}

/// For each kind of [`Evidence`], a number of reads.
type Counts = [usize; Evidence::ALL.len()];

/// The reads of one node.
#[derive(Default)]
struct Reads {
    /// For each kind of write, the number of reads outside faults that began after such a write was
    /// acknowledged.
    chances: Counts,
    /// For each kind of write, the number of reads that returned such a write.
    hits: Counts,
}

#[derive(Default)]
struct Scan<'h> {
    registers: FxHashMap<i64, Register<'h>>,
    /// Each pending transaction's contribution to `Reads::chances`. It is computed from the request, because
    /// a reply may omit the reads.
    open: FxHashMap<usize, Counts>,
    reads: BTreeMap<&'h str, Reads>,
    /// The number of reads that returned a value which a client had written to that key.
    written: usize,
    /// The number of reads that returned a value which no client had written to that key.
    unwritten: usize,
}

/// Describes missing evidence of storage or replication, as a clause that follows "no anomalies found, but".
pub(super) fn doubt(run: &Run) -> Option<String> {
    lack(run).map(|(_, doubt)| doubt)
}

/// Whether the nodes store their own writes, but some never return those of the others.
pub(super) fn is_unreplicated(run: &Run) -> bool {
    matches!(lack(run), Some((Some(Evidence::OtherNode), _)))
}

fn lack(run: &Run) -> Option<(Option<Evidence>, String)> {
    let mut scan = Scan::default();
    for op in run.history.each() {
        let Some(node) = run.history.node_of(op.process) else { continue };
        let origin = |invocation| Origin { invocation, process: op.process, node };
        match (op.kind, run.history.partner(op.index)) {
            (Kind::Invoke, _) => scan.begin(run, &op, origin(op.index)),
            (Kind::Ok, Some(invocation)) => {
                let request = run.history.op(invocation)?;
                scan.complete(&request, &op, origin(invocation));
            }
            _ => {}
        }
    }
    if scan.unwritten >= MIN_READS && scan.unwritten > scan.written {
        return Some((None, "most reads returned a value that no client had written to that key".to_owned()));
    }
    Evidence::ALL.into_iter().find_map(|evidence| {
        let at = evidence as usize;
        let lacking =
            scan.reads.iter().filter(|(_, reads)| reads.hits[at] == 0 && reads.chances[at] >= MIN_READS);
        Some((Some(evidence), evidence.describe_lack(&and_others(lacking.map(|(node, _)| *node))?)))
    })
}

impl Evidence {
    const ALL: [Evidence; 4] =
        [Evidence::OtherTransaction, Evidence::Overwrite, Evidence::OtherClient, Evidence::OtherNode];

    /// Whether `reader` provides this evidence if it returns `write`.
    fn is_in(self, write: &Write<'_>, reader: Origin<'_>) -> bool {
        write.origin.invocation != reader.invocation
            && match self {
                Evidence::OtherTransaction => true,
                Evidence::Overwrite => write.is_overwrite,
                Evidence::OtherClient => write.origin.process != reader.process,
                Evidence::OtherNode => write.origin.node != reader.node,
            }
    }

    /// Whether `reader` can be expected to provide this evidence by returning `write`. Another node's write
    /// counts only for `OtherNode`.
    fn is_possible(self, write: &Write<'_>, reader: Origin<'_>) -> bool {
        self.is_in(write, reader) && (matches!(self, Evidence::OtherNode) || write.origin.node == reader.node)
    }

    fn describe_lack(self, nodes: &str) -> String {
        let (problem, value) = match self {
            Evidence::OtherTransaction => ("writes were not stored", "written by another transaction"),
            Evidence::Overwrite => {
                ("only the first write of a key were stored", "that replaced an earlier one")
            }
            Evidence::OtherClient => ("writes were not shared between clients", "written by another client"),
            Evidence::OtherNode => ("writes were not replicated", "written through another node"),
        };
        format!("{nodes} never read a value {value}, as if {problem}")
    }
}

impl<'h> Scan<'h> {
    fn begin(&mut self, run: &Run, request: &Op, origin: Origin<'h>) {
        let was_calm_for =
            |span_ns| !is_disturbed(run, request.time_ns.saturating_sub(span_ns), request.time_ns);
        let is_calm = was_calm_for(0);
        let mut chances = Counts::default();
        for (f, key, value) in steps(request) {
            let Register { writes, acknowledged } = self.registers.entry(key).or_default();
            if let ("w", Some(value)) = (f, value) {
                let is_overwrite = acknowledged.iter().any(|write| write.origin.node == origin.node);
                writes.insert(value, Write { origin, is_overwrite });
            } else if f == "r" && is_calm {
                for (count, evidence) in chances.iter_mut().zip(Evidence::ALL) {
                    *count +=
                        usize::from(acknowledged.iter().any(|write| evidence.is_possible(write, origin)));
                }
            }
        }
        if !was_calm_for(CATCH_UP_NS) {
            chances[Evidence::OtherNode as usize] = 0;
        }
        self.open.insert(origin.invocation, chances);
    }

    fn complete(&mut self, request: &Op, reply: &Op, origin: Origin<'h>) {
        let reads = self.reads.entry(origin.node).or_default();
        let chances = self.open.remove(&origin.invocation).unwrap_or_default();
        reads.chances.iter_mut().zip(chances).for_each(|(count, more)| *count += more);
        for (key, value) in values(reply, "r") {
            let Some(write) = self.registers.get(&key).and_then(|register| register.writes.get(&value))
            else {
                self.unwritten += 1;
                continue;
            };
            self.written += 1;
            for (count, evidence) in reads.hits.iter_mut().zip(Evidence::ALL) {
                *count += usize::from(evidence.is_in(write, origin));
            }
        }
        for (key, value) in values(request, "w") {
            let Register { writes, acknowledged } = self.registers.entry(key).or_default();
            let kind = |write: &Write<'_>| (write.origin.process, write.is_overwrite);
            let is_new = |write: &Write<'_>| acknowledged.iter().all(|known| kind(known) != kind(write));
            let new = writes.get(&value).copied().filter(is_new);
            acknowledged.extend(new);
        }
    }
}

/// The function, key and value of each step of a transaction.
fn steps(op: &Op) -> impl Iterator<Item = (&str, i64, Option<i64>)> {
    op.value.as_list().unwrap_or_default().iter().filter_map(|step| match step.as_list()? {
        [f, key, value] => Some((f.as_str()?, key.as_i64()?, value.as_i64())),
        _ => None,
    })
}

/// The key and value of each step with this function that has a value.
fn values(op: &Op, function: &str) -> impl Iterator<Item = (i64, i64)> {
    steps(op).filter_map(move |(f, key, value)| value.filter(|_| f == function).map(|value| (key, value)))
}
