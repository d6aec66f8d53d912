//! When each waiting client must have its reply. Ticks arrive late on a busy machine, so deadlines follow the
//! node's clock. A clock that jumps forward makes a request fail early, which is safe.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::interface::Ticket;
use crate::timing::Millis;

/// The maximum deadline for a request. The host expires the request shortly afterwards.
pub(crate) const MAX_DEADLINE_MS: Millis = guest_sdk::PATIENCE.as_millis() as Millis;

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Deadlines {
    /// Elapsed time. It follows the clock, but never goes back.
    now: Millis,
    last_reading: Millis,
    last_tick: Millis,
    /// The usual round trip in microseconds. It rises slowly, so that a stall does not postpone deadlines.
    usual_rtt_us: Option<u64>,
    by_ticket: BTreeMap<Ticket, Millis>,
}

impl Deadlines {
    /// Sets a deadline. On a slow network it is extended to three round trips, since a request needs two.
    pub(crate) fn set(&mut self, ticket: Ticket, reading: Millis, after_ms: Millis) {
        self.read_clock(reading);
        let needed_ms = 3 * self.usual_rtt_us.unwrap_or(0) / 1000;
        self.by_ticket.insert(ticket, self.now + after_ms.max(needed_ms).min(MAX_DEADLINE_MS));
    }

    pub(crate) fn cancel(&mut self, ticket: Ticket) {
        self.by_ticket.remove(&ticket);
    }

    /// The time from the last reading of the clock to the next deadline.
    pub(crate) fn remaining_ms(&self) -> Millis {
        self.by_ticket.values().min().map_or(Millis::MAX, |deadline| deadline.saturating_sub(self.now))
    }

    /// Moves the long-term round-trip estimate towards `rtt_ms`, by one bounded step per tick.
    pub(crate) fn observe_rtt(&mut self, rtt_ms: Millis, ticks: u64) {
        for _ in 0..ticks {
            let usual_us = self.usual_rtt_us.unwrap_or(rtt_ms * 1000);
            self.usual_rtt_us = Some((rtt_ms * 1000).clamp(usual_us - usual_us / 16, usual_us + 100));
        }
    }

    /// Removes and returns the overdue tickets. At least `tick_ms` have passed since the last call, whatever
    /// the clock reads.
    pub(crate) fn take_overdue(&mut self, reading: Millis, tick_ms: Millis) -> Vec<Ticket> {
        self.read_clock(reading);
        self.now = self.now.max(self.last_tick + tick_ms);
        self.last_tick = self.now;
        self.by_ticket.extract_if(.., |_, deadline| *deadline <= self.now).map(|(ticket, _)| ticket).collect()
    }

    fn read_clock(&mut self, reading: Millis) {
        self.now += reading.saturating_sub(self.last_reading);
        self.last_reading = reading;
    }
}
