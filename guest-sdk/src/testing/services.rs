//! `lin-kv`, `seq-kv`, `lww-kv` and `lin-tso` of a test cluster, all of them linearizable.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::error::{Error, ErrorCode, Result};
use crate::host::{Operation, Outcome, Store};
use crate::json::Json;

/// The content of all services.
#[derive(Default)]
pub(super) struct Services {
    /// The entries of all stores, in the order of their creation. A linear search is enough, because a test
    /// has few keys.
    entries: Vec<Entry>,
    next_timestamp: u64,
}

struct Entry {
    store: Store,
    key: Json,
    value: Json,
    /// The value for tests to look at, if `Value` can represent it.
    parsed: Option<Value>,
}

fn store_named(name: &str) -> Option<Store> {
    match name {
        "lin-kv" => Some(Store::Linearizable),
        "seq-kv" => Some(Store::Sequential),
        "lww-kv" => Some(Store::LastWriteWins),
        _ => None,
    }
}

/// Whether there is a service of this name.
pub(super) fn exists(name: &str) -> bool {
    name == "lin-tso" || store_named(name).is_some()
}

/// Parses a message to a service, if the service supports its type. A missing field counts as `null`.
fn parse(service: &str, body: &str) -> Option<Operation> {
    let fields: BTreeMap<String, Json> = serde_json::from_str(body).ok()?;
    let field = |name: &str| fields.get(name).map_or_else(|| "null".to_owned(), Json::to_string);
    let (kind, key) = (serde_json::from_str::<String>(&field("type")).ok()?, field("key"));
    match (store_named(service), &*kind) {
        (None, "ts") => Some(Operation::Timestamp),
        (Some(store), "read") => Some(Operation::Read { store, key }),
        (Some(store), "write") => Some(Operation::Write { store, key, value: field("value") }),
        (Some(store), "cas") => {
            let create = !matches!(&*field("create_if_not_exists"), "null" | "false");
            Some(Operation::Cas { store, key, from: field("from"), to: field("to"), create })
        }
        _ => None,
    }
}

/// Returns the name of the service that handles an operation.
pub(super) fn name(operation: &Operation) -> &str {
    match operation {
        Operation::Read { store, .. } | Operation::Write { store, .. } | Operation::Cas { store, .. } => {
            match store {
                Store::Linearizable => "lin-kv",
                Store::Sequential => "seq-kv",
                Store::LastWriteWins => "lww-kv",
            }
        }
        Operation::Timestamp => "lin-tso",
        Operation::Request { dest, .. } => dest,
    }
}

impl Services {
    pub(super) fn get(&self, store: Store, key: &Value) -> Option<&Value> {
        self.entry(store, &json(&key.to_string()).ok()?)?.parsed.as_ref()
    }

    fn entry(&self, store: Store, key: &Json) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.store == store && entry.key == *key)
    }

    /// Returns the outcome of an operation. A message of an unknown type has none (spec §8).
    pub(super) fn serve(&mut self, operation: &Operation) -> Option<Outcome> {
        let Operation::Request { dest, body } = operation else { return Some(self.apply(operation)) };
        let operation = parse(dest, body)?;
        Some(self.apply(&operation).map(|result| match operation {
            Operation::Read { .. } => format!(r#"{{"type":"read_ok","value":{result}}}"#),
            Operation::Write { .. } => r#"{"type":"write_ok"}"#.to_owned(),
            Operation::Cas { .. } => r#"{"type":"cas_ok"}"#.to_owned(),
            _ => format!(r#"{{"type":"ts_ok","ts":{result}}}"#),
        }))
    }

    fn apply(&mut self, operation: &Operation) -> Outcome {
        match operation {
            Operation::Read { store, key } => {
                self.entry(*store, &json(key)?).map(|entry| entry.value.to_string()).ok_or_else(missing)
            }
            Operation::Write { store, key, value } => Ok(self.set(*store, json(key)?, json(value)?)),
            Operation::Cas { store, key, from, to, create } => {
                self.compare_and_set(*store, json(key)?, &json(from)?, json(to)?, *create)
            }
            Operation::Timestamp => {
                self.next_timestamp += 1;
                Ok((self.next_timestamp - 1).to_string())
            }
            Operation::Request { .. } => unreachable!("`serve` parses messages"),
        }
    }

    fn compare_and_set(&mut self, store: Store, key: Json, from: &Json, to: Json, create: bool) -> Outcome {
        match self.entry(store, &key).map(|entry| &entry.value) {
            Some(current) if current == from => Ok(self.set(store, key, to)),
            Some(current) => Err(Error::new(
                ErrorCode::PreconditionFailed,
                format!("current value {current} is not {from}"),
            )),
            None if create && store != Store::LastWriteWins => Ok(self.set(store, key, to)),
            None => Err(missing()),
        }
    }

    fn set(&mut self, store: Store, key: Json, value: Json) -> String {
        let parsed = serde_json::from_str(&value.text()).ok();
        match self.entries.iter_mut().find(|entry| entry.store == store && entry.key == key) {
            Some(entry) => (entry.value, entry.parsed) = (value, parsed),
            None => self.entries.push(Entry { store, key, value, parsed }),
        }
        "null".to_owned()
    }
}

fn missing() -> Error {
    Error::new(ErrorCode::KeyDoesNotExist, "key does not exist")
}

fn json(text: &str) -> Result<Json> {
    text.parse::<Json>().map_err(|error| Error::new(ErrorCode::MalformedRequest, error.to_string()))
}
