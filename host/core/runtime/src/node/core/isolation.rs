//! The disk, the clocks and the random numbers of an instance that must have no effects.

use std::collections::BTreeMap;
use std::time::Duration;

use super::Core;
use crate::guest::{Change, Entries};

/// The CPU time of a copy's event, and the addition for each byte of the state.
const EVENT_NS: u64 = 400_000_000;
const EVENT_NS_PER_BYTE: u64 = 1000;

impl<E> Core<E> {
    /// The event timeout of a copy that runs ahead. It is short, because a loop may spin when its call times
    /// out.
    pub(in crate::node) fn copy_timeout(&self) -> Duration {
        Duration::from_nanos(EVENT_NS + EVENT_NS_PER_BYTE * self.state_bytes as u64)
    }
}

/// Keys of a disk with their values. `None` marks a key that does not exist.
pub(in crate::node) type Values = BTreeMap<Vec<u8>, Option<Vec<u8>>>;

/// An in-memory overlay on the real disk. It receives all writes, and reads consult it first.
#[derive(Default)]
pub(in crate::node) struct ScratchDisk {
    pub values: Values,
    /// Whether the real disk is hidden.
    pub is_whole: bool,
    /// The writes in order. The search for lost work drains this log to compare two instances.
    pub log: Vec<Change>,
}

impl ScratchDisk {
    pub fn write(&mut self, changes: Vec<Change>) {
        self.values.extend(changes.iter().map(|change| (change.key.clone(), change.value.clone())));
        self.log.extend(changes);
    }

    /// Merges the overlay into `real`, a scan of the real disk. That scan's limit must exceed `limit` by the
    /// size of the overlay, because each entry of the overlay may delete a key.
    pub fn scan(&self, real: Entries, start: &[u8], end: Option<&[u8]>, limit: usize) -> Entries {
        let mut entries: BTreeMap<_, _> = real.into_iter().map(|(key, value)| (key, Some(value))).collect();
        let is_in_range = |key: &[u8]| start <= key && end.is_none_or(|end| key < end);
        entries.extend(self.values.clone().into_iter().filter(|(key, _)| is_in_range(key)));
        entries.into_iter().filter_map(|(key, value)| Some((key, value?))).take(limit).collect()
    }
}

/// The clocks and the random number generator of a temporary instance. The clocks advance only when the host
/// moves them.
#[derive(Clone, Copy)]
pub(in crate::node) struct VirtualWorld {
    pub now_ns: u64,
    pub wall_clock_ns: u64,
    pub seed: u64,
}

impl VirtualWorld {
    /// Returns a world whose clocks are `by_ns` later, with a different random seed.
    pub fn after(self, by_ns: u64) -> VirtualWorld {
        let [now_ns, wall_clock_ns] = [self.now_ns, self.wall_clock_ns].map(|it| it.saturating_add(by_ns));
        VirtualWorld { now_ns, wall_clock_ns, seed: now_ns }
    }

    pub fn random(&mut self) -> u64 {
        let hash = blake3::hash(&self.seed.to_le_bytes());
        self.seed = u64::from_le_bytes(*hash.as_bytes().first_chunk().expect("a hash has 32 bytes"));
        self.seed
    }
}
