//! A process's table of open file descriptors.

use super::exit::Stop;
use super::files::{Inode, is_below};
use super::sockets::SocketId;

/// The most descriptors that a process may have open.
const MAX_DESCRIPTORS: usize = 4096;

/// The descriptor of the root directory, which is open from the start.
pub(super) const ROOT: u32 = 3;

/// An output stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stream {
    Stdout,
    Stderr,
}

/// What a descriptor refers to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Target {
    Stdin,
    Output(Stream),
    Null,
    Random,
    Directory(String),
    File { inode: Inode, access: Access },
    Socket(SocketId),
}

/// What a descriptor may do with its file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Access {
    pub can_read: bool,
    pub can_write: bool,
}

impl Target {
    /// The device at a path, if there is one.
    pub fn device(path: &str) -> Option<Target> {
        Some(match path {
            "/dev/stdin" => Target::Stdin,
            "/dev/stdout" => Target::Output(Stream::Stdout),
            "/dev/stderr" => Target::Output(Stream::Stderr),
            "/dev/null" => Target::Null,
            "/dev/random" | "/dev/urandom" => Target::Random,
            _ => return None,
        })
    }
}

#[derive(Clone, Debug)]
pub(super) struct Descriptor {
    pub target: Target,
    pub position: usize,
    /// WASI's `fdflags`.
    pub flags: u16,
}

pub(super) struct Descriptors(Vec<Option<Descriptor>>);

impl Default for Descriptors {
    fn default() -> Descriptors {
        let targets = [
            Target::Stdin,
            Target::Output(Stream::Stdout),
            Target::Output(Stream::Stderr),
            Target::Directory("/".to_owned()),
        ];
        Descriptors(
            targets.into_iter().map(|target| Some(Descriptor { target, position: 0, flags: 0 })).collect(),
        )
    }
}

impl Descriptors {
    pub fn get(&mut self, fd: u32) -> Option<&mut Descriptor> {
        self.0.get_mut(fd as usize)?.as_mut()
    }

    /// Adds a descriptor under the lowest free number.
    pub fn add(&mut self, target: Target, flags: u16) -> Result<u32, Stop> {
        let fd = self.0.iter().position(Option::is_none).unwrap_or(self.0.len());
        if fd >= MAX_DESCRIPTORS {
            return Err(Stop::Unsupported(format!("has more than {MAX_DESCRIPTORS} files and sockets open")));
        }
        self.0.resize(self.0.len().max(fd + 1), None);
        self.0[fd] = Some(Descriptor { target, position: 0, flags });
        Ok(fd as u32)
    }

    /// Makes open directories follow a rename.
    pub fn rename(&mut self, from: &str, to: &str) {
        for descriptor in self.0.iter_mut().flatten() {
            if let Target::Directory(path) = &mut descriptor.target
                && (path == from || is_below(path, from))
            {
                path.replace_range(..from.len(), to);
            }
        }
    }

    pub fn remove(&mut self, fd: u32) -> Option<Descriptor> {
        self.0.get_mut(fd as usize)?.take()
    }
}
