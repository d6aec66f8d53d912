//! The simulated machines on which programs run: their network stacks, files and, for servers, client
//! programs. These keep working while a node's process is paused or killed.

use std::net::SocketAddrV4;

use crate::cluster::Delivery;
use crate::nemesis::FileDamage;

/// The ports of a node's machine.
#[derive(Debug)]
pub struct Ports {
    /// The addresses on which the node listens.
    pub listeners: Vec<SocketAddrV4>,
    /// The local ports that the node dialled and on which nothing ever listened.
    pub missing: Vec<u16>,
    /// Like `missing`, but for the ports that the node's client program dialled.
    pub missing_for_client: Vec<u16>,
}

/// How the nodes of a cluster are started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Startup {
    /// All nodes start together, and every exit is a crash.
    #[default]
    Unsupervised,
    /// All nodes start together, and a server that exits deliberately before the load is restarted.
    Together,
    /// Each node starts once the previous one is serving. All but the first are also restarted if they fail
    /// to rejoin after a fault.
    InTurn,
}

/// The machines of a cluster, named by the index of their node.
pub trait Machines {
    /// Whether the nodes' program can open sockets.
    fn has_sockets(&self) -> bool;

    /// Whether the nodes are servers. Each then has a client program, which receives the node's Maelstrom
    /// messages.
    fn has_clients(&self) -> bool;

    /// How the nodes are started.
    fn startup(&self) -> Startup {
        Startup::Unsupervised
    }

    /// Whether a node's last process exited deliberately, as with `log.Fatal`. A panic or a limitation of the
    /// simulator does not count.
    fn has_given_up(&self, _node: usize) -> bool {
        false
    }

    /// Passes outgoing TCP segments to `send`, and newly requested times for [`Machines::wake`] to `plan`.
    fn flush(
        &mut self,
        now_ns: u64,
        send: &mut dyn FnMut(&str, &str, &str),
        plan: &mut dyn FnMut(usize, u64),
    );

    /// Runs the timers of a node's client program and of both network stacks.
    fn wake(&mut self, node: usize, now_ns: u64);

    /// Hands a message to a node's client program, or a segment to its machine.
    fn deliver_to_client(&mut self, node: usize, now_ns: u64, message: Delivery<'_>);

    /// Notifies the sender of a segment that the segment was lost. The sender is the machine of `node` or of
    /// its client program.
    fn note_loss(&mut self, node: usize, now_ns: u64, segment: Delivery<'_>);

    /// Ends a node's process, and leaves its operating system running.
    fn end_process(&mut self, node: usize);

    /// Aborts a node's connections with other machines.
    fn reset_connections(&mut self, node: usize);

    /// Damages one file of a stopped node. Returns a description of the damage, or `None` if the node has no
    /// file.
    fn damage_file(&mut self, node: usize, damage: FileDamage, seed: u64) -> Option<String>;

    /// The ports of each node, if they are known.
    fn ports(&self) -> Vec<Ports> {
        Vec::new()
    }

    /// The first node that hit a limitation of the simulator, with a description to print after the node's
    /// name.
    fn limitation(&mut self) -> Option<(usize, String)>;

    /// The first node that dialled a missing service on its own machine, with a description and advice.
    fn local_refusal(&self) -> Option<(usize, String, String)> {
        None
    }
}
