//! Buffers the registers of a backlog that arrives in several batches. Part of a backlog is not a consistent
//! snapshot, so it stays invisible until the rest arrives. The buffer is persistent, because the sender does
//! not repeat an acknowledged batch.

use std::collections::BTreeMap;

use anti_entropy::Storage;
use guest_sdk::{Disk, DiskError, JsonKey};
use serde::{Deserialize, Serialize};

use crate::registers::Versioned;

const STAGED: &str = "staged/";

/// The registers of incomplete backlogs, by sender. Transactions cannot see them yet.
#[derive(Default, Serialize, Deserialize)]
pub struct Staging(BTreeMap<usize, Backlog>);

#[derive(Default, Serialize, Deserialize)]
struct Backlog(#[serde(with = "guest_sdk::json_map")] BTreeMap<JsonKey, Versioned>);

impl Staging {
    /// Stages the registers that are newer than those already staged.
    pub fn add(&mut self, peer: usize, registers: Vec<(JsonKey, Versioned)>, storage: &mut Storage) {
        let Backlog(staged) = self.0.entry(peer).or_default();
        for (key, register) in registers {
            if staged.get(&key).is_none_or(|old| old.version < register.version) {
                storage.write(disk_key(peer, &key), &(peer, &key, &register));
                staged.insert(key, register);
            }
        }
    }

    /// Removes and returns a peer's registers.
    pub fn take(&mut self, peer: usize, storage: &mut Storage) -> Vec<(JsonKey, Versioned)> {
        let Backlog(staged) = self.0.remove(&peer).unwrap_or_default();
        staged.keys().for_each(|key| storage.remove(disk_key(peer, key)));
        staged.into_iter().collect()
    }

    pub fn restore(&mut self, disk: &Disk) -> Result<(), DiskError> {
        for (_, (peer, key, register)) in disk.scan(STAGED)? {
            self.0.entry(peer).or_default().0.insert(key, register);
        }
        Ok(())
    }
}

fn disk_key(peer: usize, key: &JsonKey) -> String {
    format!("{STAGED}{peer}/{}", key.canonical())
}
