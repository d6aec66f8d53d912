//! A process's file system. Reads come from memory; changes become writes to the node's disk, so a crash keeps the synced data
//! and any part of the rest.
//!
//! The disk has one key for each name (`/data/log`, whose value is the file's label or empty for a directory) and one for each
//! sector (`log#3 at 512`). A sector, a rename and a truncation are each written atomically.

use std::collections::{BTreeMap, BTreeSet};

use super::exit::{Stop, size};
use crate::guest::Change;
use crate::node::disk::Contents;

/// The bytes that a disk writes atomically.
const SECTOR: usize = 512;

/// The disk space that a name takes, which bounds the number of files.
const NAME_BYTES: usize = 4096;

/// Unsynced writes after which a sync starts in the background, as the kernel's writeback does.
const WRITEBACK: usize = 4096;

/// The directories that exist on an empty disk.
const DIRECTORIES: [&str; 3] = ["/", "/home", "/tmp"];

/// A request from a process to its disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiskRequest {
    /// Changes that a crash must keep or lose together.
    Write(Vec<Change>),
    /// A request to make all earlier writes durable. The driver answers with [`Process::synced`](super::Process::synced).
    Sync(u64),
    /// The same, started in the background because many writes are unsynced. The program did not ask for it.
    Writeback(u64),
}

/// Why a file operation failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum FileError {
    NotFound,
    Exists,
    IsDirectory,
    NotDirectory,
    NotEmpty,
    Invalid,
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
    names: usize,
    descriptors: usize,
}

impl File {
    /// The change that stores a sector as it is now, or deletes it if it lies beyond the end.
    fn change(&self, sector: usize) -> Change {
        let start = sector * SECTOR;
        let value =
            (start < self.data.len()).then(|| self.data[start..self.data.len().min(start + SECTOR)].to_vec());
        Change { key: format!("{} at {start}", self.label).into(), value }
    }
}

pub(super) struct FileSystem {
    /// By absolute path, without `.`, `..` or a trailing slash.
    entries: BTreeMap<String, Entry>,
    files: BTreeMap<Inode, File>,
    next_inode: Inode,
    data_bytes: usize,
    max_bytes: usize,
    requests: Vec<DiskRequest>,
    unsynced_writes: usize,
    syncs: u64,
}

impl FileSystem {
    /// Reads the files that are on a disk.
    pub fn recover(disk: &Contents, max_bytes: usize) -> FileSystem {
        let mut system = FileSystem {
            entries: DIRECTORIES.iter().map(|path| ((*path).to_owned(), Entry::Directory)).collect(),
            files: BTreeMap::new(),
            next_inode: 1,
            data_bytes: 0,
            max_bytes,
            requests: Vec::new(),
            unsynced_writes: 0,
            syncs: 0,
        };
        for (key, value) in disk.entries() {
            let key = String::from_utf8_lossy(key);
            if key.starts_with('/') {
                system.recover_name(&key, value);
            } else {
                system.recover_sector(&key, value);
            }
        }
        system.next_inode += system.files.keys().next_back().unwrap_or(&0);
        system.files.retain(|_, file| file.names > 0);
        system.data_bytes = system.files.values().map(|file| file.data.len()).sum();
        system
    }

    fn recover_name(&mut self, path: &str, value: Option<&[u8]>) {
        let entry = match value.map(String::from_utf8_lossy).as_deref() {
            Some("") => Entry::Directory,
            label => label.and_then(|label| self.labelled(label)).map_or(Entry::Damaged, |(inode, file)| {
                file.names += 1;
                Entry::File(inode)
            }),
        };
        self.entries.insert(path.to_owned(), entry);
        // A crash may keep a file and lose the creation of its directory.
        for (end, _) in path.match_indices('/').skip(1) {
            self.entries.entry(path[..end].to_owned()).or_insert(Entry::Directory);
        }
    }

    fn recover_sector(&mut self, key: &str, value: Option<&[u8]>) -> Option<()> {
        let (label, start) = key.rsplit_once(" at ")?;
        let (start, (_, file)) = (start.parse::<usize>().ok()?, self.labelled(label)?);
        let bytes = value.unwrap_or(&[0; SECTOR]);
        file.data.resize(file.data.len().max(start + bytes.len()), 0);
        file.data[start..start + bytes.len()].copy_from_slice(bytes);
        file.damaged_sectors.extend(value.is_none().then_some(start / SECTOR));
        Some(())
    }

    fn labelled(&mut self, label: &str) -> Option<(Inode, &mut File)> {
        let inode = label.rsplit_once('#')?.1.parse().ok()?;
        Some((
            inode,
            self.files.entry(inode).or_insert_with(|| File { label: label.to_owned(), ..File::default() }),
        ))
    }

    pub fn entry(&self, path: &str) -> Result<Entry, FileError> {
        self.entries.get(path).copied().ok_or(FileError::NotFound)
    }

    /// The names in a directory, in order.
    pub fn list(&self, path: &str) -> Vec<(&str, Entry)> {
        self.below(path).filter(|(name, _)| !name.contains('/')).collect()
    }

    /// Everything below a directory, by relative path.
    fn below(&self, path: &str) -> impl Iterator<Item = (&str, Entry)> + use<'_> {
        let prefix = format!("{}/", path.trim_end_matches('/'));
        let entries = self.entries.range(prefix.clone()..);
        let entries = entries.map_while(move |(path, entry)| Some((path.strip_prefix(&prefix)?, *entry)));
        entries.filter(|(name, _)| !name.is_empty())
    }

    pub fn create_file(&mut self, path: &str) -> Result<Inode, FileError> {
        self.check_new(path)?;
        let inode = self.next_inode;
        self.next_inode += 1;
        let label = format!("{}#{inode}", split(path).1);
        self.files.insert(inode, File { label, ..File::default() });
        let change = self.link(path, Entry::File(inode));
        self.store(vec![change]);
        Ok(inode)
    }

    /// Creates the missing directories above a path.
    pub fn create_parents(&mut self, path: &str) -> Result<(), FileError> {
        for (end, _) in path.match_indices('/').skip(1) {
            if !self.entries.contains_key(&path[..end]) {
                self.create_directory(&path[..end])?;
            }
        }
        Ok(())
    }

    pub fn create_directory(&mut self, path: &str) -> Result<(), FileError> {
        self.check_new(path)?;
        let change = self.link(path, Entry::Directory);
        self.store(vec![change]);
        Ok(())
    }

    fn check_new(&self, path: &str) -> Result<(), FileError> {
        if self.entries.contains_key(path) {
            return Err(FileError::Exists);
        }
        self.check_parent(path)?;
        self.check_space(NAME_BYTES)
    }

    fn check_parent(&self, path: &str) -> Result<(), FileError> {
        if self.entry(split(path).0)? == Entry::Directory { Ok(()) } else { Err(FileError::NotDirectory) }
    }

    fn check_space(&self, more: usize) -> Result<(), FileError> {
        if (self.data_bytes + self.entries.len() * NAME_BYTES).saturating_add(more) <= self.max_bytes {
            return Ok(());
        }
        let reason = format!("needs more than {} for its files (--max-disk)", size(self.max_bytes));
        Err(FileError::Limit(Stop::Unsupported(reason)))
    }

    /// Removes a file, or an empty directory.
    pub fn remove(&mut self, path: &str, is_directory: bool) -> Result<(), FileError> {
        self.check_removable(path, is_directory)?;
        let changes = self.unlink(path);
        self.store(changes);
        Ok(())
    }

    fn check_removable(&self, path: &str, is_directory: bool) -> Result<(), FileError> {
        match (self.entry(path)? == Entry::Directory, is_directory) {
            (true, false) => Err(FileError::IsDirectory),
            (false, true) => Err(FileError::NotDirectory),
            _ if path == "/" || self.below(path).next().is_some() => Err(FileError::NotEmpty),
            _ => Ok(()),
        }
    }

    pub fn rename(&mut self, from: &str, to: &str) -> Result<(), FileError> {
        let entry = self.entry(from)?;
        self.check_parent(to)?;
        if from == to {
            return Ok(());
        }
        if from == "/" || to.strip_prefix(from).is_some_and(|rest| rest.starts_with('/')) {
            return Err(FileError::Invalid);
        }
        let mut changes = Vec::new();
        if self.entries.contains_key(to) {
            self.check_removable(to, entry == Entry::Directory)?;
            changes = self.unlink(to);
        }
        let inner: Vec<_> = self.below(from).map(|(name, entry)| (format!("/{name}"), entry)).collect();
        for (suffix, entry) in [(String::new(), entry)].into_iter().chain(inner) {
            changes.push(self.link(&format!("{to}{suffix}"), entry));
            changes.extend(self.unlink(&format!("{from}{suffix}")));
        }
        self.store(changes);
        Ok(())
    }

    fn link(&mut self, path: &str, entry: Entry) -> Change {
        self.entries.insert(path.to_owned(), entry);
        let value = match entry {
            Entry::Directory => String::new(),
            Entry::Damaged => "damaged".to_owned(),
            Entry::File(inode) => {
                self.file(inode).names += 1;
                self.file(inode).label.clone()
            }
        };
        Change { key: path.into(), value: Some(value.into()) }
    }

    fn unlink(&mut self, path: &str) -> Vec<Change> {
        let mut changes = vec![Change { key: path.into(), value: None }];
        let Some(Entry::File(inode)) = self.entries.remove(path) else { return changes };
        let file = self.file(inode);
        file.names -= 1;
        if file.names == 0 {
            let sectors = 0..file.data.len().div_ceil(SECTOR);
            changes.extend(sectors.map(|sector| Change { value: None, ..file.change(sector) }));
            self.free_if_unused(inode);
        }
        changes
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
    pub fn read(&self, inode: Inode, offset: usize, buffer: &mut [u8]) -> Result<usize, FileError> {
        let File { data, damaged_sectors, .. } = &self.files[&inode];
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
        self.file(inode).data.resize(length, 0);
        self.data_bytes = self.data_bytes - old + length;
        Ok(())
    }

    fn store_sectors(&mut self, inode: Inode, sectors: std::ops::Range<usize>) {
        let file = self.file(inode);
        file.damaged_sectors.retain(|sector| !sectors.contains(sector));
        if file.names > 0 {
            let changes = sectors.map(|sector| file.change(sector)).collect();
            self.store(changes);
        }
    }

    fn store(&mut self, changes: Vec<Change>) {
        // Small writes to one sector reach the disk together, unless the process blocks in between.
        if let (Some(DiskRequest::Write(last)), [new]) = (self.requests.last_mut(), &changes[..])
            && matches!(&last[..], [old] if old.key == new.key)
        {
            *last = changes;
            return;
        }
        self.requests.push(DiskRequest::Write(changes));
        self.unsynced_writes += 1;
        if self.unsynced_writes >= WRITEBACK {
            self.request_sync(DiskRequest::Writeback);
        }
    }

    /// Asks the disk to sync, and returns the number of the request.
    pub fn sync(&mut self) -> u64 {
        self.request_sync(DiskRequest::Sync)
    }

    fn request_sync(&mut self, request: fn(u64) -> DiskRequest) -> u64 {
        self.syncs += 1;
        self.unsynced_writes = 0;
        self.requests.push(request(self.syncs));
        self.syncs
    }

    pub fn take_requests(&mut self, requests: &mut Vec<DiskRequest>) {
        requests.append(&mut self.requests);
    }

    fn file(&mut self, inode: Inode) -> &mut File {
        self.files.get_mut(&inode).expect("a name or a descriptor keeps a file")
    }
}

/// A path's directory and last name.
fn split(path: &str) -> (&str, &str) {
    let (directory, name) = path.rsplit_once('/').unwrap_or(("", path));
    (if directory.is_empty() { "/" } else { directory }, name)
}

/// Resolves a path against a directory. `..` never leaves the root.
pub(super) fn resolve(directory: &str, path: &str) -> String {
    let mut names = Vec::new();
    let start = if path.starts_with('/') { "" } else { directory };
    for name in start.split('/').chain(path.split('/')) {
        match name {
            "" | "." => {}
            ".." => drop(names.pop()),
            name => names.push(name),
        }
    }
    format!("/{}", names.join("/"))
}

#[cfg(test)]
mod tests;
