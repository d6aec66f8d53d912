//! Decides whether a reply is too late to be written. Maelstrom stops reading from a node that writes to a
//! client that has timed out (spec §19.2).
//!
//! The node knows only when it received a request. This module adds the time that the request had waited.

use std::collections::VecDeque;
use std::ops::RangeInclusive;

use super::observer::INTERVAL_NS;

/// A shorter wait is not remembered after its batch.
const NEGLIGIBLE_NS: u64 = 10_000_000;

/// The ages of the requests that the node has received. Times are on the node's clock.
pub(super) struct Ages {
    timeout_ns: u64,
    /// The messages of the latest read.
    current: Batch,
    /// The earlier batches that had to wait, the oldest first.
    delayed: VecDeque<Batch>,
}

#[derive(Clone)]
struct Batch {
    /// When the node received the messages. The end is `u64::MAX` while it has more of them to handle.
    received_ns: RangeInclusive<u64>,
    /// The earliest time at which they can have been sent.
    sent_ns: u64,
}

impl Ages {
    pub fn new(timeout_ns: u64) -> Ages {
        let current = Batch { received_ns: 0..=0, sent_ns: 0 };
        Ages { timeout_ns, current, delayed: VecDeque::new() }
    }

    /// Starts the batch of a read. An observation at `absent_ns` did not find its messages yet.
    pub fn begin_batch(&mut self, now_ns: u64, absent_ns: u64) {
        let wait_ns = now_ns.saturating_sub(absent_ns.saturating_add(INTERVAL_NS));
        self.current = Batch { received_ns: now_ns..=u64::MAX, sent_ns: now_ns - wait_ns };
    }

    /// Notes that the node has received all messages of the latest read.
    pub fn end_batch(&mut self, now_ns: u64) {
        if *self.current.received_ns.end() != u64::MAX {
            return;
        }
        self.current.received_ns = *self.current.received_ns.start()..=now_ns;
        if now_ns - self.current.sent_ns > NEGLIGIBLE_NS {
            // The requests of the expired batches are late even without their wait.
            let is_expired = |batch: &mut Batch| now_ns - batch.received_ns.end() >= self.timeout_ns;
            while self.delayed.pop_front_if(is_expired).is_some() {}
            self.delayed.push_back(self.current.clone());
        }
    }

    /// Whether the client of a request that the node received at `received_ns` may have timed out.
    pub fn is_late(&self, received_ns: u64, now_ns: u64) -> bool {
        let earlier =
            || self.delayed.get(self.delayed.partition_point(|it| *it.received_ns.end() < received_ns));
        let has_request = |batch: &&Batch| batch.received_ns.contains(&received_ns);
        let batch = Some(&self.current).filter(has_request).or_else(|| earlier().filter(has_request));
        now_ns.saturating_sub(batch.map_or(received_ns, |batch| batch.sent_ns)) >= self.timeout_ns
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: u64 = 1_000_000;

    /// Handles a read that lasts from `from_ms` to `to_ms`.
    fn read(ages: &mut Ages, empty_ms: u64, (from_ms, to_ms): (u64, u64)) {
        ages.begin_batch(from_ms * MS, empty_ms * MS);
        ages.end_batch(to_ms * MS);
    }

    /// The first millisecond at which a reply is dropped.
    fn deadline_ms(ages: &Ages, received_ms: u64) -> u64 {
        (received_ms..).find(|now_ms| ages.is_late(received_ms * MS, now_ms * MS)).unwrap()
    }

    #[test]
    fn a_request_that_did_not_wait_has_the_whole_timeout() {
        let mut ages = Ages::new(4900 * MS);
        read(&mut ages, 59_960, (60_000, 60_000));
        assert_eq!(deadline_ms(&ages, 60_000), 64_900);
    }

    #[test]
    fn the_waits_in_the_pipe_and_in_a_batch_count_after_later_reads() {
        let mut ages = Ages::new(4900 * MS);
        read(&mut ages, 250, (2000, 3000));
        read(&mut ages, 3000, (3010, 3010));
        read(&mut ages, 3010, (4000, 4000));
        read(&mut ages, 4000, (4001, 4001));
        let deadlines = [2000, 3000, 3010, 4000, 4001].map(|received_ms| deadline_ms(&ages, received_ms));
        assert_eq!(deadlines, [5200, 5200, 7910, 7960, 8901]);
    }

    #[test]
    fn old_batches_are_forgotten() {
        let mut ages = Ages::new(4900 * MS);
        for now_ms in (9020..60_000).step_by(20) {
            read(&mut ages, now_ms - 20, (now_ms, now_ms + 20));
        }
        assert!(ages.delayed.len() <= 250);
    }
}
