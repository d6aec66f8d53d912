//! The idioms of the guests, the points at which their bad builds fail, and the outcome that each failure must have.
//!
//! A guest runs the idiom in the setting `idiom`, and always sends heartbeats. Its bad build fails whenever it reaches the setting
//! `point`. The point after one await is also the point before the next one.
//!
//! | request | behaviour |
//! |---|---|
//! | `run` | takes its ID to the peer, the service or the disk, and adds it to `done` in the state |
//! | `note` | adds its ID to `notes`; with the setting `diverges`, also sends a message that differs between the builds |
//! | `crash` | fails in the bad build |
//! | `read` | returns the state |

use self::Outcome::{FailsRequests, NeedsFile, NeedsForce, NeedsRestart, Refused, Unnoticed};
use super::scenario::Scenario;

/// What a bad build costs, from least to most.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// It never takes over.
    Refused,
    /// The node rolls back, and every request succeeds.
    Unnoticed,
    /// The node rolls back, and the requests that the crash interrupted get error 13.
    FailsRequests,
    /// The node is degraded until it gets the good file.
    NeedsFile,
    /// The node is degraded until the good file is forced.
    NeedsForce,
    /// The node stays degraded, because its plugin never saves its state again.
    NeedsRestart,
}

/// An idiom, a point, the outcome if the good build can replay the events of the bad one, and the outcome if it cannot.
pub const POINTS: [(&str, &str, Outcome, Outcome); 32] = [
    // A handler reads, then does a compare-and-set, and retries after any error.
    ("cas", "request", Unnoticed, Unnoticed),
    ("cas", "after-read", Unnoticed, FailsRequests),
    ("cas", "after-cas", Unnoticed, FailsRequests),
    // A handler replies, and leaves a task that calls the peer until that succeeds.
    ("relay", "request", Unnoticed, Unnoticed),
    ("relay", "before-call", Unnoticed, Unnoticed),
    ("relay", "after-call", Unnoticed, NeedsFile),
    // A handler calls the peer once.
    ("forward", "request", Unnoticed, Unnoticed),
    ("forward", "after-call", Unnoticed, FailsRequests),
    // A loop writes the head of a queue to the service, and then removes it.
    ("flush", "start", Refused, Refused),
    ("flush", "request", Unnoticed, Unnoticed),
    ("flush", "after-sleep", Unnoticed, Unnoticed),
    ("flush", "after-write", Unnoticed, NeedsForce),
    // An interval sends all IDs to the peer.
    ("gossip", "start", Refused, Refused),
    ("gossip", "request", Unnoticed, Unnoticed),
    ("gossip", "after-sleep", Unnoticed, Unnoticed),
    ("gossip", "after-call", Unnoticed, NeedsFile),
    // Handlers append to a leader's log, and wait until a loop has replicated their entries. The host cannot tell such an entry
    // from half of an update.
    ("replicate", "start", Refused, Refused),
    ("replicate", "request", Unnoticed, Unnoticed),
    ("replicate", "after-sleep", Unnoticed, NeedsForce),
    ("replicate", "after-call", Unnoticed, NeedsForce),
    ("replicate", "after-commit", Unnoticed, NeedsForce),
    // A handler appends to the disk, and syncs it.
    ("sync", "request", Unnoticed, Unnoticed),
    ("sync", "before-sync", Unnoticed, Unnoticed),
    ("sync", "after-sync", Unnoticed, FailsRequests),
    // A handler sleeps, and then sends to the peer.
    ("sleep", "request", Unnoticed, Unnoticed),
    ("sleep", "after-sleep", Unnoticed, FailsRequests),
    // A handler gives up on a dead peer, and then calls the other one until it replies in time. The guest has its own timers for both.
    ("timeout", "request", Unnoticed, Unnoticed),
    ("timeout", "after-expiry", Unnoticed, FailsRequests),
    ("timeout", "after-call", Unnoticed, FailsRequests),
    // Under a lock, a handler debits one account, writes to the service, and credits another account.
    ("transfer", "request", Unnoticed, Unnoticed),
    ("transfer", "after-lock", Unnoticed, Unnoticed),
    ("transfer", "after-write", Unnoticed, NeedsForce),
];

/// The outcome without a replay for a plugin that lacks `handover`. It declines to save while a handler or its task waits.
pub fn without_handover(scenario: Scenario, with_handover: Outcome) -> Outcome {
    match (scenario.idiom, with_handover) {
        // A handler, or the task that it has started, never ends.
        (_, FailsRequests) | ("relay", NeedsFile) | ("replicate" | "transfer", NeedsForce) => NeedsRestart,
        _ => with_handover,
    }
}

/// Whether an idiom sends an ID to the peer several times by design.
pub fn is_idempotent(idiom: &str) -> bool {
    matches!(idiom, "gossip" | "replicate")
}
