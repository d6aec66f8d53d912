//! A node's disk as its guest sees it (`disk` in `wit/node.wit`). The driver decides where the data is
//! stored, and which unsynced writes survive a crash.

mod overlay;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

#[cfg(feature = "wasm")]
use wasmtime::component::{ComponentType, Lift, Lower};

pub use self::overlay::Overlay;

/// The key under which the host lists the formats of a disk's data. A guest's scan skips it.
pub const FORMAT_KEY: &[u8] = b"\xffglomers:formats";

/// Why a disk operation failed (`disk.error` in the WIT interface).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "wasm", derive(ComponentType, Lower), component(enum))]
#[repr(u8)]
pub enum DiskError {
    /// The write would exceed the disk's capacity.
    #[cfg_attr(feature = "wasm", component(name = "full"))]
    Full,
    /// A key or a value is too long.
    #[cfg_attr(feature = "wasm", component(name = "too-large"))]
    TooLarge,
    /// The stored value is corrupt.
    #[cfg_attr(feature = "wasm", component(name = "unreadable"))]
    Unreadable,
}

/// A write or a deletion of one key (`disk.change` in the WIT interface).
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "wasm", derive(ComponentType, Lift), component(record))]
pub struct Change {
    /// The key to write or delete.
    pub key: Vec<u8>,
    /// The new value, or `None` to delete the key.
    pub value: Option<Vec<u8>>,
}

/// Keys with their values.
pub type Entries = Vec<(Vec<u8>, Vec<u8>)>;

/// The storage that a driver provides for its node.
pub trait Disk {
    /// The current keys and values, including unsynced writes.
    fn contents(&mut self) -> &mut Contents;

    /// Stores changes that [`Contents::write`] has accepted. If `is_whole` is set, a crash must keep all of
    /// them or none.
    fn write(&mut self, changes: Vec<Change>, is_whole: bool);

    /// Makes all earlier writes durable. Returns `true` if they already are. Otherwise the driver calls
    /// `Node::synced` when the sync completes.
    fn sync(&mut self, call: u64) -> bool;
}

/// The size limits of a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskLimits {
    /// The maximum total size of all keys and values, in bytes.
    pub bytes: usize,
    /// The maximum size of one key or one value, in bytes.
    pub value_bytes: usize,
}

impl Default for DiskLimits {
    fn default() -> DiskLimits {
        DiskLimits { bytes: 1 << 30, value_bytes: 64 << 20 }
    }
}

impl DiskLimits {
    /// Checks a batch of changes to a disk that has `used` bytes. `entry_bytes` gives the space that a key
    /// takes now.
    fn check(
        self,
        changes: &[Change],
        used: usize,
        entry_bytes: impl Fn(&[u8]) -> usize,
    ) -> Result<(), DiskError> {
        let DiskLimits { bytes: capacity, value_bytes } = self;
        let length = |value: &Option<Vec<u8>>| value.as_ref().map_or(0, Vec::len);
        if changes.iter().any(|change| change.key.len().max(length(&change.value)) > value_bytes) {
            return Err(DiskError::TooLarge);
        }
        // An overwritten entry frees its space once, even if the batch repeats its key. Every new value
        // counts as added space, which can only overestimate the total.
        let freed = || {
            let keys: BTreeSet<_> = changes.iter().map(|change| &change.key).collect();
            keys.into_iter().map(|key| entry_bytes(key)).sum::<usize>()
        };
        let added: usize = changes.iter().map(|change| stored_bytes(&change.key, &change.value)).sum();
        if added > 0 && used + added > capacity && used + added - freed() > capacity {
            return Err(DiskError::Full);
        }
        Ok(())
    }
}

/// The space that a key takes once it has been set to `value`, or deleted.
fn stored_bytes(key: &[u8], value: &Option<Vec<u8>>) -> usize {
    value.as_ref().map_or(0, |value| key.len() + value.len())
}

/// The keys and values that a guest can read, including writes that are not yet durable.
#[derive(Clone, Debug, Default)]
pub struct Contents {
    /// `None` marks a corrupt value.
    entries: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    bytes: usize,
    limits: DiskLimits,
}

impl Contents {
    /// An empty disk.
    pub fn new(limits: DiskLimits) -> Contents {
        Contents { limits, ..Contents::default() }
    }

    /// Says which limit has made a write fail with `error`.
    pub fn exceeded_limit(&self, error: DiskError) -> String {
        match error {
            DiskError::TooLarge => {
                format!("a key or value exceeds the limit of {} bytes (--max-value)", self.limits.value_bytes)
            }
            _ => format!("the disk would exceed its limit of {} bytes (--max-disk)", self.limits.bytes),
        }
    }

    /// The total size of all keys and values, in bytes.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Removes everything.
    pub fn clear(&mut self) {
        *self = Contents::new(self.limits);
    }

    /// The keys that can be read.
    pub fn keys(&self) -> impl Iterator<Item = &[u8]> {
        self.entries.iter().filter(|(_, value)| value.is_some()).map(|(key, _)| key.as_slice())
    }

    /// Every key with its value, which is `None` if it is unreadable.
    pub fn entries(&self) -> impl Iterator<Item = (&[u8], Option<&[u8]>)> {
        self.entries.iter().map(|(key, value)| (key.as_slice(), value.as_deref()))
    }

    /// The value of a key.
    pub fn read(&self, key: &[u8]) -> Result<Option<Vec<u8>>, DiskError> {
        match self.entries.get(key) {
            Some(None) => Err(DiskError::Unreadable),
            found => Ok(found.cloned().flatten()),
        }
    }

    /// Up to `limit` keys from `start` on, and before `end`, with their values.
    pub fn scan(&self, start: &[u8], end: Option<&[u8]>, limit: usize) -> Result<Entries, DiskError> {
        if end.is_some_and(|end| end <= start) {
            return Ok(Vec::new());
        }
        let range = (Bound::Included(start), end.map_or(Bound::Unbounded, Bound::Excluded));
        let entries = self.entries.range::<[u8], _>(range).take(limit);
        entries.map(|(key, value)| Ok((key.clone(), value.clone().ok_or(DiskError::Unreadable)?))).collect()
    }

    /// Applies all of the changes, or none if they would exceed a limit.
    pub fn write(&mut self, changes: &[Change]) -> Result<(), DiskError> {
        self.limits.check(changes, self.bytes, |key| self.entry_bytes(key))?;
        for change in changes {
            self.apply(change);
        }
        Ok(())
    }

    fn entry_bytes(&self, key: &[u8]) -> usize {
        self.entries.get(key).map_or(0, |value| key.len() + value.as_ref().map_or(0, Vec::len))
    }

    /// Applies a change without checking the limits.
    pub fn apply(&mut self, Change { key, value }: &Change) {
        let length = |value: &Option<Vec<u8>>| value.as_ref().map_or(0, Vec::len);
        let before = match value {
            Some(value) => {
                self.bytes += key.len() + value.len();
                self.entries.insert(key.clone(), Some(value.clone()))
            }
            None => self.entries.remove(key),
        };
        if let Some(before) = before {
            self.bytes -= key.len() + length(&before);
        }
    }

    /// Marks the value of `key` as corrupt, if the key exists.
    pub fn spoil(&mut self, key: &[u8]) {
        if let Some(value) = self.entries.get_mut(key) {
            self.bytes -= value.take().map_or(0, |value| value.len());
        }
    }
}

/// An in-memory disk, which is lost when the process exits. Every sync completes immediately.
#[derive(Default)]
pub struct Memory(Contents);

impl Memory {
    /// An empty disk.
    pub fn new(limits: DiskLimits) -> Memory {
        Memory(Contents::new(limits))
    }
}

impl Disk for Memory {
    fn contents(&mut self) -> &mut Contents {
        &mut self.0
    }

    fn write(&mut self, _changes: Vec<Change>, _is_whole: bool) {}

    fn sync(&mut self, _call: u64) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn change(key: &str, value: Option<&str>) -> Change {
        Change { key: key.into(), value: value.map(Into::into) }
    }

    fn disk(bytes: usize, value_bytes: usize) -> Contents {
        Contents::new(DiskLimits { bytes, value_bytes })
    }

    #[test]
    fn keys_are_scanned_in_order_between_two_ends() {
        let mut disk = disk(100, 100);
        disk.write(&["b", "a", "c", "ab"].map(|key| change(key, Some(key)))).unwrap();
        let scan = |start: &str, end: Option<&str>, limit| {
            let found = disk.scan(start.as_bytes(), end.map(str::as_bytes), limit).unwrap();
            found.into_iter().map(|(key, _)| String::from_utf8(key).unwrap()).collect::<Vec<_>>()
        };
        assert_eq!(scan("", None, 9), ["a", "ab", "b", "c"]);
        assert_eq!(scan("ab", Some("c"), 9), ["ab", "b"]);
        assert_eq!(scan("a", None, 1), ["a"]);
        assert_eq!(scan("c", Some("a"), 9), [""; 0]);
    }

    #[test]
    fn a_full_disk_refuses_everything_or_nothing_and_takes_smaller_values() {
        let mut disk = disk(10, 6);
        disk.write(&[change("a", Some("12345"))]).unwrap();
        assert_eq!(disk.write(&[change("b", Some("1")), change("c", Some("12"))]), Err(DiskError::Full));
        assert_eq!(disk.read(b"b"), Ok(None));
        assert_eq!(disk.write(&[change("a", Some("1234567"))]), Err(DiskError::TooLarge));
        disk.write(&[change("a", Some("1")), change("b", Some("12345"))]).unwrap();
        assert_eq!(disk.bytes(), 8);
        disk.write(&[change("a", None), change("b", None)]).unwrap();
        assert_eq!(disk.bytes(), 0);
    }

    #[test]
    fn a_corrupt_value_is_reported_and_can_be_overwritten() {
        let mut disk = disk(100, 100);
        disk.write(&[change("a", Some("1")), change("b", Some("2"))]).unwrap();
        disk.spoil(b"a");
        assert_eq!(disk.read(b"a"), Err(DiskError::Unreadable));
        assert_eq!(disk.scan(b"", None, 9), Err(DiskError::Unreadable));
        assert_eq!(disk.read(b"b"), Ok(Some(b"2".into())));
        disk.write(&[change("a", Some("3"))]).unwrap();
        assert_eq!(disk.read(b"a"), Ok(Some(b"3".into())));
        assert_eq!(disk.bytes(), 4);
    }

    #[test]
    fn removing_a_key_twice_makes_room_once() {
        let mut contents = Contents::new(DiskLimits { bytes: 10, value_bytes: 100 });
        let set = |key, length: Option<usize>| Change { key: vec![key], value: length.map(|it| vec![0; it]) };
        contents.write(&[set(1, Some(9))]).unwrap();
        assert_eq!(contents.write(&[set(1, None), set(1, None), set(2, Some(19))]), Err(DiskError::Full));
        assert_eq!(contents.write(&[set(1, None), set(1, None), set(2, Some(9))]), Ok(()));
    }
}
