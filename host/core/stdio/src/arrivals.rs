//! Dates the bytes of standard input from observations of how many are waiting. Input has no timestamps.

use std::collections::VecDeque;

/// With this many bytes the pipe may be full, so that more messages wait in the sender.
pub(super) const FULL_PIPE_BYTES: u64 = if cfg!(target_os = "linux") { 56 << 10 } else { 8 << 10 };

/// A sender that was blocked on a full pipe writes its backlog within this time.
const REFILL_NS: u64 = 100_000_000;

/// A saturated node never finds room in its pipe, so a backlog also ends after this much reading.
const MAX_BACKLOG_NS: u64 = 2_000_000_000;

/// The bytes from `offset` on were sent after `time_ns`.
struct Mark {
    offset: u64,
    time_ns: u64,
}

pub(super) struct Arrivals {
    consumed: u64,
    /// In ascending order. The first one dates the next unread byte.
    marks: VecDeque<Mark>,
    /// Until then, new bytes may have waited in the sender.
    backlog_ends_ns: u64,
    /// When the node began to read the current backlog.
    draining_since_ns: Option<u64>,
}

impl Arrivals {
    pub fn new(time_ns: u64) -> Arrivals {
        Arrivals {
            consumed: 0,
            marks: [Mark { offset: 0, time_ns }].into(),
            backlog_ends_ns: 0,
            draining_since_ns: None,
        }
    }

    /// Notes that `waiting` bytes are unread.
    pub fn observe(&mut self, time_ns: u64, waiting: u64) {
        let is_saturated =
            self.draining_since_ns.is_some_and(|since_ns| time_ns >= since_ns + MAX_BACKLOG_NS);
        if (waiting >= FULL_PIPE_BYTES || time_ns < self.backlog_ends_ns) && !is_saturated {
            return;
        }
        self.draining_since_ns = None;
        let offset = self.consumed + waiting;
        match self.marks.back_mut() {
            Some(last) if last.offset.max(self.consumed) == offset => last.time_ns = time_ns,
            // A read has taken bytes, and has not reported them yet.
            Some(last) if last.offset > offset => {}
            _ => self.marks.push_back(Mark { offset, time_ns }),
        }
    }

    /// The number of unread bytes that have the date of the first one.
    pub fn same_date(&self) -> usize {
        self.marks.get(1).map_or(usize::MAX, |next| (next.offset - self.consumed) as usize)
    }

    /// Notes a read of `bytes` that has left `waiting` bytes. Returns the time after which they were sent.
    pub fn consume(&mut self, time_ns: u64, bytes: u64, waiting: u64) -> u64 {
        let sent_ns = self.marks[0].time_ns;
        self.consumed += bytes;
        while self.marks.get(1).is_some_and(|next| next.offset <= self.consumed) {
            self.marks.pop_front();
        }
        if bytes + waiting >= FULL_PIPE_BYTES {
            self.backlog_ends_ns = time_ns + REFILL_NS;
            self.draining_since_ns.get_or_insert(time_ns);
        } else if waiting == 0 {
            self.observe(time_ns, 0);
        }
        sent_ns
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: u64 = 1_000_000;

    #[test]
    fn each_message_behind_a_slow_handler_has_its_own_date() {
        let (mut arrivals, sent_ms) = (Arrivals::new(0), [310, 320, 1010, 2610]);
        for now_ms in (0..3000).step_by(50) {
            arrivals.observe(now_ms * MS, 100 * sent_ms.iter().filter(|ms| **ms < now_ms).count() as u64);
        }
        for (bytes, waiting, expected_ms) in [(200, 200, 300), (100, 100, 1000), (100, 0, 2600)] {
            assert_eq!(arrivals.same_date() as u64, bytes);
            assert_eq!(arrivals.consume(3000 * MS, bytes, waiting), expected_ms * MS);
        }
        assert_eq!((arrivals.same_date(), arrivals.consume(3010 * MS, 100, 0)), (usize::MAX, 3000 * MS));
    }

    #[test]
    fn the_backlog_behind_a_full_pipe_is_as_old_as_the_pipe() {
        for (bytes, next_ms, expected_ms) in [(60_000, 3020, 0), (60_000, 3500, 3500), (100, 3020, 3020)] {
            let mut arrivals = Arrivals::new(0);
            arrivals.observe(2950 * MS, bytes);
            arrivals.consume(3000 * MS, bytes, 0);
            arrivals.observe(next_ms * MS, 0);
            assert_eq!(
                arrivals.consume(next_ms * MS, 100, 0),
                expected_ms * MS,
                "{bytes} bytes, {next_ms} ms"
            );
        }
    }

    #[test]
    fn a_saturated_node_recovers_from_a_pause() {
        let mut arrivals = Arrivals::new(0);
        for now_ms in (9000..60_000).step_by(20) {
            arrivals.observe(now_ms * MS, 60_000);
            let age_ms = now_ms - arrivals.consume(now_ms * MS, 60_000, 0) / MS;
            assert_eq!(age_ms >= 4900, now_ms <= 11_000, "at {now_ms} ms");
        }
    }
}
