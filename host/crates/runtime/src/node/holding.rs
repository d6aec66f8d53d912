//! From `init` until the cluster is known to be up, a node holds back its messages to other nodes and services.
//!
//! Maelstrom starts nodes concurrently. If a node writes to a peer that does not exist yet, Maelstrom stops reading
//! that node's output for good (spec §19.1). Clients send no request until all nodes have replied to `init`, and if
//! every node holds its messages, no node sends one earlier either. So the first message other than `init` proves that
//! all nodes are up.

use glomers_protocol::is_client;

use super::outbox::Outbox;

/// The limit on held bytes. It equals the output limit of one event, so the messages that `init` sends always fit. Only
/// a node that is swapped repeatedly while it waits can lose messages.
const MAX_HELD_BYTES: usize = 64 << 20;

/// The messages that are held until the cluster is up. The guest's timers and call timeouts are paused meanwhile.
pub(super) struct Holding {
    /// When holding began. The guest's timers and calls see this as the current time.
    pub since_ns: u64,
    /// When the node stops waiting and assumes that the cluster is up.
    pub until_ns: u64,
    messages: Outbox,
}

impl Holding {
    pub fn new(now_ns: u64, wait_ns: u64) -> Holding {
        Holding { since_ns: now_ns, until_ns: now_ns.saturating_add(wait_ns), messages: Outbox::default() }
    }

    /// Sends the messages to clients and holds the others. Returns false if those did not fit and were dropped.
    pub fn send_or_keep(&mut self, sent: &Outbox, outbox: &mut Outbox) -> bool {
        outbox.append(sent, is_client);
        let has_room = self.messages.bytes().len() + sent.bytes().len() <= MAX_HELD_BYTES;
        if has_room {
            self.messages.append(sent, |dest| !is_client(dest));
        }
        has_room
    }

    /// Sends the held messages.
    pub fn release(&self, outbox: &mut Outbox) {
        outbox.append(&self.messages, |_| true);
    }
}
