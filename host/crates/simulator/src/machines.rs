//! What a cluster of programs has besides its nodes' processes: network stacks, files and, beside servers, client programs. These
//! keep working while a process is paused or killed.

use std::net::SocketAddrV4;

use crate::cluster::Delivery;
use crate::nemesis::Fault;

/// The ports of a node's machine.
#[derive(Debug)]
#[non_exhaustive]
pub struct Ports {
    /// Where it listens.
    pub listeners: Vec<SocketAddrV4>,
    /// The ports of its own machine that it dialled, and on which nothing ever listened.
    pub missing: Vec<u16>,
    /// The same for its client program.
    pub missing_for_client: Vec<u16>,
}

/// How the nodes of a cluster are started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Startup {
    /// All start together, and every exit is a crash.
    #[default]
    Unsupervised,
    /// All start together, and a server that gives up before the load is restarted.
    Together,
    /// Each starts once the one before it serves. All but the first are also restarted if they fail to rejoin after a fault.
    InTurn,
}

/// The machines of a cluster, named by the index of their node.
pub trait Machines {
    /// Whether the nodes' program can open sockets.
    fn has_sockets(&self) -> bool;

    /// Whether the nodes are servers. Each then has a client program, which receives the node's Maelstrom messages.
    fn has_clients(&self) -> bool;

    /// Whether disks and processors are fast before the load and after the faults, like the network between the machines.
    fn can_calm(&self) -> bool {
        false
    }

    /// How the nodes are started.
    fn startup(&self) -> Startup {
        Startup::Unsupervised
    }

    /// Whether a node's last process chose to exit, as `log.Fatal` does. A panic or a limitation of the simulator is no choice.
    fn has_given_up(&self, _node: usize) -> bool {
        false
    }

    /// Hands over the segments that leave now, and each time at which a machine newly wants [`Machines::wake`].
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

    /// Tells the machine that sent a segment that it was lost. It is that of `node`, or of its client program.
    fn note_loss(&mut self, node: usize, now_ns: u64, segment: Delivery<'_>);

    /// Ends a node's process, and leaves its operating system running.
    fn end_process(&mut self, node: usize);

    /// Aborts a node's connections with other machines.
    fn reset_connections(&mut self, node: usize);

    /// Applies a fault that damages files to one file of a node that is down. Returns what was done, if it has a file.
    fn damage_file(&mut self, node: usize, fault: Fault, seed: u64) -> Option<String>;

    /// The ports of each node, if they are known.
    fn ports(&self) -> Vec<Ports> {
        Vec::new()
    }

    /// The first node that was refused something which may work natively, and a clause about it that follows its name.
    fn limitation(&mut self) -> Option<(usize, String)>;

    /// The first node that dialled an absent service on its own machine. Returns it with a clause about that, and with advice.
    fn local_refusal(&self) -> Option<(usize, String, String)> {
        None
    }
}
