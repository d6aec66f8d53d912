//! The in-memory disk of a test node, which survives the node's crashes.

use std::collections::BTreeMap;
use std::ops::Bound;

use crate::host::{CallId, Change};
use crate::random::Random;

type Entries = BTreeMap<Vec<u8>, Vec<u8>>;

/// The changes of one write call, and whether they are atomic in a crash.
struct Write {
    changes: Vec<Change>,
    is_whole: bool,
}

#[derive(Default)]
pub(super) struct Disk {
    entries: Entries,
    /// The durable entries.
    durable: Entries,
    unsynced: Vec<Write>,
    /// The syncs in flight, each with the number of writes that it covers, counted from the start of
    /// `unsynced`.
    syncs: Vec<(CallId, usize)>,
}

impl Disk {
    pub fn read(&self, key: &[u8]) -> Option<Vec<u8>> {
        self.entries.get(key).cloned()
    }

    pub fn scan(&self, start: &[u8], end: Option<&[u8]>, limit: usize) -> Vec<(Vec<u8>, Vec<u8>)> {
        if end.is_some_and(|end| end <= start) {
            return Vec::new();
        }
        let range = (Bound::Included(start), end.map_or(Bound::Unbounded, Bound::Excluded));
        let found = self.entries.range::<[u8], _>(range).take(limit);
        found.map(|(key, value)| (key.clone(), value.clone())).collect()
    }

    pub fn write(&mut self, changes: Vec<Change>, is_whole: bool) {
        changes.iter().cloned().for_each(|change| apply(&mut self.entries, change));
        self.unsynced.push(Write { changes, is_whole });
    }

    pub fn begin_sync(&mut self, call: CallId) {
        self.syncs.push((call, self.unsynced.len()));
    }

    pub fn end_sync(&mut self, call: CallId) {
        let Some(place) = self.syncs.iter().position(|(sync, _)| *sync == call) else { return };
        let (_, count) = self.syncs.remove(place);
        for write in self.unsynced.drain(..count) {
            write.changes.into_iter().for_each(|change| apply(&mut self.durable, change));
        }
        self.syncs.iter_mut().for_each(|(_, left)| *left = left.saturating_sub(count));
    }

    /// Keeps or drops each unsynced write at random. A non-atomic write may also be truncated.
    pub fn crash(&mut self, random: &mut Random) {
        self.syncs.clear();
        for Write { changes, is_whole } in std::mem::take(&mut self.unsynced) {
            let fate = random.draw() % 4;
            if fate == 0 || fate == 1 && is_whole {
                continue;
            }
            for (key, value) in changes {
                let cut = |mut value: Vec<u8>| {
                    value.truncate(value.len() / 2);
                    value
                };
                apply(&mut self.durable, (key, if fate == 1 { value.map(cut) } else { value }));
            }
        }
        self.entries = self.durable.clone();
    }
}

fn apply(entries: &mut Entries, (key, value): Change) {
    match value {
        Some(value) => drop(entries.insert(key, value)),
        None => drop(entries.remove(&key)),
    }
}
