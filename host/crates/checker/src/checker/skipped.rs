//! Keeps a checker from accusing a system because of operations that it skipped. An operation with an unknown name or
//! a malformed value may have done anything, so a violation that it could explain is only reported as unknown.
//!
//! A violation stands if the skipped operation failed, began after the violation showed, or was on other keys.

use std::collections::HashMap;

use super::verdict::Finding;
use super::{Anomaly, Checked};
use crate::history::{History, Kind, Op, Value, is_transaction};

/// Operations that change nothing, in every checker that has them.
const READS: [&str; 3] = ["read", "get", "poll"];

/// What a checker understands of a history.
#[derive(Clone, Copy, Debug)]
pub struct Vocabulary<'a> {
    /// The names of its operations.
    pub operations: &'a [&'a str],
    /// Whether values are `[key, value]`, and keys have nothing to do with each other.
    pub has_keys: bool,
}

impl Vocabulary<'_> {
    /// Whether the checker knows this operation. Transactions are recognized by their value, because other tools give
    /// them other names.
    pub fn knows(&self, op: &Op) -> bool {
        self.operations.contains(&&*op.f) || self.has_transactions() && is_transaction(&op.value)
    }

    fn has_transactions(&self) -> bool {
        self.operations.contains(&"txn")
    }

    /// The keys that an operation touches; `None` if its value does not show them.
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
    /// Turns the violations that a skipped operation could explain into open questions.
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

/// The skipped operations that may have taken effect, by the indices of their invocations.
struct Skipped<'h> {
    history: &'h History,
    vocabulary: Vocabulary<'h>,
    /// The first that may have changed each key; under `None`, any key.
    first_by_key: HashMap<Option<&'h Value>, usize>,
    /// The first that may have changed anything.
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
        // A number cannot hold the elements that seem to be missing.
        reads.retain(|op| history.completion_of(op.index).is_some_and(|end| end.value.as_whole().is_none()));
        let mut first_by_key = HashMap::new();
        for op in &changes {
            let keys = vocabulary.keys(op).map_or(vec![None], |keys| keys.into_iter().map(Some).collect());
            keys.into_iter().for_each(|key| _ = first_by_key.entry(key).or_insert(op.index));
        }
        let (first, last_read) = (changes.first().map(|op| op.index), reads.last().map(|op| op.index));
        Skipped { history, vocabulary, first_by_key, first, last_read }
    }

    /// A skipped operation that could explain a finding.
    fn explaining(&self, finding: &Finding) -> Option<usize> {
        if stands_alone(finding.kind, self.vocabulary) {
            return None;
        }
        let change = self.first_on_keys_of(finding);
        if !is_absence(finding.kind) {
            let shown = finding.shown_by(self.history).map_or(usize::MAX, |op| op.index);
            return change.filter(|change| *change < shown);
        }
        // What seems to be missing may have been returned later.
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

/// The invocation of the operation that has a record at this index.
fn invocation(history: &History, index: usize) -> Option<&Op> {
    history.invocation_of(index).or_else(|| history.ops().get(index))
}

/// Whether the operations of a finding prove it, whatever else happened.
fn stands_alone(kind: Anomaly, vocabulary: Vocabulary<'_>) -> bool {
    use Anomaly::*;
    match kind {
        // Transactions write each value once, so nothing else can have written it.
        G1a => vocabulary.has_transactions(),
        G0 | G0Process | G0Realtime | G1b | G1c | G1cProcess | G1cRealtime => true,
        Internal | FutureRead | DuplicateElements | DuplicateId | WrongEcho | MalformedOperation => true,
        InconsistentOffsets | IntNonmonotonicPoll => true,
        _ => kind.is_mere_unavailability(),
    }
}

/// Whether a finding says that no operation returned something.
fn is_absence(kind: Anomaly) -> bool {
    matches!(kind, Anomaly::LostElement | Anomaly::LostWrite | Anomaly::Unseen)
}
