//! Checks transactions with predicate reads (Elle's `closed-predicate`). All keys are known, and each key is changed at
//! most once. A predicate read therefore also reveals the state of each key that it does *not* return: that state must
//! fail the predicate. The resulting dependencies expose phantoms.
//!
//! An optional `init` operation gives the initial values as a map. The micro-operations of a `txn` are `[:insert k v]`,
//! `[:w k v]`, `[:delete k]`, `[:r k v]` and `[:rp predicate {k v, …}]`, where the predicate is `:true`, `[:= v]` or
//! `[:mod divisor remainder]`.

#[cfg(test)]
mod tests;
mod universe;

use rustc_hash::FxHashMap;

use super::transaction::micro_ops_of;
use super::{Anomalies, Options, TxnResult, strict};
use crate::checker::Anomaly;
use crate::checker::cycles::evidence::{Case, DataStep, Explainer, Field, named};
use crate::checker::cycles::graph::{Dependency, GraphBuilder};
use crate::checker::cycles::search::{Naming, WRITES_FIRST};
use crate::checker::verdict::{Finding, Unjudgeable, keep_first};
use crate::history::{History, Kind, Op, Value};
use universe::{Key, Predicate, Universe, Version, text};

/// The maximum number of warnings about reads of values that no transaction wrote.
const UNWRITTEN_TOLD: usize = 8;

/// Checks a history of transactions with predicate reads.
pub fn check(history: &History, options: &Options) -> TxnResult {
    let forbidden = options.forbidden();
    let (universe, mut obstacles) = Universe::of(history);
    let mut steps = Steps { history, of: FxHashMap::default(), unwritten: Vec::new() };
    let mut missed = Vec::new();
    universe.keys.iter().for_each(|key| steps.add_writes(key));
    let is_transaction = |op: &&Op| op.kind == Kind::Ok && op.f != "init";
    for op in history.completions().filter(is_transaction) {
        // `Universe::of` has already reported any transaction whose value is not a list.
        for (place, micro_op) in micro_ops_of(history, op).unwrap_or_default().iter().enumerate() {
            if let Err(obstacle) = steps.add_reads(&universe, (op, place, micro_op), &mut missed) {
                obstacles.push(obstacle);
            }
        }
    }
    let mut anomalies = Anomalies::default();
    anomalies.add_all(Anomaly::PredicateReadMiss, missed);
    anomalies.add_cycles(steps.graph(false), !steps.of.is_empty(), forbidden, &steps);
    anomalies.add_predicate_cycles(steps.graph(true), forbidden, &steps);
    let mut result = TxnResult::of(anomalies, options, history).beside(obstacles, history);
    result.warnings.extend(strict::predicate_warnings(options));
    keep_first(&mut steps.unwritten, UNWRITTEN_TOLD);
    result.warnings.extend(steps.unwritten);
    result
}

/// The dependencies between operations, each with the first evidence found for it.
struct Steps<'h> {
    history: &'h History,
    /// The evidence, keyed by (from, to, dependency type, whether it is a predicate anti-dependency).
    of: FxHashMap<(usize, usize, Dependency, bool), DataStep>,
    /// Warnings about reads of values that no transaction wrote. Elle accepts such reads.
    unwritten: Vec<Finding>,
}

/// One read of one key.
struct Read<'h> {
    op: usize,
    place: usize,
    /// For a predicate read, the micro-operation and its parsed predicate.
    predicate: Option<(&'h Value, &'h Predicate<'h>)>,
}

impl<'h> Steps<'h> {
    fn add(&mut self, from: usize, to: usize, by: (Dependency, bool), step: DataStep) {
        if from != to {
            self.of.entry((from, to, by.0, by.1)).or_insert(step);
        }
    }

    fn add_writes(&mut self, key: &Key) {
        for pair in key.versions.windows(2) {
            let [(before, Some(first)), (after, Some(second))] = *pair else { continue };
            let step = DataStep {
                key: key.name.clone(),
                value: before.to_value(),
                next_value: Some(after.to_value()),
                a_mop_index: Some(first.place),
                b_mop_index: Some(second.place),
                predicate_read: None,
            };
            self.add(first.op, second.op, (Dependency::Ww, false), step);
        }
    }

    /// Adds the dependencies of one micro-operation of a committed transaction, if the micro-operation is a read. If a
    /// predicate read omits a key although every version of that key matches the predicate, appends a case to `missed`.
    fn add_reads(
        &mut self,
        universe: &Universe<'h>,
        (op, place, micro_op): (&Op, usize, &'h Value),
        missed: &mut Vec<Case>,
    ) -> Result<(), Unjudgeable> {
        let malformed = || {
            let reason = format!("invalid predicate read: {}", micro_op.told());
            Unjudgeable::malformed(op, reason)
        };
        let parts = micro_op.as_list().unwrap_or_default();
        match (parts.first().and_then(Value::as_str), parts) {
            (Some("r"), [_, name, rest @ ..]) => {
                let value = rest.first().filter(|value| !value.is_null());
                let Some(key) = universe.get(name) else {
                    value.into_iter().for_each(|value| self.note_unwritten(op.index, name, value));
                    return Ok(());
                };
                let version = value.map_or_else(|| key.nothing(), Version::Value);
                self.add_read(key, version, &Read { op: op.index, place, predicate: None });
            }
            (Some("rp"), [_, predicate, found]) => {
                let predicate = Predicate::of(predicate).ok_or_else(malformed)?;
                let found = found.as_map().ok_or_else(malformed)?;
                for (name, value) in found.iter().filter(|(name, _)| universe.get(name).is_none()) {
                    self.note_unwritten(op.index, name, value);
                }
                let found: FxHashMap<String, &Value> =
                    found.iter().map(|(name, value)| (text(name), value)).collect();
                let read = Read { op: op.index, place, predicate: Some((micro_op, &predicate)) };
                for key in universe.keys.iter().filter(|key| !key.versions.is_empty()) {
                    let is_hidden = |(version, _): &&(Version<'h>, _)| !predicate.matches(*version);
                    let mut hidden = key.versions.iter().filter(is_hidden).map(|(version, _)| *version);
                    match (found.get(&text(key.name)), hidden.next(), hidden.next()) {
                        (Some(value), _, _) => self.add_read(key, Version::Value(value), &read),
                        (None, Some(only), None) => self.add_read(key, only, &read),
                        (None, None, _) => missed.push(miss(self.history, op, micro_op, key)),
                        (None, Some(_), Some(_)) => {}
                    }
                }
            }
            (Some("rp"), _) => return Err(malformed()),
            _ => {}
        }
        Ok(())
    }

    /// Adds the dependencies of a read that observed `version`. The read follows the writer of that version. An
    /// ordinary read precedes the writer of the next version. A predicate read precedes each later write that changes
    /// whether the key matches the predicate.
    fn add_read(&mut self, key: &Key, version: Version, read: &Read) {
        let step = |writer: universe::Writer, next: Option<Version>| {
            let (a_mop_index, b_mop_index) = match next {
                Some(_) => (read.place, writer.place),
                None => (writer.place, read.place),
            };
            DataStep {
                key: key.name.clone(),
                value: version.to_value(),
                next_value: next.map(Version::to_value),
                a_mop_index: Some(a_mop_index),
                b_mop_index: Some(b_mop_index),
                predicate_read: read.predicate.map(|(micro_op, _)| micro_op.clone()),
            }
        };
        let known = key.versions.iter().find(|(known, _)| *known == version);
        if let (None, false, Version::Value(value)) = (known, key.versions.is_empty(), version) {
            self.note_unwritten(read.op, key.name, value);
        }
        let writer = known.and_then(|(_, writer)| *writer);
        if let Some(writer) = writer {
            self.add(writer.op, read.op, (Dependency::Wr, false), step(writer, None));
        }
        for (place, (next, writer)) in key.after(version).iter().enumerate() {
            let (Some(writer), is_overwritten) = (
                *writer,
                match read.predicate {
                    Some((_, predicate)) => predicate.matches(version) != predicate.matches(*next),
                    None => place == 0,
                },
            ) else {
                continue;
            };
            if is_overwritten {
                let by = (Dependency::Rw, read.predicate.is_some());
                self.add(read.op, writer.op, by, step(writer, Some(*next)));
            }
        }
    }

    fn note_unwritten(&mut self, op: usize, key: &Value, value: &Value) {
        let (reader, value, key) = (named(self.history, op), value.told(), key.told());
        let text = format!(
            "{reader} read {value} from key {key}, which no transaction that may have committed wrote"
        );
        let finding = Finding::at(Anomaly::UnwrittenRead, &self.history.ops()[op], text);
        self.unwritten.push(finding.strictly());
    }

    /// Builds the dependency graph. Predicate anti-dependencies are included only if `has_predicates` is set.
    fn graph(&self, has_predicates: bool) -> GraphBuilder<'h> {
        let mut graph = GraphBuilder::new(self.history);
        for &(from, to, dependency, is_of_predicate) in self.of.keys() {
            if has_predicates || !is_of_predicate {
                graph.add(from, to, dependency);
            }
        }
        graph
    }
}

fn miss(history: &History, op: &Op, micro_op: &Value, key: &Key) -> Case {
    let versions = key.versions.iter().map(|(version, _)| version.to_value()).collect::<Value>();
    let text = format!(
        "{} read {} without key {}, whose only values were {}",
        named(history, op.index),
        micro_op.told(),
        key.name.told(),
        versions.told()
    );
    let fields = vec![
        ("op", Field::Op(op.index)),
        ("mop", Field::Value(micro_op.clone())),
        ("key", Field::Value(key.name.clone())),
        ("versions", Field::Value(versions)),
    ];
    Case { op: Some(op.index), fields, text }
}

impl Explainer for Steps<'_> {
    fn history(&self) -> &History {
        self.history
    }

    fn naming(&self) -> Naming {
        WRITES_FIRST
    }

    fn data_step(&self, from: usize, to: usize, dependency: Dependency) -> Option<DataStep> {
        let step = |is_of_predicate| self.of.get(&(from, to, dependency, is_of_predicate));
        step(false).or_else(|| step(true)).cloned()
    }

    fn because(&self, dependency: Dependency, step: &DataStep, a: &str, b: &str) -> String {
        let (key, value) = (step.key.told(), step.value.told());
        let next = step.next_value.clone().unwrap_or_default();
        match (dependency, &step.predicate_read) {
            (Dependency::Ww, _) => {
                format!("{a} set key {key} to {value}, and {b} changed it to {}", next.told())
            }
            (Dependency::Wr, None) => format!("{a} set key {key} to {value}, which {b} read"),
            (Dependency::Wr, Some(read)) => {
                format!("{a} set key {key} to {value}, which {b} must have observed to read {}", read.told())
            }
            (_, None) => format!("{a} read key {key} as {value}, and {b} changed it to {}", next.told()),
            (_, Some(read)) => {
                let next = next.told();
                format!(
                    "{a} must have observed key {key} as {value} to read {}, and {b} changed it to {next}",
                    read.told()
                )
            }
        }
    }
}
