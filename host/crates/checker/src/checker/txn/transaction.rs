//! A compact representation of a history's transactions. All micro-operations are in one flat array, and keys and
//! versions are numbered. A *version* is a key together with a value that was written to it or read from it. The list
//! and register checkers index their tables by version number, and use the original values only in messages.

use std::ops::Range;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::checker::Anomaly;
use crate::checker::places::Places;
use crate::checker::verdict::{Finding, Unjudgeable, at_time};
use crate::history::{Elements, History, Kind, Op, Value};

/// The number that identifies a key.
pub(super) type Key = u32;
/// The number that identifies a version: a key together with one of its values.
pub(super) type Version = u32;

/// The data type of a workload's keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shape {
    /// Writes are `["append", key, element]`, and reads return lists of elements.
    List,
    /// Writes are `["w", key, value]`, and reads return single values.
    Register,
}

impl Shape {
    fn write_name(self) -> &'static str {
        match self {
            Shape::List => "append",
            Shape::Register => "w",
        }
    }
}

/// The outcome of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    /// The transaction committed.
    Ok,
    /// The transaction definitely did not commit.
    Fail,
    /// The transaction completed with an unknown outcome.
    Info,
    /// The transaction has no completion.
    Pending,
}

impl Outcome {
    /// Whether the transaction completed and its writes may have taken effect.
    pub(super) fn is_possible(self) -> bool {
        matches!(self, Outcome::Ok | Outcome::Info)
    }
}

/// The result of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Seen {
    /// The read returned `null`, which is the initial state. If the transaction did not commit, `null` carries no
    /// information.
    Nothing,
    /// The elements of a list or the single value of a register, as a range that [`Transactions::elements`] resolves.
    Versions { start: u32, len: u32 },
}

/// The action of a micro-operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// Writes or appends this version.
    Write(Version),
    /// Reads the key, with this result.
    Read(Seen),
}

/// One step of a transaction.
#[derive(Clone, Copy, Debug)]
pub(super) struct MicroOp {
    pub(super) key: Key,
    pub(super) action: Action,
}

/// One transaction.
#[derive(Clone, Debug)]
pub(super) struct Transaction {
    /// The index of the transaction's completion, or of its invocation if it has no completion.
    pub(super) op: usize,
    pub(super) outcome: Outcome,
    micro_ops: Range<u32>,
}

/// All transactions of a history's clients, in the order of their completions.
pub(super) struct Transactions<'h> {
    pub(super) history: &'h History,
    pub(super) shape: Shape,
    all: Vec<Transaction>,
    micro_ops: Vec<MicroOp>,
    elements: Vec<Version>,
    keys: Vec<&'h Value>,
    versions: Vec<(Key, &'h Value)>,
    key_of: FxHashMap<&'h Value, Key>,
    /// For each key, a table from its values to their version numbers. Only a few keys are in use at a time, so the
    /// active tables stay in the CPU cache even for a long history.
    versions_of: Vec<FxHashMap<&'h Value, Version>>,
}

impl<'h> Transactions<'h> {
    /// Parses every client operation. Operations that are not transactions of this shape are skipped, and returned as
    /// errors.
    pub(super) fn read(history: &'h History, shape: Shape) -> (Transactions<'h>, Vec<Unjudgeable>) {
        let mut malformed = Vec::new();
        let mut transactions = Transactions {
            history,
            shape,
            all: Vec::new(),
            micro_ops: Vec::new(),
            elements: Vec::new(),
            keys: Vec::new(),
            versions: Vec::new(),
            key_of: FxHashMap::default(),
            versions_of: Vec::new(),
        };
        for op in history.client_ops() {
            let outcome = match op.kind {
                Kind::Ok => Outcome::Ok,
                Kind::Fail => Outcome::Fail,
                Kind::Info => Outcome::Info,
                Kind::Invoke if history.completion_of(op.index).is_none() => Outcome::Pending,
                Kind::Invoke => continue,
            };
            let (before, start) = (transactions.micro_ops.len(), transactions.elements.len());
            if let Err(reason) = transactions.add(op, outcome) {
                transactions.micro_ops.truncate(before);
                transactions.elements.truncate(start);
                malformed.push(reason);
            }
        }
        (transactions, malformed)
    }

    /// Removes all micro-operations on these keys. Anomalies found on the remaining keys are still valid.
    pub(super) fn leave_out(&mut self, keys: &FxHashSet<Key>) {
        let mut kept = Vec::with_capacity(self.micro_ops.len());
        for transaction in &mut self.all {
            let start = kept.len() as u32;
            let steps = transaction.micro_ops.start as usize..transaction.micro_ops.end as usize;
            kept.extend(self.micro_ops[steps].iter().filter(|step| !keys.contains(&step.key)));
            transaction.micro_ops = start..kept.len() as u32;
        }
        self.micro_ops = kept;
    }

    fn add(&mut self, op: &'h Op, outcome: Outcome) -> Result<(), Unjudgeable> {
        let start = self.micro_ops.len() as u32;
        for micro_op in micro_ops_of(self.history, op)? {
            let (name, key, value) = parts(op, micro_op)?;
            let key = self.key(key);
            let action = if name == self.shape.write_name() {
                Action::Write(self.version(key, value))
            } else if name == "r" {
                Action::Read(self.seen(key, value).map_err(|reason| Unjudgeable::malformed(op, reason))?)
            } else {
                let reason =
                    format!("a micro-operation must be \"r\" or {:?}, not {name:?}", self.shape.write_name());
                return Err(Unjudgeable::malformed(op, reason));
            };
            self.micro_ops.push(MicroOp { key, action });
        }
        self.all.push(Transaction { op: op.index, outcome, micro_ops: start..self.micro_ops.len() as u32 });
        Ok(())
    }

    fn seen(&mut self, key: Key, value: &'h Value) -> Result<Seen, String> {
        let elements = match (self.shape, value) {
            (_, Value::Null) => return Ok(Seen::Nothing),
            (Shape::Register, value) => Elements::of(std::slice::from_ref(value)),
            (Shape::List, value) => value
                .elements()
                .ok_or_else(|| format!("a read must return a list or null, not {}", value.told()))?,
        };
        let (start, len) = (self.elements.len() as u32, elements.len() as u32);
        for element in elements {
            let version = self.version(key, element);
            self.elements.push(version);
        }
        Ok(Seen::Versions { start, len })
    }

    fn key(&mut self, value: &'h Value) -> Key {
        *self.key_of.entry(value).or_insert_with(|| {
            self.keys.push(value);
            self.versions_of.push(FxHashMap::default());
            self.keys.len() as Key - 1
        })
    }

    fn version(&mut self, key: Key, value: &'h Value) -> Version {
        *self.versions_of[key as usize].entry(value).or_insert_with(|| {
            self.versions.push((key, value));
            self.versions.len() as Version - 1
        })
    }

    /// All transactions with their numbers.
    pub(super) fn iter(&self) -> impl Iterator<Item = (usize, &Transaction)> {
        self.all.iter().enumerate()
    }

    /// The committed transactions with their numbers.
    pub(super) fn committed(&self) -> impl Iterator<Item = (usize, &Transaction)> {
        self.iter().filter(|(_, transaction)| transaction.outcome == Outcome::Ok)
    }

    /// Looks up a transaction by its number.
    pub(super) fn get(&self, number: usize) -> &Transaction {
        &self.all[number]
    }

    /// The number of the transaction whose completion has the index `op`.
    pub(super) fn number_of(&self, op: usize) -> Option<usize> {
        self.all.binary_search_by_key(&op, |transaction| transaction.op).ok()
    }

    /// The steps of a transaction, in order.
    pub(super) fn micro_ops(&self, transaction: &Transaction) -> &[MicroOp] {
        &self.micro_ops[transaction.micro_ops.start as usize..transaction.micro_ops.end as usize]
    }

    /// The versions that a read returned: a list's elements in order, or a register's single value. Empty for the
    /// initial state.
    pub(super) fn elements(&self, seen: Seen) -> &[Version] {
        match seen {
            Seen::Versions { start, len } => &self.elements[start as usize..(start + len) as usize],
            Seen::Nothing => &[],
        }
    }

    /// The number of distinct keys.
    pub(super) fn key_count(&self) -> usize {
        self.keys.len()
    }

    /// The number of distinct versions.
    pub(super) fn version_count(&self) -> usize {
        self.versions.len()
    }

    /// The original value of a key, as recorded in the history.
    pub(super) fn key_value(&self, key: Key) -> &'h Value {
        self.keys[key as usize]
    }

    /// The key of a version.
    pub(super) fn key_of_version(&self, version: Version) -> Key {
        self.versions[version as usize].0
    }

    /// The original value or list element of a version, as recorded in the history.
    pub(super) fn value(&self, version: Version) -> &'h Value {
        self.versions[version as usize].1
    }

    /// The result of a read, in the form that the client recorded.
    pub(super) fn seen_value(&self, seen: Seen) -> Value {
        match (self.shape, self.elements(seen)) {
            _ if seen == Seen::Nothing => Value::Null,
            (Shape::Register, [version]) => self.value(*version).clone(),
            (_, elements) => self.list(elements),
        }
    }

    /// Converts versions to a list of their original values.
    pub(super) fn list(&self, elements: &[Version]) -> Value {
        elements.iter().map(|version| self.value(*version).clone()).collect()
    }

    /// A micro-operation in the form that the client recorded.
    pub(super) fn micro_op_value(&self, micro_op: MicroOp) -> Value {
        let (name, value) = match micro_op.action {
            Action::Write(version) => (self.shape.write_name(), self.value(version).clone()),
            Action::Read(seen) => ("r", self.seen_value(seen)),
        };
        Value::List(vec![name.into(), self.key_value(micro_op.key).clone(), value])
    }

    /// Collects the versions that invocations tried to write. Also returns, for each key, the first invocation that
    /// tried to write a value for a second time. A read of that value cannot be attributed to one write.
    pub(super) fn attempts(&mut self) -> (Attempts, Vec<(Key, Unjudgeable)>) {
        let mut attempts = Places::none(self.versions.len());
        let mut repeated: Vec<(Key, Unjudgeable)> = Vec::new();
        let mut repeated_keys = FxHashSet::default();
        for op in self.history.invocations() {
            // Skip malformed values here, because `read` reports them for the completion.
            for micro_op in micro_ops_of(self.history, op).unwrap_or_default() {
                let Ok((name, shown, element)) = parts(op, micro_op) else { continue };
                if name != self.shape.write_name() {
                    continue;
                }
                let key = self.key(shown);
                if let Some(earlier) = attempts.set(self.version(key, element) as usize, op.index)
                    && repeated_keys.insert(key)
                {
                    let (element, shown) = (element.told(), shown.told());
                    let reason = format!("appends {element} to key {shown}, as operation {earlier} does");
                    repeated.push((key, Unjudgeable { kind: Anomaly::AmbiguousWrite, op: op.index, reason }));
                }
            }
        }
        (Attempts(attempts), repeated)
    }

    /// Warns about committed transactions whose result does not match the requested micro-operations. One finding
    /// describes the first such transaction. Elle and Jepsen use the result without comparing it with the request.
    pub(super) fn altered(&self) -> Vec<Finding> {
        let mut altered = self.committed().filter_map(|(_, transaction)| {
            let done = &self.history.ops()[transaction.op];
            let asked = self.history.invocation_of(done.index)?;
            let [asked, shown] = [asked, done].map(|op| op.value.as_list().unwrap_or_default());
            let is_same = |(asked, shown): (&Value, &Value)| {
                let [asked, shown] = [asked, shown].map(|step| step.as_list().unwrap_or_default());
                let is_read = asked.first().and_then(Value::as_str) == Some("r");
                asked.get(..2) == shown.get(..2) && (is_read || asked.get(2) == shown.get(2))
            };
            let place = asked.iter().zip(shown).position(|steps| !is_same(steps));
            let what = match place {
                Some(place) => format!("it has {} in place of {}", shown[place].told(), asked[place].told()),
                // Some tools record an invocation without its micro-operations, so accept an empty request.
                None if asked.is_empty() || asked.len() == shown.len() => return None,
                None => {
                    let plural = if shown.len() == 1 { "" } else { "s" };
                    format!("it has {} step{plural} instead of {}", shown.len(), asked.len())
                }
            };
            Some((done, what))
        });
        let Some((first, what)) = altered.next() else { return Vec::new() };
        let who = self.history.speaker(first.process);
        let time = at_time(self.history, first.time_ns);
        let text = match 1 + altered.count() {
            1 => {
                format!("the reply to the transaction of {who}{time} does not match the request: {what}")
            }
            count => format!(
                "{count} transaction replies do not match their requests, first the reply to {who}{time}: {what}"
            ),
        };
        vec![Finding::at(Anomaly::MalformedOperation, first, text).strictly()]
    }
}

/// For each version, the index of the last invocation that tried to write it.
pub(super) struct Attempts(Places);

impl Attempts {
    /// Whether any invocation tried to write this version.
    pub(super) fn contain(&self, version: Version) -> bool {
        self.0.get(version as usize).is_some()
    }
}

/// The recorded micro-operations of an operation. If a `fail` or `info` completion has no value, the invocation's value
/// is used.
pub(super) fn micro_ops_of<'h>(history: &'h History, op: &'h Op) -> Result<&'h [Value], Unjudgeable> {
    let value = if op.kind == Kind::Ok { &op.value } else { history.result_of(op) };
    let reason = || format!("a transaction must be a list of micro-operations, not {}", value.told());
    value.as_list().ok_or_else(|| Unjudgeable::malformed(op, reason()))
}

fn parts<'h>(op: &Op, micro_op: &'h Value) -> Result<(&'h str, &'h Value, &'h Value), Unjudgeable> {
    // Some tools omit the value of a read in an invocation.
    static NOTHING: Value = Value::Null;
    let (name, key, value) = match micro_op.as_list() {
        Some([name, key, value]) => (name.as_str(), key, value),
        Some([name, key]) => (name.as_str().filter(|name| *name == "r"), key, &NOTHING),
        _ => (None, micro_op, micro_op),
    };
    if let Some(name) = name {
        return Ok((name, key, value));
    }
    let reason = format!("a micro-operation must be [function, key, value], not {}", micro_op.told());
    Err(Unjudgeable::malformed(op, reason))
}
