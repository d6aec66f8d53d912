//! A node's disk as its guest sees it: `disk` in `wit/node.wit`. Where the bytes go, and what a crash leaves of them, is up
//! to the driver.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

#[cfg(feature = "wasm")]
use wasmtime::component::{ComponentType, Lift, Lower};

/// Why a disk did not do something: `disk.error`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "wasm", derive(ComponentType, Lower), component(enum))]
#[repr(u8)]
pub enum DiskError {
    /// There is no room.
    #[cfg_attr(feature = "wasm", component(name = "full"))]
    Full,
    /// A key or a value is too long.
    #[cfg_attr(feature = "wasm", component(name = "too-large"))]
    TooLarge,
    /// What was written cannot be read any more.
    #[cfg_attr(feature = "wasm", component(name = "unreadable"))]
    Unreadable,
}

/// A key's new value, or none: `disk.change`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "wasm", derive(ComponentType, Lift), component(record))]
pub struct Change {
    /// Which key.
    pub key: Vec<u8>,
    /// None removes it.
    pub value: Option<Vec<u8>>,
}

/// Keys with their values.
pub type Entries = Vec<(Vec<u8>, Vec<u8>)>;

/// A disk that a driver brings along.
pub trait Disk {
    /// What is on it, for reading.
    fn contents(&mut self) -> &mut Contents;

    /// Takes changes that the contents have accepted. `is_whole` ones must be kept together.
    fn write(&mut self, changes: Vec<Change>, is_whole: bool);

    /// Makes everything that was written before last. When that is done the driver tells the node, by
    /// `Node::synced`; or it returns `true`, if it is done already.
    fn sync(&mut self, call: u64) -> bool;
}

/// How much a disk holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskLimits {
    /// Bytes of all keys and values together.
    pub bytes: usize,
    /// Bytes of one value, and of one key.
    pub value_bytes: usize,
}

impl Default for DiskLimits {
    fn default() -> DiskLimits {
        DiskLimits { bytes: 1 << 30, value_bytes: 64 << 20 }
    }
}

/// What a guest reads: everything that was written, whether it lasts or not.
#[derive(Clone, Debug, Default)]
pub struct Contents {
    /// A value that cannot be read any more is none.
    entries: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    bytes: usize,
    limits: DiskLimits,
}

impl Contents {
    /// An empty disk.
    pub fn new(limits: DiskLimits) -> Contents {
        Contents { limits, ..Contents::default() }
    }

    /// Bytes of all keys and values.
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

    /// Makes changes, all or none.
    pub fn write(&mut self, changes: &[Change]) -> Result<(), DiskError> {
        let DiskLimits { bytes: room, value_bytes } = self.limits;
        let length = |value: &Option<Vec<u8>>| value.as_ref().map_or(0, Vec::len);
        if changes.iter().any(|change| change.key.len().max(length(&change.value)) > value_bytes) {
            return Err(DiskError::TooLarge);
        }
        // What is replaced makes room once. A key that a batch writes twice is counted twice, to be safe.
        let freed = || {
            let keys: BTreeSet<_> = changes.iter().map(|change| &change.key).collect();
            keys.into_iter().filter_map(|key| Some(key.len() + length(self.entries.get(key)?))).sum::<usize>()
        };
        let new = |change: &Change| match &change.value {
            Some(value) => change.key.len() + value.len(),
            None => 0,
        };
        let added: usize = changes.iter().map(new).sum();
        if added > 0 && self.bytes + added > room && self.bytes + added - freed() > room {
            return Err(DiskError::Full);
        }
        for change in changes {
            self.apply(change);
        }
        Ok(())
    }

    /// Makes a change that has been accepted.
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

    /// Makes a value unreadable, if it is there.
    pub fn spoil(&mut self, key: &[u8]) {
        if let Some(value) = self.entries.get_mut(key) {
            self.bytes -= value.take().map_or(0, |value| value.len());
        }
    }
}

/// A disk that is gone with its process. Everything lasts at once.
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
    fn a_spoilt_value_is_told_and_can_be_written_again() {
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
