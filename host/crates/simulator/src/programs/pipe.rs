//! Decides how messages are split or merged across the reads of a program's stdin.
//!
//! Each choice depends on the seed and the time, and not on earlier choices. A bug therefore still reproduces
//! when the shrinker removes the operations before it.

use glomers_programs::{PIPE_BYTES, mix};
use rand::Rng;

use super::IDLE_MACHINE;
use crate::Test;

/// Maelstrom writes a long line in parts of this size, which is that of Java's buffers.
const WRITE_BYTES: usize = 8192;

/// In one of this many steps, a node reads its waiting messages one at a time.
const SEPARATE_ONE_IN: u64 = 4;

/// The standard input of one node.
pub(super) struct Pipe {
    /// The seed of the read boundaries.
    seed: u64,
    /// Whether the test has no scheduling jitter. With jitter, the schedule decides how long a message waits
    /// to be read.
    is_idle: bool,
    /// Whether the next message will be followed immediately by another.
    pub has_more: bool,
    /// When the process wakes up for input that it has not read.
    pub wake_up_ns: Option<u64>,
}

impl Pipe {
    pub fn new(test: &Test, node: u64) -> Pipe {
        let seed = test.seed.stream("pipe", node).next_u64();
        Pipe { seed, is_idle: test.scheduling_jitter_ns == 0, has_more: false, wake_up_ns: None }
    }

    /// Whether a message that arrives now waits in the pipe, so that it can share a read with later ones.
    pub fn is_left_unread(&mut self, now_ns: u64) -> bool {
        let has_more = std::mem::take(&mut self.has_more);
        let [sharing, delay, duration, _] = self.choices(now_ns);
        if self.is_idle && delay % u64::from(IDLE_MACHINE.one_in) == 0 {
            self.wake_up_ns.get_or_insert(now_ns + 1 + duration % IDLE_MACHINE.max_delay_ns);
        }
        has_more && sharing % SEPARATE_ONE_IN != 0 || self.wake_up_ns.is_some()
    }

    /// How many bytes of a line become visible to the process at a time.
    pub fn part_bytes(&self, now_ns: u64) -> usize {
        let [.., part] = self.choices(now_ns);
        if part % 2 == 0 { WRITE_BYTES } else { PIPE_BYTES }
    }

    fn choices(&self, now_ns: u64) -> [u64; 4] {
        let base = mix(self.seed ^ mix(now_ns));
        [1, 2, 3, 4].map(|step| mix(base.wrapping_add(step)))
    }
}
