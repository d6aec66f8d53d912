//! The WASI functions on paths and directories.

use wasmtime::{Caller, Linker, Result};

use super::errno::{CallResult, Errno, finish};
use super::io::{DIRECTORY, REGULAR_FILE, descriptor, write_stat};
use super::{MODULE, define};
use crate::program::descriptors::Target;
use crate::program::files::{self, Entry, FileError};
use crate::program::kernel::Kernel;
use crate::program::memory::{Guest, Memory, enter};

/// WASI's `oflags`.
pub const CREATE: u32 = 1;
const ONLY_DIRECTORY: u32 = 2;
pub const EXCLUSIVE: u32 = 4;
pub const TRUNCATE: u32 = 8;

/// The right `fd_write`.
const WRITE: u64 = 1 << 6;

/// The longest path, as on Linux.
pub const MAX_PATH: u32 = 4096;

pub(super) fn link(linker: &mut Linker<Guest>) -> Result<()> {
    define!(linker, "path_open", |kernel,
                                  memory,
                                  fd: u32,
                                  _lookup: u32,
                                  name: u32,
                                  length: u32,
                                  how: u32,
                                  rights: u64,
                                  _inherited: u64,
                                  flags: u32,
                                  out: u32| {
        let path = path(kernel, memory, fd, name, length)?;
        let target = open(kernel, &path, how, rights & WRITE != 0)?;
        Ok(memory.write(out, &kernel.descriptors.add(target, flags as u16)?.to_le_bytes())?)
    });
    define!(linker, "path_filestat_get", |kernel,
                                          memory,
                                          fd: u32,
                                          _lookup: u32,
                                          name: u32,
                                          length: u32,
                                          out: u32| {
        let path = path(kernel, memory, fd, name, length)?;
        write_stat(kernel, memory, &find(kernel, &path, false)?, out)
    });
    define!(linker, "path_create_directory", |kernel, memory, fd: u32, name: u32, length: u32| {
        let path = path(kernel, memory, fd, name, length)?;
        Ok(kernel.files.create_directory(&path)?)
    });
    define!(linker, "path_remove_directory", |kernel, memory, fd: u32, name: u32, length: u32| {
        let path = path(kernel, memory, fd, name, length)?;
        Ok(kernel.files.remove(&path, true)?)
    });
    define!(linker, "path_unlink_file", |kernel, memory, fd: u32, name: u32, length: u32| {
        let path = path(kernel, memory, fd, name, length)?;
        Ok(kernel.files.remove(&path, false)?)
    });
    define!(linker, "path_rename", |kernel,
                                    memory,
                                    fd: u32,
                                    name: u32,
                                    length: u32,
                                    to_fd: u32,
                                    to: u32,
                                    to_length: u32| {
        let (from, to) =
            (path(kernel, memory, fd, name, length)?, path(kernel, memory, to_fd, to, to_length)?);
        Ok(kernel.files.rename(&from, &to)?)
    });
    define!(linker, "path_readlink", |kernel,
                                      memory,
                                      fd: u32,
                                      name: u32,
                                      length: u32,
                                      _to: u32,
                                      _room: u32,
                                      _out: u32| {
        let path = path(kernel, memory, fd, name, length)?;
        find(kernel, &path, false)?;
        Err(Errno::INVAL.into())
    });
    define!(linker, "path_filestat_set_times", |kernel,
                                                memory,
                                                fd: u32,
                                                _lookup: u32,
                                                name: u32,
                                                length: u32,
                                                _read: u64,
                                                _written: u64,
                                                _flags: u32| {
        let path = path(kernel, memory, fd, name, length)?;
        Ok(find(kernel, &path, false).map(drop)?)
    });
    define!(linker, "fd_readdir", |kernel,
                                   memory,
                                   fd: u32,
                                   buffer: u32,
                                   room: u32,
                                   cookie: u64,
                                   out: u32| {
        let listing = list(kernel, fd, cookie, room as usize)?;
        memory.write(buffer, &listing)?;
        Ok(memory.write_size(out, listing.len())?)
    });
    Ok(())
}

/// Reads a path from memory and resolves it against the directory `fd`.
fn path(kernel: &mut Kernel, memory: &mut Memory<'_>, fd: u32, name: u32, length: u32) -> CallResult<String> {
    let Target::Directory(directory) = &descriptor(kernel, fd)?.target else {
        return Err(Errno::NOTDIR.into());
    };
    if length > MAX_PATH {
        return Err(Errno::NAMETOOLONG.into());
    }
    Ok(files::resolve(directory, &memory.text(name, length)?))
}

pub fn find(kernel: &Kernel, path: &str, is_writable: bool) -> Result<Target, FileError> {
    if let Some(device) = Target::device(path) {
        return Ok(device);
    }
    match kernel.files.entry(path)? {
        Entry::Directory => Ok(Target::Directory(path.to_owned())),
        Entry::File(inode) => Ok(Target::File { inode, is_writable }),
        Entry::Damaged => Err(FileError::Unreadable),
    }
}

pub fn open(kernel: &mut Kernel, path: &str, how: u32, is_writable: bool) -> Result<Target, FileError> {
    let target = match find(kernel, path, is_writable) {
        Ok(_) if how & (CREATE | EXCLUSIVE) == CREATE | EXCLUSIVE => return Err(FileError::Exists),
        Err(FileError::NotFound) if how & CREATE != 0 => {
            // The directory of a log may exist on the user's machine.
            kernel.files.create_parents(path)?;
            Target::File { inode: kernel.files.create_file(path)?, is_writable }
        }
        Err(FileError::NotFound) => {
            kernel.note_missing_file(path);
            return Err(FileError::NotFound);
        }
        found => found?,
    };
    match target {
        Target::Directory(_) if how & (CREATE | TRUNCATE) != 0 => return Err(FileError::IsDirectory),
        Target::File { .. } if how & ONLY_DIRECTORY != 0 => return Err(FileError::NotDirectory),
        Target::File { inode, .. } => {
            if how & TRUNCATE != 0 {
                kernel.files.resize(inode, 0)?;
            }
            kernel.files.open(inode);
        }
        _ => {}
    }
    Ok(target)
}

/// The `dirent` records of a directory from entry number `cookie` on, cut off at `room` bytes.
fn list(kernel: &mut Kernel, fd: u32, cookie: u64, room: usize) -> CallResult<Vec<u8>> {
    let Target::Directory(path) = descriptor(kernel, fd)?.target.clone() else {
        return Err(Errno::NOTDIR.into());
    };
    let mut listing = Vec::new();
    for (next, (name, entry)) in (1u64..).zip(kernel.files.list(&path)).filter(|(next, _)| *next > cookie) {
        // C libraries skip an entry whose inode is 0.
        let (inode, kind) = match entry {
            Entry::File(inode) => (inode, REGULAR_FILE),
            Entry::Damaged => (u64::MAX, REGULAR_FILE),
            Entry::Directory => (u64::MAX, DIRECTORY),
        };
        listing.extend(
            [next, inode, name.len() as u64 | u64::from(kind) << 32].map(u64::to_le_bytes).as_flattened(),
        );
        listing.extend(name.as_bytes());
        if listing.len() >= room {
            break;
        }
    }
    listing.truncate(room);
    Ok(listing)
}
