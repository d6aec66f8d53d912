//! Lists the ports of a machine, to explain why a cluster did not start.

use std::net::SocketAddrV4;

use super::{Socket, Stack};

impl Stack {
    /// The addresses on which it accepts connections or, from any sender, datagrams.
    pub fn listeners(&self) -> Vec<SocketAddrV4> {
        let address = |socket: &Socket| match socket {
            Socket::Listener { local, .. } => Some(*local),
            Socket::Datagram(socket) if socket.peer.is_none() => socket.local,
            _ => None,
        };
        self.sockets.values().filter_map(address).collect()
    }

    /// The loopback ports that were dialled, and on which nothing has ever listened.
    pub fn missing_services(&self) -> Vec<u16> {
        let missing = self.local_services.iter().filter(|(_, has_listened)| !**has_listened);
        missing.map(|(port, _)| *port).collect()
    }
}
