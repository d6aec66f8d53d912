//! The replicated lists, and an estimate of their memory.

use std::collections::BTreeMap;

use guest_sdk::size::json_bytes;
use guest_sdk::{Json, JsonKey, json_map};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The memory of an empty list: its map slot and its first allocation.
const LIST_BYTES: usize = 160;
/// The memory overhead of a list element. It allows for the vector being half empty.
const ELEMENT_BYTES: usize = 48;

/// Lists by key.
#[derive(Clone, Default)]
pub(crate) struct Lists {
    by_key: BTreeMap<JsonKey, Vec<Json>>,
    bytes: usize,
}

impl Lists {
    pub fn len(&self) -> usize {
        self.by_key.len()
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn get(&self, key: &JsonKey) -> Option<&Vec<Json>> {
        self.by_key.get(key)
    }

    /// How much [`push`](Self::push) would add to [`bytes`](Self::bytes).
    pub fn growth(&self, key: &JsonKey, element: &Json) -> usize {
        element_bytes(element) + if self.by_key.contains_key(key) { 0 } else { key_bytes(key) }
    }

    pub fn push(&mut self, key: JsonKey, element: Json) {
        self.bytes += self.growth(&key, &element);
        self.by_key.entry(key).or_default().push(element);
    }
}

/// The estimated memory of a key, which stores both its original and its canonical JSON text.
fn key_bytes(key: &JsonKey) -> usize {
    2 * json_bytes(key) + LIST_BYTES
}

fn element_bytes(element: &Json) -> usize {
    json_bytes(element) + ELEMENT_BYTES
}

impl Serialize for Lists {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        json_map::serialize(&self.by_key, serializer)
    }
}

impl<'de> Deserialize<'de> for Lists {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let by_key: BTreeMap<JsonKey, Vec<Json>> = json_map::deserialize(deserializer)?;
        let bytes = by_key.keys().map(key_bytes).chain(by_key.values().flatten().map(element_bytes)).sum();
        Ok(Lists { by_key, bytes })
    }
}
