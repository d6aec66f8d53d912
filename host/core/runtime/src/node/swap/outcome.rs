//! The request for a swap and its outcome, as data.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::guest::Trap;

const NANOS_PER_MILLI: u64 = 1_000_000;

/// The fallback policy of a hot swap: what to do if the state cannot be migrated, because one of the two
/// plugins does not export `migrate`, or saving or loading the state fails. `--swap-fresh` selects
/// [`Otherwise::StartCold`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Otherwise {
    /// Refuse the swap. The current guest keeps running.
    Refuse,
    /// Discard the state, and start the new plugin with `init`.
    StartCold,
}

/// The options of one swap. By default, it loses nothing, and stays pending while the plugin has work.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct SwapOptions {
    /// Abandon the work that does not end in time, and accept the loss of data for which this version was
    /// last refused. Another loss of data still refuses the swap, so that the operator sees it first.
    pub is_forced: bool,
    /// Only report whether the swap would succeed.
    pub is_check: bool,
    /// Do not retry after a refusal for being busy.
    pub is_single_attempt: bool,
    /// The swap is a step of a rolling upgrade. It stays pending only if waiting is likely to help.
    pub is_upgrade: bool,
}

impl SwapOptions {
    /// Sets [`SwapOptions::is_forced`].
    pub fn forced(self, is_forced: bool) -> SwapOptions {
        SwapOptions { is_forced, ..self }
    }

    /// Sets [`SwapOptions::is_check`].
    pub fn check(self, is_check: bool) -> SwapOptions {
        SwapOptions { is_check, ..self }
    }

    /// Sets [`SwapOptions::is_single_attempt`].
    pub fn single_attempt(self, is_single_attempt: bool) -> SwapOptions {
        SwapOptions { is_single_attempt, ..self }
    }
}

/// The outcome of a swap, a check or a crash during probation.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum SwapEvent {
    /// The new version took over.
    #[non_exhaustive]
    Swapped {
        /// The log's description of the swap.
        text: String,
        /// Describes the losses that force has accepted, or the crashed task that a corrected version has dropped.
        warning: Option<String>,
    },
    /// The old version keeps running, for this reason. A swap that waits for work stays pending, and can
    /// still succeed.
    Refused(String),
    /// A check has ended, and the old version keeps running.
    #[non_exhaustive]
    Checked {
        /// What a swap would do, or why it would be refused.
        outcome: Result<String, String>,
    },
    /// A new version crashed during its probation, and the previous one has taken over again.
    #[non_exhaustive]
    RolledBack {
        /// The crash.
        trap: Trap,
    },
    /// A new version crashed during its probation, and keeps serving because there is no safe way back.
    #[non_exhaustive]
    Degraded {
        /// The crash, with the reason why the node cannot roll back.
        trap: Trap,
    },
}

/// A swap that has been carried out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Swapped {
    /// How long the swap waited for the guest to become ready.
    pub waited_ns: u64,
    /// The number of messages that were queued when the swap happened.
    pub held: usize,
    /// Whether the state was migrated or discarded.
    pub state: Handover,
}

/// What a swap did with the plugin's state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Handover {
    /// There was no state, because the node had not been initialised.
    Nothing,
    /// The new version loaded the state.
    Migrated {
        /// The version of the state's format.
        version: u32,
        /// The size of the state.
        bytes: usize,
    },
    /// The state was discarded, and the open requests failed with error 13.
    Lost {
        /// The number of requests that were open.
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
