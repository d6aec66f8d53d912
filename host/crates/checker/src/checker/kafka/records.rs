//! The completed sends and polls of a history, with keys and messages numbered so that the checks can use arrays.

use rustc_hash::FxHashMap;
use smallvec::SmallVec;

use super::super::verdict::{Unjudgeable, operation_label};
use crate::checker::places::Places;
use crate::history::{History, Kind, Op, Value};

/// The ID of a key. IDs are assigned in order of first appearance.
pub(super) type KeyId = usize;

/// The ID of a message, which is a pair of key and value. IDs are assigned in order of first appearance.
pub(super) type MessageId = usize;

/// A message and its reported offset. This struct is packed into sixteen bytes, because long histories have many
/// millions of them.
#[derive(Clone, Copy, Debug)]
pub(super) struct Placed {
    offset: i64,
    has_offset: bool,
    message: u32,
}

impl Placed {
    fn new(message: MessageId, offset: Option<i64>) -> Placed {
        let (has_offset, offset) = (offset.is_some(), offset.unwrap_or_default());
        Placed { offset, has_offset, message: message as u32 }
    }

    pub fn message(&self) -> MessageId {
        self.message as MessageId
    }

    /// The message's offset. `None` if it is unknown, as for an unacknowledged send.
    pub fn offset(&self) -> Option<i64> {
        self.has_offset.then_some(self.offset)
    }
}

/// The messages that one operation sent or polled, by key and in order. The usual case of one key and one message is
/// stored inline, because a long history has millions of these lists.
pub(super) type ByKey = SmallVec<[(KeyId, SmallVec<[Placed; 1]>); 1]>;

/// One completed `send`, `poll` or `txn`.
#[derive(Debug)]
pub(super) struct Record<'h> {
    pub op: &'h Op,
    /// The messages that the operation sent to each key, in order.
    pub sends: ByKey,
    /// The messages that the operation polled from each key, in order. A key's list may be empty.
    pub polls: ByKey,
}

impl Record<'_> {
    /// The label that explanations use for this operation.
    pub fn name(&self, records: &Records) -> String {
        operation_label(self.op, records.has_timestamps)
    }

    pub fn sent(&self) -> impl Iterator<Item = &Placed> {
        self.sends.iter().flat_map(|(_, placed)| placed)
    }

    pub fn polled(&self) -> impl Iterator<Item = &Placed> {
        self.polls.iter().flat_map(|(_, placed)| placed)
    }
}

/// A history's sends and polls.
#[derive(Debug, Default)]
pub(super) struct Records<'h> {
    /// The operations, in order of completion.
    pub ops: Vec<Record<'h>>,
    /// The keys, indexed by `KeyId`.
    pub keys: Vec<&'h Value>,
    /// The key and value of each message, indexed by `MessageId`.
    pub messages: Vec<(KeyId, &'h Value)>,
    /// For each message, the last operation that sent it, as an index into [`Records::ops`].
    pub writer_of: Places,
    /// For each message, the first operation that polled it, regardless of that operation's outcome.
    pub first_reader_of: Places,
    /// For each message, whether an `ok` operation polled it.
    pub is_read: Vec<bool>,
    /// For each message, whether any invocation tried to send it.
    pub is_attempted: Vec<bool>,
    /// The completions that were skipped because their values are malformed.
    pub malformed: Vec<Unjudgeable>,
    has_timestamps: bool,
}

impl<'h> Records<'h> {
    /// Parses the sends and polls of a history. Other operations are ignored, and malformed ones are listed in
    /// `malformed`.
    pub fn of(history: &'h History) -> Records<'h> {
        let mut reader = Reader::default();
        let is_record = |op: &&Op| matches!(&*op.f, "send" | "poll" | "txn");
        for step in
            history.invocations().filter(is_record).flat_map(|op| op.value.as_list().unwrap_or_default())
        {
            if let Some([_, key @ Value::Int(number), _]) = step.as_list() {
                reader.numbers.insert(*number, key);
            }
        }
        for op in history.completions().filter(is_record) {
            match reader.record(op) {
                Ok(record) => reader.records.ops.push(record),
                Err(reason) => reader.records.malformed.push(Unjudgeable::malformed(op, reason)),
            }
        }
        // Also number the keys that are assigned to a client, but that no client sends to or polls.
        for op in history.completions().filter(|op| &*op.f == "assign" && op.kind == Kind::Ok) {
            for key in op.value.as_list().unwrap_or_default() {
                reader.key(key);
            }
        }
        let mut is_attempted = vec![false; reader.records.messages.len()];
        for op in history.invocations().filter(is_record) {
            reader.attempts(op).for_each(|message| is_attempted[message] = true);
        }
        Records { is_attempted, has_timestamps: history.has_timestamps(), ..reader.records }
            .with_writers_and_readers()
    }

    fn with_writers_and_readers(mut self) -> Records<'h> {
        let count = self.messages.len();
        self.writer_of = Places::none(count);
        self.first_reader_of = Places::none(count);
        self.is_read = vec![false; count];
        for (place, record) in self.ops.iter().enumerate() {
            for sent in record.sent() {
                self.writer_of.set(sent.message(), place);
            }
            for polled in record.polled() {
                self.first_reader_of.set_first(polled.message(), place);
                self.is_read[polled.message()] |= record.op.kind == Kind::Ok;
            }
        }
        self
    }

    pub fn value(&self, message: MessageId) -> &'h Value {
        self.messages[message].1
    }

    /// The index of the first operation that polled a message. If no operation polled the message, the index of the
    /// operation that sent it.
    pub fn first_seen(&self, message: MessageId) -> Option<usize> {
        let place = self.first_reader_of.get(message).or_else(|| self.writer_of.get(message))?;
        Some(self.ops[place].op.index)
    }

    /// Whether an operation's sends definitely took effect: it is `ok`, or its outcome is unknown and one of its
    /// messages was read.
    pub fn is_committed(&self, record: &Record) -> bool {
        match record.op.kind {
            Kind::Ok => true,
            Kind::Info => record.sent().any(|sent| self.is_read[sent.message()]),
            Kind::Invoke | Kind::Fail => false,
        }
    }
}

/// Assigns IDs to keys and messages while the history is parsed.
#[derive(Default)]
struct Reader<'h> {
    records: Records<'h>,
    key_ids: FxHashMap<&'h Value, KeyId>,
    /// The integer keys that sends use. JSON turns the keys of a poll's map into strings, so this table maps them back.
    numbers: FxHashMap<i64, &'h Value>,
    /// One table of message IDs per key. This keeps the tables small, and most lookups are for a key's recent messages.
    message_ids: Vec<FxHashMap<&'h Value, MessageId>>,
}

impl<'h> Reader<'h> {
    fn record(&mut self, op: &'h Op) -> Result<Record<'h>, String> {
        let mut record = Record { op, sends: ByKey::new(), polls: ByKey::new() };
        let steps = match &op.value {
            Value::Null if op.kind != Kind::Ok => &[],
            value => value.as_list().ok_or("the value must be a list of sends and polls")?,
        };
        for step in steps {
            match step.as_list().unwrap_or_default() {
                [f, key, sent] if f.as_str() == Some("send") => {
                    let key = self.key(key);
                    let placed = self.sent(key, sent)?;
                    under(&mut record.sends, key).push(placed);
                }
                [f] if f.as_str() == Some("poll") && op.kind == Kind::Ok => {
                    let reason = "this poll succeeded, but its result was not recorded; Maelstrom 0.2.3 writes the \
                                  results of its final polls only to history.txt";
                    return Err(reason.to_owned());
                }
                [f] if f.as_str() == Some("poll") => {}
                [f, polled] if f.as_str() == Some("poll") => self.polled(polled, &mut record.polls)?,
                _ => {
                    let step = step.told();
                    return Err(format!("expected [\"send\", key, value] or [\"poll\", logs], not {step}"));
                }
            }
        }
        Ok(record)
    }

    /// The IDs of the messages that an invocation tries to send. Messages that appear in no completion have no ID, and
    /// are skipped.
    fn attempts(&self, op: &'h Op) -> impl Iterator<Item = MessageId> {
        let steps = op.value.as_list().unwrap_or_default().iter();
        steps.filter_map(|step| match step.as_list()? {
            [f, key, value] if f.as_str() == Some("send") => {
                let key = *self.key_ids.get(key)?;
                self.message_ids[key].get(value).copied()
            }
            _ => None,
        })
    }

    fn key(&mut self, key: &'h Value) -> KeyId {
        *self.key_ids.entry(key).or_insert_with(|| {
            self.records.keys.push(key);
            self.message_ids.push(FxHashMap::default());
            self.records.keys.len() - 1
        })
    }

    fn message(&mut self, key: KeyId, value: &'h Value) -> MessageId {
        *self.message_ids[key].entry(value).or_insert_with(|| {
            self.records.messages.push((key, value));
            self.records.messages.len() - 1
        })
    }

    /// Parses the payload of a send: `value`, or `[offset, value]` once the send is acknowledged.
    fn sent(&mut self, key: KeyId, sent: &'h Value) -> Result<Placed, String> {
        match sent {
            Value::List(_) => self.placed(key, sent),
            value => Ok(Placed::new(self.message(key, value), None)),
        }
    }

    fn polled(&mut self, logs: &'h Value, polls: &mut ByKey) -> Result<(), String> {
        let logs = logs
            .as_map()
            .ok_or_else(|| format!("a poll must return a map of keys to messages, not {}", logs.told()))?;
        let is_first = polls.is_empty();
        polls.reserve_exact(logs.len());
        for (key, messages) in logs {
            let number = key.as_str().filter(|_| !self.numbers.is_empty()).and_then(|text| text.parse().ok());
            let key =
                self.key(number.and_then(|number: i64| self.numbers.get(&number).copied()).unwrap_or(key));
            // Accept `null` as an empty list: Clojure treats nil that way, and Go serializes nil slices as `null`.
            let messages = match messages {
                Value::Null => &[],
                messages => messages
                    .as_list()
                    .ok_or_else(|| format!("expected a list of messages, not {}", messages.told()))?,
            };
            let mut placed = SmallVec::with_capacity(messages.len());
            for message in messages {
                placed.push(self.placed(key, message)?);
            }
            match is_first {
                true => polls.push((key, placed)),
                false => under(polls, key).extend(placed),
            }
        }
        Ok(())
    }

    /// Parses `[offset, value]`. The offset may be `null`.
    fn placed(&mut self, key: KeyId, pair: &'h Value) -> Result<Placed, String> {
        let Some([offset, value]) = pair.as_list() else {
            return Err(format!("expected [offset, value], not {}", pair.told()));
        };
        if !offset.is_null() && offset.as_i64().is_none() {
            return Err(format!("an offset must be an integer of at most 64 bits, not {}", offset.told()));
        }
        Ok(Placed::new(self.message(key, value), offset.as_i64()))
    }
}

/// Returns the list for `key`, first inserting an empty list if there is none.
fn under(lists: &mut ByKey, key: KeyId) -> &mut SmallVec<[Placed; 1]> {
    let place = lists.iter().position(|(other, _)| *other == key).unwrap_or_else(|| {
        lists.push((key, SmallVec::new()));
        lists.len() - 1
    });
    &mut lists[place].1
}
