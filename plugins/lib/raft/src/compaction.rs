//! Decides when applied entries are dropped. Dropping them forces a snapshot to disk, so the log may grow in
//! proportion to the state: the bytes written per command then stay constant however large the state is.

use guest_sdk::assert;
use guest_sdk::size::json_bytes;

use crate::core::{Raft, Role};
use crate::log::Index;
use crate::machine::StateMachine;

impl<M: StateMachine> Raft<M> {
    /// Compacts the log when its applied entries exceed a third of the state's size. It keeps a quarter of
    /// that amount for followers that lag.
    pub(crate) fn compact(&mut self) {
        let base = self.log.base().index;
        let (kept, large) = (self.limits.kept_entries as u64, self.limits.log_bytes);
        let allowance = if self.has_follower_catching_up() { self.limits.catch_up_bytes } else { 0 };
        let limit = self.state_bytes.unwrap_or(0) / 3;
        let exceeds = |from: Index, entries: u64, limit: usize, large: usize| {
            let bytes = self.log.bytes_between(from, self.commit);
            bytes > limit && (self.commit - from > entries || bytes > large)
        };
        if !exceeds(base, 2 * kept, limit + allowance, large) {
            return;
        }
        assert::reachable!("a log is compacted");
        assert::sometimes!(self.commit - base <= 2 * kept, "a short log is compacted for its bytes");
        assert::sometimes!(allowance > 0, "a log is compacted while a follower catches up");
        let new_base = (base..self.commit).find(|&from| !exceeds(from, kept, limit / 4, large / 2));
        self.log.compact_to(new_base.unwrap_or(self.commit));
        self.measure_state();
    }

    /// Records the size of the state.
    pub(crate) fn measure_state(&mut self) {
        let bytes = json_bytes(&self.state);
        self.state_bytes = Some(bytes);
        self.timing.allow_for_snapshot(bytes);
    }

    /// Whether a snapshot may be too large for one message. The estimate assumes that a command grows the
    /// state by at most its own size.
    pub(crate) fn is_state_large(&self) -> bool {
        self.state_bytes.unwrap_or(0) + self.log.bytes_between(0, self.commit) > self.limits.batch_bytes
    }

    /// The size of the entries that are not applied yet. Before the first input, the log may not have been
    /// measured.
    pub(crate) fn unapplied_bytes(&self) -> usize {
        match self.state_bytes {
            Some(_) => self.log.bytes_between(self.commit, self.log.last().index),
            None => self.log.after(self.commit, usize::MAX).map(json_bytes).sum(),
        }
    }

    fn has_follower_catching_up(&self) -> bool {
        let Role::Leader(leadership) = &self.role else { return false };
        let mut responsive =
            leadership.followers.iter().filter(|follower| !follower.is_absent(self.now, self.absent_ms()));
        responsive.any(|follower| follower.has_backlog || follower.upload.is_some())
    }
}
