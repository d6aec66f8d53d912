//! Asks the running guest for its state, so that a failure of `save` does not end the node.
//!
//! An instance cannot be used after a trap. A real node therefore saves in a copy of its process, and a simulated one rebuilds the
//! instance from its recorded events.

use std::time::Duration;

use super::super::Node;
use super::super::environment::Environment;
use super::super::event::Event;
use crate::guest::{Saved, Trap};

/// Runs a task in a copy of the process, for at most the given CPU time. Returns the task's output, or why there is none.
pub type Subprocess = fn(&mut dyn FnMut() -> Vec<u8>, Duration) -> Result<Vec<u8>, String>;

/// The rules of a swap. A schedule records their number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SwapModel {
    /// Model 1: nothing is verified or rolled back.
    Unverified,
    /// Model 2: the state is verified, and a crash is rolled back or ends the node.
    Verified,
    /// Model 3, which real nodes have: open calls end first, and a node that cannot roll back is degraded.
    Draining,
}

/// How a node survives a failure of `save`.
#[derive(Clone, Copy, Debug)]
pub enum Protection {
    /// A trap in `save` ends the node, unless it is on probation.
    InProcess,
    /// The node records all events from its start, and replays them if `save` traps.
    Replay,
    /// `save` runs in a copy of the process.
    Subprocess(Subprocess),
}

/// Whether the guest can be replaced.
pub(super) enum Readiness {
    /// Not yet.
    Busy,
    /// Now, with this state.
    With(Saved),
    /// Now, because it has no state yet.
    Without,
    /// Only without its state, for this reason.
    Never(String),
    /// Not by this version, which was rolled back.
    Rejected,
}

/// The result of `migrate.save`.
type SaveResult = Result<Option<Saved>, String>;

impl<E: Environment> Node<E> {
    /// Calls `save`. An error ends the node.
    pub(super) fn save(&mut self) -> Result<Readiness, Trap> {
        let mut result = Ok(None);
        match self.versions.protection {
            Protection::Subprocess(subprocess) => result = self.save_in(subprocess),
            _ if self.versions.model == SwapModel::Unverified => {
                self.event(|guest| guest.save().map(|saved| result = saved))?
            }
            Protection::InProcess | Protection::Replay => {
                let mark = self.guest.host().core.begin_event();
                result = match self.guest.save_with_headroom() {
                    Ok(result) => {
                        self.record(Event::Save);
                        result
                    }
                    Err(trap) => match self.restore_instance(mark) {
                        Ok(()) => Err(crashed(&trap)),
                        Err(_) => return Err(self.die(mark, trap)),
                    },
                };
            }
        }
        Ok(match result {
            Ok(None) => Readiness::Busy,
            Ok(Some(saved)) => Readiness::With(saved),
            Err(reason) => Readiness::Never(format!("the running plugin cannot save its state: {reason}")),
        })
    }

    fn save_in(&mut self, subprocess: Subprocess) -> SaveResult {
        let timeout = self.guest.limits().event_timeout;
        let mut task = || {
            self.guest.host().core.begin_event();
            encode(self.guest.save_with_headroom().unwrap_or_else(|trap| Err(crashed(&trap))))
        };
        subprocess(&mut task, timeout).and_then(decode)
    }
}

fn crashed(trap: &Trap) -> String {
    format!("`save` crashed: {}", trap.reason)
}

const BUSY: u8 = 0;
const SAVED: u8 = 1;
const FAILED: u8 = 2;

/// The tag and the version follow the payload, so that a large state is not moved.
fn encode(result: SaveResult) -> Vec<u8> {
    let (mut bytes, version, tag) = match result {
        Ok(None) => (Vec::new(), 0, BUSY),
        Ok(Some(Saved { version, bytes })) => (bytes, version, SAVED),
        Err(reason) => (reason.into_bytes(), 0, FAILED),
    };
    bytes.reserve_exact(size_of::<u32>() + 1);
    bytes.extend(u32::to_le_bytes(version).into_iter().chain([tag]));
    bytes
}

fn decode(mut bytes: Vec<u8>) -> SaveResult {
    let (payload, &[version @ .., tag]) = bytes.split_last_chunk::<5>().ok_or("`save` returned nothing")?;
    bytes.truncate(payload.len());
    match tag {
        BUSY => Ok(None),
        SAVED => Ok(Some(Saved { version: u32::from_le_bytes(version), bytes })),
        _ => Err(String::from_utf8_lossy(&bytes).into_owned()),
    }
}
