//! Reconstructs the content of each log from the history (spec 9.8). The sources are the offsets that polls returned,
//! regardless of the poll's outcome, and the offsets assigned to sends that took effect. Offsets may have gaps of any
//! size, and the gaps use no memory.

use std::collections::BTreeMap;

use rustc_hash::FxHashSet;
use smallvec::SmallVec;

use super::cases::Cases;
use super::records::{KeyId, MessageId, Placed, Record, Records};
use crate::checker::Anomaly;
use crate::checker::cycles::evidence::{Case, Field};
use crate::checker::places::Places;
use crate::checker::verdict::Finding;
use crate::history::{History, Value};

type ByOffset = BTreeMap<i64, SmallVec<[MessageId; 1]>>;

/// The log of every key.
#[derive(Debug)]
pub(super) struct Logs {
    /// For each key, a map from each offset to the messages seen at it, in order of appearance. A correct log has one
    /// message per offset.
    by_offset: Vec<ByOffset>,
    /// For each key, its messages in offset order, without gaps. If an offset has several messages, the first one seen
    /// is used.
    by_index: Vec<Vec<MessageId>>,
    /// The inverse of `by_index`. A message that occurs twice maps to its later index. A message that is not in
    /// `by_index` has no entry.
    index_of: Places,
    /// The lowest index at which each message was seen. An index is a position in the log with the gaps between offsets
    /// removed. Unlike `index_of`, this covers every message at an offset that has several.
    pub first_index_of: Places,
    /// The highest index at which each message was seen.
    pub last_index_of: Places,
}

impl Logs {
    pub fn of(records: &Records) -> Logs {
        let mut by_offset = vec![ByOffset::new(); records.keys.len()];
        // Nearly every message has a single offset, so only additional offsets go into the slower hash set.
        let mut first_offset_of = vec![None; records.messages.len()];
        let mut others: FxHashSet<(MessageId, i64)> = FxHashSet::default();
        let mut put = |key: KeyId, placed: &[Placed]| {
            for placed in placed {
                let (message, Some(offset)) = (placed.message(), placed.offset()) else { continue };
                let is_new = match first_offset_of[message] {
                    Some(first) => first != offset && others.insert((message, offset)),
                    None => true,
                };
                if is_new {
                    first_offset_of[message].get_or_insert(offset);
                    by_offset[key].entry(offset).or_default().push(message);
                }
            }
        };
        for record in &records.ops {
            record.polls.iter().for_each(|(key, placed)| put(*key, placed));
            if records.is_committed(record) {
                record.sends.iter().for_each(|(key, placed)| put(*key, placed));
            }
        }
        Logs::from_offsets(by_offset, records.messages.len())
    }

    fn from_offsets(by_offset: Vec<ByOffset>, message_count: usize) -> Logs {
        let mut index_of = Places::none(message_count);
        let mut first_index_of = Places::none(message_count);
        let mut last_index_of = Places::none(message_count);
        let mut by_index = Vec::with_capacity(by_offset.len());
        for log in &by_offset {
            by_index.push(log.values().map(|messages| messages[0]).collect());
            for (index, messages) in log.values().enumerate() {
                index_of.set(messages[0], index);
                for message in messages {
                    first_index_of.set_first(*message, index);
                    last_index_of.set(*message, index);
                }
            }
        }
        Logs { by_offset, by_index, index_of, first_index_of, last_index_of }
    }

    /// The signed distance from `from` to `to` in their log, in messages. If either position is unknown, the messages
    /// are assumed to be adjacent.
    pub fn distance(&self, from: MessageId, to: MessageId) -> i64 {
        match (self.index_of.get(from), self.index_of.get(to)) {
            (Some(from), Some(to)) => to as i64 - from as i64,
            _ => 1,
        }
    }

    /// The messages that lie strictly between `from` and `to` in their log.
    pub fn between(&self, key: KeyId, from: MessageId, to: MessageId) -> &[MessageId] {
        match (self.index_of.get(from), self.index_of.get(to)) {
            (Some(from), Some(to)) => self.by_index[key].get(from + 1..to).unwrap_or_default(),
            _ => &[],
        }
    }

    /// The message that immediately precedes `message` in its log.
    pub fn previous(&self, key: KeyId, message: MessageId) -> Option<MessageId> {
        let index = self.index_of.get(message)?.checked_sub(1)?;
        Some(self.by_index[key][index])
    }

    /// Finds messages that occur at several offsets.
    pub fn duplicates(&self, records: &Records) -> Cases {
        let mut cases = Cases::default();
        for (key, log) in self.by_offset.iter().enumerate() {
            let mut offsets_of: BTreeMap<MessageId, Vec<i64>> = BTreeMap::new();
            for (offset, messages) in log {
                for message in messages.iter().filter(|message| self.is_repeated(**message)) {
                    offsets_of.entry(*message).or_default().push(*offset);
                }
            }
            for (message, offsets) in offsets_of {
                cases.add_ranked(offsets.len() as i64, || duplicate(records, key, message, &offsets));
            }
        }
        cases
    }

    fn is_repeated(&self, message: MessageId) -> bool {
        self.first_index_of.get(message) != self.last_index_of.get(message)
    }

    /// Finds offsets that hold several messages.
    pub fn inconsistent_offsets(&self, history: &History, records: &Records) -> Cases {
        let mut cases = Cases::default();
        for (key, log) in self.by_offset.iter().enumerate() {
            for (index, (offset, messages)) in
                log.iter().enumerate().filter(|(_, (_, messages))| messages.len() > 1)
            {
                let rank = messages.len() as i64;
                cases.add_ranked(rank, || {
                    inconsistent_offset(history, records, key, (index, *offset), messages)
                });
            }
        }
        cases
    }

    /// The operations that demonstrate a case of [`Logs::inconsistent_offsets`], with their roles. The case does not
    /// store these operations, because a case holds only the fields that Jepsen reports.
    pub fn parts_of_conflict(&self, records: &Records, case: &Case) -> Option<Vec<(usize, String)>> {
        let (key, offset) = (case.value("key")?, case.value("offset")?.as_i64()?);
        let key = records.keys.iter().position(|other| *other == key)?;
        let part = |(_, record, is_sender): (MessageId, &Record, bool)| {
            (record.op.index, format!("{} offset {offset}", if is_sender { "got" } else { "polled" }))
        };
        Some(rivals(records, self.by_offset[key].get(&offset)?, offset).into_iter().map(part).collect())
    }

    /// Reports each key that has a negative offset, with one finding per key.
    pub fn negative_offsets(&self, records: &Records) -> impl Iterator<Item = Finding> {
        let lowest =
            self.by_offset.iter().enumerate().filter_map(|(key, log)| Some((key, *log.keys().next()?)));
        lowest.filter(|(_, offset)| *offset < 0).map(|(key, offset)| {
            let key = records.keys[key].told();
            let text = format!("key {key} has a message at offset {offset}, but offsets start at 0");
            Finding::overall(Anomaly::NegativeOffset, text)
        })
    }
}

fn inconsistent_offset(
    history: &History,
    records: &Records,
    key: KeyId,
    (index, offset): (usize, i64),
    messages: &[MessageId],
) -> Case {
    let mut values: Vec<&Value> = messages.iter().map(|message| records.value(*message)).collect();
    values.sort();
    let key = records.keys[key];
    let count = values.len();
    let witnesses = rivals(records, messages, offset);
    let observations = witnesses.iter().map(|(message, record, is_sender)| {
        let (verb, value) = (if *is_sender { "sent" } else { "polled" }, records.value(*message).told());
        let via = history.node_of(record.op.process).map(|node| format!(" via {node}"));
        format!("{} {verb} {value}{}", record.name(records), via.unwrap_or_default())
    });
    let text = format!(
        "offset {offset} of key {key} holds {count} different messages: {}; {}",
        listed(values.iter().copied()),
        observations.collect::<Vec<_>>().join(", "),
        key = key.told()
    );
    let fields = vec![
        ("key", Field::Value(key.clone())),
        ("offset", Field::Value(Value::Int(offset))),
        ("index", Field::Value(Value::Int(index as i64))),
        ("values", Field::Value(values.into_iter().take(KEPT).cloned().collect())),
    ];
    Case { op: witnesses.iter().map(|(_, record, _)| record.op.index).max(), fields, text }
}

/// Picks two of the conflicting messages at one offset. For each message, returns an operation that saw the message at
/// that offset, and whether that operation sent it. Sends are preferred, because they show which nodes assigned the
/// offset.
fn rivals<'r, 'h>(
    records: &'r Records<'h>,
    messages: &[MessageId],
    offset: i64,
) -> Vec<(MessageId, &'r Record<'h>, bool)> {
    let send = |message: MessageId| {
        let record = &records.ops[records.writer_of.get(message)?];
        let is_there = record.sent().any(|sent| sent.message() == message && sent.offset() == Some(offset));
        is_there.then_some((message, record, true))
    };
    let other = |message: MessageId| {
        witness(records, message, offset).map(|(record, is_sender)| (message, record, is_sender))
    };
    let messages = || messages.iter().copied();
    let others = messages().filter(|message| send(*message).is_none()).filter_map(other);
    let mut rivals: Vec<_> = messages().filter_map(send).chain(others).take(2).collect();
    rivals.sort_by_key(|(_, record, _)| record.op.index);
    rivals
}

fn duplicate(records: &Records, key: KeyId, message: MessageId, offsets: &[i64]) -> Case {
    let count = offsets.len();
    let observation = |offset: &i64| {
        let (record, is_sender) = witness(records, message, *offset)?;
        let learnt = if is_sender { "sent it and got offset" } else { "polled it at" };
        Some(format!("{} {learnt} {offset}", record.name(records)))
    };
    let witnesses: Vec<_> = offsets.iter().filter_map(observation).take(2).collect();
    let offsets: Vec<Value> = offsets.iter().take(KEPT).map(|offset| Value::Int(*offset)).collect();
    let (key, value) = (records.keys[key], records.value(message));
    let text = format!(
        "message {value} of key {key} is at {count} offsets: {}; {}",
        listed(&offsets),
        witnesses.join(", "),
        value = value.told(),
        key = key.told()
    );
    let fields = vec![
        ("key", Field::Value(key.clone())),
        ("value", Field::Value(value.clone())),
        ("count", Field::Value(Value::Int(count as i64))),
        ("offsets", Field::Value(Value::List(offsets))),
    ];
    Case { op: records.first_seen(message), fields, text }
}

/// The first operation that saw a message at an offset, and whether it sent the message rather than polled it.
fn witness<'r, 'h>(
    records: &'r Records<'h>,
    message: MessageId,
    offset: i64,
) -> Option<(&'r Record<'h>, bool)> {
    let is_there = |placed: &Placed| placed.message() == message && placed.offset() == Some(offset);
    records.ops.iter().find_map(|record| {
        let is_sender = record.sent().any(is_there);
        (is_sender || record.polled().any(is_there)).then_some((record, is_sender))
    })
}

/// The maximum length of a list stored in a case. The limit matters because there may be as many cases as operations.
pub(super) const KEPT: usize = 64;

/// The maximum number of messages that an explanation lists.
const LISTED: usize = 8;

/// Formats the first `LISTED` values as a comma-separated list, followed by the number of omitted values.
pub(super) fn listed<'v>(values: impl IntoIterator<Item = &'v Value>) -> String {
    let mut values = values.into_iter();
    let shown: Vec<String> = values.by_ref().take(LISTED).map(|value| value.told().to_string()).collect();
    match values.count() {
        0 => shown.join(", "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}
