//! A disk in memory that lists its changed keys, for a driver that stores them itself.

use std::collections::BTreeSet;

use glomers_runtime::guest::Change;
use glomers_runtime::node::disk::{Contents, Disk, DiskLimits};

use super::{MAX_QUEUED_BYTES, OVERHEAD_BYTES};

/// Every sync completes at once, so the driver must send no message until it has stored the earlier changes.
pub struct TrackedDisk {
    contents: Contents,
    keys: BTreeSet<Vec<u8>>,
    /// The total length of `keys`, and its limit.
    key_bytes: usize,
    max_key_bytes: usize,
    written_bytes: usize,
}

impl TrackedDisk {
    /// A disk with these contents and no changes.
    pub fn new(contents: Contents, limits: DiskLimits) -> TrackedDisk {
        // This allows one event to delete every key, and to fill the disk with others.
        let max_key_bytes = limits.bytes.saturating_mul(2).saturating_add(MAX_QUEUED_BYTES);
        TrackedDisk { contents, keys: BTreeSet::new(), key_bytes: 0, max_key_bytes, written_bytes: 0 }
    }

    /// The estimated size of the writes since [`TrackedDisk::take_changes`]. It is 0 only if there were none.
    pub fn written_bytes(&self) -> usize {
        self.written_bytes
    }

    /// The current value of each key that has changed since the last call. Returns `None` from the moment
    /// that there were too many keys to list.
    pub fn take_changes(&mut self) -> Option<impl Iterator<Item = Change>> {
        if self.key_bytes > self.max_key_bytes {
            return None;
        }
        (self.key_bytes, self.written_bytes) = (0, 0);
        Some(std::mem::take(&mut self.keys).into_iter().map(|key| Change {
            value: self.contents.read(&key).expect("only the simulator corrupts values"),
            key,
        }))
    }
}

impl Disk for TrackedDisk {
    fn contents(&mut self) -> &mut Contents {
        &mut self.contents
    }

    fn write(&mut self, changes: Vec<Change>, _is_whole: bool) {
        for Change { key, value } in changes {
            let length = key.len();
            self.written_bytes += OVERHEAD_BYTES + length + value.map_or(0, |value| value.len());
            if self.key_bytes <= self.max_key_bytes && self.keys.insert(key) {
                self.key_bytes += length;
            }
        }
    }

    fn sync(&mut self, _call: u64) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_changed_key_is_listed_once_unless_there_are_too_many() {
        let limits = DiskLimits { bytes: 2 << 20, value_bytes: 1 << 20 };
        let mut disk = TrackedDisk::new(Contents::new(limits), limits);
        let change =
            |key, value: Option<u8>| Change { key: vec![key; 1 << 20], value: value.map(|it| vec![it]) };
        let write = |disk: &mut TrackedDisk, change: Change| {
            disk.contents().apply(&change);
            disk.write(vec![change], true);
        };
        (0..20).for_each(|value| write(&mut disk, change(1, Some(value))));
        write(&mut disk, change(2, None));
        assert!(disk.take_changes().unwrap().eq([change(1, Some(19)), change(2, None)]));
        assert_eq!((disk.written_bytes(), disk.take_changes().unwrap().count()), (0, 0));
        (0..20).for_each(|key| write(&mut disk, change(key, None)));
        assert!(disk.take_changes().is_none() && disk.take_changes().is_none());
    }
}
