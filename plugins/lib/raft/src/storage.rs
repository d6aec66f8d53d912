//! The disk layout of a Raft server. The metadata record, the snapshot and each log entry have separate keys.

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

/// Where a server keeps its persistent state, as selected by the setting `storage`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Storage {
    /// On the node's disk, so that the server recovers after a crash.
    #[default]
    Disk,
    /// In memory only, so that a crash loses the term, the vote and the log.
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

/// The disk key of a log entry. Zero-padding makes the keys sort in log order.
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

/// Reads the persistent state, if there is any. `slot` is this node's index and the cluster size, which must
/// match the stored ones.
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

/// Reads a key, and fails if it is missing.
fn expect<T: DeserializeOwned>(disk: &Disk, key: &str) -> Result<T, DiskError> {
    disk.read_chunked(key)?.ok_or_else(|| DiskError::Unexpected(format!("{key} is missing")))
}

/// Whether a damaged disk may have held a log. A server without a log writes only its metadata record.
pub(crate) fn had_log(disk: &Disk) -> bool {
    let is_empty = disk.read_bytes(SNAPSHOT).is_ok_and(|state| state.is_none())
        && disk.scan::<serde::de::IgnoredAny>(ENTRIES).is_ok_and(|entries| entries.is_empty());
    !is_empty
}
