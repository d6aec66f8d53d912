//! Histories in files: records of judged histories, our own `history.jsonl`, Jepsen's `history.edn`, and what other
//! tools make of them; each plain or compressed with gzip or LZ4. Which it is shows in the content, not in the name.

use std::collections::BTreeMap;
use std::io::Read;

use super::Value;
use super::keys::Keys;
use super::source::{Notation, Place, ReadError, Source};
use super::times::Times;
use super::unnamed::{Unnamed, begun_before, invoked};
use super::{History, HistoryError, Kind, Op, Sharing, log_line};
use crate::input::memory;

/// A history and what was recorded with it.
#[derive(Clone, Debug, Default)]
pub struct Recorded {
    /// The name of the history, in a file that holds several.
    pub id: Option<String>,
    /// The workload that made it.
    pub workload: Option<String>,
    /// How it was made; `null` or a map.
    pub options: Value,
    /// The operations.
    pub history: History,
    /// The keys that they name beside their values.
    pub keys: Keys,
    /// What another checker found, as that checker writes it.
    pub expect: Option<Value>,
    /// What the file does not say of operations.
    pub lacks: Lacks,
}

/// What a history may lack, so that nothing can be built on it.
#[derive(Clone, Copy, Debug, Default)]
pub struct Lacks {
    /// Operations overlap and name no process: a completion may be of another invocation than it was taken for.
    pub pairs: bool,
    /// No operation has a time.
    pub times: bool,
    /// Operations were invoked before the history begins: it was cut off there.
    pub beginning: bool,
}

/// What the reader noticed in a file, beyond its operations.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct FileNotes {
    /// The names of processes that have one in the file, by the numbers that they were given.
    pub process_names: BTreeMap<u64, String>,
    /// The first `time` that is neither a number nor a date.
    pub unreadable_time: Option<Value>,
    /// Whether reads succeeded, but none of them has a `value` field: their results are missing, or have another name.
    pub lacks_results: bool,
}

/// Reads one history after the other from `input`, which holds JSON or EDN values, several a line or one over several
/// lines, alone or all of them in one array, vector or list:
///
/// * maps with a `history`: each is such a record, with `id`, `workload`, `options` and `expect`;
/// * any other maps: each is one operation of one history (`history.jsonl`, `history.edn`).
///
/// Any other text is read as Jepsen's log or `history.txt`, with one operation in a line.
///
/// What operations may lack is described at [`Op::from_value`]. They may also lack `f` and `process`: an operation
/// without `f` is a `txn` if its value is a list of micro-operations, and a completion without it has that of its
/// invocation. Where no operation has a `process`, each invocation is of a process of its own, and a completion is of
/// the open invocation that it fits: the oldest with the same micro-operations or value, else with the same key, else
/// with the same `f`. In a history of completed transactions alone each was invoked when its process had completed the
/// one before, or at the beginning. Of a history that was cut off at its beginning, so were the operations that are completed
/// there and not invoked.
///
/// Times are nanoseconds, seconds where some have a fraction, or dates. An operation without one has that of the one before.
///
/// White space and comments do not count; an input of nothing else holds no history.
pub fn read_histories<'r>(input: impl Read + 'r) -> Recordings<'r> {
    Recordings { source: Source::new(input), state: State::Beginning, closing: None, is_first: true }
}

/// The histories in an input. One that cannot be read is an error, and those in the lines after it follow.
pub struct Recordings<'r> {
    source: Source<'r>,
    state: State,
    /// What ends the list around the values, if there is one.
    closing: Option<u8>,
    /// Whether no value was read yet.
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
        // Records mostly have a line each.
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

    /// The next value and where it begins.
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
                // Lines may all end with a comma, the last one too.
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

    /// Passes the end of the list around the values, after which nothing may come.
    fn end(&mut self) -> Result<(), ReadError> {
        self.source.pass();
        match self.source.peek()? {
            None => Ok(()),
            Some(_) => Err(self.source.error("unexpected text after the list of operations")),
        }
    }

    /// The history in a log.
    fn log(&mut self) -> Result<Recorded, ReadError> {
        let foreign = self.source.error(
            "this is not a history: it is neither JSON nor EDN, and no line is a Jepsen log entry for \
             an operation",
        );
        let (first, place) = self.next_line(true)?.ok_or(foreign)?;
        self.operations(first, place, |this| this.next_line(false))
    }

    /// The next operation in a log, and where it is.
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

    /// One history of the first operation and all that `following` yields.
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

    /// One history in one value.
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

/// Fails if a checker's result, which may quote an operation many times, would pass the memory limit.
fn ensure_quotable(record: &Value) -> Result<(), String> {
    const SMALL_BYTES: usize = 1 << 20;
    const QUOTES: usize = 32;
    let bytes = approximate_bytes(record);
    if bytes <= SMALL_BYTES {
        return Ok(());
    }
    memory::ensure_room(bytes.saturating_mul(QUOTES)).map_err(|error| error.to_string())
}

/// About how long a value is as text.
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

/// The operations of one history as they come.
#[derive(Default)]
struct Operations {
    ops: Vec<Op>,
    keys: Keys,
    sharing: Sharing,
    unnamed: Unnamed,
    /// Whether some index was not higher than the one before.
    is_disordered: bool,
    times: Times,
    /// Whether any successful read has a `value` field; `None` before the first.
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

    /// The history, with its keys and what it lacks. Errors name places as they were added.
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

    /// Operations may have been left out of a file, but not put in another order. Where some indices occur twice, they
    /// do not say the order: some tools count for each process, or pairs. Then the file's order counts.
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
