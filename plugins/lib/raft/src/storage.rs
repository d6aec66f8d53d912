//! What a server writes to the disk of its node, and how it is read again: the record, the snapshot and each entry of the log
//! under a key of its own.

use std::str::FromStr;

use guest_sdk::DiskError;
use guest_sdk::disk::{Batch, Disk};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::log::Index;
use crate::machine::StateMachine;
use crate::members::Slot;
use crate::replicated::Replicated;
use crate::saved::{Changes, Record, Saved};

const RECORD: &str = "raft/record";
const SNAPSHOT: &str = "raft/snapshot";
const ENTRIES: &str = "raft/log/";

/// Where a server keeps what has to last: the setting `storage`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Storage {
    /// On the disk of its node: a server that is killed goes on where it was.
    #[default]
    Disk,
    /// Nowhere: a server that is killed has forgotten everything.
    Memory,
}

impl FromStr for Storage {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "disk" => Ok(Storage::Disk),
            "memory" => Ok(Storage::Memory),
            _ => Err("it is `disk` or `memory`"),
        }
    }
}

/// In the order of the log.
fn entry_key(index: Index) -> String {
    format!("{ENTRIES}{index:016x}")
}

impl<M: StateMachine> Changes<'_, M> {
    /// Adds these changes to a batch.
    pub fn write(&self, batch: &mut Batch) {
        batch.write(RECORD, &self.record);
        if let Some(state) = self.state {
            batch.write_chunked(SNAPSHOT, state);
        }
        self.entries.iter().for_each(|(index, entry)| batch.write(entry_key(*index), entry));
        self.obsolete.iter().for_each(|index| batch.remove(entry_key(*index)));
    }
}

/// Reads what a server has saved, if it has. `slot` is its place among so many nodes.
pub(crate) fn read<M: StateMachine>(disk: &Disk, slot: (Slot, usize)) -> Result<Option<Saved<M>>, DiskError> {
    let Some(record) = disk.read::<Record>(RECORD)? else { return Ok(None) };
    if record.slot != slot {
        let (number, of) = (record.slot.0 + 1, record.slot.1);
        return Err(DiskError::Unexpected(format!("it was written by node {number} of a cluster of {of}")));
    }
    let state = match record.snapshot.index {
        0 => None,
        _ => Some(expect::<Replicated<M>>(disk, SNAPSHOT)?),
    };
    let entries = record.snapshot.index + 1..=record.last;
    let entries = entries.map(|index| expect(disk, &entry_key(index))).collect::<Result<_, _>>()?;
    Ok(Some(Saved { record, state, entries }))
}

/// Reads what must be there.
fn expect<T: DeserializeOwned>(disk: &Disk, key: &str) -> Result<T, DiskError> {
    disk.read_chunked(key)?.ok_or_else(|| DiskError::Unexpected(format!("{key} is missing")))
}

/// Whether a disk that cannot be read may have held a log: all that a server writes before it has one is its record.
pub(crate) fn had_log(disk: &Disk) -> bool {
    let is_empty = disk.read_bytes(SNAPSHOT).is_ok_and(|state| state.is_none())
        && disk.scan::<serde::de::IgnoredAny>(ENTRIES).is_ok_and(|entries| entries.is_empty());
    !is_empty
}
