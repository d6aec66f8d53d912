//! A schedule lists all decisions of a run. Each is identified by its subject instead of its position in the
//! random stream: the third message from n1 to n2, or the fault that begins at 0.5 s. One decision can
//! therefore be removed or changed without affecting the others. Omitted decisions take their defaults: the
//! mean latency, no loss, the newest version, and no scheduling delay.

mod notation;

pub use self::notation::{Names, complaint};

use super::disks::Kept;
use super::nemesis::{CallFailure, FaultEpisode, Faults};
use super::random::Seed;
use crate::workload::Invocation;

/// The decisions recorded from a run, or prescribed for one.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Schedule {
    /// The decisions, in any order. Entries with the same time take effect in list order.
    pub entries: Vec<Entry>,
}

/// The kinds of fault that these entries inject.
pub fn faults<'e>(entries: impl IntoIterator<Item = &'e Entry>) -> Faults {
    let kind = |entry: &Entry| match entry {
        Entry::Fault(fault) => fault.action.fault(),
        _ => None,
    };
    entries.into_iter().filter_map(kind).collect()
}

/// A schedule that replaces the random decisions of a test.
#[derive(Clone, Debug, PartialEq)]
pub struct Scripted {
    /// The decisions to replay.
    pub schedule: Schedule,
    /// When the run switches to random decisions, in nanoseconds since the load began, and their seed. With
    /// `None`, the schedule covers the whole run.
    pub fork: Option<(u64, Seed)>,
}

/// A decision. Nodes and services are numbered: see [`Options::servers`](crate::workload::Options::servers).
#[derive(Clone, Debug, PartialEq)]
pub enum Entry {
    /// A node starts with a delay.
    Start {
        /// The node's index.
        node: usize,
        /// The delay from the beginning of the run.
        after_ns: u64,
    },
    /// A link between two nodes is cut or slow for the whole run.
    Link {
        /// The index of the sending node.
        src: usize,
        /// The index of the receiving node.
        dest: usize,
        /// Whether the link is cut or slow.
        flaw: Flaw,
    },
    /// An operation begins.
    Operation(Operation),
    /// A fault begins, and perhaps ends.
    Fault(FaultEpisode),
    /// A message is lost, delayed, duplicated or otherwise treated unusually.
    Message(Message),
    /// A runnable node has a scheduling delay.
    Turn {
        /// The node's index.
        node: usize,
        /// Which of the node's turns is delayed, counted from 1.
        nth: u32,
        /// The duration of the delay.
        after_ns: u64,
    },
    /// A disk sync has a non-default latency.
    Sync {
        /// The index of the disk's node.
        node: usize,
        /// Which of the node's syncs is affected, counted from 1.
        nth: u32,
        /// The latency of the sync.
        after_ms: u64,
    },
    /// Some unsynced writes survive a crash.
    Crash {
        /// The index of the crashed node.
        node: usize,
        /// Which of the node's crashes is affected, counted from 1. Only crashes with unsynced writes count.
        nth: u32,
        /// The unsynced writes that survive.
        kept: Kept,
    },
}

/// A link fault that lasts for the whole run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// The link drops every message.
    Cut,
    /// The link has a higher latency.
    Slow,
}

/// An operation of the load.
#[derive(Clone, Debug, PartialEq)]
pub struct Operation {
    /// When the operation is due, in nanoseconds since the load began. It begins as soon as its worker is
    /// free.
    pub at_ns: u64,
    /// The index of the worker that runs the operation.
    pub worker: usize,
    /// Whether any other worker of the same node may run the operation instead.
    pub is_for_any: bool,
    /// The operation's name and argument.
    pub invocation: Invocation,
}

/// A message between servers, and how its delivery differs from the default.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// Identifies the message by its link and sequence number.
    pub name: MessageName,
    /// How the message's delivery differs from the default.
    pub fate: Fate,
}

/// Identifies a message as the nth from one server to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MessageName {
    /// The index of the sending node or service.
    pub src: u32,
    /// The index of the receiving node or service.
    pub dest: u32,
    /// The message's position on its link in send order, counted from 1. Lost messages count too.
    pub nth: u32,
}

/// How a message's delivery differs from the default.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Fate {
    /// Whether the network drops the message.
    pub is_lost: bool,
    /// The message's latency, if it differs from the link's default.
    pub latency_ms: Option<u64>,
    /// The latency of a second copy, if the message is duplicated.
    pub again_ms: Option<u64>,
    /// For a reply from `seq-kv`, how many versions the served state is behind the newest.
    pub versions_back: u64,
    /// For a reply from `lww-kv`, the replicas that the service chooses, in order. Any further choice is
    /// replica 0.
    pub replicas: Vec<usize>,
    /// For a request to a service, how the call fails.
    pub failure: Option<CallFailure>,
}
