//! The search states for a string that supports appends. A string can affect a read only if it is a prefix of that
//! read's result, so all other strings are merged into one state. Otherwise, every possible order of the unread appends
//! would be a separate state.

use std::cell::RefCell;
use std::ops::Range;
use std::sync::Arc;

use rustc_hash::FxHashMap;

use super::calls::{INITIAL, ValueId};

/// The single state for all strings that are not a prefix of any read's result. Only a write can leave this state.
pub(super) const UNOBSERVED: ValueId = ValueId::MAX;

/// The ID of an appended string. IDs are assigned in order of first appearance.
pub(super) type SuffixId = u32;

/// The prefixes of one key's read results. Each prefix gets an ID when the search first reaches it.
#[derive(Debug)]
pub(super) struct Prefixes {
    /// The result and completion index of each read, sorted by result.
    reads: Vec<(Arc<str>, usize)>,
    suffixes: Vec<Arc<str>>,
    suffix_ids: FxHashMap<Arc<str>, SuffixId>,
    table: RefCell<Table>,
}

#[derive(Debug, Default)]
struct Table {
    states: Vec<Prefix>,
    /// The ID of each prefix. The map's key is a pair: the position in `reads` of the first result with that prefix,
    /// and the prefix's length.
    ids: FxHashMap<(usize, usize), ValueId>,
    steps: FxHashMap<(ValueId, SuffixId), ValueId>,
}

#[derive(Clone, Debug)]
struct Prefix {
    /// The range of `Prefixes::reads` whose results start with this prefix.
    reads: Range<usize>,
    bytes: usize,
    /// The highest completion index among the reads that start with this prefix.
    last_read: usize,
}

impl Prefixes {
    /// Builds the table from each read's result and completion index. The empty string gets the state [`INITIAL`].
    pub fn of(mut reads: Vec<(Arc<str>, usize)>) -> Prefixes {
        reads.sort_unstable();
        let prefixes = Prefixes {
            reads,
            suffixes: Vec::new(),
            suffix_ids: FxHashMap::default(),
            table: RefCell::default(),
        };
        prefixes.number(0..prefixes.reads.len(), 0);
        prefixes
    }

    /// Returns the ID of an appended string, assigning a new ID if necessary.
    pub fn suffix(&mut self, text: Arc<str>) -> SuffixId {
        *self.suffix_ids.entry(text).or_insert_with_key(|text| {
            self.suffixes.push(text.clone());
            self.suffixes.len() as SuffixId - 1
        })
    }

    /// The state in which the key holds exactly `text`.
    pub fn state(&self, text: &str) -> ValueId {
        self.extended(INITIAL, text)
    }

    /// The state after an append.
    pub fn appended(&self, state: ValueId, suffix: SuffixId) -> ValueId {
        if state == UNOBSERVED {
            return UNOBSERVED;
        }
        if let Some(next) = self.table.borrow().steps.get(&(state, suffix)) {
            return *next;
        }
        let next = self.extended(state, &self.suffixes[suffix as usize]);
        self.table.borrow_mut().steps.insert((state, suffix), next);
        next
    }

    /// Whether some read that completes at or after `index` returns a string that starts with the string of `state`.
    pub fn is_read_from(&self, state: ValueId, index: usize) -> bool {
        state != UNOBSERVED && self.table.borrow().states[state as usize].last_read >= index
    }

    fn extended(&self, state: ValueId, text: &str) -> ValueId {
        let Prefix { reads, bytes, .. } = self.table.borrow().states[state as usize].clone();
        let (candidates, text) = (&self.reads[reads.clone()], text.as_bytes());
        let before = candidates.partition_point(|(read, _)| &read.as_bytes()[bytes..] < text);
        let count =
            candidates[before..].partition_point(|(read, _)| read.as_bytes()[bytes..].starts_with(text));
        let start = reads.start + before;
        if count == 0 { UNOBSERVED } else { self.number(start..start + count, bytes + text.len()) }
    }

    fn number(&self, reads: Range<usize>, bytes: usize) -> ValueId {
        let Table { states, ids, .. } = &mut *self.table.borrow_mut();
        *ids.entry((reads.start, bytes)).or_insert_with(|| {
            let last_read =
                self.reads[reads.clone()].iter().map(|(_, index)| *index).max().unwrap_or_default();
            states.push(Prefix { reads, bytes, last_read });
            states.len() as ValueId - 1
        })
    }
}
