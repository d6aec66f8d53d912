//! The triggers that end a round: a timer, or an action of a node. Messages are classified only by their shape.

use rand::RngExt;
use rustc_hash::FxHashMap;

use crate::bench::random::Stream;

/// Something that a node does.
#[derive(Clone, Copy, Debug)]
pub(in crate::bench) enum Sign {
    /// It sends a message to a node or a service.
    Message { node: usize, shape: u64 },
    /// It syncs its disk, so its durable state has changed.
    Sync { node: usize },
    /// It acknowledges a client's write.
    Acknowledgement { node: usize },
    /// It reaches a state that its code marks with a `sometimes` or `reachable` assertion.
    Assertion { node: usize },
}

/// A kind of event that can end a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cue {
    /// A node sends a shape of message that it has not sent lately.
    RareMessage,
    /// It sends that message to a second node as well, as a candidate or a new leader does.
    RareBroadcast,
    Sync,
    Acknowledgement,
    Assertion,
}

/// Ends a round at the `nth` cue of a kind.
#[derive(Clone, Copy, Debug)]
pub(super) struct Trigger {
    pub cue: Cue,
    pub nth: u32,
}

impl Trigger {
    /// A trigger, or `None` for a round that ends on a timer.
    pub fn draw(rng: &mut Stream) -> Option<Trigger> {
        let (cue, most) = match rng.random_range(0..20) {
            0..3 => (Cue::RareBroadcast, 3),
            3..5 => (Cue::Assertion, 1),
            5..8 => (Cue::RareMessage, 6),
            8..13 => (Cue::Acknowledgement, 3),
            13..15 => (Cue::Sync, 4),
            _ => return None,
        };
        Some(Trigger { cue, nth: rng.random_range(1..=most) })
    }

    /// Whether the cue only occurs when a client writes.
    pub fn needs_writes(self) -> bool {
        matches!(self.cue, Cue::Sync | Cue::Acknowledgement)
    }
}

/// Remembers when each node last sent each shape of message.
#[derive(Debug)]
pub(super) struct Listener {
    /// A shape is rare after this long.
    memory_ns: u64,
    /// By node and shape: the time, and whether that message was rare.
    last: FxHashMap<(usize, u64), (u64, bool)>,
}

impl Listener {
    pub fn new(memory_ns: u64) -> Listener {
        Listener { memory_ns, last: FxHashMap::default() }
    }

    /// The node that gave a sign, and the cue that the sign is, if any.
    pub fn hear(&mut self, now_ns: u64, sign: Sign) -> (usize, Option<Cue>) {
        let (node, shape) = match sign {
            Sign::Sync { node } => return (node, Some(Cue::Sync)),
            Sign::Acknowledgement { node } => return (node, Some(Cue::Acknowledgement)),
            Sign::Assertion { node } => return (node, Some(Cue::Assertion)),
            Sign::Message { node, shape } => (node, shape),
        };
        let cue = match self.last.get(&(node, shape)) {
            Some((last_ns, true)) if *last_ns == now_ns => Some(Cue::RareBroadcast),
            Some((last_ns, _)) if now_ns - last_ns < self.memory_ns => None,
            _ => Some(Cue::RareMessage),
        };
        self.last.insert((node, shape), (now_ns, cue == Some(Cue::RareMessage)));
        (node, cue)
    }
}
