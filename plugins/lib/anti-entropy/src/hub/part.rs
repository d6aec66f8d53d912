//! The traits for the parts that make up a replicated state.

use guest_sdk::JsonKey;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// An independently replicated part of a state. The state maps keys to values of a join-semilattice, and two
/// states merge by joining the parts that have the same key.
pub trait Part: Clone + PartialEq + Serialize + DeserializeOwned + Send + 'static {
    /// Identifies a part, both in memory and on disk.
    type Key: Ord + Serialize + Send;

    /// Returns the key that identifies this part.
    fn key(&self) -> Self::Key;

    /// Becomes the least upper bound of itself and another part of the same key. Idempotent, commutative,
    /// associative.
    fn join(&mut self, other: &Self);
}

/// An element of a grow-only set of integers. It is its own key, so a join changes nothing.
impl Part for i64 {
    type Key = i64;

    fn key(&self) -> i64 {
        *self
    }

    fn join(&mut self, _: &i64) {}
}

/// An element of a grow-only set of arbitrary values.
impl Part for JsonKey {
    type Key = JsonKey;

    fn key(&self) -> JsonKey {
        self.clone()
    }

    fn join(&mut self, _: &JsonKey) {}
}

/// A part that never changes once it is present.
pub trait Element: Part {}

impl Element for i64 {}

impl Element for JsonKey {}
