//! A swap of a node's guest, as data: what was asked for, and what came of it. `successor` carries it out.

use std::fmt;

use super::inbox::Inbox;
use crate::guest::Plugin;

const NANOS_PER_MILLI: u64 = 1_000_000;

/// What to do when the state cannot be handed over: one of the two exports no `migrate`, or refuses for good.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Otherwise {
    /// The guest that runs keeps running.
    Refuse,
    /// The successor starts with `init`, as a node without memory.
    StartCold,
}

/// A swap that has been asked for and has not been carried out.
pub(super) struct Pending {
    pub plugin: Plugin,
    pub otherwise: Otherwise,
    pub began_ns: u64,
    /// Requests that came meanwhile.
    pub held: Inbox,
}

/// A swap that has been carried out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Swapped {
    /// How long the guest took until it was ready.
    pub waited_ns: u64,
    /// How many messages waited meanwhile.
    pub held: usize,
    /// What became of the state.
    pub state: Handover,
}

/// What became of the state in a swap.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Handover {
    /// There was none: the node had not been initialised.
    Nothing,
    /// It went to the successor.
    Migrated {
        /// Which form it had.
        version: u32,
        /// How long it was.
        bytes: usize,
    },
    /// It is gone, and open requests were answered with error 13.
    Lost {
        /// How many.
        requests: usize,
    },
}

impl fmt::Display for Swapped {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.state {
            Handover::Nothing => write!(f, "before init")?,
            Handover::Migrated { version, bytes } => {
                write!(f, "with {bytes} bytes of state, version {version}")?
            }
            Handover::Lost { requests } => {
                write!(f, "without its state; pending requests failed with error 13: {requests}")?;
            }
        }
        write!(f, "; ready after {} ms", self.waited_ns / NANOS_PER_MILLI)?;
        if self.held > 0 { write!(f, "; messages queued meanwhile: {}", self.held) } else { Ok(()) }
    }
}
