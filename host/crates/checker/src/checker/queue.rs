//! Jepsen's `total-queue` checker: every enqueued message must be dequeued, and every dequeued message must have been
//! enqueued. Messages may be dequeued in any order. The checker warns if a message is dequeued too often, before its
//! enqueue began, or although all its enqueues failed. The host counts these warnings as violations. Unlike in
//! Jepsen, a message is lost only if a client found the queue empty after the message was acknowledged.

use std::collections::BTreeMap;

use serde::Serialize;

use super::cycles::evidence::named;
use super::verdict::{Finding, Unjudgeable, explained_by_fields, keep_first};
use super::{Anomaly, Valid};
use crate::history::{History, Kind, Op, Value};

/// The maximum number of findings of each kind.
const TOLD: usize = 1000;

/// The result of checking a queue. The field names are Jepsen's. Counts and lists include repetitions: a message that
/// was lost twice appears twice.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct QueueResult {
    /// False if a message is provably lost or is unexpected. Unknown if no violation was found, but a drain crashed or
    /// messages may still be queued.
    #[serde(rename = "valid?")]
    pub valid: Valid,
    /// The number of attempted enqueues.
    pub attempt_count: usize,
    /// The number of acknowledged enqueues.
    pub acknowledged_count: usize,
    /// The number of dequeued messages that match an attempted enqueue.
    pub ok_count: usize,
    /// The messages that were acknowledged before a client found the queue empty, but were never dequeued.
    pub lost: Vec<Value>,
    /// The messages that were dequeued although their enqueue was not acknowledged.
    pub recovered: Vec<Value>,
    /// The messages that were dequeued more often than they were enqueued.
    pub duplicated: Vec<Value>,
    /// The messages that were dequeued although no client tried to enqueue them.
    pub unexpected: Vec<Value>,
    #[serde(skip)]
    violations: Vec<Finding>,
    #[serde(skip)]
    unjudged: Vec<Finding>,
    #[serde(skip)]
    warnings: Vec<Finding>,
}

/// The enqueues and dequeues of one message.
#[derive(Default)]
struct Message<'h> {
    attempts: usize,
    /// The invocations of the enqueue attempts that did not definitely fail.
    possible: Vec<&'h Op>,
    acknowledged: Vec<&'h Op>,
    dequeued: Vec<&'h Op>,
}

/// The evidence about whether the queue was fully drained.
#[derive(Clone, Copy)]
struct Ending {
    /// The invocation index of the last operation that found the queue empty.
    emptied: Option<usize>,
    /// Whether a drain may have taken messages without reporting them.
    has_unknown_drain: bool,
}

/// Checks a history of `enqueue` and `dequeue` operations on single messages, and `drain` operations that return lists
/// of messages.
pub fn check(history: &History) -> QueueResult {
    let (mut messages, mut unjudged) = (BTreeMap::<&Value, Message>::new(), Vec::new());
    for op in history.client_ops() {
        match (&*op.f, op.kind) {
            ("enqueue", Kind::Invoke) => {
                let message = messages.entry(&op.value).or_default();
                message.attempts += 1;
                if history.completion_of(op.index).is_none_or(|end| end.kind != Kind::Fail) {
                    message.possible.push(op);
                }
            }
            ("enqueue", Kind::Ok) => {
                messages.entry(history.result_of(op)).or_default().acknowledged.push(op);
            }
            ("dequeue", Kind::Ok) => messages.entry(&op.value).or_default().dequeued.push(op),
            ("drain", Kind::Ok) if op.value.is_null() => {}
            ("drain", Kind::Ok) => match op.value.as_list() {
                Some(drained) => {
                    drained.iter().for_each(|message| messages.entry(message).or_default().dequeued.push(op));
                }
                None => {
                    let reason = format!("a drain must return a list, not {}", op.value.told());
                    unjudged.push(Unjudgeable::malformed(op, reason).finding(history));
                }
            },
            ("drain", Kind::Info) => {
                let text =
                    format!("{} may have drained messages without reporting them", named(history, op.index));
                unjudged.push(Finding::at(Anomaly::NothingJudged, op, text));
            }
            _ => {}
        }
    }
    let emptied =
        history.completions().filter(|op| finds_empty(op)).filter_map(|op| history.partner(op.index));
    let ending = Ending { emptied: emptied.max(), has_unknown_drain: !unjudged.is_empty() };
    let mut result = QueueResult { unjudged, ..QueueResult::default() };
    for (message, of_message) in messages {
        result.add(history, message, &of_message, ending);
    }
    for findings in [&mut result.violations, &mut result.unjudged, &mut result.warnings] {
        findings.sort_by_key(|finding| finding.op_index);
        keep_first(findings, TOLD);
    }
    result.valid = Valid::of(&result.violations, &result.unjudged);
    result
}

/// Whether a completion shows that the queue was empty. Jepsen's clients report an empty queue as a failed `dequeue`,
/// either without an error or with an error such as `:empty`.
fn finds_empty(op: &Op) -> bool {
    let means_empty = |error: &Value| {
        let name = error.as_list().and_then(<[_]>::first).unwrap_or(error).as_str().unwrap_or_default();
        ["empty", "exhausted"].iter().any(|word| name.to_lowercase().contains(word))
    };
    match (&*op.f, op.kind) {
        ("drain", Kind::Ok) => true,
        ("dequeue", Kind::Fail) => op.error.as_deref().is_none_or(means_empty),
        _ => false,
    }
}

impl QueueResult {
    fn add(&mut self, history: &History, message: &Value, of_message: &Message, ending: Ending) {
        let Message { attempts, acknowledged, dequeued, .. } = of_message;
        let repeated = |count: usize| std::iter::repeat_n(message.clone(), count);
        let ok = dequeued.len().min(*attempts);
        self.attempt_count += attempts;
        self.acknowledged_count += acknowledged.len();
        self.ok_count += ok;
        self.recovered.extend(repeated(ok.saturating_sub(acknowledged.len())));
        self.add_missing(history, message, acknowledged.get(dequeued.len()..).unwrap_or_default(), ending);
        if let Some(surplus) = dequeued.first().filter(|_| *attempts == 0) {
            self.unexpected.extend(repeated(dequeued.len()));
            let (name, told) = (named(history, surplus.index), message.told());
            let text = format!("{name} dequeued message {told}, which no client enqueued");
            self.violations.push(Finding::at(Anomaly::UnwrittenRead, surplus, text));
        } else {
            self.duplicated.extend(repeated(dequeued.len() - ok));
            self.warnings.extend(of_message.unexplained_dequeue(history, message));
        }
    }

    /// Reports a message as lost or possibly still queued. `missing` holds the message's acknowledged enqueues that
    /// have no matching dequeue, in order.
    fn add_missing(&mut self, history: &History, message: &Value, missing: &[&Op], ending: Ending) {
        let Some(first) = missing.first() else { return };
        let lost = missing.iter().filter(|enqueue| Some(enqueue.index) < ending.emptied).count();
        self.lost.extend(std::iter::repeat_n(message.clone(), lost));
        let (told, name) = (message.told(), named(history, first.index));
        let text = format!("message {told}, acknowledged in {name}, was never dequeued");
        if lost == 0 {
            let text = text + ", but it may still be queued: no later drain or dequeue found the queue empty";
            self.unjudged.push(Finding::at(Anomaly::NothingJudged, first, text));
            return;
        }
        // A crashed drain may have removed the message, so the loss is not proven.
        let findings = if ending.has_unknown_drain { &mut self.unjudged } else { &mut self.violations };
        findings.push(Finding::at(Anomaly::LostWrite, first, text));
    }
}

impl Message<'_> {
    /// Warns about the first dequeue of this message that has no matching enqueue. The host counts the warning as a
    /// violation.
    fn unexplained_dequeue(&self, history: &History, message: &Value) -> Option<Finding> {
        let is_unexplained = |(nth, dequeue): &(usize, &&Op)| {
            self.possible.get(*nth).is_none_or(|enqueue| enqueue.index > dequeue.index)
        };
        let (nth, dequeue) = self.dequeued.iter().enumerate().find(is_unexplained)?;
        let (kind, what) = match (self.possible.len(), nth) {
            (0, _) => (Anomaly::G1a, ", although every attempt to enqueue it failed"),
            (possible, _) if nth < possible => (Anomaly::PrematureRead, " before it was enqueued"),
            _ => (Anomaly::Duplicate, " more often than it was enqueued"),
        };
        let text = format!("{} dequeued message {}{what}", named(history, dequeue.index), message.told());
        Some(Finding::at(kind, dequeue, text).strictly())
    }
}

explained_by_fields!(QueueResult: violations, unjudged, warnings);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::written;

    const ENQUEUED: [&str; 6] = [
        "0 invoke enqueue 1",
        "0 ok enqueue 1",
        "0 invoke enqueue 2",
        "0 info enqueue 2",
        "1 invoke enqueue 3",
        "1 fail enqueue 3",
    ];

    fn judged(lines: &[&str]) -> QueueResult {
        check(&written(&[&ENQUEUED[..], lines].concat()))
    }

    #[test]
    fn what_was_acknowledged_comes_out_and_what_was_tried_may() {
        let drained = judged(&["9 invoke drain null", "9 ok drain [2,1]"]);
        assert_eq!((drained.valid, drained.recovered), (Valid::True, vec![Value::Int(2)]));
        let lost = judged(&[
            "9 invoke dequeue null",
            "9 ok dequeue 2",
            "9 invoke dequeue null",
            "9 fail dequeue null",
        ]);
        assert_eq!((lost.valid, lost.lost), (Valid::False, vec![Value::Int(1)]));
        assert_eq!(
            lost.violations[0].text,
            "message 1, acknowledged in operation 1 (process 0, 0.001 s), was never dequeued"
        );
    }

    #[test]
    fn a_message_from_nowhere_is_an_anomaly_and_one_that_comes_twice_a_warning() {
        let unexpected = judged(&["9 invoke drain null", "9 ok drain [1,7]"]);
        assert_eq!((unexpected.valid, unexpected.unexpected), (Valid::False, vec![Value::Int(7)]));
        let twice = judged(&["9 invoke drain null", "9 ok drain [1,1]"]);
        assert_eq!(
            (twice.valid, twice.duplicated, twice.warnings.len()),
            (Valid::True, vec![Value::Int(1)], 1)
        );
    }

    #[test]
    fn strict_checks_count_dequeues_that_no_enqueue_accounts_for() {
        let strict = |enqueues: &[&str], drained: &str, later: &[&str]| {
            let drain = ["9 invoke drain null", &format!("9 ok drain {drained}")];
            let result = judged(&[enqueues, &drain, later].concat());
            assert_eq!(result.valid, Valid::True);
            Vec::from_iter(result.warnings.iter().filter(|it| it.is_strict).map(|it| it.kind))
        };
        let retry = ["1 invoke enqueue 3", "1 ok enqueue 3"];
        assert_eq!(strict(&[], "[1,2]", &[]), []);
        assert_eq!(strict(&[], "[1,2,2]", &[]), [Anomaly::Duplicate]);
        assert_eq!(strict(&[], "[1,3]", &[]), [Anomaly::G1a]);
        assert_eq!(strict(&retry, "[1,3]", &[]), []);
        assert_eq!(strict(&retry, "[1,3,3]", &[]), [Anomaly::Duplicate]);
        assert_eq!(strict(&[retry, retry].concat(), "[1,3,3]", &[]), []);
        assert_eq!(strict(&[], "[1,3]", &retry), [Anomaly::PrematureRead]);
    }

    #[test]
    fn a_message_is_lost_only_if_the_queue_was_empty_afterwards() {
        assert_eq!(judged(&["9 invoke dequeue null", "9 ok dequeue 2"]).valid, Valid::Unknown);
        assert_eq!(judged(&["9 invoke drain null", "9 fail drain null"]).valid, Valid::Unknown);
        let overlap = ["9 invoke drain null", "1 invoke enqueue 4", "1 ok enqueue 4", "9 ok drain [1]"];
        assert_eq!((judged(&overlap).valid, judged(&overlap).lost), (Valid::Unknown, vec![]));
        for (error, expected) in [("empty", Valid::False), ("connection-refused", Valid::Unknown)] {
            let failed = format!(r#"9 fail dequeue null,"error":"{error}""#);
            assert_eq!(judged(&["9 invoke dequeue null", &failed]).valid, expected);
        }
    }

    #[test]
    fn a_drain_that_returned_nothing_found_nothing() {
        assert_eq!(judged(&["9 invoke drain null", "9 ok drain null"]).lost, vec![Value::Int(1)]);
    }

    #[test]
    fn after_a_crashed_drain_nothing_is_known_to_be_lost() {
        assert_eq!(judged(&["9 invoke drain null", "9 info drain null"]).valid, Valid::Unknown);
    }
}
