//! The ways in which a WASI call fails: an error number for the program, or the end of the process.

use crate::exit::Stop;
use crate::files::FileError;
use crate::memory::Fault;

/// An error number of WASI preview 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Errno(pub u16);

impl Errno {
    pub const ADDRINUSE: Errno = Errno(3);
    pub const ADDRNOTAVAIL: Errno = Errno(4);
    pub const AGAIN: Errno = Errno(6);
    pub const BADF: Errno = Errno(8);
    pub const BUSY: Errno = Errno(10);
    pub const CONNREFUSED: Errno = Errno(14);
    pub const CONNRESET: Errno = Errno(15);
    pub const EXIST: Errno = Errno(20);
    pub const FAULT: Errno = Errno(21);
    pub const INPROGRESS: Errno = Errno(26);
    pub const INVAL: Errno = Errno(28);
    pub const IO: Errno = Errno(29);
    pub const ISDIR: Errno = Errno(31);
    pub const MSGSIZE: Errno = Errno(35);
    pub const NAMETOOLONG: Errno = Errno(37);
    pub const NETUNREACH: Errno = Errno(40);
    pub const NOENT: Errno = Errno(44);
    pub const NOTCONN: Errno = Errno(53);
    pub const NOTDIR: Errno = Errno(54);
    pub const NOTEMPTY: Errno = Errno(55);
    pub const NOTSOCK: Errno = Errno(57);
    pub const PIPE: Errno = Errno(64);
    pub const SPIPE: Errno = Errno(70);
    pub const TIMEDOUT: Errno = Errno(73);
}

#[derive(Debug)]
pub(super) enum CallError {
    Errno(Errno),
    Stop(Stop),
}

pub(super) type CallResult<T = ()> = Result<T, CallError>;

/// Converts a result into the return value of a WASI function.
pub(super) fn finish(result: CallResult) -> wasmtime::Result<u32> {
    match result {
        Ok(()) => Ok(0),
        Err(CallError::Errno(Errno(number))) => Ok(number.into()),
        Err(CallError::Stop(stop)) => Err(stop.into()),
    }
}

impl From<Errno> for CallError {
    fn from(errno: Errno) -> CallError {
        CallError::Errno(errno)
    }
}

impl From<Stop> for CallError {
    fn from(stop: Stop) -> CallError {
        CallError::Stop(stop)
    }
}

impl From<Fault> for CallError {
    fn from(_: Fault) -> CallError {
        Errno::FAULT.into()
    }
}

impl From<FileError> for CallError {
    fn from(error: FileError) -> CallError {
        CallError::Errno(match error {
            FileError::NotFound => Errno::NOENT,
            FileError::Exists => Errno::EXIST,
            FileError::IsDirectory => Errno::ISDIR,
            FileError::NotDirectory => Errno::NOTDIR,
            FileError::NotEmpty => Errno::NOTEMPTY,
            FileError::Invalid => Errno::INVAL,
            FileError::Busy => Errno::BUSY,
            FileError::NameTooLong => Errno::NAMETOOLONG,
            FileError::Unreadable => Errno::IO,
            FileError::Limit(stop) => return stop.into(),
        })
    }
}
