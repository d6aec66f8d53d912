//! What a file system asks of its disk.

use glomers_runtime::guest::Change;

use super::path::split;

/// A request from a process to its disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiskRequest {
    /// Changes that a crash must keep or lose together.
    Write(Vec<Change>),
    /// A request to make all earlier writes durable. The driver answers with [`Process::synced`](crate::Process::synced).
    Sync(u64),
    /// The same, started in the background because many writes are unsynced. The program did not ask for it.
    Writeback(u64),
}

/// A [`DiskRequest`] with the details that a disk needs to crash like a real one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiskCommand {
    /// Changes that a crash must keep or lose together.
    Write(Vec<Change>),
    /// Changes that the program did not make, and that no crash undoes.
    Repair(Vec<Change>),
    /// Makes the earlier writes in the scope durable.
    Sync(u64, SyncScope),
    /// Makes all earlier writes durable, in the background.
    Writeback(u64),
}

impl From<DiskCommand> for DiskRequest {
    fn from(command: DiskCommand) -> DiskRequest {
        match command {
            DiskCommand::Write(changes) | DiskCommand::Repair(changes) => DiskRequest::Write(changes),
            DiskCommand::Sync(call, _) => DiskRequest::Sync(call),
            DiskCommand::Writeback(call) => DiskRequest::Writeback(call),
        }
    }
}

/// The keys that a sync covers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SyncScope {
    /// The whole disk.
    All,
    /// The sectors of the file with this label, and the names with these paths.
    File(String, Vec<String>),
    /// The names in the directory with this path.
    Directory(String),
}

impl SyncScope {
    /// Whether the sync covers this key.
    pub fn covers(&self, key: &[u8]) -> bool {
        let Ok(key) = str::from_utf8(key) else { return *self == SyncScope::All };
        match self {
            SyncScope::All => true,
            SyncScope::File(_, paths) if key.starts_with('/') => paths.iter().any(|path| path == key),
            SyncScope::File(label, _) => key.rsplit_once(" at ").is_some_and(|(found, _)| found == label),
            SyncScope::Directory(path) => key.starts_with('/') && split(key).0 == path,
        }
    }
}
