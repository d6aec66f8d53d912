//! A replicated node: one *active* process runs the plugin, and its disk is a log in a JetStream stream.
//! *Standbys* replay that log, and claim the node when it falls silent. The crate's README has the format.
//!
//! Three rules make this safe, and none depends on a clock:
//! * the *fence* (`writer.rs`): an entry is stored only if it follows the last entry that its writer knows;
//! * the *gate* (`gate.rs`): a message leaves only after a later commit, which proves that its sender was
//!   still active, and that the writes before it are durable;
//! * the *queue group* (`Gate::queue_group`): a request that was routed to one active process never reaches
//!   its successor.

mod entry;
mod follower;
mod gate;
mod marker;
mod standby;
mod stream;
pub mod transfer;
mod trim;
mod versions;
mod writer;

use std::time::Instant;

use serde::{Deserialize, Serialize};

pub(crate) use self::entry::Position;
pub(crate) use self::gate::{Gate, Held, Outgoing};
pub(crate) use self::marker::ensure_not_replicated;
pub(crate) use self::standby::{Replica, Standby};
pub(crate) use self::stream::Stream;
pub(crate) use self::versions::Versions;

/// What a process does for its node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    /// It runs the plugin.
    Active,
    /// It follows the log.
    #[default]
    Standby,
    /// It has a successor, and does not know that yet.
    Deposed,
}

impl Role {
    /// The role in the status and the metrics.
    pub fn name(self) -> &'static str {
        match self {
            Role::Active => "active",
            Role::Standby => "standby",
            Role::Deposed => "deposed",
        }
    }
}

/// How far a process of a replicated node has come, for its status, metrics and health check.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Standing {
    /// What the process does.
    pub role: Role,
    /// Its ID and IP address.
    pub process: String,
    /// How long ago a standby last had the whole log, or how long the active process has waited for an append.
    pub lag_ms: u64,
    /// The last entry that it knows to be stored.
    pub(crate) position: Position,
    /// Where `lag_ms` counts from.
    #[serde(skip)]
    pub(crate) behind_since: Option<Instant>,
    /// Why the last request to the stream failed.
    #[serde(skip)]
    pub(crate) obstacle: String,
}

impl Standing {
    pub(crate) fn advance(&mut self, position: Position, behind_since: Option<Instant>) {
        (self.position, self.behind_since) = (position, behind_since);
        self.obstacle.clear();
    }
}
