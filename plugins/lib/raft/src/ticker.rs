//! Keeps protocol time, which drives Raft's timeouts. It counts timer ticks, because a node's clock may be
//! wrong or go backwards. An idle server sleeps through many ticks on one timer, and reads the clock only to
//! find how far into that sleep an input arrived.

use std::time::Duration;

use guest_sdk::Notify;

use crate::timing::Millis;

/// The length of a tick, which is the resolution of Raft's timeouts.
pub(crate) const TICK_MS: Millis = 10;

const TICK: Duration = Duration::from_millis(TICK_MS);

/// A timer that is later than this means that the process was paused.
const STALL: Duration = Duration::from_millis(100);

/// Tracks the server's current sleep, which may span many ticks.
#[derive(Default)]
pub(crate) struct Ticker {
    /// The clock's reading at the last tick that was counted.
    last_tick: Duration,
    /// The protocol time from `last_tick` to the end of the sleep.
    remaining_ms: Millis,
    /// Notified when the sleep has to end earlier than planned.
    pub(crate) shortened: Notify,
}

impl Ticker {
    /// Plans a sleep of `idle_ms` from the last tick, rounded up to whole ticks.
    pub(crate) fn plan(&mut self, idle_ms: Millis) {
        self.remaining_ms = idle_ms.next_multiple_of(TICK_MS).max(TICK_MS);
    }

    /// Whether the sleep spans more than one tick.
    pub(crate) fn skips_ticks(&self) -> bool {
        self.remaining_ms > TICK_MS
    }

    /// Ends the sleep after `idle_ms` from the last tick, if it would last longer.
    pub(crate) fn shorten(&mut self, idle_ms: Millis) {
        let planned_ms = self.remaining_ms;
        self.plan(idle_ms.min(planned_ms));
        if self.remaining_ms < planned_ms {
            self.shortened.notify();
        }
    }

    /// The real time that remains until the planned end of the sleep.
    pub(crate) fn wait(&self, clock: Duration) -> Duration {
        Duration::from_millis(self.remaining_ms).saturating_sub(clock.saturating_sub(self.last_tick))
    }

    /// Returns the protocol time that has passed when an input interrupts a sleep. This excludes the sleep's
    /// last tick, which the timer delivers.
    pub(crate) fn catch_up(&mut self, clock: Duration) -> Millis {
        if !self.skips_ticks() {
            return 0;
        }
        let Some(elapsed) = clock.checked_sub(self.last_tick).filter(|_| !self.has_stalled(clock)) else {
            let passed_ms = self.half_ms();
            self.last_tick = clock;
            self.shorten(0);
            return passed_ms;
        };
        let passed_ms = (elapsed.as_millis() as Millis / TICK_MS * TICK_MS).min(self.remaining_ms - TICK_MS);
        self.last_tick += Duration::from_millis(passed_ms);
        self.remaining_ms -= passed_ms;
        passed_ms
    }

    /// Ends the sleep when its timer fires, and returns the protocol time that has passed.
    pub(crate) fn finish(&mut self, clock: Duration) -> Millis {
        let passed_ms = if self.has_stalled(clock) { self.half_ms().max(TICK_MS) } else { self.remaining_ms };
        let due = self.last_tick + Duration::from_millis(self.remaining_ms);
        // Timers round up to whole milliseconds, and that error must not accumulate.
        self.last_tick = if (due..due + TICK / 10).contains(&clock) { due } else { clock };
        self.remaining_ms = TICK_MS;
        passed_ms
    }

    fn has_stalled(&self, clock: Duration) -> bool {
        clock > self.last_tick + Duration::from_millis(self.remaining_ms) + STALL
    }

    /// Half of the remaining sleep. It stands in for the elapsed time if a pause or a clock jump makes the
    /// clock unreliable, so that a resumed follower waits for its leader before it starts an election.
    fn half_ms(&self) -> Millis {
        self.remaining_ms / 2 / TICK_MS * TICK_MS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sleeping(idle_ms: Millis) -> Ticker {
        let mut ticker = Ticker { last_tick: Duration::from_secs(1), ..Ticker::default() };
        ticker.plan(idle_ms);
        ticker
    }

    #[test]
    fn inputs_do_not_change_how_much_time_a_sleep_counts_for() {
        let mut ticker = sleeping(295);
        let inputs = [1_004, 1_127, 1_300].map(|ms| ticker.catch_up(Duration::from_millis(ms)));
        assert_eq!((inputs, ticker.finish(Duration::from_millis(1_300))), ([0, 120, 170], 10));
    }

    #[test]
    fn a_clock_that_jumps_neither_stops_time_nor_skips_a_deadline() {
        for clock in [Duration::ZERO, Duration::from_secs(500)] {
            let mut ticker = sleeping(300);
            assert_eq!((ticker.catch_up(clock), ticker.wait(clock)), (150, TICK));
            assert!((150..=300).contains(&sleeping(300).finish(clock)));
        }
    }
}
