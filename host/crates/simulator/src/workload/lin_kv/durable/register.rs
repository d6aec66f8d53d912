//! Groups a history's operations by key, and checks each key's final reads.

use std::collections::BTreeMap;

use glomers_checker::checker::Valid;
use glomers_checker::checker::linear::{self, Budget};
use glomers_checker::history::{History, Kind, Op, Process, Value};
use glomers_protocol::ErrorCode;
use rustc_hash::FxHashMap;

/// A `write` or a `cas`.
pub(super) struct Write<'h> {
    pub invocation: &'h Op,
    pub completion: Option<&'h Op>,
    /// The value that the operation stores.
    pub value: &'h Value,
}

/// A read that has a result.
#[derive(Clone, Copy)]
pub(super) struct Read<'h> {
    pub invocation: &'h Op,
    pub completion: &'h Op,
    /// Null if the key did not exist.
    pub value: &'h Value,
}

/// The outcome of checking a key's final reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ending {
    /// The final reads are correct, or there is nothing to check, or another violation makes the check
    /// meaningless.
    Settled,
    /// A write was acknowledged, and there is no final read.
    Unread,
    /// No node returns a value with which a linearization of the writes can end.
    Lost,
    /// The nodes return different values, and no write is known to be lost.
    Diverged,
    /// The linearizability search exhausted its budget.
    Undecided,
}

/// The operations on one key, in the order of their invocations.
pub(super) struct Register<'h> {
    pub key: &'h Value,
    /// The writes that took effect, or may have.
    writes: Vec<Write<'h>>,
    pub failed: Vec<Write<'h>>,
    reads: Vec<Read<'h>>,
    /// Each node's last final read. If that has no result, the node's earlier ones do not count, because they
    /// may be stale.
    last_reads: BTreeMap<String, Option<Read<'h>>>,
}

impl<'h> Register<'h> {
    /// Returns the registers in order of appearance, and the first malformed operation. A key with a
    /// malformed operation is omitted.
    pub fn all(history: &'h History) -> (Vec<Register<'h>>, Option<&'h Op>) {
        let mut registers: Vec<Option<Register<'h>>> = Vec::new();
        let mut places: FxHashMap<&Value, usize> = FxHashMap::default();
        let mut malformed = None;
        for invocation in history.invocations() {
            let Some([key, argument]) = invocation.value.as_list() else {
                malformed.get_or_insert(invocation);
                continue;
            };
            let place = *places.entry(key).or_insert_with(|| {
                registers.push(Some(Register::new(key)));
                registers.len() - 1
            });
            let register = &mut registers[place];
            if register.as_mut().and_then(|register| register.add(history, invocation, argument)).is_none() {
                *register = None;
                malformed.get_or_insert(invocation);
            }
        }
        (registers.into_iter().flatten().collect(), malformed)
    }

    fn new(key: &'h Value) -> Register<'h> {
        let (writes, failed, reads, last_reads) = Default::default();
        Register { key, writes, failed, reads, last_reads }
    }

    /// Adds an operation, or returns `None` if it cannot be interpreted.
    fn add(&mut self, history: &'h History, invocation: &'h Op, argument: &'h Value) -> Option<()> {
        let completion = history.completion_of(invocation.index);
        let value = match (&*invocation.f, argument.as_list()) {
            ("read", _) => return self.add_read(history, invocation, completion),
            ("write", _) => argument,
            ("cas", Some([_, to])) => to,
            _ => return None,
        };
        let has_failed = completion.is_some_and(|op| op.kind == Kind::Fail);
        let writes = if has_failed { &mut self.failed } else { &mut self.writes };
        writes.push(Write { invocation, completion, value });
        // A read cannot tell null from a missing key.
        (!value.is_null()).then_some(())
    }

    fn add_read(&mut self, history: &History, invocation: &'h Op, completion: Option<&'h Op>) -> Option<()> {
        static NO_VALUE: Value = Value::Null;
        let value = match completion {
            Some(op) if op.kind == Kind::Ok => Some(op.value.as_list()?.get(1)?),
            Some(op) if finds_no_key(op) => Some(&NO_VALUE),
            _ => None,
        };
        let read = completion.zip(value).map(|(completion, value)| Read { invocation, completion, value });
        self.reads.extend(read);
        if invocation.is_final {
            self.last_reads.insert(history.speaker(invocation.process), read);
        }
        Some(())
    }

    /// The acknowledged writes, each with its completion.
    pub fn acknowledged(&self) -> impl Iterator<Item = (&Write<'h>, &'h Op)> {
        self.writes
            .iter()
            .filter_map(|write| Some((write, write.completion.filter(|op| op.kind == Kind::Ok)?)))
    }

    /// Whether a write was acknowledged during the load. Final-phase writes do not count, because they only
    /// prompt replicas to catch up.
    pub fn needs_final_read(&self) -> bool {
        self.acknowledged().any(|(write, _)| !write.invocation.is_final)
    }

    /// The reads of a value that no write could have stored by the time they completed.
    pub fn unwritten_reads(&self) -> impl Iterator<Item = &Read<'h>> {
        // Iterate in reverse, so that the map keeps the earliest write of each value.
        let written: FxHashMap<&Value, usize> =
            self.writes.iter().rev().map(|write| (write.value, write.invocation.index)).collect();
        self.reads.iter().filter(move |read| {
            !read.value.is_null()
                && written.get(read.value).is_none_or(|index| *index > read.completion.index)
        })
    }

    /// The nodes' last final reads, if they began after the last acknowledgement.
    pub fn final_reads(&self) -> Vec<Read<'h>> {
        let last = self.acknowledged().map(|(_, completion)| completion.index).max();
        self.last_reads
            .values()
            .flatten()
            .filter(|read| Some(read.invocation.index) > last)
            .copied()
            .collect()
    }

    /// The latest acknowledged write whose value no final read returns.
    pub fn lost_write(&self) -> Option<(&Write<'h>, &'h Op)> {
        let reads = self.final_reads();
        self.acknowledged().filter(|(write, _)| reads.iter().all(|read| read.value != write.value)).last()
    }

    /// Checks that the final reads agree on a possible last value. `is_ordered` says whether the writes are
    /// linearizable.
    pub fn ending(&self, is_ordered: bool) -> Ending {
        let mut values: Vec<&Value> = self.final_reads().iter().map(|read| read.value).collect();
        values.sort();
        values.dedup();
        if !self.needs_final_read() {
            return Ending::Settled;
        }
        let is_unwritten = || self.unwritten_reads().any(|read| values.contains(&read.value));
        match values[..] {
            [] => return Ending::Unread,
            [Value::Null] => return Ending::Lost,
            _ if !is_ordered || is_unwritten() => return Ending::Settled,
            _ => {}
        }
        match values.iter().map(|value| self.can_leave(value)).min() {
            Some(Valid::True) if values.len() == 1 => Ending::Settled,
            Some(Valid::False) if self.lost_write().is_some() => Ending::Lost,
            _ if values.len() > 1 => Ending::Diverged,
            _ => Ending::Undecided,
        }
    }

    /// Whether some linearization of the writes ends with `value`. It assumes that at least one write was
    /// acknowledged.
    fn can_leave(&self, value: &Value) -> Valid {
        if value.is_null() {
            return Valid::False;
        }
        let records = self.writes.iter().flat_map(|write| [Some(write.invocation), write.completion]);
        let mut ops: Vec<Op> = records.flatten().cloned().collect();
        ops.sort_by_key(|op| op.index);
        let read = Op {
            process: Process::Client(u64::MAX),
            f: "read".into(),
            value: Value::List(vec![self.key.clone(), value.clone()]),
            ..ops[0].clone()
        };
        ops.extend([read.clone(), Op { kind: Kind::Ok, ..read }]);
        History::new(ops).map_or(Valid::Unknown, |history| linear::check(&history, &Budget::default()).valid)
    }
}

fn finds_no_key(read: &Op) -> bool {
    let name = read.error.as_deref().map(|error| error.as_list().and_then(<[_]>::first).unwrap_or(error));
    let name = name.and_then(Value::as_str).map(|name| name.trim_start_matches(':'));
    name == Some(ErrorCode::KEY_DOES_NOT_EXIST.name())
}
