//! Random IDs for recent terms. Servers on restored disks can use a term a second time, and two different
//! entries then have the same term and index. The IDs distinguish the two uses.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::log::Term;

/// The number of term IDs to keep. It is small, because every disk write includes them.
const KEPT_TERMS: usize = 16;

/// The ID that each term's leader chose. Leaders of older versions choose none.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct TermIds(BTreeMap<Term, u32>);

impl TermIds {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn insert(&mut self, term: Term, id: u32) {
        self.0.insert(term, id);
        if self.0.len() > KEPT_TERMS {
            self.0.pop_first();
        }
    }

    pub(crate) fn merge(&mut self, other: &TermIds) {
        other.0.iter().for_each(|(&term, &id)| self.insert(term, id));
    }

    /// The first term that has a different ID in `other`.
    pub(crate) fn conflict(&self, other: &TermIds) -> Option<Term> {
        let differs = |(term, id): &(&Term, &u32)| self.0.get(term).is_some_and(|own| own != *id);
        other.0.iter().find(differs).map(|(term, _)| *term)
    }
}
