//! What a file system asks of its disk.

use glomers_runtime::guest::Change;

use super::path::split;

/// A request from a process to its disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiskRequest {
    /// Changes that a crash must keep or lose together.
    Write(Vec<Change>),
    /// Changes that the program did not make, and that no crash undoes.
    Repair(Vec<Change>),
    /// Makes the earlier writes in the scope durable. The driver answers with [`Process::synced`](crate::Process::synced).
    Sync(u64, SyncScope),
    /// Makes all earlier writes durable, in the background, because many are unsynced. The program did not ask for it.
    Writeback(u64),
}

/// The keys that a sync covers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SyncScope {
    /// The sectors of the file with this label, and the names with these paths.
    File(String, Vec<String>),
    /// The names in the directory with this path.
    Directory(String),
}

impl SyncScope {
    /// Whether the sync covers this key.
    pub fn covers(&self, key: &[u8]) -> bool {
        let Ok(key) = str::from_utf8(key) else { return false };
        match self {
            SyncScope::File(_, paths) if key.starts_with('/') => paths.iter().any(|path| path == key),
            SyncScope::File(label, _) => key.rsplit_once(" at ").is_some_and(|(found, _)| found == label),
            SyncScope::Directory(path) => key.starts_with('/') && split(key).0 == path,
        }
    }
}
