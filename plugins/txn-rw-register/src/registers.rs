//! One node's last-writer-wins registers. This module executes transactions and merges the registers of
//! peers.

use std::collections::BTreeMap;

use anti_entropy::Capacity;
use anti_entropy::mesh::{Audience, Exchange};
use guest_sdk::disk::Disk;
use guest_sdk::{DiskError, Json, JsonKey, Result, assert, size};
use serde::{Deserialize, Serialize};

/// The prefix of the disk keys that hold registers.
const REGISTERS: &str = "register/";

/// The memory overhead of a register: its slots in three maps and in a staged backlog.
const REGISTER_BYTES: usize = 640;

/// The timestamp of a write. Each transaction has a unique version, which all its writes share.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Version {
    /// Lamport's logical time.
    pub time: u64,
    /// A random ID that the executing node chose at startup. It breaks ties between equal times.
    pub incarnation: u64,
}

/// A register's value, with the version of the write that set it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Versioned {
    pub value: Json,
    pub version: Version,
}

/// A step of a transaction. A read has a value once it has been executed, unless the register was never
/// written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MicroOp {
    Read { key: JsonKey, value: Option<Json> },
    Write { key: JsonKey, value: Json },
}

/// The registers of one node.
#[derive(Serialize, Deserialize)]
pub struct Registers {
    #[serde(with = "guest_sdk::json_map")]
    by_key: BTreeMap<JsonKey, Versioned>,
    /// The Lamport clock: the highest logical time that this node has seen.
    clock: u64,
    /// An estimate of the memory of all registers.
    #[serde(skip)]
    bytes: usize,
    /// The replication state. Its items are the keys of changed registers.
    pub exchange: Exchange<JsonKey>,
}

impl Registers {
    pub fn new(exchange: Exchange<JsonKey>) -> Self {
        Registers { by_key: BTreeMap::new(), clock: 0, bytes: 0, exchange }
    }

    /// How many registers were ever written.
    pub fn len(&self) -> usize {
        self.by_key.len()
    }

    /// The highest Lamport time that this node has seen.
    pub fn clock(&self) -> u64 {
        self.clock
    }

    pub fn get(&self, key: &JsonKey) -> Option<&Versioned> {
        self.by_key.get(key)
    }

    /// Counts the memory of a state that was restored or migrated.
    pub fn measure(&mut self) {
        self.bytes = self.by_key.iter().map(|(key, register)| register_bytes(key, &register.value)).sum();
    }

    /// Refuses a transaction that would enlarge a full node.
    pub fn check_capacity(&self, capacity: Capacity, micro_ops: &[MicroOp]) -> Result<()> {
        let added = micro_ops.iter().map(|micro_op| match micro_op {
            MicroOp::Read { .. } => 0,
            MicroOp::Write { key, value } => register_bytes(key, value).saturating_sub(self.bytes_of(key)),
        });
        capacity.check(self.bytes, added.sum())
    }

    fn bytes_of(&self, key: &JsonKey) -> usize {
        self.get(key).map_or(0, |register| register_bytes(key, &register.value))
    }

    fn insert(&mut self, key: JsonKey, register: Versioned) -> Option<Versioned> {
        self.bytes = self.bytes + register_bytes(&key, &register.value) - self.bytes_of(&key);
        self.by_key.insert(key, register)
    }

    /// Executes a transaction, and fills in the results of its reads.
    pub fn execute(&mut self, mut micro_ops: Vec<MicroOp>) -> Vec<MicroOp> {
        self.clock = self.clock.saturating_add(1);
        let version = Version { time: self.clock, incarnation: self.exchange.start_id() };
        for micro_op in &mut micro_ops {
            match micro_op {
                MicroOp::Read { key, value } => *value = self.get(key).map(|register| register.value.clone()),
                MicroOp::Write { key, value } => {
                    let former = self.insert(key.clone(), Versioned { value: value.clone(), version });
                    let is_later = former.as_ref().is_none_or(|former| former.version <= version);
                    assert::always!(is_later, "a write is later than what it replaces", {"key": key, "time": version.time});
                    self.changed(key, Audience::All);
                }
            }
        }
        micro_ops
    }

    /// Merges a peer's registers, keeping the newer version of each. Pass a whole batch in one call, because
    /// a partly merged batch is not a consistent snapshot.
    pub fn join(&mut self, registers: Vec<(JsonKey, Versioned)>, peer: usize) {
        for (key, theirs) in registers {
            self.clock = self.clock.max(theirs.version.time);
            let ours = self.get(&key);
            assert::sometimes!(
                ours.is_some_and(|ours| ours.version > theirs.version),
                "a write loses against a later one"
            );
            if ours.is_none_or(|ours| ours.version < theirs.version) {
                self.insert(key.clone(), theirs);
                self.changed(&key, Audience::AllBut(peer));
            }
        }
    }

    fn changed(&mut self, key: &JsonKey, audience: Audience) {
        // Canonicalize the key, so that equal JSON values map to the same disk records.
        let key = JsonKey::from(key.canonical());
        self.exchange.storage.write(format!("{REGISTERS}{key}"), &(&key, &self.by_key[&key]));
        self.exchange.push(key, audience);
    }

    /// Reloads the registers from disk. Their highest version restores the clock, because a write is durable
    /// before any client or peer sees it.
    pub fn restore(&mut self, disk: &Disk) -> Result<(), DiskError> {
        for (_, (key, register)) in disk.scan::<(JsonKey, Versioned)>(REGISTERS)? {
            self.clock = self.clock.max(register.version.time);
            self.by_key.insert(key, register);
        }
        Ok(())
    }

    /// Where a batch to a peer must end to stay within the byte limit.
    pub fn cut(&self, peer: usize) -> Option<u64> {
        self.exchange.cut(peer, |key| size::json_bytes(&(key, &self.by_key[key])))
    }

    /// The registers that a batch to a peer must contain.
    pub fn changes_for(&self, peer: usize) -> Vec<(JsonKey, Versioned)> {
        self.exchange.content(peer).map(|key| (key.clone(), self.by_key[key].clone())).collect()
    }
}

/// The estimated memory of a register. Its key counts four times, because the change log and the disk records
/// repeat it.
fn register_bytes(key: &JsonKey, value: &Json) -> usize {
    4 * size::json_bytes(key) + size::json_bytes(value) + REGISTER_BYTES
}
