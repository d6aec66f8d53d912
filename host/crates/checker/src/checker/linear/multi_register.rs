//! Linearizability of transactions over several registers: Knossos's `multi-register` model. A transaction is a list of
//! `[:read k v]` and `[:write k v]`, or `:r` and `:w`. Values may repeat, and a read of `null` is always legal.
//!
//! Two registers are in the same group if a transaction accesses both. The search in [`object`] checks each group
//! separately.

use std::collections::{BTreeMap, HashMap, HashSet};

use super::object::{self, Asked, Freshness, Model, Transition};
use super::{Budget, LinearResult};
use crate::checker::Anomaly;
use crate::checker::cycles::evidence::named;
use crate::checker::verdict::{Finding, Unjudgeable};
use crate::history::{History, Kind, Op, Value, is_transaction};
use crate::input::memory;

/// The number of model steps between checks of the memory limit. The check is needed because the search keeps every
/// state.
const STEPS_PER_MEMORY_CHECK: u64 = 1 << 14;

/// Checks a history. `initial` is either a map from keys to their initial values, or one initial value for all
/// registers.
pub(in crate::checker) fn check(history: &History, initial: &Value, budget: &Budget) -> LinearResult {
    let transactions = match transactions(history) {
        Ok(transactions) => transactions,
        Err(error) => return LinearResult::unjudged(&error, history),
    };
    let mut model =
        Registers { initial, groups: groups(&transactions), transactions: &transactions, steps: 0 };
    let mut result = object::check(history, &mut model, Freshness::Fresh, budget);
    if initial.is_null() && reads_unwritten_value(&transactions) {
        let hint = "a read returned a value that no transaction had written; if the registers do not start \
                    empty, pass --initial";
        result.violations.iter_mut().take(1).for_each(|finding| finding.details.push(hint.to_owned()));
    }
    result.warnings.extend(forgotten_write(history, &transactions));
    result
}

/// One read or write of a transaction.
struct Step<'h> {
    is_write: bool,
    key: &'h Value,
    value: &'h Value,
}

/// The steps of each transaction that may have taken effect, keyed by the transaction's invocation index.
type Transactions<'h> = BTreeMap<usize, Vec<Step<'h>>>;

fn steps(transaction: &Value) -> Option<Vec<Step<'_>>> {
    transaction.as_list()?.iter().map(step).collect()
}

fn step(step: &Value) -> Option<Step<'_>> {
    let (f, rest) = step.as_list()?.split_first()?;
    match (f.as_str()?, rest) {
        ("read" | "r", [key]) => Some(Step { is_write: false, key, value: &Value::Null }),
        ("read" | "r", [key, value]) => Some(Step { is_write: false, key, value }),
        ("write" | "w", [key, value]) => Some(Step { is_write: true, key, value }),
        _ => None,
    }
}

fn transactions(history: &History) -> Result<Transactions<'_>, Unjudgeable> {
    let mut transactions = Transactions::new();
    for invocation in history.invocations() {
        // Some clients invoke a read without its keys.
        let is_bare_read = invocation.value.as_str() == Some("read") || invocation.f == "read";
        let (op, value) = match history.completion_of(invocation.index) {
            Some(end) if end.kind == Kind::Fail => continue,
            Some(end) if end.kind == Kind::Ok => (end, history.result_of(end)),
            _ if is_bare_read && invocation.value.as_list().is_none() => continue,
            _ => (invocation, &invocation.value),
        };
        transactions.insert(invocation.index, steps(value).ok_or_else(|| malformed(op, value))?);
    }
    Ok(transactions)
}

fn malformed(op: &Op, value: &Value) -> Unjudgeable {
    let has_key = matches!(value.as_list(), Some([_, rest]) if is_transaction(rest));
    let advice = if has_key { "; add --independent to check each key separately" } else { "" };
    let form = "a list of [read, key, value] and [write, key, value]";
    Unjudgeable::malformed(op, format!("a transaction must be {form}, not {}{advice}", value.told()))
}

/// Groups the keys, so that keys accessed by the same transaction are in the same group. Returns a map from each key to
/// the first key of its group. The map is empty if there is only one group.
fn groups<'h>(transactions: &Transactions<'h>) -> HashMap<&'h Value, &'h Value> {
    let mut neighbours: HashMap<&Value, HashSet<&Value>> = HashMap::new();
    for pair in transactions.values().flat_map(|steps| steps.windows(2)) {
        neighbours.entry(pair[0].key).or_default().insert(pair[1].key);
        neighbours.entry(pair[1].key).or_default().insert(pair[0].key);
    }
    let mut groups = HashMap::new();
    for Step { key: first, .. } in transactions.values().flatten() {
        let mut pending = vec![*first];
        while let Some(key) = pending.pop() {
            groups.entry(key).or_insert(*first);
            pending.extend(neighbours.remove(key).into_iter().flatten());
        }
    }
    if groups.values().collect::<HashSet<_>>().len() > 1 { groups } else { HashMap::new() }
}

/// The sequential model of a group of registers. Its state is a JSON object that maps keys to values.
struct Registers<'a> {
    initial: &'a Value,
    transactions: &'a Transactions<'a>,
    groups: HashMap<&'a Value, &'a Value>,
    steps: u64,
}

/// Converts a key to a JSON object key, so that `:x` and `"x"` name the same register.
fn name(key: &Value) -> String {
    key.as_str().map_or_else(|| key.to_string(), str::to_owned)
}

/// Normalizes a value to its JSON form, which is the form that the state stores.
fn as_json(value: &Value) -> Result<Value, String> {
    match value {
        Value::Null | Value::Int(_) | Value::Str(_) => Ok(value.clone()),
        _ => Value::from_serializable(value),
    }
}

impl Registers<'_> {
    fn initial_value(&self, key: &str) -> Result<Value, String> {
        let Some(entries) = self.initial.as_map() else { return as_json(self.initial) };
        entries.iter().find(|(other, _)| name(other) == key).map_or(Ok(Value::Null), |(_, it)| as_json(it))
    }

    fn decode(state: &[u8]) -> Result<BTreeMap<String, Value>, String> {
        let state = Value::from_json(&String::from_utf8_lossy(state)).map_err(|error| error.to_string())?;
        Ok(state.as_map().unwrap_or_default().iter().map(|(key, value)| (name(key), value.clone())).collect())
    }
}

impl Model for Registers<'_> {
    fn part(&mut self, invocation: &Op) -> Result<Value, String> {
        let first = self.transactions.get(&invocation.index).and_then(|steps| steps.first());
        Ok(first.and_then(|step| self.groups.get(step.key)).map_or(Value::Null, |key| (*key).clone()))
    }

    fn initial(&mut self, part: &Value) -> Result<Vec<u8>, String> {
        let is_in_part = |key: &&Value| self.groups.get(key).is_none_or(|first| *first == part);
        let mut state = BTreeMap::new();
        if !self.initial.is_null() {
            for key in self.transactions.values().flatten().map(|step| step.key).filter(is_in_part) {
                state.insert(name(key), self.initial_value(&name(key))?);
            }
        }
        serde_json::to_vec(&state).map_err(|error| error.to_string())
    }

    /// Applies a transaction. If a read recorded a value that differs from the state, the returned outcome holds the
    /// state's value instead. The outcome then differs from the recorded result, so the search rejects this step.
    fn step(&mut self, state: &[u8], asked: &Asked) -> Result<Vec<Transition>, String> {
        self.steps += 1;
        if self.steps.is_multiple_of(STEPS_PER_MEMORY_CHECK) {
            memory::ensure_room(0).map_err(|error| error.to_string())?;
        }
        let result = asked.seen.as_ref().filter(|seen| !seen.is_null());
        let mut outcome = asked.seen.clone().unwrap_or_default();
        let mut registers = Registers::decode(state)?;
        let steps = steps(result.unwrap_or(&asked.argument)).unwrap_or_default();
        for (place, Step { is_write, key, value }) in steps.into_iter().enumerate() {
            let (key, value) = (name(key), as_json(value)?);
            let held = registers.get(&key).unwrap_or(&Value::Null);
            if is_write {
                registers.insert(key, value);
            } else if !value.is_null() && value != *held {
                let Some(mut steps) = result.and(outcome.as_list()).map(<[_]>::to_vec) else {
                    return Ok(Vec::new());
                };
                steps[place] =
                    steps[place].elements().into_iter().flatten().take(2).chain([held]).cloned().collect();
                outcome = Value::List(steps);
            }
        }
        let state = serde_json::to_vec(&registers).map_err(|error| error.to_string())?;
        Ok(vec![Transition { state, outcome }])
    }

    fn is_read(&self, _f: &str) -> bool {
        false
    }

    fn only_reads(&self, invocation: &Op) -> bool {
        self.transactions.get(&invocation.index).is_none_or(|steps| steps.iter().all(|step| !step.is_write))
    }
}

/// Whether a transaction read a value that was written neither by that transaction nor by one that began earlier.
fn reads_unwritten_value(transactions: &Transactions<'_>) -> bool {
    let mut written = HashSet::new();
    transactions.values().flatten().any(|Step { is_write, key, value }| {
        if *is_write {
            written.insert((*key, *value));
        }
        !value.is_null() && !written.contains(&(*key, *value))
    })
}

/// Returns a strict warning about the first read of `null` after an acknowledged write. The model itself accepts such
/// reads.
fn forgotten_write(history: &History, transactions: &Transactions<'_>) -> Option<Finding> {
    let deletions = transactions.values().flatten().filter(|step| step.is_write && step.value.is_null());
    let deleted: HashSet<&Value> = deletions.map(|step| step.key).collect();
    let mut acknowledged: HashMap<&Value, usize> = HashMap::new();
    for end in history.completions().filter(|op| op.kind == Kind::Ok) {
        let began = history.partner(end.index)?;
        for Step { is_write, key, value } in transactions.get(&began)? {
            if *is_write {
                acknowledged.entry(key).or_insert(end.index);
            } else if value.is_null()
                && !end.value.is_null()
                && !deleted.contains(key)
                && let Some(&write) = acknowledged.get(key).filter(|write| **write < began)
            {
                let (reader, writer) = (named(history, end.index), named(history, write));
                let text = format!(
                    "{reader} found no value for key {}, although {writer} had written one",
                    key.told()
                );
                let parts = [(write, "acknowledged"), (end.index, "found no value")];
                return Some(Finding::at(Anomaly::NotLinearizable, end, text).involving(parts).strictly());
            }
        }
    }
    None
}

#[cfg(test)]
mod tests;
