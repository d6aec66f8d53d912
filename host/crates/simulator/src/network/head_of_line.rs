//! Maelstrom's head-of-line delivery (spec §5.1). Each receiver has a queue and a worker. The worker dequeues
//! the earliest message, waits until it is due and delivers it before looking at the queue again. A message
//! can therefore be delayed by one that is due later but was already dequeued.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use rustc_hash::FxHashMap;
use smol_str::SmolStr;

/// One queue of messages `M` for each receiver.
#[derive(Debug)]
pub struct HeadOfLine<M> {
    queues: FxHashMap<SmolStr, Queue<M>>,
    enqueued: u64,
}

#[derive(Debug)]
struct Queue<M> {
    /// Queued messages, ordered by due time and then by send order.
    waiting: BinaryHeap<Reverse<(u64, u64, M)>>,
    /// Whether a message has been dequeued but not yet delivered.
    is_busy: bool,
}

impl<M: Ord> Default for HeadOfLine<M> {
    fn default() -> HeadOfLine<M> {
        HeadOfLine { queues: FxHashMap::default(), enqueued: 0 }
    }
}

impl<M: Ord> HeadOfLine<M> {
    /// Puts a message that is due at `due_ns` into its receiver's queue.
    pub fn put(&mut self, dest: &str, due_ns: u64, message: M) {
        self.enqueued += 1;
        let entry = Reverse((due_ns, self.enqueued, message));
        if let Some(queue) = self.queues.get_mut(dest) {
            queue.waiting.push(entry);
        } else {
            let queue = Queue { waiting: BinaryHeap::from([entry]), is_busy: false };
            self.queues.insert(dest.into(), queue);
        }
    }

    /// Dequeues the earliest message for `dest`, with its due time. Returns `None` if the queue is empty or
    /// the previous message is still pending.
    pub fn take(&mut self, dest: &str) -> Option<(u64, M)> {
        let queue = self.queues.get_mut(dest).filter(|queue| !queue.is_busy)?;
        let Reverse((due_ns, _, message)) = queue.waiting.pop()?;
        queue.is_busy = true;
        Some((due_ns, message))
    }

    /// Unblocks the queue of `dest` after its dequeued message was delivered or dropped.
    pub fn done(&mut self, dest: &str) {
        if let Some(queue) = self.queues.get_mut(dest) {
            queue.is_busy = false;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_waits_behind_one_that_was_taken_out_before_it_came() {
        let mut lines = HeadOfLine::default();
        lines.put("n1", 100, 'a');
        assert_eq!(lines.take("n1"), Some((100, 'a')));
        lines.put("n1", 7, 'b');
        lines.put("n1", 5, 'c');
        lines.put("n1", 5, 'd');
        lines.put("n2", 9, 'e');
        assert_eq!(lines.take("n1"), None);
        assert_eq!(lines.take("n2"), Some((9, 'e')), "each receiver has a queue of its own");
        let mut order = Vec::new();
        lines.done("n1");
        while let Some((_, message)) = lines.take("n1") {
            order.push(message);
            lines.done("n1");
        }
        assert_eq!(order, ['c', 'd', 'b']);
    }
}
