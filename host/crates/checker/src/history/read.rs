//! Reads histories from files: this project's `history.jsonl`, Jepsen's `history.edn`, similar formats from other
//! tools, and files of histories with expected verdicts. A file may be compressed. The format is detected from the
//! content, not from the file name.

use std::collections::BTreeMap;
use std::io::Read;

use super::Value;
use super::keys::Keys;
use super::source::{Notation, Place, ReadError, Source};
use super::times::Times;
use super::unnamed::{Unnamed, begun_before, invoked};
use super::{History, HistoryError, Kind, Op, Sharing, log_line};
use crate::input::memory;

/// A history from a file, with its metadata.
#[derive(Clone, Debug, Default)]
pub struct Recorded {
    /// The name of the history, in a file that holds several.
    pub id: Option<String>,
    /// The workload that produced the history.
    pub workload: Option<String>,
    /// The options of the test that produced the history: `null` or a map.
    pub options: Value,
    /// The operations.
    pub history: History,
    /// The operations' `key` fields.
    pub keys: Keys,
    /// Another checker's result for this history, in that checker's format.
    pub expect: Option<Value>,
    /// The information that is missing from the file.
    pub lacks: Lacks,
}

/// The kinds of information that are missing from a history. A verdict must not rely on them.
#[derive(Clone, Copy, Debug, Default)]
pub struct Lacks {
    /// The pairing is ambiguous: operations overlap and have no `process`, so a completion may have been matched with
    /// the wrong invocation.
    pub pairs: bool,
    /// No operation has a timestamp.
    pub times: bool,
    /// The start of the history is missing: some operations were invoked before the first record.
    pub beginning: bool,
}

/// Facts that the parser noticed about a file, apart from its operations.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct FileNotes {
    /// The original names of processes that the file identifies by name, keyed by their assigned numbers.
    pub process_names: BTreeMap<u64, String>,
    /// The first `time` that is neither a number nor a date.
    pub unreadable_time: Option<Value>,
    /// True if some reads succeeded, but none of them has a `value` field. The reads' results are then missing, or are
    /// in a field with another name.
    pub lacks_results: bool,
}

/// Reads the histories in `input`, one at a time.
///
/// The input is a sequence of JSON or EDN maps, optionally wrapped in one array, vector or list. Line breaks, other
/// white space and comments are ignored, and an input with nothing else holds no history. There are two layouts:
///
/// * Each map has a `history` field with a whole history, and optionally `id`, `workload`, `options` and `expect`.
/// * Each map is one operation of a single history (`history.jsonl`, `history.edn`).
///
/// Any other text is read as Jepsen's log or `history.txt`, with one operation per line.
///
/// [`Op::from_value`] describes the optional fields of an operation. This function also infers missing data:
///
/// * An operation without `f` is a `txn` if its value is a list of micro-operations. Any other completion without
///   `f` takes the `f` of its invocation.
/// * If no operation has a `process`, each invocation gets its own process. A completion is then matched with the
///   oldest open invocation that has the same `f` and the same micro-operations or value. If there is none, the same
///   `f` and key suffice. If that also fails, the same `f` suffices.
/// * If a history has only completions of transactions, each transaction is assumed to start when its process completed
///   the previous one. The first transaction of each process starts at the beginning of the history.
/// * If the start of a history is missing, completions without an invocation are assumed to have been invoked at the
///   beginning.
///
/// Timestamps are nanoseconds, seconds (if some have a fraction) or dates. An operation without a timestamp takes that
/// of the previous operation.
pub fn read_histories<'r>(input: impl Read + 'r) -> Recordings<'r> {
    Recordings { source: Source::new(input), state: State::Beginning, closing: None, is_first: true }
}

/// An iterator over the histories in an input. An unreadable history yields an error, and iteration continues with the
/// histories on later lines.
pub struct Recordings<'r> {
    source: Source<'r>,
    state: State,
    /// The closing bracket of the list that wraps the values, if there is such a list.
    closing: Option<u8>,
    /// Whether no value has been read yet.
    is_first: bool,
}

#[derive(Clone, Copy)]
enum State {
    Beginning,
    InRecords,
    Done,
}

impl Iterator for Recordings<'_> {
    type Item = Result<Recorded, ReadError>;

    fn next(&mut self) -> Option<Self::Item> {
        let recorded = match std::mem::replace(&mut self.state, State::Done) {
            State::Done => return None,
            State::Beginning => self.first(),
            State::InRecords => self.next_record(),
        };
        // Files with several histories usually have one per line, so try to resume at a later line.
        if recorded.is_err() && matches!(self.state, State::Done) && self.closing.is_none() {
            let follows = self.source.recover() && self.source.line().contains("history");
            self.state = if follows { State::InRecords } else { State::Done };
        }
        recorded.transpose()
    }
}

impl Recordings<'_> {
    fn first(&mut self) -> Result<Option<Recorded>, ReadError> {
        self.source.begin()?;
        self.closing = match self.source.peek()? {
            Some(_) if log_line::operation(self.source.line()).is_some_and(|op| op.is_ok()) => {
                return self.log().map(Some);
            }
            Some(b'[') => Some(b']'),
            Some(b'(') => Some(b')'),
            Some(b'{' | b'#') | None => None,
            Some(_) => return self.log().map(Some),
        };
        if self.closing.is_some() {
            self.source.pass();
        }
        let Some((first, place)) = self.next_value()? else { return Ok(None) };
        if first.get("history").is_some() {
            return self.record(first, place).map(Some);
        }
        self.operations(first, place, Self::next_value).map(Some)
    }

    /// Reads the next value, and returns it with its start position.
    fn next_value(&mut self) -> Result<Option<(Value, Place)>, ReadError> {
        let next = self.source.peek()?;
        match (next, self.closing) {
            (None, None) => return Ok(None),
            (None, Some(closing)) => {
                let reason =
                    format!("the file ends before the `{}` around the operations", char::from(closing));
                return Err(self.source.error(reason));
            }
            (Some(byte), Some(closing)) if byte == closing => return self.end().map(|()| None),
            (Some(b','), _) if !self.is_first && self.source.notation() == Notation::Json => {
                self.source.pass();
                // Allow a trailing comma after the last value.
                if self.source.peek()?.is_none() && self.closing.is_none() {
                    return Ok(None);
                }
            }
            (Some(_), Some(_)) if !self.is_first && self.source.notation() == Notation::Json => {
                return Err(self.source.error("expected `,` or `]` after an operation"));
            }
            _ => {}
        }
        self.is_first = false;
        let place = self.source.place();
        Ok(Some((self.source.value()?, place)))
    }

    /// Consumes the closing bracket of the wrapping list. Fails if any text follows.
    fn end(&mut self) -> Result<(), ReadError> {
        self.source.pass();
        match self.source.peek()? {
            None => Ok(()),
            Some(_) => Err(self.source.error("unexpected text after the list of operations")),
        }
    }

    /// Reads the input as a Jepsen log.
    fn log(&mut self) -> Result<Recorded, ReadError> {
        let foreign = self.source.error(
            "this is not a history: it is neither JSON nor EDN, and no line is a Jepsen log entry for \
             an operation",
        );
        let (first, place) = self.next_line(true)?.ok_or(foreign)?;
        self.operations(first, place, |this| this.next_line(false))
    }

    /// Reads the next operation in a log, and returns it with its position.
    fn next_line(&mut self, is_first: bool) -> Result<Option<(Value, Place)>, ReadError> {
        while self.source.peek()?.is_some() {
            let (place, line) = (self.source.place(), self.source.line());
            let record = log_line::operation(line);
            if record.is_none() && !is_first && log_line::starts_test(line) {
                return Err(self.source.error("a second test begins here; check each test's log separately"));
            }
            self.source.pass_line();
            if let Some(record) = record {
                return Ok(Some((record.map_err(|reason| ReadError { place, reason })?, place)));
            }
        }
        Ok(None)
    }

    /// Builds one history from `first` and all the operations that `following` returns.
    fn operations(
        &mut self,
        first: Value,
        place: Place,
        following: impl Fn(&mut Self) -> Result<Option<(Value, Place)>, ReadError>,
    ) -> Result<Recorded, ReadError> {
        let mut operations = Operations::default();
        let mut places = Vec::new();
        let mut next = Some((first, place));
        while let Some((record, place)) = next {
            operations.add(record).map_err(|reason| ReadError { place, reason })?;
            places.push(place);
            next = following(self)?;
        }
        operations.require_order().map_err(|(at, reason)| ReadError { place: places[at], reason })?;
        operations
            .matched()
            .map_err(|error| ReadError { place: places[error.index()], reason: error.to_string() })
    }

    fn next_record(&mut self) -> Result<Option<Recorded>, ReadError> {
        let Some((record, place)) = self.next_value()? else { return Ok(None) };
        self.record(record, place).map(Some)
    }

    /// Converts a map with a `history` field into a history with its metadata.
    fn record(&mut self, mut record: Value, place: Place) -> Result<Recorded, ReadError> {
        self.state = State::InRecords;
        let text = |key: &str| record.get(key).and_then(Value::as_str).map(str::to_owned);
        let (id, workload) = (text("id"), text("workload"));
        let name = record.get("id").map(|id| format!("history {}: ", id.told())).unwrap_or_default();
        let recorded = history_of(record.take("history"))
            .map_err(|reason| ReadError { place, reason: name + &reason })?;
        let options = record.take("options").unwrap_or_default();
        Ok(Recorded { id, workload, options, expect: record.take("expect"), ..recorded })
    }
}

fn history_of(field: Option<Value>) -> Result<Recorded, String> {
    let Some(Value::List(records)) = field else {
        return Err("`history` must be a list of operations".to_owned());
    };
    let mut operations = Operations::default();
    for (position, record) in records.into_iter().enumerate() {
        operations.add(record).map_err(|reason| format!("operation {position}: {reason}"))?;
    }
    operations.require_order().map_err(|(at, reason)| format!("operation {at}: {reason}"))?;
    operations.matched().map_err(|error| error.to_string())
}

/// Fails if the record is too large. A checker's result may quote a record many times, and all those copies must fit
/// within the memory limit.
fn ensure_quotable(record: &Value) -> Result<(), String> {
    const SMALL_BYTES: usize = 1 << 20;
    const QUOTES: usize = 32;
    let bytes = approximate_bytes(record);
    if bytes <= SMALL_BYTES {
        return Ok(());
    }
    memory::ensure_room(bytes.saturating_mul(QUOTES)).map_err(|error| error.to_string())
}

/// Estimates the length of a value as text, in bytes.
fn approximate_bytes(value: &Value) -> usize {
    4 + match value {
        Value::Str(text) | Value::Name(text) => text.len(),
        Value::List(elements) => elements.iter().map(approximate_bytes).sum(),
        Value::Map(entries) => {
            entries.iter().map(|(key, it)| approximate_bytes(key) + approximate_bytes(it)).sum()
        }
        _ => 0,
    }
}

/// Collects the operations of one history while they are read.
#[derive(Default)]
struct Operations {
    ops: Vec<Op>,
    keys: Keys,
    sharing: Sharing,
    unnamed: Unnamed,
    /// Whether any record's index was less than or equal to the previous record's index.
    is_disordered: bool,
    times: Times,
    /// Whether any successful read has a `value` field. `None` until the first successful read.
    has_results: Option<bool>,
}

impl Operations {
    fn add(&mut self, mut record: Value) -> Result<(), String> {
        ensure_quotable(&record)?;
        self.unnamed.name(&mut record, &self.ops)?;
        let time_ns = self.times.add(record.take("time"));
        self.keys.add(self.ops.len(), record.take("key"));
        let has_value = record.get("value").is_some();
        let before = self.ops.last();
        let mut op = Op::from_value(record, before.map_or(self.ops.len(), |before| before.index + 1))?;
        self.is_disordered |= before.is_some_and(|before| op.index <= before.index);
        op.time_ns = time_ns.unwrap_or_else(|| before.map_or(0, |before| before.time_ns));
        if op.kind == Kind::Ok && matches!(&*op.f, "read" | "get") {
            *self.has_results.get_or_insert(false) |= has_value;
        }
        op.value = self.sharing.share(op.value);
        self.ops.push(op);
        Ok(())
    }

    /// Matches invocations with completions and builds the result. Indices in an error refer to the records that were
    /// passed to `add`, and do not count inferred invocations.
    fn matched(mut self) -> Result<Recorded, HistoryError> {
        self.times.apply(&mut self.ops);
        let notes = FileNotes {
            process_names: self.unnamed.names.renumber(&mut self.ops),
            unreadable_time: self.times.unreadable,
            lacks_results: self.has_results == Some(false),
        };
        let times = self.ops.iter().all(|op| op.time_ns == 0);
        let invocations = begun_before(&mut self.ops);
        let keys = self.keys.after(invocations);
        let history = History::new(invoked(self.ops)).map_err(|error| error.without_first(invocations))?;
        let history = History { is_untimed: times, notes, ..history };
        let lacks = Lacks { pairs: self.unnamed.is_guessed, times, beginning: invocations > 0 };
        Ok(Recorded { history, keys, lacks, ..Recorded::default() })
    }

    /// Fails if the records' indices are out of order. Gaps are allowed. If an index occurs twice, the indices are
    /// ignored and the file's order applies, because some tools number records per process or per operation.
    fn require_order(&self) -> Result<(), (usize, String)> {
        let moved = self.ops.windows(2).position(|pair| pair[1].index <= pair[0].index);
        let Some(moved) = moved.filter(|_| self.is_disordered) else { return Ok(()) };
        let mut indices: Vec<usize> = self.ops.iter().map(|op| op.index).collect();
        indices.sort_unstable();
        if indices.windows(2).any(|pair| pair[0] == pair[1]) {
            return Ok(());
        }
        let [before, after] = [&self.ops[moved], &self.ops[moved + 1]].map(|op| op.index);
        Err((moved + 1, format!("index {after} does not come after index {before}")))
    }
}

#[cfg(test)]
mod tests;
