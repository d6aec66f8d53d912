//! Notices timers whose duration probably lacks a unit. In Go, `time.Sleep(200)` sleeps for 200 ns.

use std::ops::Range;

/// The kernel of a program extends every shorter sleep to 50 µs. Reading the clock adds a little.
const SHORTEST_SLEEP_NS: Range<u64> = 50_000..51_000;

/// A plugin's timers are exact. The simulator's own delays are as short, but random, so only a repeated duration counts.
const EXACT_TIMER_NS: Range<u64> = 1..10_000;

/// Any timer may have little time left when a message wakes its node, so short ones must be many, and one in this many.
const MIN_COUNT: u64 = 20;
const MIN_SHARE: u64 = 4;

/// A clause that follows the node's name.
pub(super) const ADVICE: &str = "keeps setting timers of 50 µs or less. In Go, a duration without a unit is in nanoseconds, so write \
                                 `time.Sleep(200 * time.Millisecond)`, not `time.Sleep(200)`";

#[derive(Clone, Copy, Default)]
struct Counts {
    all: u64,
    short: u64,
    last_delay_ns: u64,
}

pub(super) struct ShortTimers(Vec<Counts>);

impl ShortTimers {
    pub fn new(nodes: usize) -> ShortTimers {
        ShortTimers(vec![Counts::default(); nodes])
    }

    #[inline]
    pub fn note(&mut self, node: usize, delay_ns: u64) {
        let counts = &mut self.0[node];
        let is_repeated = EXACT_TIMER_NS.contains(&delay_ns)
            && std::mem::replace(&mut counts.last_delay_ns, delay_ns) == delay_ns;
        counts.all += 1;
        counts.short += u64::from(is_repeated || SHORTEST_SLEEP_NS.contains(&delay_ns));
    }

    /// The first node with such timers.
    pub fn suspect(&self) -> Option<usize> {
        self.0.iter().position(|counts| counts.short >= MIN_COUNT.max(counts.all / MIN_SHARE))
    }
}
