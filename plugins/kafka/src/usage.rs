//! An estimate of a node's memory, for the limit `max-store-mib`. Every node has every log, so all fill up
//! together.

use std::collections::BTreeMap;

use guest_sdk::size::json_bytes;
use guest_sdk::{Json, JsonKey, Result};
use thresholds::Capacity;

/// The default limit on stored data. A restart or a swap needs a second copy within the guest's 256 MiB, and
/// replicating a large message needs several.
pub const CAPACITY_MIB: u64 = 64;

/// The memory overhead of a message or a committed offset, most of which is in the change log.
const ENTRY_BYTES: usize = 320;

/// The bytes in use, and their limit.
#[derive(Default)]
pub struct Usage {
    pub capacity: Capacity,
    /// The bytes used by logs, committed offsets and held messages.
    pub stored: usize,
    /// The bytes of the forwarded messages that each owner has not acknowledged.
    pub forwarded: BTreeMap<usize, usize>,
}

impl Usage {
    /// Refuses to add to a full node.
    pub fn check(&self, added_bytes: usize) -> Result<()> {
        self.capacity.check(self.stored + self.forwarded.values().sum::<usize>(), added_bytes)
    }
}

/// The estimated memory of an entry. Its key counts three times: in the change log, and in the name and
/// content of its disk record.
pub fn entry_bytes(key: &str) -> usize {
    3 * json_bytes(key) + ENTRY_BYTES
}

pub fn message_bytes(key: &str, message: &Json) -> usize {
    entry_bytes(key) + json_bytes(message)
}

/// The estimated memory of a forwarded message. It counts twice, because it is also part of its disk key.
pub fn forwarded_bytes(key: &str, message: &JsonKey) -> usize {
    entry_bytes(key) + 2 * json_bytes(message)
}
