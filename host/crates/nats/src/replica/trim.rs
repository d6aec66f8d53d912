//! Keeps a log short. A *pass* copies every current value into the ordinary commits, a slice into each. The
//! entries before the pass are then no longer needed.

use glomers_runtime::node::disk::Contents;

use super::entry::{CHANGE_OVERHEAD, encode};

/// A pass begins when the log is this much larger than one and a half times the data. The log then shrinks to the
/// size of the data, so it averages about twice that.
const SLACK_BYTES: u64 = 8 << 20;

/// The least size of a slice. Larger ones delay the replies that share their commit.
const SLICE_BYTES: usize = 24 << 10;

/// The keys that a pass has yet to copy: those from `next` on, and before `end`. Later writes are in the log
/// anyway.
pub(super) struct Pass {
    next: Vec<u8>,
    end: Vec<u8>,
}

/// The smallest key after this one.
fn successor(key: &[u8]) -> Vec<u8> {
    [key, &[0]].concat()
}

/// Whether a log of this size needs a pass. A stream with a limit must keep room for it.
pub(super) fn is_due(contents: &Contents, log_bytes: u64, max_bytes: Option<u64>) -> bool {
    let data = (contents.bytes() + contents.entries().size_hint().0 * CHANGE_OVERHEAD) as u64;
    log_bytes > data + data / 2 + max_bytes.map_or(SLACK_BYTES, |bytes| SLACK_BYTES.min(bytes / 8))
}

impl Pass {
    pub fn new(contents: &Contents) -> Pass {
        Pass { next: Vec::new(), end: contents.keys().last().map(successor).unwrap_or_default() }
    }

    /// Adds a slice to a commit, and returns whether it was the last. The slice is at least as large as the
    /// commit was, so that a pass keeps up with the writes.
    pub fn copy(&mut self, contents: &Contents, commit: &mut Vec<u8>) -> bool {
        let enough = commit.len() + commit.len().max(SLICE_BYTES);
        while commit.len() < enough {
            let found =
                contents.scan(&self.next, Some(&self.end), 1).expect("only the simulator corrupts values");
            let [(key, value)] = &found[..] else { return true };
            encode(commit, key, Some(value));
            self.next = successor(key);
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use glomers_runtime::guest::Change;
    use glomers_runtime::node::disk::DiskLimits;
    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    use super::super::entry::{FORMAT, Head, Position, Replay};
    use super::*;

    #[test]
    fn the_commits_of_a_pass_give_the_whole_disk_whatever_is_written_meanwhile() {
        for seed in 0..20 {
            let (mut random, mut contents) = (ChaCha8Rng::seed_from_u64(seed), Contents::default());
            let mut change = || Change {
                key: (0..random.random_range(0..4))
                    .map(|_| [0, 1, 7, 255][random.random_range(0..4)])
                    .collect(),
                value: random.random_bool(0.7).then(|| vec![random.random(); random.random_range(0..6000)]),
            };
            (0..seed * 10).for_each(|_| contents.apply(&change()));
            let (mut pass, mut replay) = (Pass::new(&contents), Replay::new(DiskLimits::default()));
            let mut is_done = false;
            while !is_done {
                let mut commit = Vec::new();
                for change in [change(), change(), change()] {
                    contents.apply(&change);
                    encode(&mut commit, &change.key, change.value.as_deref());
                }
                is_done = pass.copy(&contents, &mut commit);
                replay
                    .take(Position::default(), &Head { format: FORMAT, ..Head::default() }.with(&commit))
                    .unwrap();
            }
            assert!(replay.contents.entries().eq(contents.entries()), "seed {seed}");
        }
    }

    #[test]
    fn a_log_of_tiny_keys_needs_no_pass_after_one() {
        let (mut contents, mut log) = (Contents::default(), Vec::new());
        (0..1000_u16).for_each(|key| {
            contents.apply(&Change { key: key.to_le_bytes().into(), value: Some(Vec::new()) })
        });
        assert!(Pass::new(&contents).copy(&contents, &mut log));
        assert!(!is_due(&contents, log.len() as u64, Some(8)));
        assert!(is_due(&contents, 2 * log.len() as u64, Some(8)));
    }
}
