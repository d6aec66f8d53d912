//! Detects histories that do not fit their checker. For example, a history may contain another workload's
//! operations, or keys that the checker ignores.

use glomers_checker::checker::skipped::Vocabulary;
use glomers_checker::checker::verdict::{Finding, NO_CLIENTS, NO_RESULTS};
use glomers_checker::checker::{Anomaly, Checked, Valid};
use glomers_checker::history::{History, Op, Recorded, Value, is_transaction};
use glomers_protocol::quote;

use super::judge::Judge;

/// The maximum number of unknown operation names that a warning lists.
const MAX_NAMES: usize = 16;

/// Returns the reason why `judge` cannot check this history, or `None` if it can.
pub(super) fn unfit(recorded: &Recorded, judge: &Judge) -> Option<String> {
    let no_results = || recorded.history.file_notes().lacks_results.then(|| NO_RESULTS.to_owned());
    on_several_registers(&recorded.history, judge)
        .or_else(|| foreign(&recorded.history, &judge.operations()))
        .or_else(|| on_many_objects(recorded, judge))
        .or_else(no_results)
}

/// Returns warnings about anything that makes the verdict less reliable, such as skipped operations or
/// ignored keys.
pub(super) fn warnings(recorded: &Recorded, judge: &Judge, verdict: Valid) -> Vec<Finding> {
    let history = &recorded.history;
    let silence = match history.client_ops().next() {
        None => Some(NO_CLIENTS.to_owned()),
        Some(_) => judge.silence(history).filter(|_| verdict == Valid::True),
    };
    let others = [
        silence.map(|text| Finding::nothing_judged(&text)),
        passed_over(history, &judge.understood_operations()),
        ignored_keys(recorded, judge),
        unreadable_time(history),
    ];
    others.into_iter().flatten().collect()
}

/// Downgrades a violation to unknown if an operation that the checker skipped could explain it.
pub(super) fn allow_for_skipped(checked: &mut Checked, history: &History, judge: &Judge) {
    let operations = judge.understood_operations();
    checked.allow_for_skipped(history, Vocabulary { operations: &operations, has_keys: judge.has_keys() });
}

/// Changes a standalone checker's verdict from valid to unknown if the checker had nothing to check.
pub(super) fn require_evidence(checked: &mut Checked, history: &History, judge: &Judge) {
    if checked.valid == Valid::True && judge.is_named_checker() && judge.silence(history).is_some() {
        checked
            .unjudged
            .extend(checked.warnings.extract_if(.., |warning| warning.says_that_nothing_was_judged()));
        checked.valid = Valid::of(&[], &checked.unjudged);
    }
}

fn unreadable_time(history: &History) -> Option<Finding> {
    let time = history.file_notes().unreadable_time.as_ref()?.told();
    let text = format!(
        "the `time` {time} is neither a number nor a date, so the order of the file could not be verified"
    );
    Some(Finding::overall(Anomaly::MalformedOperation, text))
}

/// Returns an error message if the history has client operations, but none that is in `operations`.
fn foreign(history: &History, operations: &[&str]) -> Option<String> {
    let first = history.client_ops().next()?;
    if history.client_ops().any(|op| Vocabulary { operations, has_keys: false }.knows(op)) {
        return None;
    }
    let (wanted, found) = (operations.join("`, `"), quote(&first.f));
    Some(format!("the history has `{found}`, but none of this workload's operations (`{wanted}`); check -w"))
}

/// Returns an error message if the history has transactions of Knossos's multi-register model, but the
/// checker is for a different register model.
fn on_several_registers(history: &History, judge: &Judge) -> Option<String> {
    let names: &[&str] = match &*judge.name {
        "register" | "cas-register" => &["read", "write", "r", "w"],
        "rw-register" | "txn-rw-register" => &["read", "write"],
        _ => return None,
    };
    let is_step = |step: &Value| {
        step.as_list().and_then(|step| step.first()?.as_str()).is_some_and(|f| names.contains(&f))
    };
    let has_steps = |op: &Op| {
        is_transaction(&op.value)
            && op.value.as_list().is_some_and(|steps| !steps.is_empty() && steps.iter().all(is_step))
    };
    let mut ops = history.invocations().filter(|op| !op.value.is_null()).peekable();
    (ops.peek().is_some() && ops.all(has_steps)).then(|| {
        format!("{} cannot check these transactions on several registers; pass -w multi-register", judge.name)
    })
}

/// Returns an error message if a single-object checker is given operations on several keys. The checker would
/// mix up the keys and report false violations.
fn on_many_objects(recorded: &Recorded, judge: &Judge) -> Option<String> {
    let history = &recorded.history;
    let is_pair = |op: &Op| op.value.as_list().is_some_and(|parts| parts.len() == 2);
    let asks_of_key = |op: &Op| op.f != "cas" && matches!(op.value.as_list(), Some([_, Value::Null]));
    let are_pairs = || history.invocations().all(is_pair) && history.invocations().any(asks_of_key);
    let have_keys = || history.invocations().all(|op| recorded.keys.of(history, op.index).is_some());
    let what = match judge.has_one_object() {
        true if has_several_keys(recorded) && have_keys() => "the operations have several keys",
        true if are_pairs() => "every value is [key, value]",
        _ => return None,
    };
    Some(format!(
        "{what}, but {} checks a single object; add --independent to check each key separately",
        judge.name
    ))
}

fn has_several_keys(recorded: &Recorded) -> bool {
    let history = &recorded.history;
    let mut keys = history.invocations().filter_map(|op| recorded.keys.of(history, op.index));
    let first = keys.next();
    keys.any(|key| Some(key) != first)
}

/// Returns a warning if the operations have different `key` fields, which the checker ignores.
fn ignored_keys(recorded: &Recorded, judge: &Judge) -> Option<Finding> {
    let is_ignored = !judge.has_keys() && has_several_keys(recorded);
    let text = format!("{} ignores the `key` field of operations", judge.name);
    is_ignored.then(|| Finding::overall(Anomaly::MalformedOperation, text))
}

/// Returns a warning that lists the operations which the checker skips as unknown. Such operations may have
/// changed the data that the checker examines.
fn passed_over(history: &History, operations: &[&str]) -> Option<Finding> {
    let mut strange: Vec<&Op> = Vec::new();
    for op in history.invocations().filter(|op| !Vocabulary { operations, has_keys: false }.knows(op)) {
        if strange.len() < MAX_NAMES && strange.iter().all(|known| known.f != op.f) {
            strange.push(op);
        }
    }
    let names: Vec<String> = strange.iter().map(|op| quote(&op.f)).collect();
    let text = format!("skipped an unknown operation: {}", names.join(", "));
    strange.first().map(|first| Finding::at(Anomaly::MalformedOperation, first, text))
}
