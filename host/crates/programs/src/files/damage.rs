//! Silent damage to the files on a disk: the program gets no error when it reads them.

use glomers_runtime::guest::Change;
use glomers_runtime::node::disk::Contents;

use super::{DiskRequest, Entry, FileSystem, SECTOR};
use crate::mix;

/// A way to damage a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Damage {
    /// Inverts one bit.
    BitFlip,
    /// Cuts off the end.
    Truncation,
}

impl Damage {
    /// Damages one file that is neither empty nor `spared`. `seed` chooses the file and the place. Returns the changes to the
    /// disk, and a sentence that describes them.
    pub fn apply(
        self,
        disk: &Contents,
        is_spared: impl Fn(&str) -> bool,
        seed: u64,
    ) -> Option<(Vec<Change>, String)> {
        let mut system = FileSystem::recover(disk, usize::MAX);
        let file = |(path, name): (&String, &super::Name)| {
            let Entry::File(inode) = name.entry else { return None };
            // Damage to the zeros of a preallocated file would test little.
            let last = system.files[&inode].stored_sectors.iter().rev().find_map(|sector| {
                let bytes = system.files[&inode].data.get(sector * SECTOR..)?;
                Some(sector * SECTOR + bytes[..bytes.len().min(SECTOR)].iter().rposition(|byte| *byte != 0)?)
            })?;
            (!is_spared(path)).then(|| (path.clone(), inode, last + 1))
        };
        let files: Vec<_> = system.names.iter().filter_map(file).collect();
        let (path, inode, used) = files.get(mix(seed).checked_rem(files.len() as u64)? as usize)?;
        let (offset, bit) = ((mix(!seed) % *used as u64) as usize, mix(seed ^ 1) % 8);
        system.now_ns = system.files[inode].times.modified_ns;
        system.requests.clear();
        let text = match self {
            Damage::BitFlip => {
                system.write(*inode, offset, &[system.files[inode].data[offset] ^ 1 << bit]).ok()?;
                format!("bit {bit} of byte {offset} in {path:?} is flipped")
            }
            Damage::Truncation => {
                let length = system.size(*inode);
                system.resize(*inode, offset).ok()?;
                format!("{path:?} is cut from {length} to {offset} bytes")
            }
        };
        let changes = system.requests.into_iter().flat_map(|request| match request {
            DiskRequest::Write(changes) => changes,
            _ => Vec::new(),
        });
        Some((changes.collect(), text))
    }
}
