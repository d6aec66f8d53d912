//! Detects traffic that keeps growing although the load and the faults have ended, as when each unanswered call
//! is repeated for ever. Every further second of such a run costs more than the last, so the liveness check
//! stops waiting for it. A back-off sends fewer and fewer messages, and gets the whole recovery time.

use crate::run::NS_PER_MS;

/// Messages are counted in windows of this length.
const WINDOW_NS: u64 = 8_000 * NS_PER_MS;

/// This many windows in a row must each have more messages than the one before.
const RISES: u32 = 3;

/// The last of those windows must have this many messages. Lighter traffic is cheap, and varies by chance.
const MIN_MESSAGES: u64 = 1_000;

/// The traffic of one stage of the liveness check.
#[derive(Default)]
pub(super) struct PileUp {
    /// When the stage began. `None` disables the detection.
    began_ns: Option<u64>,
    /// The index of the current window, and its messages so far.
    window: u64,
    count: u64,
    /// The messages of the previous window, and of the one at which the current series of rises began.
    previous: u64,
    base: u64,
    rises: u32,
}

impl PileUp {
    pub fn since(began_ns: Option<u64>) -> PileUp {
        PileUp { began_ns, ..PileUp::default() }
    }

    #[inline]
    pub fn add_message(&mut self, now_ns: u64) {
        let Some(began_ns) = self.began_ns else { return };
        let window = now_ns.saturating_sub(began_ns) / WINDOW_NS;
        if window > self.window {
            let is_rise = self.window > 0 && window == self.window + 1 && self.count > self.previous;
            (self.rises, self.base) = if is_rise { (self.rises + 1, self.base) } else { (0, self.count) };
            (self.window, self.previous, self.count) = (window, self.count, 0);
        }
        self.count += 1;
    }

    /// If the traffic has risen steadily and by at least a quarter, returns how long the stage has lasted.
    pub fn certain_after_ns(&self) -> Option<u64> {
        let is_certain = self.rises >= RISES && self.previous >= MIN_MESSAGES.max(self.base + self.base / 4);
        is_certain.then_some(self.window * WINDOW_NS)
    }
}

#[cfg(test)]
mod tests {
    use rand::RngExt;

    use super::*;
    use crate::random::Seed;

    /// The second in which a pile-up is first certain, within five minutes of the given messages per second.
    fn detection(mut rate: impl FnMut(u64) -> u64) -> Option<u64> {
        let mut pile_up = PileUp::since(Some(0));
        (0..300).find(|second| {
            (0..rate(*second)).for_each(|_| pile_up.add_message(second * 1_000 * NS_PER_MS));
            pile_up.certain_after_ns().is_some()
        })
    }

    #[test]
    fn only_traffic_that_keeps_growing_is_a_pile_up() {
        assert_eq!(detection(|second| 150 + 10 * second), Some(32));
        assert_eq!(detection(|_| 2_000), None);
        assert_eq!(detection(|second| 3_000 / (second + 1)), None);
        assert_eq!(detection(|second| if second < 100 { 10 } else { 500 }), None);
        for seed in 0..50 {
            let rng = &mut Seed(seed).stream("test", 0);
            assert_eq!(detection(|_| rng.random_range(120..180)), None, "{seed}");
        }
    }
}
