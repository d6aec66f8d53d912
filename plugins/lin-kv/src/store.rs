//! The replicated map, and its size.

use std::collections::BTreeMap;

use guest_sdk::Json;
use guest_sdk::size::json_bytes;
use serde::{Deserialize, Serialize, Serializer};

/// The memory overhead of an entry: its map slot and two allocations.
const ENTRY_BYTES: usize = 96;

/// The estimated memory of a key. It is measured as JSON, because escaping in a snapshot can double its
/// length.
fn key_bytes(key: &str) -> usize {
    json_bytes(key) + ENTRY_BYTES
}

/// Values by the normalized text of their keys.
#[derive(Clone, Default, Deserialize)]
#[serde(from = "BTreeMap<Box<str>, Json>")]
pub(crate) struct Store {
    values: BTreeMap<Box<str>, Json>,
    bytes: usize,
}

impl Store {
    pub fn len(&self) -> usize {
        self.values.len()
    }

    /// An estimate of the memory of all entries.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// How much [`set`](Self::set) would add to [`bytes`](Self::bytes).
    pub fn growth(&self, key: &Json, value: &Json) -> usize {
        match self.get(key) {
            Some(old) => json_bytes(value).saturating_sub(json_bytes(old)),
            None => key_bytes(&key.normalized()) + json_bytes(value),
        }
    }

    pub fn get(&self, key: &Json) -> Option<&Json> {
        self.values.get(&*key.normalized())
    }

    pub fn set(&mut self, key: &Json, value: &Json) {
        let key = key.normalized();
        let key_bytes = key_bytes(&key);
        self.bytes += json_bytes(value);
        match self.values.insert(key.into(), value.clone()) {
            Some(old) => self.bytes -= json_bytes(&old),
            None => self.bytes += key_bytes,
        }
    }
}

impl From<BTreeMap<Box<str>, Json>> for Store {
    fn from(values: BTreeMap<Box<str>, Json>) -> Store {
        Store { bytes: values.iter().map(|(key, value)| key_bytes(key) + json_bytes(value)).sum(), values }
    }
}

impl Serialize for Store {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.values.serialize(serializer)
    }
}
