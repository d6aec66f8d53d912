//! Prevents false violations when a checker skips an operation that has an unknown name or a malformed value. The
//! skipped operation may have had any effect. If it could explain a violation, the violation is downgraded to unknown.
//!
//! A violation is kept if the skipped operation failed, began after the violation was observed, or accessed only other
//! keys.

use std::collections::HashMap;

use super::verdict::Finding;
use super::{Anomaly, Checked};
use crate::history::{History, Kind, Op, Value, is_transaction};

/// The names of operations that are read-only in every checker.
const READS: [&str; 3] = ["read", "get", "poll"];

/// The operations and value format that a checker supports.
#[derive(Clone, Copy, Debug)]
pub struct Vocabulary<'a> {
    /// The names of the supported operations.
    pub operations: &'a [&'a str],
    /// Whether values are `[key, value]` and the keys are independent.
    pub has_keys: bool,
}

impl Vocabulary<'_> {
    /// Whether the checker supports this operation. An operation whose value is a list of micro-operations also counts
    /// as `txn`, because other tools do not always use that name.
    pub fn knows(&self, op: &Op) -> bool {
        self.operations.contains(&&*op.f) || self.has_transactions() && is_transaction(&op.value)
    }

    fn has_transactions(&self) -> bool {
        self.operations.contains(&"txn")
    }

    /// The keys that an operation accesses. `None` if they cannot be determined from its value.
    fn keys<'h>(&self, op: &'h Op) -> Option<Vec<&'h Value>> {
        let key_of_step = |step: &'h Value| step.as_list()?.get(1);
        match op.value.as_list()? {
            [key, _] if self.has_keys => Some(vec![key]),
            steps if self.has_transactions() && !self.has_keys => steps.iter().map(key_of_step).collect(),
            _ => None,
        }
    }
}

impl Checked {
    /// Downgrades to unknown each violation that a skipped operation could explain.
    pub fn allow_for_skipped(&mut self, history: &History, vocabulary: Vocabulary<'_>) {
        if self.violations.is_empty() && !self.warnings.iter().any(|warning| warning.is_strict) {
            return;
        }
        let skipped = Skipped::of(history, vocabulary, &self.unjudged);
        self.withdraw(|finding| {
            let op = skipped.explaining(finding)?;
            Some(format!("operation {op} could not be interpreted, and may explain this"))
        });
    }
}

/// The skipped operations that may have taken effect, identified by their invocation indices.
struct Skipped<'h> {
    history: &'h History,
    vocabulary: Vocabulary<'h>,
    /// For each key, the first skipped operation that may have changed the key's value. The entry for `None` covers
    /// operations whose keys are unknown.
    first_by_key: HashMap<Option<&'h Value>, usize>,
    /// The first skipped operation that may have changed any data.
    first: Option<usize>,
    /// The last read whose result was skipped.
    last_read: Option<usize>,
}

impl<'h> Skipped<'h> {
    fn of(history: &'h History, vocabulary: Vocabulary<'h>, unjudged: &[Finding]) -> Skipped<'h> {
        let malformed = unjudged.iter().filter(|finding| finding.kind == Anomaly::MalformedOperation);
        let malformed = malformed.filter_map(|finding| invocation(history, finding.op_index?));
        let mut ops: Vec<&Op> =
            history.invocations().filter(|op| !vocabulary.knows(op)).chain(malformed).collect();
        ops.retain(|op| history.completion_of(op.index).is_none_or(|end| end.kind != Kind::Fail));
        ops.sort_by_key(|op| op.index);
        let (mut reads, changes): (Vec<&Op>, Vec<&Op>) =
            ops.into_iter().partition(|op| READS.contains(&&*op.f));
        // Ignore reads that returned a number, because a number cannot contain the missing elements.
        reads.retain(|op| history.completion_of(op.index).is_some_and(|end| end.value.as_whole().is_none()));
        let mut first_by_key = HashMap::new();
        for op in &changes {
            let keys = vocabulary.keys(op).map_or(vec![None], |keys| keys.into_iter().map(Some).collect());
            keys.into_iter().for_each(|key| _ = first_by_key.entry(key).or_insert(op.index));
        }
        let (first, last_read) = (changes.first().map(|op| op.index), reads.last().map(|op| op.index));
        Skipped { history, vocabulary, first_by_key, first, last_read }
    }

    /// Returns the index of a skipped operation that could explain the finding, if there is one.
    fn explaining(&self, finding: &Finding) -> Option<usize> {
        if stands_alone(finding.kind, self.vocabulary) {
            return None;
        }
        let change = self.first_on_keys_of(finding);
        if !is_absence(finding.kind) {
            let shown = finding.shown_by(self.history).map_or(usize::MAX, |op| op.index);
            return change.filter(|change| *change < shown);
        }
        // A later skipped read may have returned the value that appears to be missing.
        let missed = finding.op_index.and_then(|index| invocation(self.history, index));
        change.or(self.last_read.filter(|read| missed.is_none_or(|missed| *read > missed.index)))
    }

    fn first_on_keys_of(&self, finding: &Finding) -> Option<usize> {
        let ops = finding.op_index.into_iter().chain(finding.involved.iter().map(|part| part.op_index));
        let keys: Option<Vec<Vec<&Value>>> =
            ops.map(|index| self.vocabulary.keys(invocation(self.history, index)?)).collect();
        let Some(keys) = keys.filter(|keys| !keys.is_empty()) else { return self.first };
        let keys = keys.into_iter().flatten().map(Some).chain([None]);
        keys.filter_map(|key| self.first_by_key.get(&key).copied()).min()
    }
}

/// The invocation of the operation at `index`. The index may refer to the invocation or to the completion.
fn invocation(history: &History, index: usize) -> Option<&Op> {
    history.invocation_of(index).or_else(|| history.ops().get(index))
}

/// Whether the operations in a finding of this kind prove the violation, whatever the skipped operations did.
fn stands_alone(kind: Anomaly, vocabulary: Vocabulary<'_>) -> bool {
    use Anomaly::*;
    match kind {
        // Transactions write each value only once, so a skipped operation cannot have written the aborted value.
        G1a => vocabulary.has_transactions(),
        G0 | G0Process | G0Realtime | G1b | G1c | G1cProcess | G1cRealtime => true,
        Internal | FutureRead | DuplicateElements | DuplicateId | WrongEcho | MalformedOperation => true,
        InconsistentOffsets | IntNonmonotonicPoll => true,
        _ => kind.is_mere_unavailability(),
    }
}

/// Whether this anomaly means that an expected value was never returned.
fn is_absence(kind: Anomaly) -> bool {
    matches!(kind, Anomaly::LostElement | Anomaly::LostWrite | Anomaly::Unseen)
}
