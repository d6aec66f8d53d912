//! What a node remembers through a crash: the latest value of each key, on the disk of the node.
//!
//! Changes are written as soon as no sync is under way, and gather until then; so one sync serves all that wait. What is
//! written at once is one atomic batch, so a crash leaves the disk as it was after one event or another.

use std::collections::BTreeMap;

use guest_sdk::disk::Disk;
use guest_sdk::{DiskError, Node, Notify, warn};
use serde::Serialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::value::{RawValue, to_raw_value};

/// What is yet to be written, and how far the disk is. Nothing while the node is at rest, so it is never handed to a successor.
#[derive(Default)]
pub struct Storage {
    /// New values; none where a key is to be removed.
    unsaved: BTreeMap<String, Option<Box<RawValue>>>,
    is_syncing: bool,
    /// How many syncs are over.
    synced: u64,
    progress: Notify,
}

/// Where a node's state has its storage.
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

    /// Writes what has changed. Whether there was anything.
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

/// Begins to make all changes last, unless a sync is under way, after which that happens by itself.
///
/// # Panics
/// If the disk does not take them: a node that cannot keep its promises must not make any.
pub(crate) fn save<S: Send + 'static>(node: &Node<S>, storage_of: StorageAccessor<S>) {
    let mut state = node.state();
    let storage = storage_of(&mut state);
    if !storage.is_syncing && storage.save(&node.disk()) {
        storage.is_syncing = true;
        node.spawn(sync(node.clone(), storage_of));
    }
}

/// Waits until all changes so far last.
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

/// Syncs as long as there is something new.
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

/// Reads all values whose keys begin like this. Those that the disk has lost are given up, so this is for values that mean
/// something without each other.
///
/// # Panics
/// If something else is there.
pub(crate) fn read_all<S, T: DeserializeOwned>(node: &Node<S>, prefix: &str) -> Vec<T> {
    let disk = node.disk();
    if is_unreadable(&disk, prefix.as_bytes()) {
        let lost = remove_unreadable(&disk, prefix.as_bytes());
        warn!(node, "the disk cannot read some values ({lost}); they must be recovered from other nodes");
    }
    let found = disk.scan(prefix).unwrap_or_else(|error| panic!("the state cannot be read: {error}"));
    found.into_iter().map(|(_, value)| value).collect()
}

/// Removes the keys that begin like this and cannot be read. A disk does not name them, so this looks for them.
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

/// Whether a value is lost whose key begins like this.
fn is_unreadable(disk: &Disk, prefix: &[u8]) -> bool {
    matches!(disk.scan::<IgnoredAny>(prefix), Err(DiskError::Unreadable))
}
