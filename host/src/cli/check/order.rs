//! Histories whose indices or times contradict the order of the file, and the findings that depend on that order.

use rustc_hash::FxHashMap;

use super::judge::Judge;
use crate::checker::verdict::Finding;
use crate::checker::{Anomaly, Checked};
use crate::history::{History, Kind, Op};

/// A warning about the first place where indices or times contradict the order of the file.
pub(super) fn disorder(history: &History) -> Option<Finding> {
    let index = |op: &Op| history.original_index(op.index).unwrap_or(op.index);
    let times = || history.client_ops().map(|op| op.time_ns);
    // Jepsen's times may be a little out of order, because each client looks at the clock for itself.
    let slack_ns = (times().max()? - times().min()?) / 100;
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

/// Turns the violations that depend on the order into open questions. Returns whether there were any.
pub(super) fn withdraw_dependent(checked: &mut Checked, judge: &Judge) -> bool {
    let count = checked.violations.len();
    checked.withdraw(|Finding { kind, .. }| {
        let needs_order = kind.needs_real_time()
            || kind.needs_all_writes()
            || *kind == Anomaly::PrematureRead
            || *kind == Anomaly::LostWrite && judge.name == "total-queue";
        needs_order.then(|| "the file may not list the operations in their real order".to_owned())
    });
    checked.violations.len() < count
}

/// The warning for a result that comes from [`History::widened`].
pub(super) fn widened() -> Finding {
    let text = "the times of some records contradict the order of the file, so their operations were taken to \
                span both positions, and operations are numbered in that order";
    Finding::overall(Anomaly::DisorderedHistory, text.to_owned())
}
