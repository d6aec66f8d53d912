//! Support for operations that have a separate `key` field, as in `{"f": "write", "key": "a", "value": 1}`. Jepsen puts
//! the key inside the value, as in `["a", 1]`, and the checkers that check each key separately expect that form. All
//! other checkers ignore the `key` field.

use std::mem;

use super::{History, Op, Value};

/// The `key` field of each record, or `null` for a record without one. Empty if no record has a key.
#[derive(Clone, Debug, Default)]
pub struct Keys(Vec<Value>);

impl Keys {
    /// Stores the key of the record at index `place`. Calls must come in ascending order of `place`.
    pub(super) fn add(&mut self, place: usize, key: Option<Value>) {
        if let Some(key) = key.filter(|key| !key.is_null()) {
            self.0.resize(place, Value::Null);
            self.0.push(key);
        }
    }

    /// Shifts the keys to account for `added` records that were inserted at the start of the history.
    pub(super) fn after(mut self, added: usize) -> Keys {
        if !self.0.is_empty() {
            self.0.splice(0..0, vec![Value::Null; added]);
        }
        self
    }

    /// The key of the operation at `index`, taken from either its invocation or its completion.
    pub fn of(&self, history: &History, index: usize) -> Option<&Value> {
        let named = [Some(index), history.partner(index)].into_iter().flatten();
        named.filter_map(|index| self.0.get(index)).find(|key| !key.is_null())
    }
}

impl History {
    /// Returns this history with each operation's value replaced by `[key, value]`.
    pub fn keyed(mut self, keys: &Keys) -> History {
        if keys.0.is_empty() {
            return self;
        }
        let key_of = |op: &Op| keys.of(&self, op.index);
        let begins_with_it =
            |op: &Op| matches!(op.value.as_list(), Some([first, _]) if Some(first) == key_of(op));
        // Some tools write the key both in the `key` field and in the value.
        let are_there = self.client_ops().all(|op| op.value.is_null() || begins_with_it(op));
        let keyed = |op: &Op| {
            let (key, value) = (key_of(op)?, self.result_of(op));
            let is_there = are_there && !value.is_null();
            Some(if is_there { value.clone() } else { Value::List(vec![key.clone(), value.clone()]) })
        };
        let values: Vec<Option<Value>> = self.ops().iter().map(keyed).collect();
        for (op, value) in self.ops.get_mut().into_iter().flatten().zip(values) {
            op.value = value.unwrap_or_else(|| mem::take(&mut op.value));
        }
        self
    }
}
