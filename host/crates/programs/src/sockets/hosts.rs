//! The names and addresses of the machines in a simulated cluster.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use glomers_traffic::segment::client_of;

/// Nodes have the addresses after the first of these, and their client programs those after the second.
const NODES: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 0);
const CLIENTS: Ipv4Addr = Ipv4Addr::new(10, 1, 0, 0);

/// The machines that can reach each other.
#[derive(Debug, Default)]
pub struct Hosts {
    names: BTreeMap<Ipv4Addr, String>,
    addresses: BTreeMap<String, Ipv4Addr>,
}

impl Hosts {
    /// These nodes and, if they have any, their client programs.
    pub fn new(nodes: &[String], has_clients: bool) -> Hosts {
        let mut names = BTreeMap::new();
        for (index, name) in nodes.iter().enumerate() {
            names.insert(Hosts::node_address(index), name.clone());
            names.extend(has_clients.then(|| (Hosts::client_address(index), client_of(name))));
        }
        let addresses = names.iter().map(|(address, name)| (name.clone(), *address)).collect();
        Hosts { names, addresses }
    }

    /// The address of the node at this place in the cluster.
    pub fn node_address(index: usize) -> Ipv4Addr {
        Ipv4Addr::from_bits(NODES.to_bits() + 1 + index as u32)
    }

    /// The address of that node's client program.
    pub fn client_address(index: usize) -> Ipv4Addr {
        Ipv4Addr::from_bits(CLIENTS.to_bits() + 1 + index as u32)
    }

    /// Whether a machine with this address runs a client program.
    pub(super) fn is_client(address: Ipv4Addr) -> bool {
        address.octets()[..2] == CLIENTS.octets()[..2]
    }

    /// The name of the machine with this address.
    pub fn name(&self, address: Ipv4Addr) -> Option<&str> {
        self.names.get(&address).map(String::as_str)
    }

    /// The address of the machine with exactly this name.
    pub fn address(&self, name: &str) -> Option<Ipv4Addr> {
        self.addresses.get(name).copied()
    }

    /// Looks a name up as a resolver does: regardless of case, and of a final dot.
    pub(super) fn resolve(&self, name: &str) -> Option<Ipv4Addr> {
        let plain = name.strip_suffix('.').unwrap_or(name);
        let similar = || self.addresses.iter().find(|(known, _)| known.eq_ignore_ascii_case(plain));
        let local = plain.eq_ignore_ascii_case("localhost").then_some(Ipv4Addr::LOCALHOST);
        self.address(name).or_else(|| similar().map(|(_, address)| *address)).or(local)
    }

    /// Whether there is no cluster, as under Maelstrom.
    pub(super) fn is_empty(&self) -> bool {
        self.names.is_empty()
    }
}
