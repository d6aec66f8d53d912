//! A test disk whose writes are immediately durable. A crash keeps all of an input's changes or none.

use std::collections::BTreeMap;

use crate::log::{Entry, Index};
use crate::replicated::Replicated;
use crate::tests::simulation::Journal;
use crate::{Changes, Record, Saved};

#[derive(Clone, Default)]
pub struct Disk {
    record: Option<Record>,
    state: Option<Replicated<Journal>>,
    entries: BTreeMap<Index, Entry<u64>>,
}

impl Disk {
    pub fn save(&mut self, changes: Changes<'_, Journal>) {
        if let Some(state) = changes.state {
            self.state = Some(state.clone());
        }
        self.entries.extend(changes.entries.into_iter().map(|(index, entry)| (index, entry.clone())));
        changes.obsolete.iter().for_each(|index| drop(self.entries.remove(index)));
        let kept = changes.record.snapshot.index + 1..=changes.record.last;
        assert!(self.entries.keys().copied().eq(kept), "{:?} of {:?}", self.entries.keys(), changes.record);
        self.record = Some(changes.record);
    }

    pub fn read(&self) -> Option<Saved<Journal>> {
        let record = self.record.clone()?;
        let state = self.state.clone().filter(|_| record.snapshot.index > 0);
        Some(Saved { record, state, entries: self.entries.values().cloned().collect() })
    }
}
