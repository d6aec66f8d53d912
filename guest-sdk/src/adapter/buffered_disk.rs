//! The disk for synchronous storage traits. Writes collect in memory until [`Io`](super::Io) commits them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::disk::{Disk, from_bytes, from_entries, to_bytes};
use crate::executor::lock;
use crate::host::{DiskError, Entry};
use crate::notify::Notify;

/// The new value of each changed key, or `None` if it is removed.
type Changes = BTreeMap<Vec<u8>, Option<Vec<u8>>>;

/// A node's disk behind a write buffer, from [`Io::disk`](super::Io::disk). A clone is another handle to the
/// same buffer.
///
/// A synchronous storage trait promises that a write is durable when it returns, but a node cannot block.
/// Instead, all writes between two syncs form one atomic batch, and [`Io`](super::Io) holds the node's output
/// until that batch is durable. A crash therefore restores the state at the end of an earlier event; it never
/// falls between two writes of one event.
///
/// Reads see buffered writes. If the disk refuses a batch because it is full or a value is too large, the
/// node panics.
#[derive(Clone)]
pub struct BufferedDisk {
    disk: Disk,
    buffer: Arc<Mutex<Changes>>,
    written: Notify,
}

impl BufferedDisk {
    pub(super) fn new(disk: Disk, written: Notify) -> BufferedDisk {
        BufferedDisk { disk, buffer: Arc::default(), written }
    }

    /// Reads a JSON value.
    pub fn read<T: DeserializeOwned>(&self, key: impl AsRef<[u8]>) -> Result<Option<T>, DiskError> {
        self.read_bytes(key)?.map(|bytes| from_bytes(&bytes)).transpose()
    }

    /// Reads a value as bytes.
    pub fn read_bytes(&self, key: impl AsRef<[u8]>) -> Result<Option<Vec<u8>>, DiskError> {
        match lock(&self.buffer).get(key.as_ref()) {
            Some(value) => Ok(value.clone()),
            None => self.disk.read_bytes(key),
        }
    }

    /// Reads all keys with this prefix, in order, with their JSON values.
    pub fn scan<T: DeserializeOwned>(
        &self,
        prefix: impl AsRef<[u8]>,
    ) -> Result<Vec<(Vec<u8>, T)>, DiskError> {
        from_entries(self.scan_bytes(prefix)?)
    }

    /// Reads all keys with this prefix, in order, with their values as bytes.
    pub fn scan_bytes(&self, prefix: impl AsRef<[u8]>) -> Result<Vec<Entry>, DiskError> {
        let prefix = prefix.as_ref();
        let mut entries: BTreeMap<_, _> = self.disk.scan_bytes(prefix)?.into_iter().collect();
        let buffer = lock(&self.buffer);
        for (key, value) in buffer.range(prefix.to_vec()..).take_while(|(key, _)| key.starts_with(prefix)) {
            match value {
                Some(value) => entries.insert(key.clone(), value.clone()),
                None => entries.remove(key),
            };
        }
        Ok(entries.into_iter().collect())
    }

    /// Writes a value as JSON.
    ///
    /// # Panics
    /// If the value cannot be written as JSON, such as a map whose keys are not strings.
    pub fn write<T: Serialize + ?Sized>(&self, key: impl AsRef<[u8]>, value: &T) {
        self.write_bytes(key, to_bytes(value));
    }

    /// Writes bytes.
    pub fn write_bytes(&self, key: impl AsRef<[u8]>, value: Vec<u8>) {
        self.change(key.as_ref(), Some(value));
    }

    /// Removes a key, if it exists.
    pub fn remove(&self, key: impl AsRef<[u8]>) {
        self.change(key.as_ref(), None);
    }

    /// Removes all keys with this prefix.
    pub fn remove_prefix(&self, prefix: impl AsRef<[u8]>) -> Result<(), DiskError> {
        self.scan_bytes(prefix)?.into_iter().for_each(|(key, _)| self.remove(key));
        Ok(())
    }

    fn change(&self, key: &[u8], value: Option<Vec<u8>>) {
        lock(&self.buffer).insert(key.to_vec(), value);
        self.written.notify();
    }

    /// Moves the buffer to the disk as one batch. Returns whether there was anything to write.
    pub(super) fn commit(&self) -> bool {
        let mut batch = self.disk.batch();
        for (key, value) in std::mem::take(&mut *lock(&self.buffer)) {
            match value {
                Some(value) => batch.write_bytes(key, value),
                None => batch.remove(key),
            }
        }
        let has_changes = !batch.is_empty();
        batch.write_all().unwrap_or_else(|error| panic!("cannot store the library's writes: {error}"));
        has_changes
    }
}
