//! The operations on names: listing, creation, removal and renaming. Each becomes one atomic write.

use glomers_runtime::guest::Change;

use super::path::{Ending, Path, ancestors, is_below, split};
use super::{DiskRequest, Entry, File, FileError, FileSystem, Inode, NAME_BYTES, Name, SECTOR, Times};

/// The positions of `.` and `..` in a listing.
const DOTS: [(u64, &str); 2] = [(1, "."), (2, "..")];

/// A name in a listing.
pub struct ListEntry<'a> {
    /// Its position, after which the listing can continue.
    pub position: u64,
    pub name: &'a str,
    pub entry: Entry,
    pub inode: Inode,
}

impl FileSystem {
    pub fn entry(&self, path: &str) -> Result<Entry, FileError> {
        self.names.get(path).map(|name| name.entry).ok_or(FileError::NotFound)
    }

    /// The names in a directory that follow a position. As on ext4, a position is a hash of the name, so the order is arbitrary
    /// and other changes to the directory do not move it.
    pub fn list(&self, path: &str, after: u64) -> Vec<ListEntry<'_>> {
        let names = self.below(path).filter(|(name, _)| !name.contains('/'));
        let dots = DOTS.into_iter().zip([path, split(path).0]);
        let dots = dots.filter_map(|((position, name), path)| Some((position, name, self.names.get(path)?)));
        let all = dots.chain(names.map(|(name, found)| (found.position, name, found)));
        let mut list: Vec<_> = all
            .map(|(position, name, found)| ListEntry {
                position,
                name,
                entry: found.entry,
                inode: found.inode,
            })
            .collect();
        list.retain(|entry| entry.position > after);
        list.sort_unstable_by_key(|entry| entry.position);
        list
    }

    /// Everything below a directory, by relative path.
    fn below(&self, path: &str) -> impl Iterator<Item = (&str, &Name)> + use<'_> {
        let prefix = format!("{}/", path.trim_end_matches('/'));
        let names = self.names.range(prefix.clone()..);
        let names = names.map_while(move |(path, name)| Some((path.strip_prefix(&prefix)?, name)));
        names.filter(|(name, _)| !name.is_empty())
    }

    pub fn create_file(&mut self, path: &str) -> Result<Inode, FileError> {
        self.check_new(path)?;
        let inode = self.next_inode;
        self.next_inode += 1;
        let label = format!("{}#{inode}", split(path).1);
        self.files.insert(inode, File { label, times: Times::at(self.now_ns), names: 1, ..File::default() });
        self.create(path, Entry::File(inode));
        Ok(inode)
    }

    /// Creates a file that no crash undoes, unless the path exists. The error is a clause.
    pub fn provide(&mut self, path: &str, bytes: &[u8]) -> Result<(), String> {
        if self.names.contains_key(path) {
            return Ok(());
        }
        let first = self.requests.len();
        let created = self.assume_parents(path).and_then(|()| self.create_file(path));
        created.and_then(|inode| self.write(inode, 0, bytes)).map_err(|error| match error {
            FileError::Limit(stop) => stop.to_string(),
            _ => format!("cannot be given the file {path:?}, because its directory cannot be created"),
        })?;
        let changes = self.requests.drain(first..).flat_map(|request| match request {
            DiskRequest::Write(changes) | DiskRequest::Repair(changes) => changes,
            DiskRequest::Sync(..) | DiskRequest::Writeback(_) => Vec::new(),
        });
        let repair = DiskRequest::Repair(changes.collect());
        self.requests.push(repair);
        Ok(())
    }

    pub fn create_directory(&mut self, path: &str) -> Result<(), FileError> {
        self.check_new(path)?;
        self.create(path, Entry::Directory);
        Ok(())
    }

    fn create(&mut self, path: &str, entry: Entry) {
        self.add_name(path, entry);
        self.touch_parent(path);
        self.store(vec![self.name_record(path)]);
    }

    /// Creates the missing directories above a path, because they may exist on the user's machine. Below a directory that the
    /// program created, they cannot.
    pub fn assume_parents(&mut self, path: &str) -> Result<(), FileError> {
        for directory in ancestors(path) {
            match self.names.get(directory) {
                Some(name) if !name.is_assumed => break,
                Some(_) => {}
                None => {
                    self.check_new(directory)?;
                    self.add_name(directory, Entry::Directory).is_assumed = true;
                    self.requests.push(DiskRequest::Repair(vec![self.name_record(directory)]));
                }
            }
        }
        Ok(())
    }

    /// Adds a name in memory only.
    pub(super) fn add_name(&mut self, path: &str, entry: Entry) -> &mut Name {
        let inode = match entry {
            Entry::File(inode) => inode,
            Entry::Directory | Entry::Damaged => {
                self.next_directory_inode += 1;
                self.next_directory_inode
            }
        };
        let name =
            Name { entry, inode, position: position(path), times: Times::at(self.now_ns), is_assumed: false };
        self.names.entry(path.to_owned()).insert_entry(name).into_mut()
    }

    fn touch_parent(&mut self, path: &str) {
        if let Some(parent) = self.names.get_mut(split(path).0) {
            parent.times.modified_ns = self.now_ns;
        }
    }

    fn check_new(&self, path: &str) -> Result<(), FileError> {
        if self.names.contains_key(path) {
            return Err(FileError::Exists);
        }
        self.check_parent(path)?;
        self.check_space(NAME_BYTES)
    }

    fn check_parent(&self, path: &str) -> Result<(), FileError> {
        if self.entry(split(path).0)? == Entry::Directory { Ok(()) } else { Err(FileError::NotDirectory) }
    }

    /// Removes a file, or an empty directory.
    pub fn remove(&mut self, path: &Path, is_directory: bool) -> Result<(), FileError> {
        self.find(path)?;
        if is_directory && path.ending == Ending::Dot {
            return Err(FileError::Invalid);
        }
        self.check_removable(&path.text, is_directory)?;
        let changes = self.unlink(&path.text);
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

    pub fn rename(&mut self, from: &Path, to: &Path) -> Result<(), FileError> {
        let is_directory = self.check_rename(from, to)?;
        let (from, to) = (&*from.text, &*to.text);
        if from == to {
            return Ok(());
        }
        let mut changes = Vec::new();
        if self.names.contains_key(to) {
            self.check_removable(to, is_directory)?;
            changes = self.unlink(to);
        }
        let inner: Vec<_> = self.below(from).map(|(name, _)| format!("/{name}")).collect();
        for suffix in [String::new()].into_iter().chain(inner) {
            let (old, new) = (format!("{from}{suffix}"), format!("{to}{suffix}"));
            let name = self.names.remove(&old).expect("the name was just listed");
            self.names.insert(new.clone(), Name { position: position(&new), ..name });
            changes.extend([self.name_record(&new), Change { key: old.into(), value: None }]);
        }
        [from, to].into_iter().for_each(|path| self.touch_parent(path));
        self.store(changes);
        Ok(())
    }

    /// Checks a rename in the order that Linux does, and returns whether it moves a directory.
    fn check_rename(&self, from: &Path, to: &Path) -> Result<bool, FileError> {
        self.check_parent(&from.text)?;
        self.check_parent(&to.text)?;
        if [from, to].iter().any(|path| path.ending == Ending::Dot) {
            return Err(FileError::Busy);
        }
        let is_directory = self.find(from)? == Entry::Directory;
        if !is_directory && to.ending == Ending::Slash {
            Err(FileError::NotDirectory)
        } else if from.text == "/" && to.text != "/" || is_below(&to.text, &from.text) {
            Err(FileError::Invalid)
        } else if is_below(&from.text, &to.text) {
            Err(FileError::NotEmpty)
        } else {
            Ok(is_directory)
        }
    }

    fn unlink(&mut self, path: &str) -> Vec<Change> {
        self.touch_parent(path);
        let mut changes = vec![Change { key: path.into(), value: None }];
        let Some(Name { entry: Entry::File(inode), .. }) = self.names.remove(path) else { return changes };
        let file = self.file(inode);
        file.names -= 1;
        if file.names == 0 {
            let sectors = 0..file.data.len().div_ceil(SECTOR);
            changes.extend(sectors.map(|sector| Change { value: None, ..self.sector_record(inode, sector) }));
            self.free_if_unused(inode);
        }
        changes
    }
}

/// A name's position in listings: after the dots, and positive as a signed number.
fn position(path: &str) -> u64 {
    let hash = blake3::hash(split(path).1.as_bytes());
    let bytes = hash.as_bytes().first_chunk().expect("a hash has 32 bytes");
    (u64::from_le_bytes(*bytes) >> 1).max(DOTS.len() as u64 + 1)
}
