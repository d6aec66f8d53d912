//! The timeout for messages that were forwarded to their log's owner. Before the client itself times out, it
//! gets an error that says the outcome is unknown. The message cannot be recalled, since the owner may
//! already have it.

use std::collections::VecDeque;
use std::time::Duration;

use guest_sdk::PATIENCE;

use crate::broker::Ticket;

/// The timeout is divided into this many timer steps, so a client waits for at least `STEPS - 1` full steps.
/// [`PATIENCE`] is a tenth longer than the timeout, which leaves a margin for scheduling delays.
const STEPS: u32 = 20;

/// Finds the forwarded messages that have timed out, by recording the next ticket at each timer step. It
/// counts steps instead of reading the clock, which may be wrong.
#[derive(Default)]
pub struct ForwardTimeout(VecDeque<Ticket>);

impl ForwardTimeout {
    /// The interval between two checks for timed-out messages.
    pub fn step() -> Duration {
        PATIENCE / (STEPS + STEPS / 10)
    }

    /// Records that a step has passed, and returns the lowest ticket that has not timed out. Tickets
    /// increase, so a client that was already waiting at some step has a lower ticket than the one recorded
    /// for that step.
    pub fn first_unexpired(&mut self, next_ticket: Ticket) -> Ticket {
        self.0.push_back(next_ticket);
        if self.0.len() < STEPS as usize {
            return 0;
        }
        self.0.pop_front().unwrap_or_default()
    }
}
