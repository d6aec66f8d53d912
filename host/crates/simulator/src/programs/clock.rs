//! The clocks of a simulated program, and the monotonic clock of a plugin. A skew makes the wall clock jump and both clocks drift. The monotonic
//! clock never jumps, because no operating system allows that and language runtimes rely on it.

use glomers_programs::Time;

use crate::nemesis::Skew;

/// The wall clock at the start of a run: 2030-01-01T00:00:00Z. It must be later than the custom epochs that
/// ID generators subtract from it.
const EPOCH_NS: u64 = 1_893_456_000 * 1_000_000_000;

const MILLION: u128 = 1_000_000;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Clock {
    skew: Option<Skew>,
    /// The run's time and the monotonic reading when the skew last changed.
    since_ns: u64,
    reading_ns: u64,
    /// A small constant error of the wall clock. Without it, nodes that act at the same virtual time would
    /// read equal timestamps.
    offset_ns: u64,
}

impl Clock {
    pub fn new(offset_ns: u64) -> Clock {
        Clock { skew: None, since_ns: 0, reading_ns: Time::UPTIME_NS, offset_ns }
    }

    pub fn set_skew(&mut self, skew: Option<Skew>, now_ns: u64) {
        if skew != self.skew {
            *self = Clock { skew, since_ns: now_ns, reading_ns: self.read(now_ns).monotonic_ns, ..*self };
        }
    }

    /// Nanoseconds on this clock per million on the run's clock.
    fn rate(&self) -> u128 {
        MILLION.saturating_add_signed(self.skew.map_or(0, |skew| skew.gain_ppm).into()).max(1)
    }

    pub fn read(&self, now_ns: u64) -> Time {
        let elapsed_ns = u128::from(now_ns.saturating_sub(self.since_ns)) * self.rate() / MILLION;
        let wall_ns = now_ns.saturating_add(EPOCH_NS + self.offset_ns);
        let since_ns = self.since_ns.saturating_add(EPOCH_NS + self.offset_ns);
        Time {
            monotonic_ns: self.reading_ns.saturating_add(u64::try_from(elapsed_ns).unwrap_or(u64::MAX)),
            wall_ns: self.skew.map_or(wall_ns, |skew| skew.reading_ns(wall_ns, since_ns)),
        }
    }

    /// The earliest run time at which the monotonic clock reaches `reading_ns`, or `None` if no run lasts
    /// that long.
    pub fn time_of(&self, reading_ns: u64) -> Option<u64> {
        let elapsed_ns =
            (u128::from(reading_ns.saturating_sub(self.reading_ns)) * MILLION).div_ceil(self.rate());
        self.since_ns.checked_add(elapsed_ns.try_into().ok()?).filter(|time_ns| *time_ns < 1 << 62)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const S: u64 = 1_000_000_000;

    #[test]
    fn a_skew_moves_only_the_wall_clock_backwards_and_timers_still_fire() {
        let mut clock = Clock::new(0);
        let before = clock.read(10 * S);
        clock.set_skew(Some(Skew { offset_ms: -60_000, gain_ppm: -99_999 }), 10 * S);
        assert_eq!(clock.read(10 * S), Time { wall_ns: before.wall_ns - 60 * S, ..before });
        for timeout_ns in [1, 7, 999_999, S] {
            let deadline_ns = before.monotonic_ns + timeout_ns;
            let alarm_ns = clock.time_of(deadline_ns).unwrap();
            assert!(clock.read(alarm_ns).monotonic_ns >= deadline_ns);
            assert!(clock.read(alarm_ns - 1).monotonic_ns < deadline_ns);
        }
        let skewed = clock.read(20 * S);
        clock.set_skew(None, 20 * S);
        assert_eq!(clock.read(20 * S).monotonic_ns, skewed.monotonic_ns);
    }
}
