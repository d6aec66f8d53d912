//! The wall clock that the plugins of a cluster share.
//!
//! Virtual time stands still while nodes run, but real nodes do not read a clock in the same nanosecond. A
//! plugin that seeds a generator from the clock relies on that. This clock therefore advances a little
//! between two nodes' readings. It never goes back, so timestamps keep the order of events, and no timer
//! seems early.

/// The clock's advance before a reading during `init`. It keeps seeds distinct even at microsecond
/// resolution.
const INIT_STEP_NS: u64 = 1_000;

#[derive(Clone, Copy, Default)]
pub(super) struct WallClock {
    /// The clock's lead over virtual time.
    pub lead_ns: u64,
    /// The node that last read the clock, and the virtual time of that reading.
    last_reading: Option<(usize, u64)>,
}

impl WallClock {
    /// Returns the clock's state after `node` reads it at virtual time `now_ns`.
    pub fn read_by(self, node: usize, now_ns: u64, is_starting: bool) -> WallClock {
        let is_tie = self.last_reading.is_some_and(|(other, time_ns)| other != node && time_ns == now_ns);
        let step_ns = if is_starting { INIT_STEP_NS } else { 1 };
        WallClock { lead_ns: self.lead_ns + u64::from(is_tie) * step_ns, last_reading: Some((node, now_ns)) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_simultaneous_readings_of_two_nodes_advance_the_clock() {
        let mut clock = WallClock::default();
        let readings = [(0, 0, true), (1, 0, true), (1, 0, false), (0, 0, false), (1, 5, false)];
        let leads = readings.map(|(node, now_ns, is_starting)| {
            clock = clock.read_by(node, now_ns, is_starting);
            clock.lead_ns
        });
        assert_eq!(leads, [0, 1_000, 1_000, 1_001, 1_001]);
    }
}
