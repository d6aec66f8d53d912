//! JSON values as set elements and map keys.

use std::cmp::Ordering;
use std::fmt;

use serde::{Deserialize, Serialize, Serializer};

use super::{Json, Repr};

/// A [`Json`] with a total order that agrees with its equality: 64-bit integers first, by value, then all
/// other values.
///
/// To serialize a map with such keys, give the field `#[serde(with = "guest_sdk::json_map")]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "Json")]
pub struct JsonKey {
    value: Json,
    canonical: Repr,
}

impl JsonKey {
    /// The value as it was written.
    pub fn value(&self) -> &Json {
        &self.value
    }

    /// The same value in a spelling that all equal values share, for example to name a disk record.
    pub fn canonical(&self) -> Json {
        Json(self.canonical.clone())
    }
}

impl From<Json> for JsonKey {
    fn from(value: Json) -> JsonKey {
        JsonKey { canonical: value.canonical(), value }
    }
}

impl From<i64> for JsonKey {
    fn from(integer: i64) -> JsonKey {
        Json::from(integer).into()
    }
}

impl PartialEq for JsonKey {
    fn eq(&self, other: &JsonKey) -> bool {
        self.canonical == other.canonical
    }
}

impl Eq for JsonKey {}

impl PartialOrd for JsonKey {
    fn partial_cmp(&self, other: &JsonKey) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for JsonKey {
    fn cmp(&self, other: &JsonKey) -> Ordering {
        self.canonical.cmp(&other.canonical)
    }
}

impl fmt::Display for JsonKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.value.fmt(f)
    }
}

impl Serialize for JsonKey {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.value.serialize(serializer)
    }
}
