//! Checks each client's session (spec 9.8): its polls must advance through a log without skipping or going back, and
//! its sends must be stored in the order in which it sent them. Consecutive messages within one operation are checked
//! in the same way.

use std::collections::HashSet;

use rustc_hash::FxHashMap;

use super::cases::Cases;
use super::logs::{KEPT, Logs, listed};
use super::records::{ByKey, KeyId, MessageId, Placed, Record, Records};
use crate::checker::cycles::evidence::{Case, Field};
use crate::history::{History, Kind, Op, Process, Value};

/// The ordering errors found in one kind of message sequence, such as consecutive polls.
#[derive(Default)]
pub(super) struct Steps {
    /// Cases in which the sequence skipped messages of the log.
    pub skips: Cases,
    /// Cases in which the sequence moved backwards or repeated a message.
    pub nonmonotonic: Cases,
}

/// Checks each pair of consecutive polls of the same key by the same process.
pub(super) fn polls(history: &History, records: &Records, logs: &Logs) -> Steps {
    let mut steps = Steps::default();
    let remember = |record: &Record| record.op.kind == Kind::Ok;
    walk(
        history,
        records,
        |record| &record.polls,
        remember,
        |key, (before, last), (record, next)| {
            let (Some(last), Some(next)) = (last, next) else { return };
            let step = Step { records, logs, key, from: last, to: next };
            match step.distance() {
                1 => {}
                rank @ 2.. => steps.skips.add_ranked(rank, || step.skip_between(before, record)),
                rank => steps.nonmonotonic.add_ranked(rank, || {
                    let (polled, before_polled) = (record.name(records), before.name(records));
                    let (key, from, to) = (step.key().told(), step.from().told(), step.to().told());
                    let text = format!(
                        "{polled} polled key {key} starting at message {to}, though {before_polled} \
                         had already reached {from}"
                    );
                    step.nonmonotonic_between(before, record, text)
                }),
            }
        },
    );
    steps
}

/// Finds sends that were stored before an earlier send by the same process to the same key.
pub(super) fn nonmonotonic_sends(history: &History, records: &Records, logs: &Logs) -> Cases {
    let mut cases = Cases::default();
    let remember = |record: &Record| matches!(record.op.kind, Kind::Ok | Kind::Info);
    walk(
        history,
        records,
        |record| &record.sends,
        remember,
        |key, (before, last), (record, next)| {
            let (Some(last), Some(next)) = (last, next) else { return };
            let step = Step { records, logs, key, from: last, to: next };
            if record.op.kind == Kind::Fail || step.distance() >= 1 {
                return;
            }
            cases.add_ranked(step.distance(), || {
                let (sent, before_sent) = (record.name(records), before.name(records));
                let (key, from, to) = (step.key().told(), step.from().told(), step.to().told());
                let text = format!(
                    "{sent} sent message {to} to key {key}, but the log does not have it after \
                     {from}, which {before_sent} sent earlier"
                );
                step.nonmonotonic_between(before, record, text)
            });
        },
    );
    cases
}

/// Checks the consecutive messages that a single operation polled from each key.
pub(super) fn inside_polls(records: &Records, logs: &Logs) -> Steps {
    inside(records, logs, "polled", |record| &record.polls)
}

/// Checks the consecutive messages that a single operation sent to each key.
pub(super) fn inside_sends(records: &Records, logs: &Logs) -> Steps {
    inside(records, logs, "sent", |record| &record.sends)
}

fn inside<'r>(
    records: &'r Records,
    logs: &Logs,
    did: &str,
    lists: impl Fn(&'r Record) -> &'r ByKey,
) -> Steps {
    let mut steps = Steps::default();
    for record in &records.ops {
        let pairs =
            lists(record).iter().flat_map(|(key, placed)| placed.windows(2).map(move |pair| (*key, pair)));
        for (key, pair) in pairs {
            let step = Step { records, logs, key, from: pair[0].message(), to: pair[1].message() };
            match step.distance() {
                1 => {}
                rank @ 2.. => steps.skips.add_ranked(rank, || step.inside(record, did)),
                rank => steps.nonmonotonic.add_ranked(rank, || step.inside(record, did)),
            }
        }
    }
    steps
}

/// An operation, with its first or last message for one key. The message is `None` if the operation polled no message.
type End<'r, 'h> = (&'r Record<'h>, Option<MessageId>);

/// Calls `compare` for consecutive operations of the same process on the same key. `compare` receives the previous
/// operation with its last message, and the current operation with its first message. An operation counts as the
/// previous one only if `remember` returns true for it.
///
/// If an `assign` may have taken effect, the process's previous operation is forgotten for each key that the `assign`
/// omits. The process may later resume those keys at any offset.
fn walk<'r, 'h>(
    history: &'h History,
    records: &'r Records<'h>,
    lists: impl Fn(&'r Record<'h>) -> &'r ByKey,
    remember: impl Fn(&Record) -> bool,
    mut compare: impl FnMut(KeyId, End<'r, 'h>, End<'r, 'h>),
) {
    let mut last_of: FxHashMap<Process, FxHashMap<KeyId, End>> = FxHashMap::default();
    let mut next_record = records.ops.iter().peekable();
    for op in history.completions() {
        let Some(record) = next_record.next_if(|record| record.op.index == op.index) else {
            if let Some(last) =
                last_of.get_mut(&op.process).filter(|_| &*op.f == "assign" && op.kind != Kind::Fail)
            {
                let assigned = assigned(op);
                last.retain(|key, _| assigned.contains(records.keys[*key]));
            }
            continue;
        };
        let last = last_of.entry(op.process).or_default();
        for (key, placed) in lists(record) {
            if let Some(before) = last.get(key) {
                compare(*key, *before, (record, placed.first().map(Placed::message)));
            }
            if remember(record) {
                last.insert(*key, (record, placed.last().map(Placed::message)));
            }
        }
    }
}

/// The keys that an `assign` names.
pub(super) fn assigned(op: &Op) -> HashSet<&Value> {
    op.value.as_list().unwrap_or_default().iter().collect()
}

/// Two messages of one log that a client observed consecutively.
struct Step<'a> {
    records: &'a Records<'a>,
    logs: &'a Logs,
    key: KeyId,
    from: MessageId,
    to: MessageId,
}

impl<'a> Step<'a> {
    fn distance(&self) -> i64 {
        self.logs.distance(self.from, self.to)
    }

    fn key(&self) -> &Value {
        self.records.keys[self.key]
    }

    fn from(&self) -> &Value {
        self.records.value(self.from)
    }

    fn to(&self) -> &Value {
        self.records.value(self.to)
    }

    fn skipped(&self) -> impl Iterator<Item = &'a Value> {
        self.logs.between(self.key, self.from, self.to).iter().map(|message| self.records.value(*message))
    }

    /// The skipped messages to mention in a description. This excludes duplicates of `from` and `to`, because the
    /// client did see those two messages.
    fn others_skipped(&self) -> impl Iterator<Item = &'a Value> {
        self.skipped().filter(|value| ![self.from(), self.to()].contains(value))
    }

    fn skip_between(&self, before: &Record, record: &Record) -> Case {
        let skipped = match listed(self.others_skipped()) {
            none if none.is_empty() => none,
            some => format!(", skipping {some}"),
        };
        let text = format!(
            "{} polled key {} starting at message {}{skipped}, though {} had stopped at {}",
            record.name(self.records),
            self.key().told(),
            self.to().told(),
            before.name(self.records),
            self.from().told()
        );
        let ops = ("ops", Field::Ops(vec![before.op.index, record.op.index]));
        let fields = vec![self.key_field(), self.delta_field(), self.skipped_field(), ops];
        Case { op: Some(record.op.index), fields, text }
    }

    fn nonmonotonic_between(&self, before: &Record, record: &Record, text: String) -> Case {
        let ops = ("ops", Field::Ops(vec![before.op.index, record.op.index]));
        let fields = vec![self.key_field(), self.values_field(), self.delta_field(), ops];
        Case { op: Some(record.op.index), fields, text }
    }

    fn inside(&self, record: &Record, did: &str) -> Case {
        let op = ("op", Field::Op(record.op.index));
        let mut fields = vec![self.key_field(), self.values_field(), self.delta_field(), op];
        let how = match self.distance() {
            2.. => {
                fields.push(self.skipped_field());
                match listed(self.others_skipped()) {
                    none if none.is_empty() => {
                        format!("after {}, from later in the log", self.from().told())
                    }
                    skipped => format!("right after {}, skipping {skipped}", self.from().told()),
                }
            }
            0 => "twice in a row".to_owned(),
            _ => format!("after {}, which comes later in the log", self.from().told()),
        };
        let text = format!(
            "{} {did} message {} of key {} {how}",
            record.name(self.records),
            self.to().told(),
            self.key().told()
        );
        Case { op: Some(record.op.index), fields, text }
    }

    fn key_field(&self) -> (&'static str, Field) {
        ("key", Field::Value(self.key().clone()))
    }

    fn values_field(&self) -> (&'static str, Field) {
        ("values", Field::Value(Value::List(vec![self.from().clone(), self.to().clone()])))
    }

    fn delta_field(&self) -> (&'static str, Field) {
        ("delta", Field::Value(Value::Int(self.distance())))
    }

    fn skipped_field(&self) -> (&'static str, Field) {
        ("skipped", Field::Value(self.skipped().take(KEPT).cloned().collect()))
    }
}
