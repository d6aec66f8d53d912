//! The socket calls of a program. None of them blocks.

use std::collections::VecDeque;
use std::net::{Ipv4Addr, SocketAddrV4};

use glomers_traffic::segment::Kind;

use super::connection::{Connection, Flow, State};
use super::{DATAGRAM_OVERHEAD_BYTES, Datagrams, Socket, SocketId, Stack, covers};

/// Linux's range of ephemeral ports.
const FIRST_PORT: u32 = 32_768;
const PORTS: u32 = 61_000 - FIRST_PORT;

/// The largest payload of UDP over IPv4.
const MAX_DATAGRAM_BYTES: usize = 65_507;

const ANY: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protocol {
    Tcp,
    Udp,
}

/// Why a socket call failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SocketError {
    WouldBlock,
    InProgress,
    Refused,
    Reset,
    TimedOut,
    BrokenPipe,
    AddressInUse,
    ForeignAddress,
    /// The address is outside the cluster.
    Unreachable(SocketAddrV4),
    NotConnected,
    TooLarge,
    Invalid,
}

type Result<T> = std::result::Result<T, SocketError>;

impl Socket {
    fn protocol(&self) -> Protocol {
        if matches!(self, Socket::Datagram(_)) { Protocol::Udp } else { Protocol::Tcp }
    }

    /// The address that it keeps others from binding. Go sets `SO_REUSEADDR`, so a connection has none.
    fn binding(&self) -> Option<SocketAddrV4> {
        match self {
            Socket::Idle(local) | Socket::Datagram(Datagrams { local, .. }) => *local,
            Socket::Listener { local, .. } => Some(*local),
            Socket::Stream(_) => None,
        }
    }
}

impl Stack {
    fn socket(&mut self, id: SocketId) -> Result<&mut Socket> {
        self.sockets.get_mut(&id).ok_or(SocketError::Invalid)
    }

    /// Whether the machine is part of a simulated cluster.
    pub(crate) fn has_peers(&self) -> bool {
        !self.hosts.is_empty()
    }

    pub(crate) fn own_address(&self) -> Ipv4Addr {
        self.address
    }

    pub(crate) fn resolve(&self, name: &str) -> Option<Ipv4Addr> {
        self.hosts.resolve(name)
    }

    pub(crate) fn host_name(&self, address: Ipv4Addr) -> Option<&str> {
        self.hosts.name(address).or(address.is_loopback().then_some("localhost"))
    }

    pub(crate) fn open(&mut self, protocol: Protocol) -> SocketId {
        self.add(match protocol {
            Protocol::Tcp => Socket::Idle(None),
            Protocol::Udp => Socket::Datagram(Datagrams::default()),
        })
    }

    pub(crate) fn close(&mut self, id: SocketId) {
        self.options.remove(&id);
        match self.sockets.remove(&id) {
            Some(Socket::Stream(connection)) => {
                self.flows.remove(&connection.flow);
                connection.close(&mut self.outbox);
            }
            Some(Socket::Listener { queue, .. }) => queue.into_iter().for_each(|id| {
                self.reset_on_close(id, true);
                self.close(id);
            }),
            _ => {}
        }
    }

    fn is_taken(&self, protocol: Protocol, address: SocketAddrV4) -> bool {
        let mut bindings =
            self.sockets.values().filter(|socket| socket.protocol() == protocol).filter_map(Socket::binding);
        bindings.any(|bound| covers(bound, address) || covers(address, bound))
    }

    /// Binds a socket. Port 0 chooses a free one.
    pub(crate) fn bind(&mut self, id: SocketId, mut address: SocketAddrV4) -> Result<()> {
        let (protocol, ip) = (self.socket(id)?.protocol(), *address.ip());
        if !ip.is_unspecified() && !ip.is_loopback() && ip != self.address {
            return Err(SocketError::ForeignAddress);
        }
        let wants_any = address.port() == 0;
        // A process has fewer descriptors than there are ports.
        while address.port() == 0 || wants_any && self.is_taken(protocol, address) {
            address.set_port((FIRST_PORT + self.assigned_ports % PORTS) as u16);
            self.assigned_ports += 1;
        }
        if !wants_any && self.is_taken(protocol, address) {
            return Err(SocketError::AddressInUse);
        }
        match self.socket(id)? {
            Socket::Idle(local @ None) | Socket::Datagram(Datagrams { local: local @ None, .. }) => {
                *local = Some(address)
            }
            _ => return Err(SocketError::Invalid),
        }
        Ok(())
    }

    /// The address of a socket, which is bound now if it was not.
    fn bound(&mut self, id: SocketId) -> Result<SocketAddrV4> {
        if self.socket(id)?.binding().is_none() {
            self.bind(id, ANY)?;
        }
        self.socket(id)?.binding().ok_or(SocketError::Invalid)
    }

    pub(crate) fn listen(&mut self, id: SocketId) -> Result<()> {
        let local = self.bound(id)?;
        match self.socket(id)? {
            socket @ Socket::Idle(_) => *socket = Socket::Listener { local, queue: VecDeque::new() },
            Socket::Listener { .. } => {}
            _ => return Err(SocketError::Invalid),
        }
        self.local_services.insert(local.port(), true);
        Ok(())
    }

    pub(crate) fn accept(&mut self, id: SocketId) -> Result<SocketId> {
        let Socket::Listener { queue, .. } = self.socket(id)? else { return Err(SocketError::Invalid) };
        queue.pop_front().ok_or(SocketError::WouldBlock)
    }

    /// The two ends of a socket's traffic to `peer`.
    fn route(&mut self, id: SocketId, mut peer: SocketAddrV4) -> Result<Flow> {
        let mut local = self.bound(id)?;
        if peer.ip().is_unspecified() {
            peer.set_ip(Ipv4Addr::LOCALHOST);
        }
        if local.ip().is_unspecified() {
            local.set_ip(if peer.ip().is_loopback() { *peer.ip() } else { self.address });
        }
        // Loopback addresses do not leave their machine.
        if local.ip().is_loopback() && !peer.ip().is_loopback() && *peer.ip() != self.address {
            return Err(SocketError::Invalid);
        }
        if local.ip().is_loopback() && !peer.ip().is_loopback()
            || peer.ip().is_loopback() && !local.ip().is_loopback()
        {
            local.set_ip(*peer.ip());
        }
        Ok(Flow { local, peer, number: 0 })
    }

    fn check_reach(&self, peer: SocketAddrV4) -> Result<()> {
        let is_known = *peer.ip() == self.address || self.host_name(*peer.ip()).is_some();
        if is_known { Ok(()) } else { Err(SocketError::Unreachable(peer)) }
    }

    pub(crate) fn connect(&mut self, id: SocketId, peer: SocketAddrV4) -> Result<()> {
        let flow = Flow { number: id, ..self.route(id, peer)? };
        let reach = self.check_reach(flow.peer);
        let options = self.options.get(&id).copied().unwrap_or_default();
        match self.socket(id)? {
            // Programs connect a UDP socket to any public address to learn their own, and send nothing.
            Socket::Datagram(socket) => {
                (socket.local, socket.peer) = (Some(flow.local), Some(flow.peer));
                Ok(())
            }
            socket @ Socket::Idle(_) => {
                reach?;
                *socket = Socket::Stream(Box::new(Connection::new(flow, State::Connecting, options)));
                self.flows.insert(flow, id);
                self.outbox.open(flow, Kind::Connect);
                Err(SocketError::InProgress)
            }
            _ => Err(SocketError::Invalid),
        }
    }

    /// The socket's own address, or that of its peer.
    pub(crate) fn address_of(&mut self, id: SocketId, is_peer: bool) -> Result<SocketAddrV4> {
        match (self.socket(id)?, is_peer) {
            (Socket::Stream(connection), false) => Ok(connection.flow.local),
            (Socket::Stream(connection), true) if connection.state != State::Connecting => {
                Ok(connection.flow.peer)
            }
            (Socket::Datagram(Datagrams { peer: Some(peer), .. }), true) => Ok(*peer),
            (socket, false) => Ok(socket.binding().unwrap_or(ANY)),
            (_, true) => Err(SocketError::NotConnected),
        }
    }

    /// Writes to a connection, or sends a datagram. Returns how many bytes it has taken.
    pub(crate) fn send(&mut self, id: SocketId, bytes: &[u8], to: Option<SocketAddrV4>) -> Result<usize> {
        let peer = match self.sockets.get_mut(&id) {
            Some(Socket::Stream(connection)) => return connection.write(bytes, &mut self.outbox),
            Some(Socket::Datagram(_)) if bytes.len() > MAX_DATAGRAM_BYTES => {
                return Err(SocketError::TooLarge);
            }
            Some(Socket::Datagram(socket)) => to.or(socket.peer),
            _ => None,
        };
        let flow = self.route(id, peer.ok_or(SocketError::NotConnected)?)?;
        self.check_reach(flow.peer)?;
        self.outbox.send(flow, Kind::Datagram, 0, bytes);
        Ok(bytes.len())
    }

    /// Reads from a connection, or takes a datagram, whose end is lost if it does not fit. Also returns the sender.
    pub(crate) fn read(&mut self, id: SocketId, buffer: &mut [u8]) -> Result<(usize, SocketAddrV4)> {
        match self.sockets.get_mut(&id) {
            Some(Socket::Stream(connection)) => {
                Ok((connection.read(buffer, &mut self.outbox)?, connection.flow.peer))
            }
            Some(Socket::Datagram(socket)) => {
                let (sender, bytes) = socket.unread.pop_front().ok_or(SocketError::WouldBlock)?;
                socket.unread_bytes -= bytes.len() + DATAGRAM_OVERHEAD_BYTES;
                let length = bytes.len().min(buffer.len());
                buffer[..length].copy_from_slice(&bytes[..length]);
                Ok((length, sender))
            }
            _ => Err(SocketError::NotConnected),
        }
    }

    pub(crate) fn shut_down(&mut self, id: SocketId, reading: bool, writing: bool) -> Result<()> {
        let Some(Socket::Stream(connection)) = self.sockets.get_mut(&id) else {
            return Err(SocketError::NotConnected);
        };
        connection.shut_down(reading, writing, &mut self.outbox)
    }

    /// Fails with the socket's pending error, as `SO_ERROR` reports it.
    pub(crate) fn take_error(&mut self, id: SocketId) -> Result<()> {
        let Socket::Stream(connection) = self.socket(id)? else { return Ok(()) };
        connection.take_error().map_or(Ok(()), Err)
    }

    pub(crate) fn reset_on_close(&mut self, id: SocketId, resets: bool) {
        if let Some(Socket::Stream(connection)) = self.sockets.get_mut(&id) {
            connection.resets_on_close = resets;
        }
    }

    /// Sets a socket option, which Linux's numbers name.
    pub(crate) fn set_option(&mut self, id: SocketId, level: i32, name: i32, value: i32) -> Result<()> {
        match self.sockets.get_mut(&id) {
            Some(Socket::Stream(connection)) => connection.timers.options.set(level, name, value),
            _ => self.options.entry(id).or_default().set(level, name, value),
        }
    }

    /// Whether a read or an accept, or else a write, would return at once.
    pub(crate) fn is_ready(&self, id: SocketId, is_read: bool) -> bool {
        match self.sockets.get(&id) {
            Some(Socket::Stream(connection)) if is_read => connection.is_readable(),
            Some(Socket::Stream(connection)) => connection.is_writable(),
            Some(Socket::Listener { queue, .. }) => is_read && !queue.is_empty(),
            Some(Socket::Datagram(socket)) => !is_read || !socket.unread.is_empty(),
            Some(Socket::Idle(_)) | None => true,
        }
    }
}
