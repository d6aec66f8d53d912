//! Keeps a guest's writes off the disk until the node knows that they count: a successor has taken over, or
//! an event of a version on probation has ended without a crash.

use super::super::Environment;
use super::super::disk::{Change, Overlay};
use super::{Core, Values};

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

    /// Stages only these values, so that a copy reads another disk. The caller must drop them afterwards.
    pub(in crate::node) fn stage(&mut self, values: Values) -> Option<()> {
        let changes = values.into_iter().map(|(key, value)| Change { key, value }).collect();
        let mut overlay = Overlay::default();
        overlay.write(self.environment.disk(&self.id).ok()?.contents(), changes).ok()?;
        self.staged = Some(Staged { overlay, syncs: Vec::new() });
        Some(())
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
