//! Keeps a guest's writes off the disk until the node knows that they count: a successor has taken over, or
//! an event of a version on probation has ended without a crash.

use super::super::Environment;
use super::super::disk::{Change, Overlay};
use super::{Core, Values};

/// Beyond this many keys, a check of the whole disk costs little more than one of those keys.
const MAX_WRITTEN_KEYS: usize = 1 << 16;

/// The writes and the syncs that the disk has not seen. Dropping them leaves the disk as it was.
#[derive(Clone, Default)]
pub(in crate::node) struct Staged {
    pub overlay: Overlay,
    /// The call IDs of the syncs.
    pub syncs: Vec<u64>,
}

impl<E: Environment> Core<E> {
    /// Stages the guest's writes from now on.
    #[inline]
    pub(in crate::node) fn stage_writes(&mut self) {
        self.staged = Some(Staged::default());
    }

    /// Only these values as staged writes, so that a copy can read another disk.
    pub(in crate::node) fn staged_with(&mut self, values: Values) -> Option<Staged> {
        let changes = values.into_iter().map(|(key, value)| Change { key, value }).collect();
        let mut overlay = Overlay::default();
        overlay.write(self.environment.disk(&self.id).ok()?.contents(), changes).ok()?;
        Some(Staged { overlay, syncs: Vec::new() })
    }

    /// Adds to [`Core::written_keys`].
    pub(super) fn note_writes(&mut self, changes: &[Change]) {
        self.written_keys.take_if(|keys| {
            keys.extend(changes.iter().map(|change| change.key.clone()));
            keys.len() > MAX_WRITTEN_KEYS
        });
    }

    /// Writes the staged changes as one atomic batch, and starts their syncs. Returns whether there were any
    /// changes. `originals` gets the value of each key before its first change.
    pub(in crate::node) fn commit_writes(&mut self, originals: &mut Values) -> bool {
        let Some(Staged { overlay, syncs }) = self.staged.take() else { return false };
        let changes = overlay.into_changes();
        let has_changes = !changes.is_empty();
        if !has_changes && syncs.is_empty() {
            return false;
        }
        if has_changes {
            self.store_format();
            self.note_writes(&changes);
        }
        let disk = self.environment.disk(&self.id).expect("the staged imports have opened the disk");
        if has_changes {
            for change @ Change { key, .. } in &changes {
                originals.entry(key.clone()).or_insert_with(|| disk.contents().read(key).ok().flatten());
                disk.contents().apply(change);
            }
            disk.write(changes, true);
        }
        for call in syncs {
            if disk.sync(call) {
                self.calls.synced(self.now_ns, call);
            }
        }
        has_changes
    }
}
