//! Infers the data that other tools omit from their operations: the `f` field, a process number, or the invocation. See
//! [`read_histories`](super::read_histories) for the rules.

use std::collections::{HashMap, VecDeque};

use rustc_hash::FxHashSet;

use super::Value;
use super::process_names::ProcessNames;
use super::{Kind, Op, Process};

/// The state for inferring missing `process` and `f` fields while a history is read.
#[derive(Default)]
pub(super) struct Unnamed {
    /// Whether the clients' operations have a `process` field. `None` until the first client operation.
    is_named: Option<bool>,
    next_process: i64,
    has_only_completions: bool,
    /// Invocations without a process that have no completion yet, oldest first.
    open: Vec<Invocation>,
    pub names: ProcessNames,
    /// Whether some completion matched several open invocations equally well, so that its pairing is a guess.
    pub is_guessed: bool,
}

struct Invocation {
    process: i64,
    f: Value,
    value: Value,
}

impl Unnamed {
    /// Fills in a record's missing `f` and `process` fields. `ops` holds the preceding records. Fails if a field cannot
    /// be inferred.
    pub fn name(&mut self, record: &mut Value, ops: &[Op]) -> Result<(), String> {
        let name = record.get("process").and_then(Value::as_str).filter(|name| *name != "nemesis");
        if let Some(number) = name.map(|name| self.names.number(name)) {
            set(record, "process", Value::Int(number as i64));
        }
        let field = |key: &str| record.get(key).filter(|value| !value.is_null());
        let (process, f) = (field("process"), field("f"));
        let Some(kind) = field("type") else { return Ok(()) };
        if process.is_some_and(|process| process.as_str() == Some("nemesis")) {
            return Ok(());
        }
        if *self.is_named.get_or_insert(process.is_some()) != process.is_some() {
            return Err("`process` must be in every operation or in none".to_owned());
        }
        if process.is_some() && f.is_some() {
            return Ok(());
        }
        let value = field("value").cloned().unwrap_or_default();
        let f = f.cloned().or_else(|| is_transaction(&value).then(|| "txn".into()));
        let is_invocation = kind.as_str() == Some("invoke");
        let nameless = || "`f` must name the operation".to_owned();
        let (process, f) = match (process, is_invocation) {
            (Some(process), true) => (process.clone(), f.ok_or_else(nameless)?),
            (Some(process), false) => {
                let number = process.as_i64().and_then(|number| u64::try_from(number).ok());
                let mut before = ops.iter().rev();
                let invoked = before.find(|op| Some(op.process) == number.map(Process::Client));
                (process.clone(), f.or_else(|| invoked.map(|op| (*op.f).into())).ok_or_else(nameless)?)
            }
            (None, true) if self.has_only_completions => {
                return Err(
                    "an invocation follows completions without invocations: a history whose start is \
                     missing needs `process`"
                        .to_owned(),
                );
            }
            (None, true) => {
                let (process, f) = (self.next_process, f.ok_or_else(nameless)?);
                self.next_process += 1;
                self.open.push(Invocation { process, f: f.clone(), value });
                (Value::Int(process), f)
            }
            // The history appears to have only completions, so give each operation its own process.
            (None, false)
                if f.as_ref().and_then(Value::as_str) == Some("txn")
                    && (self.next_process == 0 || self.has_only_completions) =>
            {
                self.has_only_completions = true;
                let process = self.next_process;
                self.next_process += 1;
                (Value::Int(process), f.ok_or_else(nameless)?)
            }
            (None, false) => {
                let place = self.answered(f.as_ref(), &value);
                let (place, is_certain) = place.ok_or("this completion matches no open invocation")?;
                self.is_guessed |= !is_certain;
                let invocation = self.open.remove(place);
                (Value::Int(invocation.process), f.unwrap_or(invocation.f))
            }
        };
        set(record, "process", process);
        set(record, "f", f);
        Ok(())
    }

    /// Finds the open invocation that best matches a completion. Returns its index in `open`, and whether the match is
    /// unique.
    fn answered(&self, f: Option<&Value>, value: &Value) -> Option<(usize, bool)> {
        let is_same_f = |invocation: &Invocation| f.is_none_or(|f| f.as_str() == invocation.f.as_str());
        let fits: [&dyn Fn(&Invocation) -> bool; 3] = [
            &|invocation| is_answer(&invocation.value, value),
            &|invocation| has_same_key(&invocation.value, value),
            &|_| true,
        ];
        fits.iter().find_map(|fits| {
            let of_open = self.open.iter().enumerate();
            let mut fitting = of_open.filter(|(_, invocation)| is_same_f(invocation) && fits(invocation));
            let (place, _) = fitting.next()?;
            Some((place, fitting.next().is_none()))
        })
    }
}

/// Adds invocations to a history that has only transaction completions, as Elle's examples do. The real start times are
/// unknown. To avoid inventing an order, each transaction starts as early as possible: when its process completed the
/// previous transaction, or at the beginning of the history.
pub(super) fn invoked(ops: Vec<Op>) -> Vec<Op> {
    let is_of_client = |op: &&Op| op.process != Process::Nemesis;
    let mut of_clients = ops.iter().filter(is_of_client).peekable();
    if of_clients.peek().is_none() || of_clients.any(|op| op.kind == Kind::Invoke || &*op.f != "txn") {
        return ops;
    }
    let mut processes = Vec::new();
    let mut next: HashMap<Process, VecDeque<Op>> = HashMap::new();
    for op in ops.iter().filter(is_of_client) {
        let invocation = Op { kind: Kind::Invoke, error: None, exception: None, time_ns: 0, ..op.clone() };
        let of_process = next.entry(op.process).or_insert_with(|| {
            processes.push(op.process);
            VecDeque::new()
        });
        of_process.push_back(invocation);
    }
    let mut invoked: Vec<Op> = Vec::with_capacity(2 * ops.len());
    invoked.extend(processes.iter().filter_map(|process| next.get_mut(process)?.pop_front()));
    for op in ops {
        let (process, time_ns) = (op.process, op.time_ns);
        invoked.push(op);
        let following = next.get_mut(&process).and_then(VecDeque::pop_front);
        invoked.extend(following.map(|following| Op { time_ns, ..following }));
    }
    invoked
}

/// Inserts the invocations that were lost when the start of a history was cut off, and returns how many were inserted.
/// If a process's first record is a completion, its invocation is inserted at the start of the history. The real order
/// of these invocations is unknown.
pub(super) fn begun_before(ops: &mut Vec<Op>) -> usize {
    let is_of_client = |op: &&Op| op.process != Process::Nemesis;
    if !ops.iter().filter(is_of_client).any(|op| op.kind == Kind::Invoke) {
        return 0;
    }
    let began_ns = ops[0].time_ns;
    let mut seen = FxHashSet::default();
    let firsts = ops.iter().filter(is_of_client).filter(|op| seen.insert(op.process));
    let invocation =
        |op: &Op| Op { kind: Kind::Invoke, error: None, exception: None, time_ns: began_ns, ..op.clone() };
    let cut_off: Vec<Op> = firsts.filter(|op| op.kind != Kind::Invoke).map(invocation).collect();
    let count = cut_off.len();
    ops.splice(0..0, cut_off);
    count
}

/// Sets a field of a map, adding the field if it is missing.
fn set(record: &mut Value, key: &str, value: Value) {
    let Value::Map(entries) = record else { return };
    match entries.iter_mut().find(|(name, _)| name.as_str() == Some(key)) {
        Some((_, old)) => *old = value,
        None => {
            *entries = std::mem::take(entries).into_iter().chain([(key.into(), value)]).collect();
        }
    }
}

/// Whether a value is a list of micro-operations. Each must be `[function, key, value]`, or `["r", key]` for a read.
pub fn is_transaction(value: &Value) -> bool {
    let is_micro_op = |step: &Value| {
        let step = step.as_list().unwrap_or_default();
        matches!(
            (step.first().and_then(Value::as_str), step.len()),
            (Some("r"), 2 | 3) | (Some("w" | "append" | "read" | "write"), 3)
        )
    };
    value.as_list().is_some_and(|steps| steps.iter().all(is_micro_op))
}

/// Whether a completion's value equals an invocation's value, ignoring the results of read micro-operations.
fn is_answer(asked: &Value, done: &Value) -> bool {
    match (asked, done) {
        (Value::List(asked), Value::List(done)) if asked.len() == done.len() => {
            asked.iter().zip(done).all(|(asked, done)| match (asked.as_list(), done.as_list()) {
                (Some([f, key, ..]), Some([other_f, other_key, ..]))
                    if matches!(f.as_str(), Some("r" | "read")) =>
                {
                    f == other_f && key == other_key
                }
                _ => asked == done,
            })
        }
        _ => asked == done,
    }
}

fn has_same_key(asked: &Value, done: &Value) -> bool {
    let key = |value: &Value| value.as_list().and_then(<[_]>::first).cloned();
    key(asked).is_some() && key(asked) == key(done)
}
