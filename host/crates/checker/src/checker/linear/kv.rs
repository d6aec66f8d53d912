//! Checks the linearizability of a key-value store with `get`, `put` and `append` on strings. This is the model used in
//! Porcupine's tests and in MIT's course 6.5840. Every key starts as the empty string, and a `get` that returns `null`
//! counts as returning the empty string.
//!
//! A key without appends is checked as a register. A key with appends uses the same search, but its states are the
//! prefixes of the strings that were read.

use std::collections::HashMap;
use std::sync::Arc;

use super::calls::{Call, CallId, Calls, Effect, INITIAL, Object, ValueId, key_and_rest, whole};
use super::conflict::{FAILING, Roles};
use super::prefixes::{Prefixes, UNOBSERVED};
use super::report::{NO_ORDER, failing_operation};
use super::search::{self, Outcome};
use super::{Budget, Failure, LinearResult, Verdict};
use crate::checker::Anomaly;
use crate::checker::verdict::Unjudgeable;
use crate::history::{History, Kind, Op, Value};

/// Checks a history of `get [k, v]`, `put [k, v]` and `append [k, v]`. A history of a single key may use plain values
/// instead. A failed operation has no effect. An operation with an unknown outcome may take effect at any time after
/// its invocation.
pub fn check(history: &History, budget: &Budget) -> LinearResult {
    let keys = match by_key(history) {
        Ok(keys) => keys,
        Err(error) => return LinearResult::unjudged(&error, history),
    };
    let mut conflicts = HashMap::new();
    let results = keys.into_iter().map(|(key, accesses)| {
        let (verdict, conflict) = check_key(history, key, &accesses, budget);
        conflicts.extend(conflict);
        (key.clone(), verdict)
    });
    LinearResult::of(results.collect(), None, history).with_conflicts(conflicts)
}

/// An operation on one key that took effect, or may have taken effect.
struct Access<'h> {
    invocation: &'h Op,
    /// The operation's `ok` completion. `None` if the outcome is unknown.
    completion: Option<&'h Op>,
    /// The value that the operation wrote, appended or read.
    value: &'h Value,
}

impl Access<'_> {
    fn is(&self, f: &str) -> bool {
        self.invocation.f == f
    }

    fn call(&self, effect: Effect) -> Call {
        Call { effect, invoked: self.invocation.index, returned: self.completion.map(|op| op.index), slot: 0 }
    }

    fn text(&self) -> Result<Arc<str>, Unjudgeable> {
        match self.value {
            Value::Str(text) => Ok(text.clone()),
            Value::Null if !self.is("append") => Ok("".into()),
            other => {
                let reason = format!("a key with appends must hold strings, not {}", other.told());
                Err(Unjudgeable::malformed(self.completion.unwrap_or(self.invocation), reason))
            }
        }
    }
}

/// Groups the operations by key, in order of the keys' first appearance.
fn by_key(history: &History) -> Result<Vec<(&Value, Vec<Access<'_>>)>, Unjudgeable> {
    let has_keys = history.invocations().any(|op| op.f == "get" && op.value.as_list().is_some())
        || history.invocations().all(|op| op.value.as_list().is_some());
    let parts = if has_keys { key_and_rest } else { whole };
    let mut keys: Vec<(&Value, Vec<Access<'_>>)> = Vec::new();
    let mut place_of: HashMap<&Value, usize> = HashMap::new();
    for invocation in history.invocations() {
        let completion = history.completion_of(invocation.index).filter(|op| op.kind != Kind::Info);
        let is_get = invocation.f == "get";
        if completion.map_or(is_get, |op| op.kind == Kind::Fail) {
            continue;
        }
        let (key, mut value) = parts(invocation)?;
        if let Some(result) = completion.filter(|op| is_get && !op.value.is_null()) {
            value = parts(result)?.1;
        }
        let place = *place_of.entry(key).or_insert_with(|| {
            keys.push((key, Vec::new()));
            keys.len() - 1
        });
        keys[place].1.push(Access { invocation, completion, value });
    }
    Ok(keys)
}

/// Checks one key. On a violation, also returns the index of the failing operation and the conflicting operations, if
/// they are known.
fn check_key(
    history: &History,
    key: &Value,
    accesses: &[Access<'_>],
    budget: &Budget,
) -> (Verdict, Option<(usize, Roles)>) {
    if let Some(other) = accesses.iter().find(|access| !["get", "put", "append"].iter().any(|f| access.is(f)))
    {
        let reason = format!("a key-value store has no operation {}", other.invocation.f);
        return (Verdict::malformed(&Unjudgeable::malformed(other.invocation, reason)), None);
    }
    if !accesses.iter().any(|access| access.is("append")) {
        let calls = register_calls(accesses);
        let verdict = super::judge(history, key, &calls, budget);
        let conflict = super::explain(history, key, &calls, &verdict);
        return (verdict, conflict);
    }
    let calls = match string_calls(accesses) {
        Ok(calls) => calls,
        Err(error) => return (Verdict::malformed(&error), None),
    };
    match search::search(&calls, None, budget).0 {
        Outcome::Linearizable => (Verdict::Linearizable, None),
        Outcome::Stuck(stuck) => {
            let (failure, roles) = failure(history, accesses, &calls, stuck.call);
            let conflict = (failure.op.index, roles);
            (Verdict::Violated(Box::new(failure)), Some(conflict))
        }
        Outcome::GaveUp { call, reason } => (Verdict::gave_up(&calls.calls[call], reason), None),
    }
}

fn register_calls(accesses: &[Access<'_>]) -> Calls {
    let empty = Value::from("");
    let mut values = vec![empty.clone()];
    let mut ids: HashMap<&Value, ValueId> = HashMap::from([(&empty, INITIAL), (&Value::Null, INITIAL)]);
    let calls = accesses.iter().map(|access| {
        let id = *ids.entry(access.value).or_insert_with(|| {
            values.push(access.value.clone());
            values.len() as ValueId - 1
        });
        access.call(if access.is("get") { Effect::Read(id) } else { Effect::Write(id) })
    });
    let calls = Calls::of(calls.collect());
    Calls { object: Object::Register(empty.clone()), values, ..calls }
}

fn string_calls(accesses: &[Access<'_>]) -> Result<Calls, Unjudgeable> {
    let texts: Vec<Arc<str>> = accesses.iter().map(Access::text).collect::<Result<_, _>>()?;
    let gets = accesses.iter().zip(&texts).filter(|(access, _)| access.is("get"));
    let reads = gets.filter_map(|(get, text)| Some((text.clone(), get.completion?.index)));
    let mut prefixes = Prefixes::of(reads.collect());
    let calls = accesses.iter().zip(texts).map(|(access, text)| {
        access.call(match &*access.invocation.f {
            "get" => Effect::Read(prefixes.state(&text)),
            "put" => Effect::Write(prefixes.state(&text)),
            _ => Effect::Append(prefixes.suffix(text)),
        })
    });
    // Drop a put with an unknown outcome if no read saw its value, because it cannot explain any read.
    let calls = calls.filter(|call| call.returned.is_some() || call.effect != Effect::Write(UNOBSERVED));
    let calls = Calls::of(calls.collect());
    Ok(Calls { prefixes: Some(prefixes), ..calls })
}

/// Describes the call at which the search got stuck. That call is always a `get`, because puts and appends are legal in
/// every state.
fn failure(history: &History, accesses: &[Access<'_>], calls: &Calls, stuck: CallId) -> (Failure, Roles) {
    let invoked = calls.calls[stuck].invoked;
    let get = &accesses[accesses.partition_point(|access| access.invocation.index < invoked)];
    let op = get.completion.unwrap_or(get.invocation);
    let missed = missed_append(accesses, get);
    let cause = match missed {
        Some((append, index)) => {
            format!(
                " lacks {}, although that append (operation {index}) was acknowledged before the get began",
                append.told()
            )
        }
        None => NO_ORDER.to_owned(),
    };
    let previous_ok = calls.ok_before(op.index).map(|index| &history.ops()[index]);
    let failure =
        Failure::at(op, previous_ok, Anomaly::NotLinearizable, failing_operation(history, op) + &cause);
    let missed = missed.map(|(_, index)| (index, "acknowledged, and no put can have replaced it"));
    (failure, missed.into_iter().chain([(op.index, FAILING)]).collect())
}

/// Finds an append that the result of `get` should include but does not. Returns the appended value and the index of
/// the append's completion.
fn missed_append<'h>(accesses: &[Access<'h>], get: &Access<'h>) -> Option<(&'h Value, usize)> {
    let (result, ended) = (get.text().ok()?, get.completion?.index);
    let puts = accesses.iter().filter(|put| put.is("put") && put.invocation.index < ended);
    let last_put = puts.map(|put| put.completion.map_or(usize::MAX, |op| op.index)).max();
    let appends =
        accesses.iter().filter(|append| append.is("append") && Some(append.invocation.index) > last_put);
    let acknowledged = appends.filter_map(|append| Some((append.value, append.completion?.index)));
    acknowledged
        .filter(|(_, index)| *index < get.invocation.index)
        .find(|(value, _)| value.as_str().is_some_and(|text| !result.contains(text)))
}

#[cfg(test)]
mod tests;
