//! The triggers that end a round: a timer, or an action of a node. Messages are classified only by their
//! shape.

use rand::RngExt;

use crate::decisions::planner::Observation;
use crate::decisions::traffic::{Rarity, Shapes};
use crate::random::Stream;

/// A kind of event that can end a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cue {
    /// A node sends a shape of message that it has not sent lately.
    RareMessage,
    /// A node sends a rare message to a second node as well, as a candidate or a new leader does.
    RareBroadcast,
    Sync,
    Acknowledgement,
    Assertion,
}

/// A condition that ends a round early: the `nth` event of one kind.
#[derive(Clone, Copy, Debug)]
pub(super) struct Trigger {
    pub cue: Cue,
    pub nth: u32,
}

impl Trigger {
    /// Draws a trigger, or `None` for a round that ends on a timer.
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

    /// Whether this kind of event occurs only when a client writes.
    pub fn needs_writes(self) -> bool {
        matches!(self.cue, Cue::Sync | Cue::Acknowledgement)
    }
}

impl Cue {
    /// Returns the node that an observation concerns, and the kind of event if it can end a round. Messages
    /// to clients do not count.
    pub fn of(observation: Observation, now_ns: u64, shapes: &mut Shapes) -> Option<(usize, Option<Cue>)> {
        Some(match observation {
            Observation::Sync { node } => (node, Some(Cue::Sync)),
            Observation::Acknowledgement { node } => (node, Some(Cue::Acknowledgement)),
            Observation::Assertion { node } => (node, Some(Cue::Assertion)),
            Observation::Message { node, shape, is_to_server: true, .. } => {
                match shapes.note(now_ns, node, shape) {
                    Rarity::Common => (node, None),
                    Rarity::Rare => (node, Some(Cue::RareMessage)),
                    Rarity::RareAgain => (node, Some(Cue::RareBroadcast)),
                }
            }
            _ => return None,
        })
    }
}
