//! An estimate of a node's memory, for the limit `max-store-mib`. Every node has every log, so all fill up together.

use std::collections::BTreeMap;

use guest_sdk::size::json_bytes;
use guest_sdk::{Json, JsonKey, Result};
use thresholds::Capacity;

/// A restart and a swap each need a second copy in 256 MiB, and a large message needs several while it is replicated.
pub const CAPACITY_MIB: u64 = 64;

/// The memory of a message or a committed offset besides its text, mostly in the list of changes.
const ENTRY_BYTES: usize = 320;

/// The bytes in use, and their limit.
#[derive(Default)]
pub struct Usage {
    pub capacity: Capacity,
    /// Logs, committed offsets and held messages.
    pub stored: usize,
    /// The forwarded messages that each owner has not confirmed.
    pub forwarded: BTreeMap<usize, usize>,
}

impl Usage {
    /// Refuses to add to a full node.
    pub fn check(&self, added_bytes: usize) -> Result<()> {
        self.capacity.check(self.stored + self.forwarded.values().sum::<usize>(), added_bytes)
    }
}

/// The key is repeated in the list of changes, and in the name and content of a disk record.
pub fn entry_bytes(key: &str) -> usize {
    3 * json_bytes(key) + ENTRY_BYTES
}

pub fn message_bytes(key: &str, message: &Json) -> usize {
    entry_bytes(key) + json_bytes(message)
}

/// A forwarded message is also part of the name of its disk record.
pub fn forwarded_bytes(key: &str, message: &JsonKey) -> usize {
    entry_bytes(key) + 2 * json_bytes(message)
}
