//! The node's disk: a key-value store that survives crashes.
//!
//! ```
//! use guest_sdk::{Context, Handler, Node, Origin, Result};
//! use serde::{Deserialize, Serialize};
//!
//! #[derive(Default)]
//! struct Counter {
//!     sum: u64,
//! }
//!
//! #[derive(Deserialize)]
//! #[serde(rename_all = "snake_case")]
//! enum Request {
//!     Add { delta: u64 },
//! }
//!
//! #[derive(Serialize)]
//! #[serde(rename_all = "snake_case")]
//! enum Response {
//!     AddOk { sum: u64 },
//! }
//!
//! impl Handler for Counter {
//!     type Request = Request;
//!     type Response = Response;
//!
//!     fn init(_: &Context) -> Result<Self> {
//!         Ok(Counter::default())
//!     }
//!
//!     /// Recovers the sum after a restart.
//!     fn open(node: &Node<Self>) -> Result<()> {
//!         node.state().sum = node.disk().read("sum")?.unwrap_or(0);
//!         Ok(())
//!     }
//!
//!     async fn handle(node: Node<Self>, Request::Add { delta }: Request, _: Origin) -> Result<Response> {
//!         let sum = node.state().sum + delta;
//!         node.state().sum = sum;
//!         node.disk().write("sum", &sum)?;
//!         // Sync before replying, so that a crash cannot lose an acknowledged addition.
//!         node.disk().sync().await;
//!         Ok(Response::AddOk { sum })
//!     }
//! }
//!
//! guest_sdk::export!(Counter);
//!
//! use guest_sdk::testing::Cluster;
//! use serde_json::json;
//!
//! let mut cluster = Cluster::<Counter>::new(1);
//! cluster.request("n1", json!({"type": "add", "delta": 2}))?;
//! cluster.kill("n1");
//! cluster.restart("n1");
//! let answer = cluster.request("n1", json!({"type": "add", "delta": 3}))?;
//! assert_eq!(answer, json!({"type": "add_ok", "sum": 5}));
//! # Ok::<(), guest_sdk::Error>(())
//! ```

mod chunks;

use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::error::{Error, ErrorCode};
use crate::host::{Change, DiskError, Entry};
use crate::json::nesting;
use crate::runtime::Runtime;

/// A disk error becomes error 13 (outcome unknown), because the request may have had effects before it
/// failed.
impl From<DiskError> for Error {
    fn from(error: DiskError) -> Error {
        Error::new(ErrorCode::Crash, error.to_string())
    }
}

/// A node's disk. Values are stored as JSON, except by the `_bytes` methods, which use raw bytes.
///
/// A write is readable at once. It is durable when a [`sync`](Self::sync) that began after it has completed.
/// A crash may keep all, none or any part of the writes that are not durable yet.
#[derive(Clone)]
pub struct Disk {
    runtime: Arc<Runtime>,
}

impl Disk {
    pub(crate) fn new(runtime: Arc<Runtime>) -> Disk {
        Disk { runtime }
    }

    /// The value of a key, if it has one.
    pub fn read<T: DeserializeOwned>(&self, key: impl AsRef<[u8]>) -> Result<Option<T>, DiskError> {
        self.read_bytes(key)?.map(|bytes| from_bytes(&bytes)).transpose()
    }

    /// The value of a key as raw bytes, if it has one.
    pub fn read_bytes(&self, key: impl AsRef<[u8]>) -> Result<Option<Vec<u8>>, DiskError> {
        self.runtime.host.disk_read(key.as_ref())
    }

    /// Reads all keys with this prefix, in order, with their values.
    pub fn scan<T: DeserializeOwned>(
        &self,
        prefix: impl AsRef<[u8]>,
    ) -> Result<Vec<(Vec<u8>, T)>, DiskError> {
        from_entries(self.scan_bytes(prefix)?)
    }

    /// Reads all keys with this prefix, in order, with their values as bytes.
    pub fn scan_bytes(&self, prefix: impl AsRef<[u8]>) -> Result<Vec<Entry>, DiskError> {
        let prefix = prefix.as_ref();
        self.runtime.host.disk_scan(prefix, end_of(prefix).as_deref(), u32::MAX)
    }

    /// Sets the value of a key.
    ///
    /// # Panics
    /// If the value cannot be written as JSON, such as a map whose keys are not strings.
    pub fn write<T: Serialize + ?Sized>(&self, key: impl AsRef<[u8]>, value: &T) -> Result<(), DiskError> {
        self.runtime.host.disk_write(vec![(key.as_ref().to_vec(), Some(to_bytes(value)))], true)
    }

    /// Sets a key to raw bytes. A crash may tear the write and keep only a prefix of the value, so use this
    /// for data that is written once and whose end is recognizable.
    pub fn write_bytes(&self, key: impl AsRef<[u8]>, value: Vec<u8>) -> Result<(), DiskError> {
        self.runtime.host.disk_write(vec![(key.as_ref().to_vec(), Some(value))], false)
    }

    /// Removes a key, if it exists.
    pub fn remove(&self, key: impl AsRef<[u8]>) {
        let removed = self.runtime.host.disk_write(vec![(key.as_ref().to_vec(), None)], false);
        debug_assert!(removed.is_ok(), "to remove takes no room");
    }

    /// Starts an atomic batch: a crash keeps all of its changes or none. [`Batch::write_all`] applies them.
    pub fn batch(&self) -> Batch {
        Batch { runtime: self.runtime.clone(), changes: Vec::new() }
    }

    /// Waits until all earlier writes are durable. Concurrent callers share one sync.
    pub async fn sync(&self) {
        let synced = self.runtime.sync().await;
        debug_assert!(synced.is_ok(), "a node whose disk fails ends");
    }
}

/// An atomic batch of changes, from [`Disk::batch`].
#[must_use = "the changes are not written until you call `write_all`"]
pub struct Batch {
    runtime: Arc<Runtime>,
    changes: Vec<Change>,
}

impl Batch {
    /// Sets the value of a key.
    ///
    /// # Panics
    /// If the value cannot be written as JSON, such as a map whose keys are not strings.
    pub fn write<T: Serialize + ?Sized>(&mut self, key: impl AsRef<[u8]>, value: &T) {
        self.changes.push((key.as_ref().to_vec(), Some(to_bytes(value))));
    }

    /// Sets a key to bytes. Unlike [`Disk::write_bytes`], a crash cannot tear the value.
    pub fn write_bytes(&mut self, key: impl AsRef<[u8]>, value: Vec<u8>) {
        self.changes.push((key.as_ref().to_vec(), Some(value)));
    }

    /// Removes a key, if it exists.
    pub fn remove(&mut self, key: impl AsRef<[u8]>) {
        self.changes.push((key.as_ref().to_vec(), None));
    }

    /// Whether the batch has no changes.
    pub fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }

    /// Applies all changes, or none if they would exceed a limit of the disk.
    pub fn write_all(self) -> Result<(), DiskError> {
        if self.changes.is_empty() { Ok(()) } else { self.runtime.host.disk_write(self.changes, true) }
    }
}

pub(crate) fn to_bytes<T: Serialize + ?Sized>(value: &T) -> Vec<u8> {
    let mut bytes = serde_json::to_vec(value)
        .unwrap_or_else(|error| panic!("a value cannot be written as JSON: {error}"));
    // Release the spare capacity, because a batch holds many of these buffers at once.
    bytes.shrink_to_fit();
    bytes
}

pub(crate) fn from_bytes<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, DiskError> {
    let text = str::from_utf8(bytes).map_err(|error| DiskError::Unexpected(error.to_string()))?;
    nesting::from_stored(text).map_err(|error| DiskError::Unexpected(error.to_string()))
}

/// Parses the JSON value of each entry.
pub(crate) fn from_entries<T: DeserializeOwned>(entries: Vec<Entry>) -> Result<Vec<(Vec<u8>, T)>, DiskError> {
    entries.into_iter().map(|(key, value)| Ok((key, from_bytes(&value)?))).collect()
}

/// The first key after all keys with this prefix, or `None` if the range has no upper bound.
fn end_of(prefix: &[u8]) -> Option<Vec<u8>> {
    let last = prefix.iter().rposition(|byte| *byte < u8::MAX)?;
    let mut end = prefix[..=last].to_vec();
    end[last] += 1;
    Some(end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_ends_before_the_next_one_of_its_length() {
        assert_eq!(end_of(b"log/"), Some(b"log0".to_vec()));
        assert_eq!(end_of(&[1, 255, 255]), Some(vec![2]));
        assert_eq!(end_of(&[255]), None);
        assert_eq!(end_of(b""), None);
    }
}
