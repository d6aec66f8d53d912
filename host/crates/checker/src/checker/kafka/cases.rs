//! A bounded collection of cases: a broken log can have millions of errors, and a few examples are enough.

use super::Errors;
use crate::checker::Anomaly;
use crate::checker::cycles::evidence::{Case, Evidence};

/// The cases of one kind of error. All cases are counted, but only the first `KEPT_CASES` are stored.
#[derive(Default)]
pub(super) struct Cases {
    count: usize,
    /// The stored cases, each with the rank by which it is sorted.
    kept: Vec<(i64, Case)>,
}

/// The maximum number of stored cases of one kind. Jepsen shows 8 or 32 cases, depending on the kind.
const KEPT_CASES: usize = 256;

impl Cases {
    /// Counts a case. `describe` is called only if the case is stored.
    pub fn add(&mut self, describe: impl FnOnce() -> Case) {
        self.add_ranked(0, describe);
    }

    /// Like `add`, for cases that differ in size, such as skips. The stored cases are later sorted by `rank`.
    pub fn add_ranked(&mut self, rank: i64, describe: impl FnOnce() -> Case) {
        self.count += 1;
        if self.kept.len() < KEPT_CASES {
            self.kept.push((rank, describe()));
        }
    }

    /// Converts the cases to the `Errors` of one kind. `None` if there are no cases.
    pub fn into_errors(mut self, kind: Anomaly) -> Option<Errors> {
        self.kept.sort_by_key(|(rank, _)| *rank);
        let cases = self.kept.into_iter().map(|(_, case)| Evidence::Case(case)).collect();
        (self.count > 0).then_some(Errors { kind, count: self.count, cases })
    }
}
