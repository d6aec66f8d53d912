//! Handles histories whose indices or timestamps contradict the order of the operations in the file. A
//! violation that depends on that order may be false.

use std::mem;

use glomers_checker::checker::verdict::Finding;
use glomers_checker::checker::{Anomaly, Checked, Valid};
use glomers_checker::history::{History, Kind, Op, Recorded};
use rustc_hash::FxHashMap;

use super::judge::Judge;

const WIDENED: &str = "time goes backwards in the file, so each misplaced operation was taken to span both its \
                       position and its time, and operations are numbered in that order";

/// Runs `check`, and keeps only the violations that out-of-order records cannot explain.
///
/// To confirm a violation, this function checks the [widened](History::widened) history, in which misplaced
/// operations span longer intervals. If it returns the findings of that check, it also stores the widened
/// history in `recorded`.
pub(super) fn check(recorded: &mut Recorded, judge: &Judge, check: impl Fn(&Recorded) -> Checked) -> Checked {
    let mut checked = check(recorded);
    let is_in_doubt = checked.violations.iter().any(|finding| needs_order(finding, judge));
    let grave = disorder(&recorded.history, jitter_ns(&recorded.history));
    let slight = (is_in_doubt && grave.is_none()).then(|| disorder(&recorded.history, 0)).flatten();
    let is_grave = grave.is_some();
    let Some(warning) = grave.or(slight) else { return checked };
    let widened = is_in_doubt.then(|| recorded.history.widened()).flatten().map(|widened| {
        let in_file_order = mem::replace(&mut recorded.history, widened);
        (check(recorded), mem::replace(&mut recorded.history, in_file_order))
    });
    // Slightly out-of-order timestamps are normal. Keep the original verdict, unless the widened history is
    // valid.
    if !is_grave && widened.as_ref().is_none_or(|(checked, _)| checked.valid != Valid::True) {
        return checked;
    }
    let why = "the file may not list the operations in their real order";
    checked.withdraw(|finding| needs_order(finding, judge).then(|| why.to_owned()));
    checked.warnings.push(warning);
    match widened {
        Some((mut confirmed, history)) if confirmed.violations.len() > checked.violations.len() => {
            recorded.history = history;
            confirmed.warnings.push(Finding::overall(Anomaly::DisorderedHistory, WIDENED.to_owned()));
            confirmed
        }
        _ => checked,
    }
}

fn needs_order(Finding { kind, .. }: &Finding, judge: &Judge) -> bool {
    kind.needs_real_time()
        || kind.needs_all_writes()
        || *kind == Anomaly::PrematureRead
        || *kind == Anomaly::LostWrite && judge.name == "total-queue"
        || matches!(kind, Anomaly::LostWrite | Anomaly::NotConverged) && judge.name == "lin-kv"
}

/// Returns the tolerance for out-of-order timestamps: 1% of the history's duration. Jepsen's timestamps can
/// be slightly out of order, because each client reads the clock separately.
fn jitter_ns(history: &History) -> u64 {
    let times = || history.client_ops().map(|op| op.time_ns);
    (times().max().unwrap_or_default() - times().min().unwrap_or_default()) / 100
}

/// Returns a warning about the first operation that is out of order in the file: either its index goes
/// backwards, or its time goes backwards by more than `slack_ns`.
fn disorder(history: &History, slack_ns: u64) -> Option<Finding> {
    let index = |op: &Op| history.original_index(op.index).unwrap_or(op.index);
    let mut last_of = FxHashMap::default();
    let mut ended: Option<&Op> = None;
    for op in history.client_ops() {
        if last_of.insert(op.process, index(op)).is_some_and(|before| index(op) < before) {
            let text = format!(
                "the indices restart at operation {}, but the file was checked as one run; check each \
                 run separately",
                op.index
            );
            return Some(Finding::at(Anomaly::DisorderedHistory, op, text));
        }
        match op.kind {
            Kind::Invoke => {
                let Some(later) = ended.filter(|ended| ended.time_ns > op.time_ns.saturating_add(slack_ns))
                else {
                    continue;
                };
                let text = format!(
                    "time goes backwards from operation {} to operation {}, so the order in the file \
                     was used; sort the operations of a run by time, and check each run separately",
                    later.index, op.index
                );
                return Some(Finding::at(Anomaly::DisorderedHistory, op, text));
            }
            Kind::Ok if ended.is_none_or(|ended| ended.time_ns < op.time_ns) => ended = Some(op),
            _ => {}
        }
    }
    None
}
