//! Finds the operation that a typed request stands for.
//!
//! A workload only translates operations into requests, so this module tries likely operations until one gives
//! the same request. It excludes those that break an assumption of the checker, such as unique values.

use std::collections::BTreeSet;

use glomers_checker::history::Value;
use glomers_protocol::Body;

use super::probes::Data;
use super::{Invocation, Step, of_test};
use crate::Test;

/// Some languages round larger integers. The margin leaves room for the values that the load adds.
const MAX_INTEGER: u64 = 1 << 52;

/// Validates the body of a request, and removes its `msg_id`, which the client chooses.
pub fn body(text: &str) -> Result<String, String> {
    let text = text.trim();
    Body::scan(text).map_err(|error| format!("the body must be a JSON object: {error}"))?;
    let body = Value::from_json(text).map_err(|error| format!("the body must be a JSON object: {error}"))?;
    body.get("type").and_then(Value::as_str).ok_or(r#"the body needs a type, as in {"type":"read"}"#)?;
    Ok(match body.get("msg_id") {
        Some(_) => Value::Map(fields_except(&body, "msg_id").collect()).to_string(),
        None => text.replace(['\r', '\n'], ""),
    })
}

fn fields_except(body: &Value, name: &str) -> impl Iterator<Item = (Value, Value)> {
    let fields = if let Value::Map(fields) = body { &fields[..] } else { &[] };
    fields.iter().filter(move |(key, _)| key.as_str() != Some(name)).cloned()
}

/// Whether requests of this type change nothing, but cannot be operations, because those use a client's offsets.
pub(crate) fn is_unchecked_read(test: &Test, kind: &str) -> bool {
    test.workload.name() == "kafka" && matches!(kind, "poll" | "list_committed_offsets")
}

/// The operation for which `worker` sends `body`. The error says why the history cannot contain this request.
pub(crate) fn operation<'a>(
    test: &Test,
    worker: usize,
    body: &str,
    earlier: impl Iterator<Item = &'a Invocation>,
) -> Result<Invocation, &'static str> {
    let body = Value::from_json(body).unwrap_or_default();
    let kind = body.get("type").and_then(Value::as_str).unwrap_or_default();
    let attempt = |value| {
        let mut workload = of_test(test).ok()?;
        let invocation = workload.invocation(kind, value, false).ok()?;
        let Step::Request(request) = workload.begin(worker, &invocation) else { return None };
        (Value::from_json(&request).ok()? == body).then_some(invocation)
    };
    let found = arguments(&body).into_iter().find_map(attempt).filter(|_| !is_unchecked_read(test, kind));
    let invocation = found.ok_or("the workload has no such operation")?;
    if !is_checkable(test, kind, &body) {
        return Err("the checker does not support this value");
    }
    let mut writes = BTreeSet::new();
    let is_unique = unique_writes(test, &invocation).into_iter().all(|write| writes.insert(write))
        && (writes.is_empty()
            || earlier.flat_map(|it| unique_writes(test, it)).all(|write| !writes.contains(&write)));
    if is_unique { Ok(invocation) } else { Err("the checker needs each value to be written only once") }
}

/// The usual forms of an operation's argument, filled with the fields of a request.
fn arguments(body: &Value) -> Vec<Value> {
    let field = |name| body.get(name).cloned().unwrap_or_default();
    let values: Vec<Value> = fields_except(body, "type").map(|(_, value)| value).collect();
    let composite = [
        Value::List(vec![field("key"), field("value")]),
        Value::List(vec![field("key"), Value::List(vec![field("from"), field("to")])]),
        Value::List(vec![Value::List(vec![field("type"), field("key"), field("msg")])]),
        Value::Map(fields_except(body, "type").collect()),
        Value::List(values.clone()),
    ];
    [Value::Null].into_iter().chain(values).chain(composite).collect()
}

fn is_checkable(test: &Test, kind: &str, body: &Value) -> bool {
    // The load sends only integers, so a correct node may compare lists by identity, or truncate fractions.
    let is_plain = |value: &Value| matches!(value, Value::Int(_) | Value::Str(_));
    let are_plain = || fields_except(body, "type").all(|(_, value)| is_plain(&value));
    let suits_workload = match test.workload.name() {
        "broadcast" | "g-set" | "or-set" => are_plain(),
        "g-counter" => body.get("delta").and_then(Value::as_i64).is_none_or(|delta| delta >= 0),
        "kafka" => body.get("key").and_then(Value::as_str).is_some() && are_plain(),
        // The level `durable-writes` relies on the order in which its own load writes.
        "lin-kv" => (kind == "read" || !Data::of(test).has_final_reads()) && are_plain(),
        _ => steps(body.get("txn")).all(|[f, _, value]| match f.as_str() {
            Some("r") => value.is_null(),
            _ => is_plain(value),
        }),
    };
    suits_workload && fields_except(body, "type").all(|(_, value)| !value.is_null() && is_exact(&value))
}

/// Whether a node in any language returns this value unchanged.
fn is_exact(value: &Value) -> bool {
    match value {
        Value::Int(number) => number.unsigned_abs() <= MAX_INTEGER,
        Value::Float(number) => number.fract() != 0.0,
        Value::BigInt(_) => false,
        Value::Map(fields) => fields.iter().all(|(_, value)| is_exact(value)),
        other => other.elements().into_iter().flatten().all(is_exact),
    }
}

/// The function, key and value of each micro-operation.
fn steps(list: Option<&Value>) -> impl Iterator<Item = &[Value; 3]> {
    list.and_then(Value::as_list).into_iter().flatten().filter_map(|step| step.as_list()?.try_into().ok())
}

/// The writes of an operation that its checker may assume to be unique.
fn unique_writes(test: &Test, Invocation { f, value, .. }: &Invocation) -> Vec<[Value; 2]> {
    if matches!(&**f, "txn" | "send") {
        let writes = steps(Some(value)).filter(|[.., value]| !value.is_null());
        return writes.map(|[_, key, value]| [key.clone(), value.clone()]).collect();
    }
    let may_be_set = test.workload.descriptor().is_none_or(|it| it.spread_request.is_some());
    let is_unique = may_be_set && f != "read" && !value.is_null();
    Vec::from_iter(is_unique.then(|| [Value::from(&**f), value.clone()]))
}
