//! Ordered links. Each pair of nodes shares a connection, which delivers a prefix of the messages in each
//! direction.

use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};

/// The sender of the messages that report the state of a connection.
pub const NETWORK: &str = "network";

/// The delivery guarantee of links between nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LinkMode {
    /// Messages can be lost, duplicated and reordered.
    #[default]
    Unordered,
    /// Messages arrive in order and at most once. After a loss, all messages are lost until the nodes
    /// reconnect.
    Ordered,
    /// Like `Ordered`, and both nodes also receive `disconnected` and `reconnected` messages.
    Connections,
}

/// A sender and a receiver.
type Link = (usize, usize);

/// The connections of a cluster. All are open at first.
#[derive(Debug, Default)]
pub(crate) struct Connections(FxHashMap<Link, Direction>);

/// One direction of a connection.
#[derive(Clone, Copy, Debug, Default)]
struct Direction {
    state: State,
    /// When the last message that was sent is due.
    last_due_ns: u64,
    /// Whether a message in flight was dropped, so that the ones behind it must not arrive.
    is_truncated: bool,
}

/// The state of a connection.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum State {
    #[default]
    Open,
    /// The connection accepts no new messages.
    Closed,
    /// The connection is closed, and a reconnection attempt is scheduled.
    Opening,
}

impl Connections {
    fn get(&self, link: Link) -> Direction {
        self.0.get(&link).copied().unwrap_or_default()
    }

    pub fn state(&self, link: Link) -> State {
        self.get(link).state
    }

    /// Sets the state of both directions.
    pub fn set_state(&mut self, (one, other): Link, state: State) {
        for link in [(one, other), (other, one)] {
            let direction = self.0.entry(link).or_default();
            direction.state = state;
            direction.is_truncated &= state != State::Open;
        }
    }

    /// Returns a new message's delivery time: `due_ns`, or later if the message would overtake an earlier
    /// one.
    pub fn enqueue(&mut self, link: Link, due_ns: u64) -> u64 {
        let direction = self.0.entry(link).or_default();
        direction.last_due_ns = direction.last_due_ns.max(due_ns);
        direction.last_due_ns
    }

    /// When the last message in flight is due.
    pub fn drained_ns(&self, link: Link) -> u64 {
        self.get(link).last_due_ns
    }

    /// Drops the messages that are still in flight.
    pub fn truncate(&mut self, link: Link) {
        self.0.entry(link).or_default().is_truncated = true;
    }

    pub fn is_truncated(&self, link: Link) -> bool {
        self.get(link).is_truncated
    }
}
