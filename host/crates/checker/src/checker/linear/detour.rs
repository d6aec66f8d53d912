//! Backtracking for the linearizability search. The search normally keeps only a few configurations (possible search
//! states) and discards the rest. If it then gets stuck, it takes a "detour": it rewinds, and keeps more configurations
//! until it has passed the event where it was stuck.

use std::collections::BTreeMap;

use super::calls::{CallId, Effect};
use super::frontier::Config;
use super::set::SlotSet;

/// The number of configurations kept per register value, outside a detour.
pub(super) const NARROW: usize = 8;

/// Half the number of events that the first detour rewinds.
const LENGTH: usize = 8;
/// The number of events between checkpoints.
const STRIDE: usize = 16;

/// A range of events that the search repeats with more configurations.
pub(super) struct Detour {
    /// The number of events to rewind.
    pub length: usize,
    /// The number of configurations kept per register value.
    pub width: usize,
    /// The index of the detour's last event.
    pub until: usize,
}

impl Detour {
    /// Plans a detour for a search that is stuck at event `at`. `before` is the previous detour, which failed. The new
    /// detour rewinds twice as far and keeps four times as many configurations.
    pub fn around(at: usize, before: Option<&Detour>) -> Detour {
        let first = Detour { length: LENGTH, width: NARROW, until: at };
        let before = before.unwrap_or(&first);
        Detour {
            length: before.length.saturating_mul(2),
            width: before.width.saturating_mul(4),
            until: before.until.max(at),
        }
    }
}

/// The checkpoints that the search can rewind to: many recent ones, fewer old ones, and always the initial state.
pub(super) struct Trail(Vec<Moment>);

impl Trail {
    pub fn new(beginning: Moment) -> Trail {
        Trail(vec![beginning])
    }

    /// Saves a checkpoint if the search has advanced at least `STRIDE` events since the previous checkpoint.
    pub fn pass(&mut self, now: &Moment) {
        let last = self.0.last().map_or(0, |last| last.at);
        if now.at < last + STRIDE {
            return;
        }
        // Thin out old checkpoints exponentially. Each trailing zero bit in a checkpoint's number doubles how long the
        // checkpoint is kept.
        let nth = now.at / STRIDE;
        self.0.retain(|moment| {
            let number = moment.at / STRIDE;
            number == 0 || nth - number < 8 << number.trailing_zeros()
        });
        self.0.push(now.clone());
    }

    /// Returns the latest checkpoint at or before event `at`, and discards all later checkpoints.
    pub fn back_to(&mut self, at: usize) -> Moment {
        let count = self.0.partition_point(|moment| moment.at <= at).max(1);
        self.0.truncate(count);
        self.0[count - 1].clone()
    }
}

/// The state of the search between two events.
#[derive(Clone)]
pub(super) struct Moment {
    /// The index of the next event.
    pub at: usize,
    /// The configurations that are possible at this point.
    pub configs: Vec<Config>,
    /// Whether the search has discarded a configuration before this point, because it had too many for one register
    /// value.
    pub is_truncated: bool,
    /// The pending calls, grouped by effect. Each group is sorted by return time, and calls that never return come
    /// last.
    pub pending: BTreeMap<Effect, Vec<CallId>>,
    /// The pending writes and appends, as a bit set indexed by `Call::slot`.
    pub pending_writes: SlotSet,
}
