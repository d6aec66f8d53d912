//! Selects the checks that go beyond Elle's, and reports the models that remain only partly checked. All results are
//! warnings, so the result keeps Elle's verdict.

use rustc_hash::FxHashMap;

use super::causality::{self, OverBudget, Sessions};
use super::transaction::{Action, Shape, Transactions};
use super::{Anomalies, Options, visibility};
use crate::checker::Anomaly;
use crate::checker::checked::partial_check;
use crate::checker::cycles::evidence::named;
use crate::checker::cycles::model::Model;
use crate::checker::verdict::Finding;
use crate::history::History;

/// The step limit of the causal check.
const MAX_STEPS: usize = 2_000_000_000;

/// The models that are only partly checked. Each forbids an anomaly that neither Elle nor this crate detects.
const CHECKED_IN_PART: &[Model] = {
    use Model::*;
    &[
        MonotonicView,
        MonotonicSnapshotRead,
        ForwardConsistentView,
        UpdateSerializable,
        Prefix,
        ParallelSnapshotIsolation,
        ViewSerializable,
        SessionSerializable,
        OneCopySerializable,
        Linearizable,
        Sequential,
        WritesFollowReads,
        Pram,
        MonotonicReads,
        MonotonicWrites,
        ReadYourWrites,
    ]
};

/// The models that need the additional checks in this module. Those checks support only lists and registers.
const BEYOND_ELLE: &[Model] = {
    use Model::*;
    &[MonotonicAtomicView, ReadAtomic, UpdateAtomic, CausalCerone, Causal]
};

/// The anomalies that causal consistency forbids and that a single read reveals. The causal check assumes that the
/// history has none of them.
const WRONG_READS: &[Anomaly] = {
    use Anomaly::*;
    &[G1a, G1b, Internal, FutureRead, DuplicateElements, UnwrittenRead]
};

impl Options {
    /// Whether any requested model implies the model `weaker`.
    fn demands(&self, weaker: Model) -> bool {
        self.consistency_models.iter().any(|model| model.weaker().contains(weaker))
    }

    /// The kind of causal consistency that the requested models imply, if any.
    fn causality(&self) -> Option<Sessions> {
        use Model::*;
        let demands_any = |models: &[Model]| models.iter().any(|model| self.demands(*model));
        if demands_any(&[Causal, StrongSessionSnapshotIsolation]) {
            return Some(Sessions::Ordered);
        }
        demands_any(&[CausalCerone, ViewSerializable, OneCopySerializable]).then_some(Sessions::Ignored)
    }
}

/// Runs the additional checks on a list or register history in which Elle found no violation, and returns their
/// warnings.
pub(super) fn warnings(transactions: &Transactions, options: &Options) -> Vec<Finding> {
    let fractured = options
        .demands(Model::MonotonicAtomicView)
        .then(|| visibility::fractured_read(transactions, options.demands(Model::ReadAtomic)));
    let finding = fractured.flatten().or_else(|| check_causality(transactions, options));
    finding.into_iter().chain(coverage(options, options.causality().is_some(), &[])).collect()
}

/// Replaces the warning about an `internal` anomaly that the models allow, if a transaction's read lacks that
/// transaction's own write. A concurrent transaction can overwrite a value, but cannot remove it.
pub(super) fn require_own_writes(transactions: &Transactions, warnings: &mut [Finding]) -> Option<()> {
    let warning =
        warnings.iter_mut().find(|warning| warning.kind == Anomaly::Internal && !warning.is_strict)?;
    *warning = transactions.committed().find_map(|(_, transaction)| {
        let mut written = FxHashMap::default();
        let read = transactions.micro_ops(transaction).iter().find(|step| match step.action {
            Action::Write(version) => {
                written.insert(step.key, version);
                false
            }
            Action::Read(seen) => {
                written.get(&step.key).is_some_and(|own| match transactions.elements(seen) {
                    seen if transactions.shape == Shape::Register => {
                        seen.is_empty() && !transactions.value(*own).is_null()
                    }
                    seen => !seen.contains(own),
                })
            }
        })?;
        let op = &transactions.history.ops()[transaction.op];
        let (reader, read) =
            (named(transactions.history, transaction.op), transactions.micro_op_value(*read));
        let text = format!("{reader} read {}, which lacks its own earlier write", read.told());
        Some(Finding::at(Anomaly::Internal, op, text).strictly())
    })?;
    Some(())
}

/// The warnings for a history with predicate reads, which gets only Elle's checks.
pub(super) fn predicate_warnings(options: &Options) -> Vec<Finding> {
    coverage(options, false, BEYOND_ELLE)
}

/// If the requested models imply causal consistency, returns a strict warning about an anomaly in `WRONG_READS` that
/// Elle permits.
pub(super) fn wrong_read(anomalies: &Anomalies, options: &Options, history: &History) -> Option<Finding> {
    options.causality()?;
    let forbidden = options.forbidden();
    let mut permitted = WRONG_READS.iter().filter(|kind| !forbidden.contains(**kind));
    permitted.find_map(|kind| Some(anomalies.found.get(kind)?.first()?.finding(*kind, history).strictly()))
}

fn check_causality(transactions: &Transactions, options: &Options) -> Option<Finding> {
    let sessions = options.causality()?;
    let is_supplementary = options.forbidden().contains(match sessions {
        Sessions::Ignored => Anomaly::GSingleItem,
        Sessions::Ordered => Anomaly::GSingleItemProcess,
    });
    // Lists reveal their version order, so Elle's cycle search already finds their causal violations.
    if is_supplementary && transactions.shape != Shape::Register {
        return None;
    }
    match causality::check(transactions, sessions, MAX_STEPS) {
        Ok(None) if !is_supplementary && sessions == Sessions::Ignored && options.consistency_models.contains(&Model::CausalCerone) => {
            session_doubt(transactions)
        }
        Ok(violation) => violation,
        Err(OverBudget) => Some(partial_check(
            "causal consistency is checked only in part: the check reached its step limit; use a shorter history"
                .to_owned(),
        )),
    }
}

/// Warns if the history is causally consistent only when session order is ignored. Elle's `causal-cerone` must ignore
/// session order, because Elle treats it as weaker than `serializable`, which ignores session order too. Most
/// definitions of causal consistency include session order, so the warning reports such a history as only partly
/// checked.
fn session_doubt(transactions: &Transactions) -> Option<Finding> {
    let violation = causality::check(transactions, Sessions::Ordered, MAX_STEPS).ok()??;
    let text = "the history is causally consistent only if the order within each process is ignored, as \
                causal-cerone does; pass --consistency-models causal to require that order";
    Some(Finding { details: vec![violation.text], ..partial_check(text.to_owned()) })
}

/// Warns about requested models that are not fully checked: those in `CHECKED_IN_PART` and those in `uncovered`.
fn coverage(options: &Options, has_strict_check: bool, uncovered: &[Model]) -> Vec<Finding> {
    let mut warnings = Vec::new();
    if options.forbids_nothing() && !has_strict_check {
        let text = "the requested consistency models forbid no anomaly that this checker detects, so nothing was checked";
        return vec![partial_check(text.to_owned())];
    }
    let models = &options.consistency_models;
    let complete =
        || models.iter().filter(|model| !CHECKED_IN_PART.contains(model) && !uncovered.contains(model));
    let partial = models.iter().filter(|model| !complete().any(|other| other.weaker().contains(**model)));
    let names: Vec<_> = partial.map(|model| model.name()).collect();
    if !names.is_empty() {
        warnings.push(partial_check(format!(
            "{} is checked only in part: the anomalies that distinguish it from weaker models are not detected",
            names.join(", ")
        )));
    }
    warnings
}
