//! Detects unanswered calls that keep multiplying although the load and the faults have ended, as when each one
//! is repeated for ever. Every further second of such a run costs more than the last, so the liveness check
//! stops waiting for it. A back-off makes fewer and fewer calls, and gets the whole recovery time. So does
//! traffic that grows, but is answered.

use glomers_protocol::Body;

use crate::run::NS_PER_MS;

/// Calls are counted in windows of this length.
const WINDOW_NS: u64 = 8_000 * NS_PER_MS;

/// This many windows in a row must each have more unanswered calls than the one before.
const RISES: u32 = 3;

/// The last of those windows must have this many. Lighter traffic is cheap, and varies by chance.
const MIN_CALLS: i64 = 1_000;

/// The unanswered calls of one stage of the liveness check.
#[derive(Default)]
pub(super) struct PileUp {
    /// When the stage began. `None` disables the detection.
    began_ns: Option<u64>,
    /// The index of the current window.
    window: u64,
    /// The calls of the current window, minus its replies.
    count: i64,
    /// The count of the previous window.
    previous: i64,
    /// The count of the window at which the current series of rises began.
    base: i64,
    rises: u32,
}

impl PileUp {
    pub fn since(began_ns: Option<u64>) -> PileUp {
        PileUp { began_ns, ..PileUp::default() }
    }

    #[inline]
    pub fn add_message(&mut self, now_ns: u64, body: &str) {
        let Some(began_ns) = self.began_ns else { return };
        let window = now_ns.saturating_sub(began_ns) / WINDOW_NS;
        if window > self.window {
            let is_rise = self.window > 0 && window == self.window + 1 && self.count > self.previous;
            (self.rises, self.base) = if is_rise { (self.rises + 1, self.base) } else { (0, self.count) };
            (self.window, self.previous, self.count) = (window, self.count, 0);
        }
        self.count += match Body::scan(body) {
            Ok(body) if body.in_reply_to.is_some() => -1,
            Ok(body) if body.msg_id.is_some() => 1,
            _ => 0,
        };
    }

    /// If the count has risen steadily and by at least a quarter, returns how long the stage has lasted.
    pub fn certain_after_ns(&self) -> Option<u64> {
        let is_certain = self.rises >= RISES && self.previous >= MIN_CALLS.max(self.base + self.base / 4);
        is_certain.then_some(self.window * WINDOW_NS)
    }
}

#[cfg(test)]
mod tests {
    use rand::RngExt;

    use super::*;
    use crate::random::Seed;

    const CALL: &str = r#"{"msg_id":1}"#;

    /// The second in which a pile-up is first certain, if the nodes send `bodies` so many times per second.
    fn detection(bodies: &[&str], mut rate: impl FnMut(u64) -> u64) -> Option<u64> {
        let mut pile_up = PileUp::since(Some(0));
        (0..120).find(|second| {
            let sent = (0..rate(*second)).flat_map(|_| bodies);
            sent.for_each(|body| pile_up.add_message(second * 1_000 * NS_PER_MS, body));
            pile_up.certain_after_ns().is_some()
        })
    }

    #[test]
    fn only_unanswered_calls_that_keep_multiplying_are_a_pile_up() {
        let growing = |second| 150 + 10 * second;
        assert_eq!(detection(&[CALL], growing), Some(32));
        assert_eq!(detection(&[CALL, r#"{"in_reply_to":1,"msg_id":2}"#], growing), None);
        assert_eq!(detection(&[r#"{"type":"gossip"}"#], growing), None);
        assert_eq!(detection(&[CALL], |second| 3_000 / (second + 1)), None);
        assert_eq!(detection(&[CALL], |second| if second < 50 { 10 } else { 500 }), None);
        for seed in 0..10 {
            let rng = &mut Seed(seed).stream("test", 0);
            assert_eq!(detection(&[CALL], |_| rng.random_range(120..180)), None, "{seed}");
        }
    }
}
