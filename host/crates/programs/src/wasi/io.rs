//! The WASI functions on open descriptors: the standard streams, devices and files.

use wasmtime::{Caller, Linker, Result};

use super::errno::{CallResult, Errno, finish};
use super::{MODULE, define, sockets};
use crate::descriptors::{Descriptor, ROOT, Target};
use crate::files::{Inode, Status};
use crate::kernel::{IDLE_CALL, Kernel};
use crate::memory::{Guest, Memory, enter};

/// WASI's `fdflags`. `SYNC` covers both `dsync` and `sync`.
const APPEND: u16 = 1;
const NONBLOCK: u16 = 4;
const SYNC: u16 = 2 | 16;

/// WASI's `filetype`. A pipe has no type of its own.
const UNKNOWN: u8 = 0;
pub(super) const DIRECTORY: u8 = 3;
pub(super) const REGULAR_FILE: u8 = 4;

/// The rights `fd_read` and `fd_write`. Descriptors have all other rights.
pub(super) const READ: u64 = 1 << 1;
pub(super) const WRITE: u64 = 1 << 6;

/// The rights that a directory lacks: `fd_seek`, `fd_tell`, `fd_write`, `fd_allocate` and `fd_filestat_set_size`.
const FILE_RIGHTS: u64 = 1 << 2 | 1 << 5 | WRITE | 1 << 8 | 1 << 22;

/// An I/O vector: its address and its number of entries.
type Vector = (u32, u32);

pub(super) fn link(linker: &mut Linker<Guest>) -> Result<()> {
    linker.func_wrap_async(MODULE, "fd_read", |caller, (fd, vector, count, out): (u32, u32, u32, u32)| {
        Box::new(read_or_wait(caller, fd, (vector, count), out))
    })?;
    linker.func_wrap_async(
        MODULE,
        "fd_write",
        |caller, (fd, vector, count, out): (u32, u32, u32, u32)| {
            Box::new(write_and_sync(caller, fd, (vector, count), None, out))
        },
    )?;
    linker.func_wrap_async(
        MODULE,
        "fd_pwrite",
        |caller, (fd, vector, count, offset, out): (u32, u32, u32, u64, u32)| {
            Box::new(write_and_sync(caller, fd, (vector, count), Some(size(offset)), out))
        },
    )?;
    define!(linker, "fd_pread", |kernel, memory, fd: u32, vector: u32, count: u32, offset: u64, out: u32| {
        read(kernel, memory, fd, (vector, count), Some(size(offset)), out)
    });
    for name in ["fd_sync", "fd_datasync"] {
        linker.func_wrap_async(MODULE, name, |caller, (fd,): (u32,)| Box::new(sync(caller, fd)))?;
    }
    define!(linker, "fd_seek", |kernel, memory, fd: u32, offset: i64, whence: u32, out: u32| {
        seek(kernel, memory, fd, offset, whence, out)
    });
    define!(linker, "fd_tell", |kernel, memory, fd: u32, out: u32| seek(kernel, memory, fd, 0, 1, out));
    define!(linker, "fd_close", |kernel, _, fd: u32| {
        let closed = kernel.descriptors.remove(fd).ok_or(Errno::BADF)?;
        release(kernel, &closed);
        Ok(())
    });
    define!(linker, "fd_renumber", |kernel, _, from: u32, to: u32| {
        descriptor(kernel, to)?;
        descriptor(kernel, from)?;
        if from != to {
            let moved = kernel.descriptors.remove(from).ok_or(Errno::BADF)?;
            let closed = std::mem::replace(descriptor(kernel, to)?, moved);
            release(kernel, &closed);
        }
        Ok(())
    });
    link_attributes(linker)
}

fn link_attributes(linker: &mut Linker<Guest>) -> Result<()> {
    define!(linker, "fd_fdstat_get", |kernel, memory, fd: u32, out: u32| {
        let Descriptor { target, flags, .. } = descriptor(kernel, fd)?;
        let denied = match target {
            Target::File { access, .. } => {
                (u64::from(!access.can_read) * READ) | (u64::from(!access.can_write) * WRITE)
            }
            Target::Directory(_) => FILE_RIGHTS,
            _ => 0,
        };
        let fields = [u64::from(file_type(target)) | u64::from(*flags) << 16, !denied, u64::MAX];
        Ok(memory.write(out, fields.map(u64::to_le_bytes).as_flattened())?)
    });
    define!(linker, "fd_fdstat_set_flags", |kernel, _, fd: u32, flags: u32| {
        descriptor(kernel, fd)?.flags = flags as u16;
        Ok(())
    });
    define!(linker, "fd_filestat_get", |kernel, memory, fd: u32, out: u32| {
        let target = descriptor(kernel, fd)?.target.clone();
        write_stat(kernel, memory, &target, out)
    });
    define!(linker, "fd_filestat_set_size", |kernel, _, fd: u32, length: u64| {
        descriptor(kernel, fd)?;
        let inode = writable(kernel, fd).map_err(|_| Errno::INVAL)?;
        Ok(kernel.files.resize(inode, size(length))?)
    });
    define!(linker, "fd_allocate", |kernel, _, fd: u32, offset: u64, length: u64| {
        let inode = writable(kernel, fd)?;
        Ok(kernel.files.resize(inode, kernel.files.size(inode).max(size(offset.saturating_add(length))))?)
    });
    define!(linker, "fd_prestat_get", |_, memory, fd: u32, out: u32| match fd {
        ROOT => Ok(memory.write(out, &[0, 0, 0, 0, 1, 0, 0, 0])?),
        _ => Err(Errno::BADF.into()),
    });
    define!(linker, "fd_prestat_dir_name", |_, memory, fd: u32, out: u32, length: u32| match (fd, length) {
        (ROOT, 1..) => Ok(memory.write(out, b"/")?),
        (ROOT, 0) => Err(Errno::NAMETOOLONG.into()),
        _ => Err(Errno::BADF.into()),
    });
    // Advice may be ignored, and POSIX has no call that drops rights.
    define!(linker, "fd_advise", |kernel, _, fd: u32, _offset: u64, _length: u64, _advice: u32| {
        descriptor(kernel, fd).map(drop)
    });
    define!(linker, "fd_fdstat_set_rights", |kernel, _, fd: u32, _base: u64, _inherited: u64| {
        descriptor(kernel, fd).map(drop)
    });
    define!(linker, "fd_filestat_set_times", |kernel,
                                              _,
                                              fd: u32,
                                              accessed_ns: u64,
                                              modified_ns: u64,
                                              flags: u32| {
        let target = descriptor(kernel, fd)?.target.clone();
        set_times(kernel, &target, [accessed_ns, modified_ns], flags)
    });
    Ok(())
}

fn size(number: u64) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}

pub(super) fn descriptor(kernel: &mut Kernel, fd: u32) -> CallResult<&mut Descriptor> {
    Ok(kernel.descriptors.get(fd).ok_or(Errno::BADF)?)
}

fn writable(kernel: &mut Kernel, fd: u32) -> CallResult<Inode> {
    match descriptor(kernel, fd)?.target {
        Target::File { inode, access } if access.can_write => Ok(inode),
        _ => Err(Errno::BADF.into()),
    }
}

fn release(kernel: &mut Kernel, closed: &Descriptor) {
    match closed.target {
        Target::File { inode, .. } => kernel.files.close(inode),
        Target::Socket(id) => kernel.stack().close(id),
        _ => {}
    }
}

fn file_type(target: &Target) -> u8 {
    match target {
        Target::Directory(_) => DIRECTORY,
        Target::File { .. } => REGULAR_FILE,
        _ => UNKNOWN,
    }
}

/// Writes a `filestat`.
pub(super) fn write_stat(kernel: &Kernel, memory: &mut Memory<'_>, target: &Target, out: u32) -> CallResult {
    let Status { inode, links, size, times } = kernel.files.status(target);
    let (kind, changed_ns) = (file_type(target).into(), times.modified_ns);
    let fields = [0, inode, kind, links as u64, size as u64, times.accessed_ns, changed_ns, changed_ns];
    Ok(memory.write(out, fields.map(u64::to_le_bytes).as_flattened())?)
}

/// Sets the access time and the modification time. `flags` has two bits for each: take the given time, and take the current one.
pub(super) fn set_times(kernel: &mut Kernel, target: &Target, given_ns: [u64; 2], flags: u32) -> CallResult {
    let (now_ns, choices) = (kernel.files.now_ns, [flags & 3, flags >> 2 & 3]);
    if choices.contains(&3) {
        return Err(Errno::INVAL.into());
    }
    if let Some(times) = kernel.files.times(target) {
        for (at, time_ns) in [&mut times.accessed_ns, &mut times.modified_ns].into_iter().enumerate() {
            *time_ns = [*time_ns, given_ns[at], now_ns][choices[at] as usize];
        }
    }
    Ok(())
}

/// A pipe has no positions. Zig tries a positional call first, and relies on this error.
fn check_offset(target: &Target, offset: Option<usize>) -> CallResult {
    match (target, offset) {
        (Target::Stdin | Target::Output(_) | Target::Socket(_), Some(_)) => Err(Errno::SPIPE.into()),
        _ => Ok(()),
    }
}

async fn read_or_wait(mut caller: Caller<'_, Guest>, fd: u32, vector: Vector, out: u32) -> Result<u32> {
    let thread = caller.data().thread();
    let stdin_flags = thread
        .kernel()
        .descriptors
        .get(fd)
        .and_then(|open| (open.target == Target::Stdin).then_some(open.flags));
    if stdin_flags.is_some_and(|flags| flags & NONBLOCK == 0) {
        thread.wait_for_input().await;
    } else if stdin_flags.is_some() && !thread.kernel().is_input_ready() {
        thread.count_polls(IDLE_CALL).await;
    }
    finish(enter(&mut caller, |kernel, memory| read(kernel, memory, fd, vector, None, out)))
}

fn read(
    kernel: &mut Kernel,
    memory: &mut Memory<'_>,
    fd: u32,
    (vector, count): Vector,
    offset: Option<usize>,
    out: u32,
) -> CallResult {
    let Descriptor { target, position, .. } = descriptor(kernel, fd)?.clone();
    check_offset(&target, offset)?;
    if target == Target::Stdin && !kernel.is_input_ready() {
        return Err(Errno::AGAIN.into());
    }
    let mut total = 0;
    for index in 0..count {
        let buffer = memory.buffer(vector, index)?;
        let length = match target {
            Target::Stdin => kernel.read_input(buffer),
            Target::File { inode, access } if access.can_read => {
                kernel.files.read(inode, offset.unwrap_or(position) + total, buffer)?
            }
            Target::Random => {
                kernel.fill_random(buffer);
                buffer.len()
            }
            // A second buffer could fail after the first has taken data.
            Target::Socket(_) if total > 0 => break,
            Target::Socket(_) => sockets::call(kernel, fd, |stack, id| stack.read(id, buffer))?.0,
            Target::Null => 0,
            Target::Directory(_) => return Err(Errno::ISDIR.into()),
            Target::Output(_) | Target::File { .. } => return Err(Errno::BADF.into()),
        };
        total += length;
        if length < buffer.len() {
            break;
        }
    }
    if offset.is_none() {
        descriptor(kernel, fd)?.position = position.saturating_add(total);
    }
    Ok(memory.write_size(out, total)?)
}

async fn write_and_sync(
    mut caller: Caller<'_, Guest>,
    fd: u32,
    vector: Vector,
    offset: Option<usize>,
    out: u32,
) -> Result<u32> {
    let must_sync = enter(&mut caller, |kernel, memory| write(kernel, memory, fd, vector, offset, out));
    if matches!(must_sync, Ok(true)) { sync(caller, fd).await } else { finish(must_sync.map(drop)) }
}

/// Returns whether the descriptor asks for a sync after each write.
fn write(
    kernel: &mut Kernel,
    memory: &mut Memory<'_>,
    fd: u32,
    (vector, count): Vector,
    offset: Option<usize>,
    out: u32,
) -> CallResult<bool> {
    let Descriptor { target, position, flags } = descriptor(kernel, fd)?.clone();
    check_offset(&target, offset)?;
    let start = match target {
        Target::File { inode, .. } if flags & APPEND != 0 => kernel.files.size(inode),
        _ => offset.unwrap_or(position),
    };
    let mut total = 0;
    for index in 0..count {
        let bytes = memory.buffer(vector, index)?;
        match target {
            Target::Output(stream) => kernel.write(stream, bytes)?,
            Target::File { inode, access } if access.can_write => {
                kernel.files.write(inode, start + total, bytes)?
            }
            Target::Socket(_) => {
                total = sockets::call(kernel, fd, |stack, id| stack.send(id, bytes, None))?;
                break;
            }
            Target::Null | Target::Random => {}
            _ => return Err(Errno::BADF.into()),
        }
        total += bytes.len();
    }
    if offset.is_none() {
        descriptor(kernel, fd)?.position = start.saturating_add(total);
    }
    memory.write_size(out, total)?;
    Ok(flags & SYNC != 0 && matches!(target, Target::File { .. }))
}

async fn sync(caller: Caller<'_, Guest>, fd: u32) -> Result<u32> {
    let thread = caller.data().thread();
    let target = descriptor(&mut thread.kernel(), fd).map(|open| open.target.clone());
    finish(match target {
        Ok(target) => thread.sync(&target).await.map_err(Into::into),
        Err(error) => Err(error),
    })
}

fn seek(
    kernel: &mut Kernel,
    memory: &mut Memory<'_>,
    fd: u32,
    offset: i64,
    whence: u32,
    out: u32,
) -> CallResult {
    let Descriptor { target, position, .. } = descriptor(kernel, fd)?.clone();
    let end = match target {
        Target::File { inode, .. } => kernel.files.size(inode),
        Target::Stdin | Target::Output(_) | Target::Socket(_) => return Err(Errno::SPIPE.into()),
        _ => 0,
    };
    let base = *[0, position, end].get(whence as usize).ok_or(Errno::INVAL)?;
    let position = (base as u64).checked_add_signed(offset).ok_or(Errno::INVAL)?;
    descriptor(kernel, fd)?.position = size(position);
    Ok(memory.write(out, &position.to_le_bytes())?)
}
