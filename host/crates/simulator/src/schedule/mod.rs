//! A run as data: everything that the world decided in it, each decision named by what it is about and not by when it was
//! drawn: the third message from n1 to n2, the fault that begins at 0.5 s. So one can be taken out or changed, and the
//! others stay what they are. What a schedule does not say gets the plain answer: the mean latency, no loss, the newest
//! version, a node that runs at once.

mod decision;
mod notation;

pub(crate) use self::decision::{Decision, MessageFate};
pub use self::notation::{Names, complaint};
use glomers_protocol::services;

use super::disks::Kept;
use super::nemesis::{Episode, Faults};
use super::random::Seed;
use crate::workload::Invocation;

/// What was decided in a run, or is to be decided in one.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Schedule {
    /// In any order; what happens at the same time happens in the order in which it stands here.
    pub entries: Vec<Entry>,
}

/// The kinds of faults among decisions.
pub fn faults<'e>(entries: impl IntoIterator<Item = &'e Entry>) -> Faults {
    let kind = |entry: &Entry| match entry {
        Entry::Fault(fault) => fault.action.fault(),
        _ => None,
    };
    entries.into_iter().filter_map(kind).collect()
}

/// What answers in the place of a test's seed.
#[derive(Clone, Debug, PartialEq)]
pub struct Scripted {
    /// The decisions.
    pub schedule: Schedule,
    /// When a seed takes over, in nanoseconds since the load began, and which one. Without it the schedule decides to the
    /// end.
    pub fork: Option<(u64, Seed)>,
}

/// A decision. Nodes and services are numbered: first the nodes in the cluster's order, then the services in the order of
/// [`services::NAMES`].
#[derive(Clone, Debug, PartialEq)]
pub enum Entry {
    /// A node is started so long after the beginning.
    Start {
        /// Which node.
        node: usize,
        /// After how many nanoseconds.
        after_ns: u64,
    },
    /// A link between two nodes is cut or slow for good.
    Link {
        /// The sender.
        src: usize,
        /// The receiver.
        dest: usize,
        /// What is wrong with it.
        flaw: Flaw,
    },
    /// An operation begins.
    Operation(Operation),
    /// A fault begins, and perhaps ends.
    Fault(Episode),
    /// Something becomes of a message.
    Message(Message),
    /// A node that has something to do waits for its turn.
    Turn {
        /// Which node.
        node: usize,
        /// Its how manyth turn, from 1.
        nth: u32,
        /// For how many nanoseconds.
        after_ns: u64,
    },
    /// A disk takes another time than usual to sync.
    Sync {
        /// Whose.
        node: usize,
        /// Its how manyth sync, from 1.
        nth: u32,
        /// How many milliseconds it takes.
        after_ms: u64,
    },
    /// A crash keeps some of what was written and not synced.
    Crash {
        /// Whose.
        node: usize,
        /// Its how manyth crash, from 1.
        nth: u32,
        /// What it keeps.
        kept: Kept,
    },
}

/// What can be wrong with a link for good.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// It carries nothing.
    Cut,
    /// It is slow.
    Slow,
}

/// An operation of the load.
#[derive(Clone, Debug, PartialEq)]
pub struct Operation {
    /// When it is due, in nanoseconds since the load began. It begins as soon as its worker is free.
    pub at_ns: u64,
    /// Who does it.
    pub worker: usize,
    /// Whether anybody else who talks to the same node may do it.
    pub is_for_any: bool,
    /// What.
    pub invocation: Invocation,
}

/// A message between servers, and what is not plain about it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// Which one.
    pub name: MessageName,
    /// What becomes of it.
    pub fate: Fate,
}

/// The name of a node or a service by its place, as [`MessageName`] has it.
pub fn server(nodes: &[String], place: usize) -> &str {
    nodes.get(place).map_or_else(|| services::NAMES[place - nodes.len()], String::as_str)
}

/// A message's name: the how manyth from one server to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MessageName {
    /// The sender.
    pub src: u32,
    /// The receiver.
    pub dest: u32,
    /// From 1, in the order in which they are sent, lost ones included.
    pub nth: u32,
}

/// What becomes of a message, where that is not plain.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Fate {
    /// It is lost.
    pub is_lost: bool,
    /// How long it travels, in milliseconds, if not as long as its link usually takes.
    pub latency_ms: Option<u64>,
    /// It arrives a second time, after so many milliseconds.
    pub again_ms: Option<u64>,
    /// It is a reply of seq-kv, which looks so many versions back.
    pub versions_back: u64,
    /// It is a reply of lww-kv, which asks, tells or is told these replicas in turn, and then the first.
    pub replicas: Vec<usize>,
}
