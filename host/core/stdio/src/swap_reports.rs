//! Reports the outcomes of a node's swaps to the test that has started it. Each is one line of standard
//! output. It is not a message, so a plugin cannot forge one.

use std::io;

use glomers_runtime::guest::Trap;
use glomers_runtime::node::{Node, SwapEvent};
use serde::{Deserialize, Serialize};

use super::output::write_all;
use crate::process::Process;

/// The start of a report's line. JSON follows.
const PREFIX: &[u8] = b"swap ";

/// What has become of a swap.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum SwapReport {
    /// The new version has taken over.
    Swapped {
        /// The log's description of the swap.
        text: String,
        /// The loss that the operator has accepted, if there is one.
        warning: Option<String>,
    },
    /// The old version keeps running, for this reason.
    Refused(String),
    /// The new version has crashed, and the node is trying to roll back.
    Crashed(Crash),
    /// The previous version has taken over again.
    RolledBack(Crash),
    /// The new version keeps serving after a crash.
    Degraded(Crash),
}

/// A crash of a new version.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Crash {
    /// Its cause, in one line.
    pub reason: String,
    /// The plugin's functions, innermost first.
    pub frames: Vec<String>,
}

impl From<Trap> for Crash {
    fn from(Trap { reason, frames, .. }: Trap) -> Crash {
        Crash { reason, frames }
    }
}

impl SwapReport {
    /// Parses a line of a node's output, unless it is a message.
    pub fn parse(line: &[u8]) -> Option<SwapReport> {
        serde_json::from_slice(line.strip_prefix(PREFIX)?).ok()
    }

    fn write(&self) -> io::Result<()> {
        write_all(&[PREFIX, &serde_json::to_vec(self)?, b"\n"].concat())
    }
}

/// Writes the reports of one node.
#[derive(Default)]
pub(super) struct Reporter {
    has_reported_crash: bool,
}

impl Reporter {
    pub fn report(&mut self, node: &mut Node<Process>) -> io::Result<()> {
        while let Some(event) = node.take_swap_event() {
            let report = match event {
                SwapEvent::Swapped { text, warning, .. } => SwapReport::Swapped { text, warning },
                SwapEvent::Refused(reason) => SwapReport::Refused(reason),
                SwapEvent::RolledBack { trap, .. } => SwapReport::RolledBack(trap.into()),
                SwapEvent::Degraded { trap, .. } => SwapReport::Degraded(trap.into()),
                // A signal never asks for a check.
                _ => continue,
            };
            report.write()?;
        }
        // The test may kill the node before it has rolled back.
        let crash = node.first_crash().filter(|_| node.degradation().is_none());
        let is_new = !std::mem::replace(&mut self.has_reported_crash, crash.is_some());
        crash.filter(|_| is_new).map_or(Ok(()), |trap| SwapReport::Crashed(trap.clone().into()).write())
    }
}
