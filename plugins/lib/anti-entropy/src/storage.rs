//! Durable key-value storage on the node's disk, with group commit.
//!
//! Changes are buffered while a sync is in flight, so that the next sync covers them all. Each write is an
//! atomic batch, so a crash never leaves part of an event's changes on disk.

use std::collections::BTreeMap;

use guest_sdk::disk::Disk;
use guest_sdk::{DiskError, Node, Notify, warn};
use serde::Serialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::value::{RawValue, to_raw_value};

/// The buffered writes and the progress of syncs. An idle node has no buffered writes, so a hot swap need not
/// save this.
#[derive(Default)]
pub struct Storage {
    /// The buffered writes. `None` deletes the key.
    unsaved: BTreeMap<String, Option<Box<RawValue>>>,
    is_syncing: bool,
    /// The number of completed syncs.
    synced: u64,
    progress: Notify,
}

/// A function that returns the [`Storage`] within a node's state.
pub(crate) type StorageAccessor<S> = fn(&mut S) -> &mut Storage;

impl Storage {
    /// Sets the value of a key.
    ///
    /// # Panics
    /// If the value cannot be written as JSON.
    pub fn write<T: Serialize + ?Sized>(&mut self, key: String, value: &T) {
        let value =
            to_raw_value(value).unwrap_or_else(|error| panic!("{key} cannot be written as JSON: {error}"));
        self.unsaved.insert(key, Some(value));
    }

    /// Removes a key.
    pub fn remove(&mut self, key: String) {
        self.unsaved.insert(key, None);
    }

    /// Writes the buffered changes as one batch. Returns whether there were any.
    fn save(&mut self, disk: &Disk) -> bool {
        let mut batch = disk.batch();
        for (key, value) in std::mem::take(&mut self.unsaved) {
            match value {
                Some(value) => batch.write(key, &value),
                None => batch.remove(key),
            }
        }
        let is_changed = !batch.is_empty();
        batch.write_all().unwrap_or_else(|error| panic!("the state cannot be saved: {error}"));
        is_changed
    }
}

/// Writes the buffered changes and starts a sync. If a sync is already in flight, its task writes them
/// afterwards.
///
/// # Panics
/// If the write fails. A node must not acknowledge data that it cannot persist.
pub(crate) fn save<S: Send + 'static>(node: &Node<S>, storage_of: StorageAccessor<S>) {
    let mut state = node.state();
    let storage = storage_of(&mut state);
    if !storage.is_syncing && storage.save(&node.disk()) {
        storage.is_syncing = true;
        node.spawn(sync(node.clone(), storage_of));
    }
}

/// Waits until all changes so far are durable.
pub(crate) async fn settle<S: Send + 'static>(node: &Node<S>, storage_of: StorageAccessor<S>) {
    save(node, storage_of);
    let (goal, progress) = {
        let mut state = node.state();
        let Storage { unsaved, is_syncing, synced, progress } = storage_of(&mut state);
        (*synced + u64::from(*is_syncing) + u64::from(!unsaved.is_empty()), progress.clone())
    };
    loop {
        let changed = progress.changed();
        if storage_of(&mut node.state()).synced >= goal {
            break;
        }
        changed.await;
    }
}

/// Syncs repeatedly until no buffered changes remain.
async fn sync<S>(node: Node<S>, storage_of: StorageAccessor<S>) {
    loop {
        node.disk().sync().await;
        let mut state = node.state();
        let storage = storage_of(&mut state);
        storage.synced += 1;
        storage.progress.notify();
        if !storage.save(&node.disk()) {
            storage.is_syncing = false;
            break;
        }
    }
}

/// Reads all values whose keys start with `prefix`. Unreadable values are deleted, so use this only for
/// values that are independent of each other.
///
/// # Panics
/// If a value cannot be parsed as `T`.
pub(crate) fn read_all<S, T: DeserializeOwned>(node: &Node<S>, prefix: &str) -> Vec<T> {
    let disk = node.disk();
    if is_unreadable(&disk, prefix.as_bytes()) {
        let lost = remove_unreadable(&disk, prefix.as_bytes());
        warn!(node, "the disk cannot read some values ({lost}); they must be recovered from other nodes");
    }
    let found = disk.scan(prefix).unwrap_or_else(|error| panic!("the state cannot be read: {error}"));
    found.into_iter().map(|(_, value)| value).collect()
}

/// Deletes the unreadable keys that start with `prefix`, and returns their number. A failed scan does not
/// name the key, so this extends the prefix byte by byte.
fn remove_unreadable(disk: &Disk, prefix: &[u8]) -> usize {
    if !is_unreadable(disk, prefix) {
        return 0;
    }
    let is_lost = disk.read_bytes(prefix) == Err(DiskError::Unreadable);
    if is_lost {
        disk.remove(prefix);
    }
    let longer = (0..=u8::MAX).map(|byte| remove_unreadable(disk, &[prefix, &[byte]].concat()));
    longer.sum::<usize>() + usize::from(is_lost)
}

/// Whether any key that starts with `prefix` has an unreadable value.
fn is_unreadable(disk: &Disk, prefix: &[u8]) -> bool {
    matches!(disk.scan::<IgnoredAny>(prefix), Err(DiskError::Unreadable))
}
