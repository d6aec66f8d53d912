//! The event queue. Events are ordered by time, then by rank, and then by insertion order. Ranks let inputs,
//! such as new client operations, precede the other events of the same instant.

use std::cmp::Ordering;
use std::collections::{BinaryHeap, VecDeque};

/// The number of FIFO queues: one for each kind of timeout, and one for immediate events.
const QUEUES: usize = 3;

/// A priority queue of future events. Times are in nanoseconds on the run's clock.
#[derive(Debug)]
pub struct Scheduler<E> {
    heap: BinaryHeap<Planned<E>>,
    /// Sorted FIFO queues that bypass the heap. Every request schedules a timeout, and most timeouts have
    /// equal durations, so they arrive in order. Thousands of them would otherwise slow down the heap.
    queues: [VecDeque<Planned<E>>; QUEUES],
    planned: u64,
    /// The key of the next event, and the index of its queue. The index [`QUEUES`] means the heap.
    next: Option<(u128, usize)>,
}

#[derive(Debug)]
struct Planned<E> {
    at_ns: u64,
    /// The tie-breaker for equal times: the rank in the top byte, and the insertion number in the rest.
    order: u64,
    event: E,
}

impl<E> Planned<E> {
    fn key(&self) -> u128 {
        u128::from(self.at_ns) << 64 | u128::from(self.order)
    }
}

/// The order is reversed, because `BinaryHeap` is a max-heap and the earliest event must come first.
impl<E> Ord for Planned<E> {
    fn cmp(&self, other: &Self) -> Ordering {
        other.key().cmp(&self.key())
    }
}

impl<E> PartialOrd for Planned<E> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<E> PartialEq for Planned<E> {
    fn eq(&self, other: &Self) -> bool {
        self.key() == other.key()
    }
}

impl<E> Eq for Planned<E> {}

impl<E> Default for Scheduler<E> {
    fn default() -> Scheduler<E> {
        Scheduler { heap: BinaryHeap::new(), queues: Default::default(), planned: 0, next: None }
    }
}

impl<E> Scheduler<E> {
    /// Schedules an event ahead of all ordinary events at `at_ns`, with lower ranks first. Its position does
    /// not depend on when those were scheduled, so decisions give the same run whether they are drawn on
    /// demand or known in advance.
    pub fn plan_first(&mut self, rank: u8, at_ns: u64, event: E) {
        self.planned += 1;
        self.insert(Planned { at_ns, order: u64::from(rank) << 56 | self.planned, event });
    }

    /// Schedules an event as if it had been inserted when [`planned`](Self::planned) returned `ticket`. A
    /// decision that is made late then gives the same event order as its replay, which knows it from the
    /// start.
    pub fn plan_as_of(&mut self, ticket: u64, at_ns: u64, event: E) {
        self.insert(Planned { at_ns, order: u64::from(u8::MAX) << 56 | ticket, event });
    }

    /// Reserves a place in the order of events for [`plan_as_of`](Self::plan_as_of).
    pub fn reserve(&mut self) -> u64 {
        self.planned += 1;
        self.planned
    }

    fn insert(&mut self, planned: Planned<E>) {
        let key = planned.key();
        let fits = |queue: &VecDeque<Planned<E>>| queue.back().is_none_or(|last| last.key() < key);
        let place = self.queues.iter().position(fits).unwrap_or(QUEUES);
        if self.next.is_none_or(|(next, _)| key < next) {
            self.next = Some((key, place));
        }
        match self.queues.get_mut(place) {
            Some(queue) => queue.push_back(planned),
            None => self.heap.push(planned),
        }
    }

    /// Schedules an ordinary event, after those already scheduled for `at_ns`.
    pub fn plan(&mut self, at_ns: u64, event: E) {
        self.plan_first(u8::MAX, at_ns, event);
    }

    /// When the next event is due.
    pub fn next_ns(&self) -> Option<u64> {
        self.next.map(|(key, _)| (key >> 64) as u64)
    }

    /// Removes and returns the next event if it is due.
    pub fn pop_due(&mut self, now_ns: u64) -> Option<E> {
        let (_, place) = self.next.filter(|(key, _)| (key >> 64) as u64 <= now_ns)?;
        let next = match self.queues.get_mut(place) {
            Some(queue) => queue.pop_front(),
            None => self.heap.pop(),
        };
        self.next = self.heap.peek().map(|first| (first.key(), QUEUES));
        for (place, queue) in self.queues.iter().enumerate() {
            if let Some(first) =
                queue.front().filter(|first| self.next.is_none_or(|(key, _)| first.key() < key))
            {
                self.next = Some((first.key(), place));
            }
        }
        next.map(|planned| planned.event)
    }

    /// The future events, in no particular order.
    pub fn events(&self) -> impl Iterator<Item = &E> {
        self.heap.iter().chain(self.queues.iter().flatten()).map(|planned| &planned.event)
    }

    /// How many events have been planned so far.
    pub fn planned(&self) -> u64 {
        self.planned
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rank_takes_precedence_over_insertion_order() {
        let mut scheduler = Scheduler::default();
        scheduler.plan(5, 'c');
        scheduler.plan_first(1, 5, 'b');
        scheduler.plan_first(0, 5, 'a');
        scheduler.plan_first(0, 7, 'd');
        let order: String = std::iter::from_fn(|| scheduler.pop_due(9)).collect();
        assert_eq!(order, "abcd");
    }

    #[test]
    fn events_come_in_order_of_time_and_then_of_planning() {
        let mut scheduler = Scheduler::default();
        for (at_ns, event) in [(5, 'c'), (1, 'a'), (5, 'd'), (3, 'b')] {
            scheduler.plan(at_ns, event);
        }
        assert_eq!(scheduler.pop_due(0), None);
        let order: String = std::iter::from_fn(|| scheduler.pop_due(9)).collect();
        assert_eq!(order, "abcd");
    }
}
