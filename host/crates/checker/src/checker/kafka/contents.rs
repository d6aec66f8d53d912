//! Compares sends with polls, to find messages that should not have been polled and messages that were never polled
//! (spec 9.8).

use std::collections::{BTreeMap, BTreeSet};

use super::cases::Cases;
use super::logs::Logs;
use super::records::{KeyId, MessageId, Placed, Record, Records};
use crate::checker::Anomaly;
use crate::checker::cycles::evidence::{Case, Field};
use crate::checker::verdict::Finding;
use crate::history::{Kind, Value};

/// Finds polls that returned a message whose send failed (`G1a`).
pub(super) fn aborted_reads(records: &Records) -> Cases {
    let mut has_failed = vec![false; records.messages.len()];
    for record in records.ops.iter().filter(|record| record.op.kind == Kind::Fail) {
        record.sent().for_each(|sent| has_failed[sent.message()] = true);
    }
    let mut cases = Cases::default();
    for reader in records.ops.iter().filter(|record| record.op.kind == Kind::Ok) {
        for message in reader.polled().map(Placed::message).filter(|message| has_failed[*message]) {
            let Some(writer) = records.writer_of.get(message) else { continue };
            cases.add(|| aborted_read(records, message, reader, &records.ops[writer]));
        }
    }
    cases
}

fn aborted_read(records: &Records, message: MessageId, reader: &Record, writer: &Record) -> Case {
    let (key, value) = described(records, message);
    let text = format!(
        "{} polled message {value} of key {key}, whose send failed in {}",
        reader.name(records),
        writer.name(records),
        value = value.told(),
        key = key.told()
    );
    let fields = vec![
        ("key", Field::Value(key.clone())),
        ("value", Field::Value(value.clone())),
        ("writer", Field::Op(writer.op.index)),
        ("reader", Field::Op(reader.op.index)),
    ];
    Case { op: Some(reader.op.index), fields, text }
}

/// Finds transactions that polled a message that they sent themselves, with at most one case per transaction. A send
/// must stay invisible until its transaction ends.
pub(super) fn precommitted_reads(records: &Records) -> Cases {
    let mut cases = Cases::default();
    for record in records.ops.iter().filter(|record| !record.sends.is_empty() && !record.polls.is_empty()) {
        let polled: BTreeSet<MessageId> = record.polled().map(Placed::message).collect();
        let Some(own) = record.sent().find(|sent| polled.contains(&sent.message())) else { continue };
        cases.add(|| {
            let (key, value) = described(records, own.message());
            let text = format!(
                "{} polled message {value} of key {key}, which it sent itself",
                record.name(records),
                value = value.told(),
                key = key.told()
            );
            let fields = vec![
                ("op", Field::Op(record.op.index)),
                ("key", Field::Value(key.clone())),
                ("value", Field::Value(value.clone())),
            ];
            Case { op: Some(record.op.index), fields, text }
        });
    }
    cases
}

/// Finds lost messages. A message is lost if it was definitely in the log and some poll returned a later message, but
/// no `ok` poll returned the message itself.
pub(super) fn lost_writes(records: &Records, logs: &Logs) -> Cases {
    let bounds = read_bounds(records, logs);
    // For each key, find the first message at the highest index that polls reached.
    let mut seen_last = vec![None; records.keys.len()];
    for (message, (key, _)) in records.messages.iter().enumerate() {
        if bounds[*key].is_some() && logs.last_index_of.get(message) == bounds[*key] {
            seen_last[*key].get_or_insert(message);
        }
    }
    let mut cases = Cases::default();
    for (message, (key, _)) in records.messages.iter().enumerate() {
        let (Some(bound), Some(last_index)) = (bounds[*key], logs.last_index_of.get(message)) else {
            continue;
        };
        let Some(writer) = records.writer_of.get(message).map(|writer| &records.ops[writer]) else {
            continue;
        };
        if last_index > bound || records.is_read[message] || !records.is_committed(writer) {
            continue;
        }
        let proof = seen_last[*key].and_then(|message: MessageId| records.first_reader_of.get(message));
        let proof = proof.map(|reader| &records.ops[reader]);
        cases.add(|| {
            let case = LostWrite { message, index: logs.first_index_of.get(message), bound, writer, proof };
            case.described(records)
        });
    }
    cases
}

/// A message that no poll returned, although a poll returned a later message of the same log.
struct LostWrite<'r> {
    message: MessageId,
    index: Option<usize>,
    /// The highest log index that polls reached.
    bound: usize,
    writer: &'r Record<'r>,
    /// A poll that returned the message at index `bound`.
    proof: Option<&'r Record<'r>>,
}

impl LostWrite<'_> {
    fn described(self, records: &Records) -> Case {
        let LostWrite { message, index, bound, writer, proof } = self;
        let (key, value) = described(records, message);
        let later = proof.map_or_else(|| "a poll".to_owned(), |reader| reader.name(records));
        let text = format!(
            "no poll returned message {value} of key {key}, which {} sent, though {later} returned a later one",
            writer.name(records),
            value = value.told(),
            key = key.told()
        );
        let integer = |index: Option<usize>| index.map_or(Value::Null, |index| Value::Int(index as i64));
        let fields = vec![
            ("key", Field::Value(key.clone())),
            ("value", Field::Value(value.clone())),
            ("index", Field::Value(integer(index))),
            ("max-read-index", Field::Value(integer(Some(bound)))),
            ("writer", Field::Op(writer.op.index)),
            ("max-read", proof.map_or(Field::Value(Value::Null), |reader| Field::Op(reader.op.index))),
        ];
        Case { op: Some(writer.op.index), fields, text }
    }
}

/// For each key, the highest log index that `ok` polls definitely reached.
fn read_bounds(records: &Records, logs: &Logs) -> Vec<Option<usize>> {
    let mut bounds = vec![None; records.keys.len()];
    for (message, (key, _)) in records.messages.iter().enumerate() {
        if records.is_read[message] {
            bounds[*key] = bounds[*key].max(logs.first_index_of.get(message));
        }
    }
    bounds
}

/// Finds polled messages that no client tried to send (`unwritten-read`), with at most one case per message.
pub(super) fn unwritten_reads(records: &Records) -> Cases {
    let mut cases = Cases::default();
    for (message, reader) in unsent(records).filter(|(message, _)| !records.is_attempted[*message]) {
        cases.add(|| {
            let (key, value) = described(records, message);
            let text = format!(
                "{} polled message {} of key {}, which no client sent",
                reader.name(records),
                value.told(),
                key.told()
            );
            let fields = vec![
                ("key", Field::Value(key.clone())),
                ("value", Field::Value(value.clone())),
                ("reader", Field::Op(reader.op.index)),
            ];
            Case { op: Some(reader.op.index), fields, text }
        });
    }
    cases
}

/// Finds polled messages whose send never completed.
pub(super) fn unfinished_sends(records: &Records) -> impl Iterator<Item = Finding> {
    unsent(records).filter(|(message, _)| records.is_attempted[*message]).map(|(message, reader)| {
        let (key, value) = described(records, message);
        let text = format!(
            "{} polled message {} of key {}, whose send never completed; Maelstrom's checker cannot handle that",
            reader.name(records),
            value.told(),
            key.told()
        );
        Finding::at(Anomaly::UnfinishedWrite, reader.op, text)
    })
}

/// The polled messages that no completed operation sent, each with the first poll that returned it.
fn unsent<'r, 'h>(records: &'r Records<'h>) -> impl Iterator<Item = (MessageId, &'r Record<'h>)> {
    let unsent = (0..records.messages.len()).filter(|message| records.writer_of.get(*message).is_none());
    unsent.filter_map(|message| Some((message, &records.ops[records.first_reader_of.get(message)?])))
}

/// Finds keys that `ok` polls mention, but for which no `ok` poll returned a message with an offset.
pub(super) fn keys_polled_in_vain(records: &Records, logs: &Logs) -> impl Iterator<Item = Finding> {
    let bounds = read_bounds(records, logs);
    let ok = records.ops.iter().filter(|record| record.op.kind == Kind::Ok);
    let polled: BTreeSet<KeyId> = ok.flat_map(|record| record.polls.iter().map(|(key, _)| *key)).collect();
    let in_vain = polled.into_iter().filter(move |key| bounds[*key].is_none());
    in_vain.map(|key| {
        let text = format!(
            "polls listed key {} but never returned a message for it; Maelstrom's checker cannot \
             handle that, so omit keys that have no messages",
            records.keys[key].told()
        );
        Finding::overall(Anomaly::EmptyKey, text)
    })
}

/// Acknowledged messages that no poll had returned by the end of the history.
#[derive(Clone, Debug)]
pub struct Unseen {
    /// The completion time of the last successful send or poll, in nanoseconds since the load began.
    pub time_ns: u64,
    /// The unseen messages, by key. Never empty.
    pub messages: BTreeMap<Value, BTreeSet<Value>>,
    /// The indices of the first few operations that sent an unseen message.
    pub senders: Vec<usize>,
    /// Whether all of these messages were in fact polled. Jepsen's checker reports the messages of the last poll as
    /// unseen if no earlier operation mentions their key.
    pub is_polled: bool,
}

/// The maximum number of senders listed for unseen messages.
const SENDERS: usize = 8;

/// Finds the messages that are unseen at the end of the history. Only `ok` operations count.
///
/// This reproduces a quirk of Jepsen's checker: if the very last operation polls a key that no earlier operation
/// mentioned, the polled messages count as unseen. Jepsen subtracts polled messages from sent messages key by key, and
/// that subtraction keeps the polled messages of a new key until the next operation. The system under test is not at
/// fault, so these messages are excluded if `certain` is true.
pub(super) fn unseen(records: &Records, certain: bool) -> Option<Unseen> {
    // For each key mentioned so far, the messages that were sent to it and never read.
    let mut sent: BTreeMap<KeyId, Vec<MessageId>> = BTreeMap::new();
    let mut last = None;
    for record in records.ops.iter().filter(|record| record.op.kind == Kind::Ok) {
        if let Some(last) = last.replace(record) {
            last.polls.iter().for_each(|(key, _)| {
                sent.entry(*key).or_default();
            });
        }
        for (key, placed) in &record.sends {
            let messages = placed.iter().map(Placed::message);
            sent.entry(*key).or_default().extend(messages.filter(|message| !records.is_read[*message]));
        }
    }
    let last = last?;
    let mut messages: BTreeMap<Value, BTreeSet<Value>> = BTreeMap::new();
    let unread = || sent.values().flatten().copied();
    let only_polled = last
        .polls
        .iter()
        .filter(|(key, _)| !certain && !sent.contains_key(key))
        .flat_map(|(_, placed)| placed);
    for message in unread().chain(only_polled.map(Placed::message)) {
        let (key, value) = described(records, message);
        messages.entry(key.clone()).or_default().insert(value.clone());
    }
    let mut senders: Vec<usize> = unread().filter_map(|message| records.writer_of.get(message)).collect();
    senders.sort_unstable();
    senders.dedup();
    let senders = senders.into_iter().take(SENDERS).map(|place| records.ops[place].op.index).collect();
    let is_polled = unread().next().is_none();
    (!messages.is_empty()).then_some(Unseen { time_ns: last.op.time_ns, messages, senders, is_polled })
}

/// A message's key and value.
fn described<'h>(records: &Records<'h>, message: MessageId) -> (&'h Value, &'h Value) {
    let (key, value) = records.messages[message];
    (records.keys[key], value)
}
