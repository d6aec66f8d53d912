//! A process's file system. Reads come from memory; changes become writes to the node's disk, so a crash keeps the synced data
//! and any part of the rest.

mod damage;
mod names;
mod path;
mod records;
mod requests;

use std::collections::{BTreeMap, BTreeSet};

pub use self::damage::Damage;
pub(super) use self::path::{Ending, MAX_PATH, Path, is_below};
pub use self::requests::{DiskRequest, SyncScope};
use super::descriptors::Target;
use super::exit::{Stop, size};
use glomers_runtime::guest::Change;

/// The bytes that a disk writes atomically.
const SECTOR: usize = 512;

/// The disk space that a name takes, which bounds the number of files.
const NAME_BYTES: usize = 4096;

/// Unsynced writes after which a sync starts in the background, as the kernel's writeback does.
const WRITEBACK: usize = 4096;

/// The directories that exist on an empty disk.
const DIRECTORIES: [&str; 3] = ["/", "/home", "/tmp"];

/// Directories have inodes above this number, and files below. Some C libraries keep only 32 bits.
const DIRECTORY_INODES: Inode = 1 << 30;

/// Why a file operation failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum FileError {
    NotFound,
    Exists,
    IsDirectory,
    NotDirectory,
    NotEmpty,
    Invalid,
    Busy,
    NameTooLong,
    /// The disk is damaged here.
    Unreadable,
    /// The process must end.
    Limit(Stop),
}

/// The number of a file, which stays the same when it is renamed.
pub(super) type Inode = u64;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Entry {
    Directory,
    File(Inode),
    /// A name whose record is damaged.
    Damaged,
}

#[derive(Debug, Default)]
struct File {
    /// The start of its sectors' keys: its first name and its inode.
    label: String,
    data: Vec<u8>,
    damaged_sectors: BTreeSet<usize>,
    /// The sectors that have ever had a record on the disk. The others are holes.
    stored_sectors: BTreeSet<usize>,
    names: usize,
    descriptors: usize,
    times: Times,
    /// Whether an earlier process wrote it.
    is_recovered: bool,
}

impl File {
    /// Sets the length. A large extension takes fresh memory, which costs nothing until it is written to.
    fn resize(&mut self, length: usize) {
        if length > 2 * self.data.len() + (1 << 20) {
            let old = std::mem::replace(&mut self.data, vec![0; length]);
            self.data[..old.len()].copy_from_slice(&old);
        } else {
            self.data.resize(length, 0);
        }
    }
}

/// When a file was last accessed and changed, on the wall clock. Reads do not count, as with `noatime`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Times {
    pub accessed_ns: u64,
    pub modified_ns: u64,
}

impl Times {
    fn at(time_ns: u64) -> Times {
        Times { accessed_ns: time_ns, modified_ns: time_ns }
    }
}

/// A name in a directory.
#[derive(Clone, Copy, Debug)]
struct Name {
    entry: Entry,
    inode: Inode,
    /// Its position in listings.
    position: u64,
    /// The times of a directory. A file has its own.
    times: Times,
    /// Whether it is a directory that the program did not create.
    is_assumed: bool,
}

/// The result of `stat`.
pub(super) struct Status {
    pub inode: Inode,
    pub links: usize,
    pub size: usize,
    pub times: Times,
}

pub(super) struct FileSystem {
    /// By absolute path, without `.`, `..` or a trailing slash.
    names: BTreeMap<String, Name>,
    files: BTreeMap<Inode, File>,
    next_inode: Inode,
    next_directory_inode: Inode,
    data_bytes: usize,
    max_bytes: usize,
    /// The wall clock.
    pub now_ns: u64,
    /// Whether the process has read a file that an earlier one wrote.
    pub has_read_back: bool,
    /// Whether the sync of a file also covers its name and the directories above it, as on ext4, XFS and Btrfs.
    pub syncs_paths: bool,
    pub requests: Vec<DiskRequest>,
    unsynced_writes: usize,
    syncs: u64,
}

impl FileSystem {
    fn empty(max_bytes: usize) -> FileSystem {
        let mut system = FileSystem {
            names: BTreeMap::new(),
            files: BTreeMap::new(),
            next_inode: 1,
            next_directory_inode: DIRECTORY_INODES,
            data_bytes: 0,
            max_bytes,
            now_ns: 0,
            has_read_back: false,
            syncs_paths: false,
            requests: Vec::new(),
            unsynced_writes: 0,
            syncs: 0,
        };
        for path in DIRECTORIES {
            system.add_name(path, Entry::Directory).is_assumed = true;
        }
        system
    }

    fn check_space(&self, more: usize) -> Result<(), FileError> {
        if (self.data_bytes + self.names.len() * NAME_BYTES).saturating_add(more) <= self.max_bytes {
            return Ok(());
        }
        let reason = format!("needs more than {} for its files (--max-disk)", size(self.max_bytes));
        Err(FileError::Limit(Stop::Unsupported(reason)))
    }

    pub fn status(&self, target: &Target) -> Status {
        let unknown = Status { inode: 0, links: 1, size: 0, times: Times::at(self.now_ns) };
        match target {
            &Target::File { inode, .. } => {
                let File { names, data, times, .. } = &self.files[&inode];
                Status { inode, links: *names, size: data.len(), times: *times }
            }
            Target::Directory(path) => match self.names.get(path) {
                Some(name) => Status { inode: name.inode, times: name.times, ..unknown },
                None => Status { links: 0, ..unknown },
            },
            _ => unknown,
        }
    }

    /// The times of a file or directory, to change them. The change reaches the disk only with the next write or rename.
    pub fn times(&mut self, target: &Target) -> Option<&mut Times> {
        match target {
            Target::File { inode, .. } => Some(&mut self.file(*inode).times),
            Target::Directory(path) => self.names.get_mut(path).map(|name| &mut name.times),
            _ => None,
        }
    }

    /// Keeps a file in memory for a descriptor, even if its name is removed.
    pub fn open(&mut self, inode: Inode) {
        self.file(inode).descriptors += 1;
    }

    pub fn close(&mut self, inode: Inode) {
        self.file(inode).descriptors -= 1;
        self.free_if_unused(inode);
    }

    fn free_if_unused(&mut self, inode: Inode) {
        if let File { names: 0, descriptors: 0, data, .. } = &self.files[&inode] {
            self.data_bytes -= data.len();
            self.files.remove(&inode);
        }
    }

    pub fn size(&self, inode: Inode) -> usize {
        self.files[&inode].data.len()
    }

    /// Reads from `offset` and returns the number of bytes. A read stops before a damaged sector, and fails in one.
    pub fn read(&mut self, inode: Inode, offset: usize, buffer: &mut [u8]) -> Result<usize, FileError> {
        let File { data, damaged_sectors, is_recovered, .. } = &self.files[&inode];
        self.has_read_back |= *is_recovered;
        let end = data.len().min(offset.saturating_add(buffer.len()));
        if end <= offset {
            return Ok(0);
        }
        let end =
            damaged_sectors.range(offset / SECTOR..).next().map_or(end, |sector| end.min(sector * SECTOR));
        let bytes = data.get(offset..end).filter(|bytes| !bytes.is_empty()).ok_or(FileError::Unreadable)?;
        buffer[..bytes.len()].copy_from_slice(bytes);
        Ok(bytes.len())
    }

    pub fn write(&mut self, inode: Inode, offset: usize, bytes: &[u8]) -> Result<(), FileError> {
        if bytes.is_empty() {
            return Ok(());
        }
        let end = offset.saturating_add(bytes.len());
        self.set_length(inode, end.max(self.size(inode)))?;
        self.file(inode).data[offset..end].copy_from_slice(bytes);
        for sector in offset / SECTOR..end.div_ceil(SECTOR) {
            self.store_sectors(inode, sector..sector + 1);
        }
        Ok(())
    }

    /// Truncates a file, or extends it with zeros.
    pub fn resize(&mut self, inode: Inode, length: usize) -> Result<(), FileError> {
        let old = self.size(inode);
        self.set_length(inode, length)?;
        if length < old {
            self.store_sectors(inode, length / SECTOR..old.div_ceil(SECTOR));
        } else if length > old {
            self.store_sectors(inode, (length - 1) / SECTOR..length.div_ceil(SECTOR));
        }
        Ok(())
    }

    fn set_length(&mut self, inode: Inode, length: usize) -> Result<(), FileError> {
        let old = self.size(inode);
        self.check_space(length.saturating_sub(old))?;
        self.file(inode).resize(length);
        self.file(inode).times.modified_ns = self.now_ns;
        self.data_bytes = self.data_bytes - old + length;
        Ok(())
    }

    fn store_sectors(&mut self, inode: Inode, sectors: std::ops::Range<usize>) {
        let file = self.file(inode);
        file.damaged_sectors.retain(|sector| !sectors.contains(sector));
        if file.names > 0 {
            file.stored_sectors.extend(sectors.start..sectors.end.min(file.data.len().div_ceil(SECTOR)));
            // A hole has no record to delete.
            let sectors: Vec<usize> = file.stored_sectors.range(sectors).copied().collect();
            let changes = sectors.into_iter().map(|sector| self.sector_record(inode, sector)).collect();
            self.store(changes);
        }
    }

    fn store(&mut self, changes: Vec<Change>) {
        self.requests.push(DiskRequest::Write(changes));
        self.unsynced_writes += 1;
        if self.unsynced_writes >= WRITEBACK {
            (self.syncs, self.unsynced_writes) = (self.syncs + 1, 0);
            self.requests.push(DiskRequest::Writeback(self.syncs));
        }
    }

    /// Asks the disk to sync a file or a directory, and returns the number of the request.
    pub fn sync(&mut self, target: &Target) -> Result<u64, FileError> {
        let scope = match target {
            Target::File { inode, .. } => {
                SyncScope::File(self.files[inode].label.clone(), self.synced_paths(*inode))
            }
            Target::Directory(path) => SyncScope::Directory(path.clone()),
            // Linux refuses to sync a pipe in the same way.
            _ => return Err(FileError::Invalid),
        };
        self.syncs += 1;
        self.requests.push(DiskRequest::Sync(self.syncs, scope));
        Ok(self.syncs)
    }

    /// The names that a sync of a file covers.
    fn synced_paths(&self, inode: Inode) -> Vec<String> {
        let names =
            self.names.iter().filter(|(_, name)| self.syncs_paths && name.entry == Entry::File(inode));
        names.flat_map(|(path, _)| path::ancestors(path).chain([&**path])).map(str::to_owned).collect()
    }

    fn file(&mut self, inode: Inode) -> &mut File {
        self.files.get_mut(&inode).expect("a name or a descriptor keeps a file")
    }
}

#[cfg(test)]
mod tests;
