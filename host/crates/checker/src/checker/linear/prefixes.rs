//! The states of a string that is appended to, as far as reads can tell them apart. Only a prefix of some read's
//! result can ever be observed, so all other strings are one state, and the orders of unread appends never multiply.

use std::cell::RefCell;
use std::ops::Range;
use std::sync::Arc;

use rustc_hash::FxHashMap;

use super::calls::{INITIAL, ValueId};

/// The state of every string that no read's result begins with. Only a write leads out of it.
pub(super) const UNOBSERVED: ValueId = ValueId::MAX;

/// An appended string, numbered in order of appearance.
pub(super) type SuffixId = u32;

/// The prefixes of one key's read results, numbered when the search first reaches them.
#[derive(Debug)]
pub(super) struct Prefixes {
    /// Each read's result and the index of its completion, sorted.
    reads: Vec<(Arc<str>, usize)>,
    suffixes: Vec<Arc<str>>,
    suffix_ids: FxHashMap<Arc<str>, SuffixId>,
    table: RefCell<Table>,
}

#[derive(Debug, Default)]
struct Table {
    states: Vec<Prefix>,
    /// By the first read that begins with a prefix, and its length.
    ids: FxHashMap<(usize, usize), ValueId>,
    steps: FxHashMap<(ValueId, SuffixId), ValueId>,
}

#[derive(Clone, Debug)]
struct Prefix {
    /// The reads that begin with it.
    reads: Range<usize>,
    bytes: usize,
    /// The index of the last completion among them.
    last_read: usize,
}

impl Prefixes {
    /// The empty string is the state [`INITIAL`].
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

    /// The number of an appended string.
    pub fn suffix(&mut self, text: Arc<str>) -> SuffixId {
        *self.suffix_ids.entry(text).or_insert_with_key(|text| {
            self.suffixes.push(text.clone());
            self.suffixes.len() as SuffixId - 1
        })
    }

    /// The state that is this string.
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

    /// Whether a read that completes at this index or later begins with the state.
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
