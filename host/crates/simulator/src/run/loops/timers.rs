//! Notices timers whose duration probably lacks a unit. In Go, `time.Sleep(200)` sleeps for 200 ns.
//!
//! The simulator sees only a node's next alarm. If one timer has just expired, a short alarm may be the
//! remainder of a long timer that was set a moment after it. Such alarms count only if very many follow each
//! other.

use std::ops::RangeInclusive;

/// The timer durations, in nanoseconds, that were probably meant as milliseconds or seconds.
const SHORT_NS: RangeInclusive<u64> = 1..=5_000;

/// A node is suspected if it sets at least this many short timers, and they are at least `1 / MIN_SHARE` of
/// its new timers.
const MIN_COUNT: u64 = 20;
const MIN_SHARE: u64 = 4;

/// The number of short alarms in a row that shows a loop around a short timer.
const MIN_STREAK: u64 = 64;

/// The advice about short timers, as a clause that follows the node's name.
pub(super) const ADVICE: &str = "keeps setting timers of 5 µs or less. In Go, a duration without a unit is in nanoseconds, so write \
                                 `time.Sleep(200 * time.Millisecond)`, not `time.Sleep(200)`";

#[derive(Clone, Copy, Default)]
struct Counts {
    alarm_ns: Option<u64>,
    /// When the node last ran with an alarm that was due.
    expired_ns: Option<u64>,
    /// The number of alarms that were certainly new timers, and not the remainders of earlier ones.
    new: u64,
    new_and_short: u64,
    streak: u64,
    longest_streak: u64,
}

pub(super) struct ShortTimers(Vec<Counts>);

impl ShortTimers {
    pub fn new(nodes: usize) -> ShortTimers {
        ShortTimers(vec![Counts::default(); nodes])
    }

    #[inline]
    pub fn note_turn(&mut self, node: usize, now_ns: u64) {
        let counts = &mut self.0[node];
        if counts.alarm_ns.take_if(|alarm_ns| *alarm_ns <= now_ns).is_some() {
            counts.expired_ns = Some(now_ns);
        }
    }

    /// Records a node's next alarm. `requested_ns` is how long the node asked to sleep. It is `None` if the
    /// alarm may be the simulator's own.
    #[inline]
    pub fn note_alarm(&mut self, node: usize, now_ns: u64, alarm_ns: u64, requested_ns: Option<u64>) {
        let counts = &mut self.0[node];
        counts.alarm_ns = Some(alarm_ns);
        let Some(is_short) = requested_ns.map(|requested_ns| SHORT_NS.contains(&requested_ns)) else {
            return;
        };
        counts.streak = if is_short { counts.streak + 1 } else { 0 };
        counts.longest_streak = counts.longest_streak.max(counts.streak);
        if counts.expired_ns != Some(now_ns) {
            counts.new += 1;
            counts.new_and_short += u64::from(is_short);
        }
    }

    /// The first node whose timer durations probably lack a unit.
    pub fn suspect(&self) -> Option<usize> {
        self.0.iter().position(|counts| {
            counts.longest_streak >= MIN_STREAK
                || counts.new_and_short >= MIN_COUNT.max(counts.new / MIN_SHARE)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether a node is suspected if it sleeps for these durations in sequence after each of 30 messages.
    fn is_suspected(sleeps_ns: &[u64], is_own: bool) -> bool {
        let mut timers = ShortTimers::new(1);
        for second in 0..30 {
            let mut now_ns = second * 1_000_000_000;
            for sleep_ns in sleeps_ns {
                timers.note_alarm(0, now_ns, now_ns + sleep_ns, is_own.then_some(*sleep_ns));
                now_ns += sleep_ns;
                timers.note_turn(0, now_ns);
            }
        }
        timers.suspect().is_some()
    }

    #[test]
    fn only_short_timers_of_the_node_itself_count() {
        assert!(is_suspected(&[200, 1_000_000], true));
        assert!(is_suspected(&[&[1_000_000][..], &[200; 100]].concat(), true));
        assert!(!is_suspected(&[200; 100], false), "these are the simulator's delays");
        assert!(!is_suspected(&[1_000_000, 200, 200, 200], true), "these are four timers of a millisecond");
        assert!(!is_suspected(&[20_000; 100], true));
    }
}
