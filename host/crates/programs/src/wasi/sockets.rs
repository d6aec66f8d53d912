//! The imports behind the sockets of the patched Go library. WASI preview 1 cannot open a socket, so they are the simulator's own.
//!
//! Each returns a number, or a negated error number. An address is one number: the IPv4 address, followed by 16 bits of port.

use std::net::{Ipv4Addr, SocketAddrV4};

use wasmtime::{Caller, Linker, Result};

use super::errno::{CallError, CallResult, Errno};
use super::io::descriptor;
use crate::descriptors::Target;
use crate::exit::Stop;
use crate::kernel::Kernel;
use crate::memory::{Guest, enter};
use crate::sockets::{Protocol, SocketError, SocketId, Stack};
use crate::threads::MODULE;

/// The import that shows that a program can open sockets.
pub(crate) const OPEN: &str = "socket_open";

/// The longest host name.
const MAX_NAME: u32 = 255;

/// Defines an import whose body sees the kernel and the memory.
macro_rules! define {
    ($linker:ident, $name:expr, |$kernel:ident, $memory:pat_param $(, $parameter:ident: $type:ty)*| $body:expr) => {
        $linker.func_wrap(MODULE, $name, |mut caller: Caller<'_, Guest> $(, $parameter: $type)*| -> Result<i64> {
            match enter(&mut caller, |$kernel, $memory| -> CallResult<u64> { $body }) {
                Ok(number) => Ok(number as i64),
                Err(CallError::Errno(Errno(number))) => Ok(-i64::from(number)),
                Err(CallError::Stop(stop)) => Err(stop.into()),
            }
        })?
    };
}

pub(super) fn link(linker: &mut Linker<Guest>) -> Result<()> {
    define!(linker, OPEN, |kernel, _, is_udp: u32| {
        let id = kernel.stack().open(if is_udp == 0 { Protocol::Tcp } else { Protocol::Udp });
        Ok(kernel.descriptors.add(Target::Socket(id), 0)?.into())
    });
    define!(linker, "socket_bind", |kernel, _, fd: u32, address: u64| {
        call(kernel, fd, |stack, id| stack.bind(id, decode(address))).map(|()| 0)
    });
    define!(linker, "socket_listen", |kernel, _, fd: u32| call(kernel, fd, Stack::listen).map(|()| 0));
    define!(linker, "socket_accept", |kernel, _, fd: u32| {
        let id = call(kernel, fd, Stack::accept)?;
        Ok(kernel.descriptors.add(Target::Socket(id), 0)?.into())
    });
    define!(linker, "socket_connect", |kernel, _, fd: u32, address: u64| {
        call(kernel, fd, |stack, id| stack.connect(id, decode(address))).map(|()| 0)
    });
    define!(linker, "socket_address", |kernel, _, fd: u32, is_peer: u32| {
        call(kernel, fd, |stack, id| stack.address_of(id, is_peer != 0)).map(encode)
    });
    define!(linker, "socket_send", |kernel, memory, fd: u32, buffer: u32, length: u32, to: u64| {
        let bytes = memory.bytes(buffer, length)?;
        Ok(call(kernel, fd, |stack, id| stack.send(id, bytes, (to != 0).then(|| decode(to))))? as u64)
    });
    define!(linker, "socket_receive", |kernel, memory, fd: u32, buffer: u32, length: u32, from: u32| {
        let buffer = memory.bytes(buffer, length)?;
        let (length, sender) = call(kernel, fd, |stack, id| stack.read(id, buffer))?;
        memory.write(from, &encode(sender).to_le_bytes())?;
        Ok(length as u64)
    });
    define!(linker, "socket_shutdown", |kernel, _, fd: u32, how: u32| {
        call(kernel, fd, |stack, id| stack.shut_down(id, how & 1 != 0, how & 2 != 0)).map(|()| 0)
    });
    define!(linker, "socket_error", |kernel, _, fd: u32| call(kernel, fd, Stack::take_error).map(|()| 0));
    define!(linker, "socket_linger", |kernel, _, fd: u32, seconds: i32| {
        let id = socket(kernel, fd)?;
        kernel.stack().reset_on_close(id, seconds == 0);
        Ok(0)
    });
    define!(linker, "socket_option", |kernel, _, fd: u32, level: i32, name: i32, value: i32| {
        call(kernel, fd, |stack, id| stack.set_option(id, level, name, value)).map(|()| 0)
    });
    link_names(linker)
}

fn link_names(linker: &mut Linker<Guest>) -> Result<()> {
    define!(linker, "own_address", |kernel, _| Ok(kernel.stack().own_address().to_bits().into()));
    define!(linker, "resolve", |kernel, memory, name: u32, length: u32| {
        let name = memory.text(name, length.min(MAX_NAME))?;
        let address = kernel.stack().resolve(&name);
        let action = || format!("looked up the name {name:?}");
        Ok(address.ok_or_else(|| leave_cluster(kernel, &action(), Errno::NOENT))?.to_bits().into())
    });
    define!(linker, "host_name", |kernel, memory, address: u32, buffer: u32, length: u32| {
        let stack = kernel.stack();
        let name = stack.host_name(Ipv4Addr::from_bits(address)).ok_or(Errno::NOENT)?.as_bytes();
        let name = &name[..name.len().min(length as usize)];
        memory.write(buffer, name)?;
        Ok(name.len() as u64)
    });
    Ok(())
}

fn decode(address: u64) -> SocketAddrV4 {
    SocketAddrV4::new(Ipv4Addr::from_bits((address >> 16) as u32), address as u16)
}

fn encode(address: SocketAddrV4) -> u64 {
    u64::from(address.ip().to_bits()) << 16 | u64::from(address.port())
}

fn socket(kernel: &mut Kernel, fd: u32) -> CallResult<SocketId> {
    let Target::Socket(id) = descriptor(kernel, fd)?.target else { return Err(Errno::NOTSOCK.into()) };
    Ok(id)
}

/// Applies `act` to the socket of a descriptor.
pub(super) fn call<T>(
    kernel: &mut Kernel,
    fd: u32,
    act: impl FnOnce(&mut Stack, SocketId) -> Result<T, SocketError>,
) -> CallResult<T> {
    let id = socket(kernel, fd)?;
    let result = act(&mut kernel.stack(), id);
    result.map_err(|error| {
        CallError::Errno(match error {
            SocketError::WouldBlock => Errno::AGAIN,
            SocketError::InProgress => Errno::INPROGRESS,
            SocketError::Refused => Errno::CONNREFUSED,
            SocketError::Reset => Errno::CONNRESET,
            SocketError::TimedOut => Errno::TIMEDOUT,
            SocketError::BrokenPipe => Errno::PIPE,
            SocketError::AddressInUse => Errno::ADDRINUSE,
            SocketError::NotConnected => Errno::NOTCONN,
            SocketError::TooLarge => Errno::MSGSIZE,
            SocketError::Invalid => Errno::INVAL,
            SocketError::ForeignAddress => {
                return leave_cluster(
                    kernel,
                    "bound a socket to another machine's address",
                    Errno::ADDRNOTAVAIL,
                );
            }
            SocketError::Unreachable(peer) => {
                return leave_cluster(kernel, &format!("tried to reach {peer}"), Errno::NETUNREACH);
            }
        })
    })
}

/// The error of a call that needs more than the simulated cluster. Without a cluster, the process ends.
fn leave_cluster(kernel: &mut Kernel, action: &str, errno: Errno) -> CallError {
    if !kernel.stack().has_peers() {
        return Stop::Unsupported(format!(
            "{action}, but sockets reach other machines only in the simulator"
        ))
        .into();
    }
    kernel.note_limitation(format!("{action}, which is outside the simulated cluster"));
    errno.into()
}
