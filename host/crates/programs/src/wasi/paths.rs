//! The WASI functions on paths and directories.

use wasmtime::{Caller, Linker, Result};

use super::errno::{CallResult, Errno, finish};
use super::io::{DIRECTORY, READ, REGULAR_FILE, WRITE, descriptor, set_times, write_stat};
use super::{MODULE, define};
use crate::descriptors::{Access, Target};
use crate::files::{Ending, Entry, FileError, MAX_PATH, Path};
use crate::kernel::Kernel;
use crate::memory::{Guest, Memory, enter};

/// WASI's `oflags`.
pub const CREATE: u32 = 1;
pub const ONLY_DIRECTORY: u32 = 2;
pub const EXCLUSIVE: u32 = 4;
pub const TRUNCATE: u32 = 8;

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
        let target = open(
            kernel,
            &path,
            how,
            Access { can_read: rights & READ != 0, can_write: rights & WRITE != 0 },
        )?;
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
        write_stat(kernel, memory, &find(kernel, &path)?, out)
    });
    define!(linker, "path_create_directory", |kernel, memory, fd: u32, name: u32, length: u32| {
        let path = path(kernel, memory, fd, name, length)?;
        Ok(kernel.files.create_directory(&path.text)?)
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
        Ok(rename(kernel, &from, &to)?)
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
        find(kernel, &path)?;
        Err(Errno::INVAL.into())
    });
    define!(linker, "path_filestat_set_times", |kernel,
                                                memory,
                                                fd: u32,
                                                _lookup: u32,
                                                name: u32,
                                                length: u32,
                                                accessed_ns: u64,
                                                modified_ns: u64,
                                                flags: u32| {
        let path = path(kernel, memory, fd, name, length)?;
        set_times(kernel, &find(kernel, &path)?, [accessed_ns, modified_ns], flags)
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
fn path(kernel: &mut Kernel, memory: &mut Memory<'_>, fd: u32, name: u32, length: u32) -> CallResult<Path> {
    let Target::Directory(directory) = descriptor(kernel, fd)?.target.clone() else {
        return Err(Errno::NOTDIR.into());
    };
    if length as usize > MAX_PATH {
        return Err(Errno::NAMETOOLONG.into());
    }
    Ok(kernel.files.resolve(&directory, &memory.text(name, length)?)?)
}

pub fn find(kernel: &Kernel, path: &Path) -> Result<Target, FileError> {
    if let Some(device) = Target::device(&path.text) {
        return Ok(device);
    }
    match kernel.files.find(path)? {
        Entry::Directory => Ok(Target::Directory(path.text.clone())),
        Entry::File(inode) => Ok(Target::File { inode, access: Access::default() }),
        Entry::Damaged => Err(FileError::Unreadable),
    }
}

pub fn rename(kernel: &mut Kernel, from: &Path, to: &Path) -> Result<(), FileError> {
    kernel.files.rename(from, to)?;
    kernel.descriptors.rename(&from.text, &to.text);
    Ok(())
}

pub fn open(kernel: &mut Kernel, path: &Path, how: u32, access: Access) -> Result<Target, FileError> {
    if how & CREATE != 0 && path.ending == Ending::Slash {
        kernel.files.entry(path.parent())?;
        return Err(FileError::IsDirectory);
    }
    let target = match find(kernel, path) {
        Ok(_) if how & (CREATE | EXCLUSIVE) == CREATE | EXCLUSIVE => return Err(FileError::Exists),
        Err(FileError::NotFound) if how & CREATE != 0 => {
            kernel.files.assume_parents(&path.text)?;
            Target::File { inode: kernel.files.create_file(&path.text)?, access }
        }
        Err(FileError::NotFound) => {
            kernel.note_missing_file(&path.text);
            return Err(FileError::NotFound);
        }
        found => found?,
    };
    match target {
        Target::Directory(_) if how & (CREATE | TRUNCATE) != 0 || access.can_write => {
            Err(FileError::IsDirectory)
        }
        Target::File { .. } if how & ONLY_DIRECTORY != 0 => Err(FileError::NotDirectory),
        Target::File { inode, .. } => {
            if how & TRUNCATE != 0 {
                kernel.files.resize(inode, 0)?;
            }
            kernel.files.open(inode);
            Ok(Target::File { inode, access })
        }
        other => Ok(other),
    }
}

/// The `dirent` records of a directory after the position `cookie`, cut off at `room` bytes.
fn list(kernel: &mut Kernel, fd: u32, cookie: u64, room: usize) -> CallResult<Vec<u8>> {
    let Target::Directory(path) = descriptor(kernel, fd)?.target.clone() else {
        return Err(Errno::NOTDIR.into());
    };
    let mut listing = Vec::new();
    for found in kernel.files.list(&path, cookie) {
        let kind = if found.entry == Entry::Directory { DIRECTORY } else { REGULAR_FILE };
        let fields = [found.position, found.inode, found.name.len() as u64 | u64::from(kind) << 32];
        listing.extend(fields.map(u64::to_le_bytes).as_flattened());
        listing.extend(found.name.as_bytes());
        if listing.len() >= room {
            break;
        }
    }
    listing.truncate(room);
    Ok(listing)
}
