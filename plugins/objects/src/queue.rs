//! A FIFO queue that delivers each value once.

use std::collections::VecDeque;

use guest_sdk::size::json_bytes;
use guest_sdk::{Error, ErrorCode, Json, Result};
use serde::{Deserialize, Serialize, Serializer};

/// The memory overhead of a queued value. It allows for the buffer being half empty.
const VALUE_BYTES: usize = 48;

#[derive(Clone, Default, Deserialize)]
#[serde(from = "VecDeque<Json>")]
pub struct Queue {
    values: VecDeque<Json>,
    bytes: usize,
}

impl Queue {
    pub fn enqueue(&mut self, value: &Json) {
        self.bytes += value_bytes(value);
        self.values.push_back(value.clone());
    }

    pub fn dequeue(&mut self) -> Result<Json> {
        let empty = || Error::new(ErrorCode::KeyDoesNotExist, "the queue is empty");
        let value = self.values.pop_front().ok_or_else(empty)?;
        self.bytes -= value_bytes(&value);
        Ok(value)
    }

    /// An estimate of the memory in use.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn len(&self) -> usize {
        self.values.len()
    }
}

/// How much a value adds to [`Queue::bytes`].
pub fn value_bytes(value: &Json) -> usize {
    json_bytes(value) + VALUE_BYTES
}

impl From<VecDeque<Json>> for Queue {
    fn from(values: VecDeque<Json>) -> Self {
        Queue { bytes: values.iter().map(value_bytes).sum(), values }
    }
}

impl Serialize for Queue {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.values.serialize(serializer)
    }
}
