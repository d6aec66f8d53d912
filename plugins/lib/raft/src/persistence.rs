//! Tracks unsaved changes to the persistent state, and restores that state after a restart. The caller writes
//! and syncs it.

use guest_sdk::assert;

use crate::core::Raft;
use crate::log::{Log, Position};
use crate::machine::StateMachine;
use crate::saved::{Changes, Record, Saved};
use crate::term_ids::TermIds;

impl<M: StateMachine> Raft<M> {
    /// Returns the changes to the persistent state since the last call. The caller must make them durable
    /// before it releases any output produced since then.
    pub fn take_changes(&mut self) -> Option<Changes<'_, M>> {
        let last = self.log.last().index;
        let saved = self.saved.take();
        let old = saved.as_ref().map_or((Position::default(), 0), |saved| (saved.snapshot, saved.last));
        // If the log was compacted beyond the stored snapshot, a new snapshot must cover the discarded
        // entries.
        let snapshot = if self.log.base().index > old.0.index { self.applied() } else { old.0 };
        let record = Record {
            slot: (self.me, self.slots()),
            incarnation: self.incarnation,
            starts: self.starts,
            term: self.term,
            voted_for: self.voted_for,
            is_successor: self.is_successor,
            snapshot,
            last,
            // These two matter only together with entries, so a change to them alone needs no write.
            term_ids: TermIds::default(),
            has_committed: false,
        };
        let first = self.log.take_unsaved().max(snapshot.index + 1);
        let is_unchanged = first > last && saved.as_ref() == Some(&record);
        self.saved = Some(record.clone());
        if is_unchanged {
            return None;
        }
        let included = old.0.index + 1..=snapshot.index.min(old.1);
        Some(Changes {
            record: Record {
                term_ids: self.term_ids.clone(),
                has_committed: self.known_commit() > 0,
                ..record
            },
            state: (snapshot != old.0).then_some(&self.state),
            entries: (first..=last).filter_map(|index| Some((index, self.log.entry(index)?))).collect(),
            obsolete: included.chain(last.max(snapshot.index) + 1..=old.1).collect(),
        })
    }

    /// Resumes the saved incarnation after a restart. `seed` seeds the election timeouts and request numbers.
    pub fn resume(&mut self, saved: Saved<M>, seed: u64) {
        let Saved { mut record, state, entries } = saved;
        self.term_ids = std::mem::take(&mut record.term_ids);
        self.had_committed = std::mem::take(&mut record.has_committed);
        self.begin(record.incarnation, seed);
        self.starts = record.starts + 1;
        self.requests.number_from(self.starts, seed);
        (self.term, self.voted_for) = (record.term, record.voted_for);
        self.is_successor = record.is_successor;
        if let Some(state) = state {
            self.state = state;
        }
        self.commit = record.snapshot.index;
        self.log = Log::new(record.snapshot, self.state.members.clone());
        entries.into_iter().for_each(|entry| self.log.push(entry));
        self.log.take_unsaved();
        let last = self.log.last();
        assert::always!(self.term >= last.term, "a disk has the term of every entry that it has", {
            "term": self.term,
            "last": last,
        });
        self.saved = Some(record);
    }
}
