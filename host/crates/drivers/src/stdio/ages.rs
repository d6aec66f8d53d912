//! Decides whether a reply is too late to be written. Maelstrom stops reading from a node that writes to a
//! client that has timed out (spec §19.2).
//!
//! Input has no timestamps, so a request's age counts from when the input was last seen empty. The node knows
//! only when it received a request. This module adds the time that the request had waited before that.

use std::collections::VecDeque;
use std::ops::RangeInclusive;

use super::observer::INTERVAL_NS;

/// A read of this size may have come from a full pipe, so that more old messages wait in the sender.
const FULL_PIPE_BYTES: usize = 8 << 10;

/// A sender that was blocked on a full pipe writes more within this time.
const REFILL_NS: u64 = 100_000_000;

/// A saturated node never finds its input empty, so a backlog also ends after this long.
const MAX_BACKLOG_NS: u64 = 2_000_000_000;

/// A shorter wait is not remembered after its batch.
const NEGLIGIBLE_NS: u64 = 10_000_000;

/// The ages of the requests that the node has received. Times are on the node's clock.
pub(super) struct Ages {
    timeout_ns: u64,
    /// The messages of the latest read.
    current: Batch,
    /// The earlier batches that had to wait, the oldest first.
    delayed: VecDeque<Batch>,
    backlog: Option<Backlog>,
}

#[derive(Clone)]
struct Batch {
    /// When the node received the messages. The end is `u64::MAX` while it has more of them to handle.
    received_ns: RangeInclusive<u64>,
    /// The earliest time at which they can have been sent.
    sent_ns: u64,
}

/// Messages that waited in the sender while the pipe was full.
#[derive(Clone, Copy)]
struct Backlog {
    wait_ns: u64,
    ends_ns: u64,
}

impl Ages {
    pub fn new(timeout_ns: u64) -> Ages {
        let current = Batch { received_ns: 0..=0, sent_ns: 0 };
        Ages { timeout_ns, current, delayed: VecDeque::new(), backlog: None }
    }

    /// Starts the batch of a read that has returned `bytes`. The input was last seen empty at `empty_ns`.
    pub fn begin_batch(&mut self, now_ns: u64, empty_ns: u64, bytes: usize) {
        let is_refill = now_ns.saturating_sub(*self.current.received_ns.end()) <= REFILL_NS;
        self.backlog.take_if(|backlog| !is_refill || backlog.ends_ns <= now_ns);
        let own_wait_ns = now_ns.saturating_sub(empty_ns.saturating_add(INTERVAL_NS));
        let wait_ns = own_wait_ns.max(self.backlog.map_or(0, |backlog| backlog.wait_ns));
        if bytes >= FULL_PIPE_BYTES && own_wait_ns == wait_ns {
            self.backlog = Some(Backlog { wait_ns, ends_ns: now_ns + MAX_BACKLOG_NS });
        }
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
    fn read(ages: &mut Ages, empty_ms: u64, (from_ms, to_ms): (u64, u64), bytes: usize) {
        ages.begin_batch(from_ms * MS, empty_ms * MS, bytes);
        ages.end_batch(to_ms * MS);
    }

    /// The first millisecond at which a reply is dropped.
    fn deadline_ms(ages: &Ages, received_ms: u64) -> u64 {
        (received_ms..).find(|now_ms| ages.is_late(received_ms * MS, now_ms * MS)).unwrap()
    }

    #[test]
    fn a_request_that_did_not_wait_has_the_whole_timeout() {
        let mut ages = Ages::new(4900 * MS);
        read(&mut ages, 59_960, (60_000, 60_000), 100);
        assert_eq!(deadline_ms(&ages, 60_000), 64_900);
    }

    #[test]
    fn the_waits_in_the_pipe_and_in_a_batch_count_after_later_reads() {
        let mut ages = Ages::new(4900 * MS);
        read(&mut ages, 250, (2000, 3000), 200);
        read(&mut ages, 3000, (3010, 3010), 100);
        read(&mut ages, 3010, (4000, 4000), 100);
        read(&mut ages, 4000, (4001, 4001), 100);
        let deadlines = [2000, 3000, 3010, 4000, 4001].map(|received_ms| deadline_ms(&ages, received_ms));
        assert_eq!(deadlines, [5200, 5200, 7910, 7960, 8901]);
    }

    #[test]
    fn the_backlog_behind_a_full_pipe_is_as_old_as_the_pipe() {
        for (bytes, next_ms, expected_ms) in [(60_000, 3020, 4970), (60_000, 3500, 8400), (100, 3020, 7920)] {
            let mut ages = Ages::new(4900 * MS);
            read(&mut ages, 0, (3000, 3010), bytes);
            read(&mut ages, next_ms, (next_ms, next_ms), 100);
            assert_eq!(deadline_ms(&ages, next_ms), expected_ms, "{bytes} bytes, then at {next_ms} ms");
        }
    }

    #[test]
    fn a_saturated_node_recovers_from_a_pause_and_forgets_old_batches() {
        let mut ages = Ages::new(4900 * MS);
        read(&mut ages, 0, (9000, 9020), 60_000);
        for now_ms in (9020..60_000).step_by(20) {
            read(&mut ages, now_ms - 20, (now_ms, now_ms + 20), 60_000);
            assert_eq!(
                ages.is_late((now_ms + 1) * MS, (now_ms + 20) * MS),
                now_ms < 11_000,
                "at {now_ms} ms"
            );
        }
        assert!(ages.delayed.len() <= 250);
    }
}
