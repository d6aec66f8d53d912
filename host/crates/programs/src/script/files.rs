//! The interface `files`: the standard streams, and files on the simulated disk.

use std::io::Read;

use wasmtime::Result;
use wasmtime::component::LinkerInstance;

use super::system;
use crate::descriptors::{Access, Descriptor, Target};
use crate::exit::Stop;
use crate::files::{FileError, Path, Status};
use crate::kernel::{Kernel, Thread};
use crate::memory::Guest;
use crate::wasi::paths;

/// Linux's flags for `open`.
const ACCESS: u32 = 0o3;
const READ_ONLY: u32 = 0;
const WRITE_ONLY: u32 = 1;
const CREATE: u32 = 0o100;
const EXCLUSIVE: u32 = 0o200;
const TRUNCATE: u32 = 0o1000;
const DIRECTORY: u32 = 0o200_000;
const APPEND: u16 = 0o2000;
const SYNC: u16 = 0o10000;

/// The most bytes that one read returns.
const MAX_READ: usize = 1 << 20;

enum Failure {
    Errno(&'static str),
    Stop(Stop),
}

type Outcome<T = ()> = Result<T, Failure>;

const BAD_DESCRIPTOR: Failure = Failure::Errno("EBADF");
const INVALID: Failure = Failure::Errno("EINVAL");

impl From<Stop> for Failure {
    fn from(stop: Stop) -> Failure {
        Failure::Stop(stop)
    }
}

impl From<FileError> for Failure {
    fn from(error: FileError) -> Failure {
        Failure::Errno(match error {
            FileError::NotFound => "ENOENT",
            FileError::Exists => "EEXIST",
            FileError::IsDirectory => "EISDIR",
            FileError::NotDirectory => "ENOTDIR",
            FileError::NotEmpty => "ENOTEMPTY",
            FileError::Invalid => "EINVAL",
            FileError::Busy => "EBUSY",
            FileError::NameTooLong => "ENAMETOOLONG",
            FileError::Unreadable => "EIO",
            FileError::Limit(stop) => return stop.into(),
        })
    }
}

fn finish<T>(outcome: Outcome<T>) -> Result<(Result<T, String>,)> {
    match outcome {
        Ok(value) => Ok((Ok(value),)),
        Err(Failure::Errno(name)) => Ok((Err(name.to_owned()),)),
        Err(Failure::Stop(stop)) => Err(stop.into()),
    }
}

pub(super) fn link(files: &mut LinkerInstance<'_, Guest>) -> Result<()> {
    /// Defines an import by the function of the same name, which takes the kernel or, if it may block, the thread.
    macro_rules! define {
        (async $name:ident($($parameter:ident: $type:ty),*)) => {
            files.func_wrap_async(stringify!($name), |context, ($($parameter,)*): ($($type,)*)| {
                let thread = context.data().thread().clone();
                Box::new(async move { finish($name(&thread, $($parameter),*).await) })
            })?
        };
        ($name:ident($($parameter:ident: $type:ty),*)) => {
            files.func_wrap(&stringify!($name).replace('_', "-"), |context, ($($parameter,)*): ($($type,)*)| {
                finish($name(&mut context.data().thread().kernel(), $($parameter),*))
            })?
        };
    }
    define!(open(path: String, how: u32));
    define!(close(fd: u32));
    define!(async read(fd: u32, count: u32));
    define!(async write(fd: u32, bytes: Vec<u8>));
    define!(seek(fd: u32, offset: f64, whence: u32));
    define!(resize(fd: u32, size: f64));
    define!(async sync(fd: u32));
    define!(start_sync(fd: u32));
    files.func_wrap("synced", |context, (call,): (u32,)| {
        Ok((!context.data().thread().kernel().unfinished_syncs.contains(&call.into()),))
    })?;
    define!(touch(path: String, seconds: f64));
    define!(stat(path: String));
    define!(fstat(fd: u32));
    define!(names(path: String));
    define!(mkdir(path: String));
    define!(remove(path: String, is_directory: bool));
    define!(rename(from: String, to: String));
    Ok(())
}

fn descriptor(kernel: &mut Kernel, fd: u32) -> Outcome<&mut Descriptor> {
    kernel.descriptors.get(fd).ok_or(BAD_DESCRIPTOR)
}

fn resolve(kernel: &Kernel, path: String) -> Outcome<Path> {
    if path.is_empty() { Err(FileError::NotFound.into()) } else { Ok(kernel.files.resolve("/", &path)?) }
}

fn find(kernel: &Kernel, path: String) -> Outcome<Target> {
    Ok(paths::find(kernel, &resolve(kernel, path)?)?)
}

fn open(kernel: &mut Kernel, path: String, how: u32) -> Outcome<u32> {
    let flags = [
        (CREATE, paths::CREATE),
        (EXCLUSIVE, paths::EXCLUSIVE),
        (TRUNCATE, paths::TRUNCATE),
        (DIRECTORY, paths::ONLY_DIRECTORY),
    ];
    let flags = flags.iter().filter(|(linux, _)| how & linux != 0).map(|(_, wasi)| wasi).sum();
    let access = Access { can_read: how & ACCESS != WRITE_ONLY, can_write: how & ACCESS != READ_ONLY };
    let target = paths::open(kernel, &resolve(kernel, path)?, flags, access)?;
    Ok(kernel.descriptors.add(target, how as u16)?)
}

fn close(kernel: &mut Kernel, fd: u32) -> Outcome {
    if let Target::File { inode, .. } = kernel.descriptors.remove(fd).ok_or(BAD_DESCRIPTOR)?.target {
        kernel.files.close(inode);
    }
    Ok(())
}

async fn read(thread: &Thread, fd: u32, count: u32) -> Outcome<Vec<u8>> {
    let Descriptor { target, position, .. } = descriptor(&mut thread.kernel(), fd)?.clone();
    if target == Target::Stdin {
        thread.wait_for_input().await;
        system::forget_polls(thread);
    }
    let mut kernel = thread.kernel();
    let available = if target == Target::Stdin { kernel.readable_input() } else { MAX_READ };
    let mut bytes = vec![0; available.min(count as usize)];
    let length = match target {
        Target::Stdin => kernel.input.read_exact(&mut bytes).map_or(0, |()| bytes.len()),
        Target::File { inode, access } if access.can_read => {
            kernel.files.read(inode, position, &mut bytes)?
        }
        Target::Random => {
            kernel.fill_random(&mut bytes);
            bytes.len()
        }
        Target::Null => 0,
        Target::Directory(_) => return Err(FileError::IsDirectory.into()),
        Target::Output(_) | Target::File { .. } | Target::Socket(_) => return Err(BAD_DESCRIPTOR),
    };
    descriptor(&mut kernel, fd)?.position = position.saturating_add(length);
    bytes.truncate(length);
    Ok(bytes)
}

async fn write(thread: &Thread, fd: u32, bytes: Vec<u8>) -> Outcome {
    let Descriptor { target, position, flags } = descriptor(&mut thread.kernel(), fd)?.clone();
    let inode = match target {
        Target::File { inode, access } if access.can_write => inode,
        Target::Output(stream) => return Ok(thread.kernel().write(stream, &bytes)?),
        Target::Null | Target::Random => return Ok(()),
        _ => return Err(BAD_DESCRIPTOR),
    };
    {
        let mut kernel = thread.kernel();
        let start = if flags & APPEND != 0 { kernel.files.size(inode) } else { position };
        kernel.files.write(inode, start, &bytes)?;
        descriptor(&mut kernel, fd)?.position = start + bytes.len();
    }
    if flags & SYNC != 0 {
        thread.sync(&target).await?;
    }
    Ok(())
}

fn seek(kernel: &mut Kernel, fd: u32, offset: f64, whence: u32) -> Outcome<f64> {
    let Descriptor { target, position, .. } = descriptor(kernel, fd)?.clone();
    let Target::File { inode, .. } = target else { return Err(Failure::Errno("ESPIPE")) };
    let base = *[0, position, kernel.files.size(inode)].get(whence as usize).ok_or(INVALID)?;
    let position = base.checked_add_signed(offset as isize).ok_or(INVALID)?;
    descriptor(kernel, fd)?.position = position;
    Ok(position as f64)
}

fn resize(kernel: &mut Kernel, fd: u32, size: f64) -> Outcome {
    match descriptor(kernel, fd)?.target {
        Target::File { inode, access } if access.can_write && size >= 0.0 => {
            Ok(kernel.files.resize(inode, size as usize)?)
        }
        _ => Err(INVALID),
    }
}

async fn sync(thread: &Thread, fd: u32) -> Outcome {
    let target = descriptor(&mut thread.kernel(), fd)?.target.clone();
    Ok(thread.sync(&target).await?)
}

fn start_sync(kernel: &mut Kernel, fd: u32) -> Outcome<u32> {
    let target = descriptor(kernel, fd)?.target.clone();
    Ok(kernel.start_sync(&target)? as u32)
}

fn touch(kernel: &mut Kernel, path: String, seconds: f64) -> Outcome {
    let target = find(kernel, path)?;
    if let Some(times) = kernel.files.times(&target) {
        // A float cannot hold the nanoseconds of a date.
        times.modified_ns = ((seconds * 1e6).round() as u64).saturating_mul(1000);
    }
    Ok(())
}

/// The mode, the size, the inode and the time of the last change.
type Attributes = (u32, f64, f64, f64);

fn attributes(kernel: &Kernel, target: &Target) -> Attributes {
    let mode = match target {
        Target::File { .. } => 0o100_644,
        Target::Directory(_) => 0o040_755,
        Target::Stdin | Target::Output(_) => 0o010_600,
        Target::Null | Target::Random => 0o020_666,
        Target::Socket(_) => 0o140_777,
    };
    let Status { inode, size, times, .. } = kernel.files.status(target);
    (mode, size as f64, inode as f64, (times.modified_ns / 1000) as f64 / 1e6)
}

fn stat(kernel: &mut Kernel, path: String) -> Outcome<Attributes> {
    Ok(attributes(kernel, &find(kernel, path)?))
}

fn fstat(kernel: &mut Kernel, fd: u32) -> Outcome<Attributes> {
    let target = descriptor(kernel, fd)?.target.clone();
    Ok(attributes(kernel, &target))
}

fn names(kernel: &mut Kernel, path: String) -> Outcome<Vec<String>> {
    let Target::Directory(path) = find(kernel, path)? else { return Err(FileError::NotDirectory.into()) };
    let names = kernel.files.list(&path, 0).into_iter().map(|found| found.name);
    Ok(names.filter(|name| ![".", ".."].contains(name)).map(str::to_owned).collect())
}

fn mkdir(kernel: &mut Kernel, path: String) -> Outcome {
    let path = resolve(kernel, path)?;
    Ok(kernel.files.create_directory(&path.text)?)
}

fn remove(kernel: &mut Kernel, path: String, is_directory: bool) -> Outcome {
    let path = resolve(kernel, path)?;
    Ok(kernel.files.remove(&path, is_directory)?)
}

fn rename(kernel: &mut Kernel, from: String, to: String) -> Outcome {
    let (from, to) = (resolve(kernel, from)?, resolve(kernel, to)?);
    Ok(paths::rename(kernel, &from, &to)?)
}
