//! Remembers the failed calls that a guest may be about to repeat.
//!
//! A loop that sleeps between two attempts has no open call, but it may hold the only copy of the call's
//! data. The host cannot see that, so a swap waits for such a call unless the next instance makes it too.
//! Calls are identified by a hash of their arguments.

use std::collections::BTreeMap;

use crate::node::calls::Identity;

/// The minimum time for which a retry is expected. The host cannot see every sleep, because in Go all sleeps
/// share one short timer.
const MIN_WAIT_NS: u64 = 1_000_000_000;

/// The margin that is added to a timer's deadline, because the timer may fire late.
const SLACK_NS: u64 = 100_000_000;

/// A call that is not repeated within this time is forgotten.
const RETENTION_NS: u64 = 60_000_000_000;

/// The limit on remembered failures; a further one replaces the oldest. Few are needed, because one is enough
/// to delay a swap.
const MAX_CALLS: usize = 64;

#[derive(Clone, Debug)]
struct Failure {
    dest: u32,
    at_ns: u64,
    /// Until when a retry is expected.
    until_ns: u64,
    is_repeated: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Backoffs {
    /// The recent failures, keyed by the hash of the call.
    failures: BTreeMap<u64, Failure>,
    /// The digest of each destination's last call, if that has failed.
    last_failures: BTreeMap<u32, u64>,
}

impl Backoffs {
    /// Notes a call that needs no retry.
    #[inline]
    pub fn settle(&mut self, call: Identity) {
        if !self.last_failures.is_empty() || !self.failures.is_empty() {
            self.failures.remove(&call.digest);
            self.last_failures.remove(&call.dest);
        }
    }

    /// Records a failed call after which the guest sent nothing. `wakes_ns` is the latest deadline of the
    /// timers that it set in that event.
    pub fn fail(&mut self, Identity { dest, digest }: Identity, now_ns: u64, wakes_ns: Option<u64>) {
        self.failures
            .retain(|_, failure| failure.until_ns.max(failure.at_ns).saturating_add(RETENTION_NS) > now_ns);
        let earlier = self.failures.remove(&digest);
        let period_ns = earlier.as_ref().map_or(0, |earlier| now_ns.saturating_sub(earlier.at_ns));
        let mut until_ns = now_ns
            .saturating_add(MIN_WAIT_NS.max(2 * period_ns))
            .max(wakes_ns.map_or(0, |it| it.saturating_add(SLACK_NS)));
        // If each attempt sends a different message, the loop takes its data from the state, so a swap need
        // not wait for its retry.
        if let Some(previous) = self.last_failures.insert(dest, digest).filter(|_| earlier.is_none()) {
            until_ns = 0;
            if let Some(previous) = self.failures.get_mut(&previous).filter(|it| !it.is_repeated) {
                previous.until_ns = 0;
            }
        }
        if self.failures.len() == MAX_CALLS {
            let oldest = self.failures.iter().min_by_key(|(_, failure)| failure.at_ns);
            let oldest = oldest.map(|(digest, _)| *digest).expect("the map is full");
            self.failures.remove(&oldest);
        }
        self.failures
            .insert(digest, Failure { dest, at_ns: now_ns, until_ns, is_repeated: earlier.is_some() });
    }

    /// Keeps expecting the retries, because a timer has been postponed until `wakes_ns`.
    pub fn postpone(&mut self, now_ns: u64, wakes_ns: u64) {
        for failure in self.failures.values_mut().filter(|failure| now_ns < failure.until_ns) {
            failure.until_ns = failure.until_ns.max(wakes_ns.saturating_add(SLACK_NS));
        }
    }

    /// The calls whose retry is expected.
    pub fn expected(&self, now_ns: u64) -> impl Iterator<Item = Identity> {
        let expected = self.failures.iter().filter(move |(_, failure)| now_ns < failure.until_ns);
        expected.map(|(digest, failure)| Identity { dest: failure.dest, digest: *digest })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000_000_000;

    fn after(failures: &[u64]) -> Backoffs {
        let mut backoffs = Backoffs::default();
        failures.iter().for_each(|digest| backoffs.fail(Identity { dest: 0, digest: *digest }, SECOND, None));
        backoffs
    }

    fn expected(backoffs: &Backoffs, now_ns: u64) -> Vec<u64> {
        backoffs.expected(now_ns).map(|call| call.digest).collect()
    }

    #[test]
    fn a_retry_is_expected_until_it_succeeds_or_is_overdue() {
        let mut backoffs = after(&[1]);
        assert_eq!([expected(&backoffs, SECOND), expected(&backoffs, 3 * SECOND)], [vec![1], vec![]]);
        backoffs.fail(Identity { dest: 0, digest: 1 }, SECOND, Some(9 * SECOND));
        assert_eq!(expected(&backoffs, 9 * SECOND), [1]);
        backoffs.settle(Identity { dest: 0, digest: 1 });
        assert!(expected(&backoffs, SECOND).is_empty());
    }

    #[test]
    fn a_loop_whose_message_changes_with_each_attempt_holds_no_batch() {
        assert!(expected(&after(&[1, 2, 3]), SECOND).is_empty());
        assert_eq!(expected(&after(&[1, 2, 1, 3]), SECOND), [1]);
    }
}
