//! The format of files on a disk, and their recovery after a crash.
//!
//! The disk has one key for each name (`/data/log`, whose value is the file's label or the kind of directory) and one for each
//! sector (`log#3 at 512`). Each value starts with the time of the last change.

use glomers_runtime::guest::Change;
use glomers_runtime::node::disk::Contents;

use super::path::split;
use super::{DiskRequest, Entry, File, FileSystem, Inode, SECTOR, Times};

/// The records of a directory that the program created, and of one that the simulator assumed to exist.
const DIRECTORY: &str = "";
const ASSUMED_DIRECTORY: &str = "assumed";

fn record(time_ns: u64, bytes: &[u8]) -> Vec<u8> {
    [&time_ns.to_le_bytes(), bytes].concat()
}

impl FileSystem {
    /// The change that stores a name.
    pub(super) fn name_record(&self, path: &str) -> Change {
        let name = &self.names[path];
        let (time_ns, label) = match name.entry {
            Entry::Directory if name.is_assumed => (name.times.modified_ns, ASSUMED_DIRECTORY),
            Entry::Directory => (name.times.modified_ns, DIRECTORY),
            Entry::Damaged => (0, "damaged"),
            Entry::File(inode) => (self.files[&inode].times.modified_ns, &*self.files[&inode].label),
        };
        Change { key: path.into(), value: Some(record(time_ns, label.as_bytes())) }
    }

    /// The change that stores a sector as it is now, or deletes it if it lies beyond the end.
    pub(super) fn sector_record(&self, inode: Inode, sector: usize) -> Change {
        let (File { label, data, times, .. }, start) = (&self.files[&inode], sector * SECTOR);
        let bytes = data.get(start..data.len().min(start + SECTOR)).filter(|bytes| !bytes.is_empty());
        let value = bytes.map(|bytes| record(times.modified_ns, bytes));
        Change { key: format!("{label} at {start}").into(), value }
    }

    /// Reads the files that are on a disk.
    pub fn recover(disk: &Contents, max_bytes: usize) -> FileSystem {
        let mut system = FileSystem::empty(max_bytes);
        let mut orphans = Vec::new();
        // Keys are sorted, so a directory comes before its names.
        for (key, value) in disk.entries() {
            let key = String::from_utf8_lossy(key);
            let (time_ns, value) = match value.and_then(<[u8]>::split_first_chunk) {
                Some((time, rest)) => (u64::from_le_bytes(*time), Some(rest)),
                None => (0, value),
            };
            if !key.starts_with('/') {
                system.recover_sector(&key, value, time_ns);
            } else if matches!(system.entry(split(&key).0), Ok(Entry::Directory | Entry::Damaged)) {
                system.recover_name(&key, value, time_ns);
            } else {
                orphans.push(Change { key: key.as_bytes().to_vec(), value: None });
            }
        }
        // The crash lost the directory of these names. They must not return if it is created again.
        system.requests.extend((!orphans.is_empty()).then_some(DiskRequest::Repair(orphans)));
        system.next_inode += system.files.keys().next_back().unwrap_or(&0);
        system.files.retain(|_, file| file.names > 0);
        system.data_bytes = system.files.values().map(|file| file.data.len()).sum();
        system
    }

    fn recover_name(&mut self, path: &str, value: Option<&[u8]>, time_ns: u64) {
        let label = value.map(String::from_utf8_lossy);
        let entry = match label.as_deref() {
            Some(DIRECTORY | ASSUMED_DIRECTORY) => Entry::Directory,
            label => label.and_then(|label| self.labelled(label, time_ns)).map_or(
                Entry::Damaged,
                |(inode, file)| {
                    file.names += 1;
                    Entry::File(inode)
                },
            ),
        };
        let name = self.add_name(path, entry);
        (name.times, name.is_assumed) = (Times::at(time_ns), label.as_deref() == Some(ASSUMED_DIRECTORY));
    }

    fn recover_sector(&mut self, key: &str, value: Option<&[u8]>, time_ns: u64) -> Option<()> {
        let (label, start) = key.rsplit_once(" at ")?;
        let (start, (_, file)) = (start.parse::<usize>().ok()?, self.labelled(label, time_ns)?);
        let bytes = value.unwrap_or(&[0; SECTOR]);
        file.resize(file.data.len().max(start + bytes.len()));
        file.stored_sectors.insert(start / SECTOR);
        file.data[start..start + bytes.len()].copy_from_slice(bytes);
        file.damaged_sectors.extend(value.is_none().then_some(start / SECTOR));
        Some(())
    }

    /// The file that a record of this time belongs to.
    fn labelled(&mut self, label: &str, time_ns: u64) -> Option<(Inode, &mut File)> {
        let inode = label.rsplit_once('#')?.1.parse().ok()?;
        let new = || File { label: label.to_owned(), is_recovered: true, ..File::default() };
        let file = self.files.entry(inode).or_insert_with(new);
        file.times = Times::at(file.times.modified_ns.max(time_ns));
        Some((inode, file))
    }
}
