//! A history: the operations that clients observed, in order (spec
//! 6.2), with each completion matched to its invocation. The simulator writes histories, checkers check them, and the
//! report draws them.

pub mod column;
mod keys;
mod log_line;
pub mod notation;
mod op;
pub mod pages;
mod parts;
mod process_names;
mod read;
mod records;
mod source;
mod times;
mod unnamed;
pub mod value;
mod widening;

use std::borrow::Cow;
use std::fmt;
use std::sync::{Arc, OnceLock};

use rustc_hash::FxHashMap;

pub use crate::input::decompressed;
pub use keys::Keys;
pub use op::{Kind, Op, Process, write_natural};
pub use read::{FileNotes, Lacks, Recorded, Recordings, read_histories};
pub use records::{Outline, Records};
pub use source::ReadError;
pub use unnamed::is_transaction;
pub use value::{Elements, Sharing, Value};

/// A history whose invocations and completions have been matched.
///
/// There are two ways to read a history. Reading [`Outline`]s or single records needs no extra memory, however long the
/// history is. [`ops`](History::ops) and the methods built on it unpack all records into one slice, for checkers that
/// need random access.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// The packed records of a run. Empty if the history was built from a list of operations.
    records: Arc<Records>,
    /// The unpacked records. They are either passed to the constructor, or unpacked from `records` on first use.
    ops: OnceLock<Vec<Op>>,
    /// For each record, the index of the matching completion or invocation, or [`NONE`].
    partner: Vec<u32>,
    contacts: Option<Contacts>,
    /// Each record's index in the input. `None` if those indices equal the records' positions in this history.
    indices: Option<Vec<usize>>,
    /// Whether the history was read from a file without timestamps.
    is_untimed: bool,
    notes: FileNotes,
    /// If this history is a view that exposes only some records of another history, the indices of those records.
    part: Option<Vec<usize>>,
}

const NONE: u32 = u32::MAX;

/// The assignment of client processes to nodes. With `w` workers and `n` nodes, process `p` runs on worker `p` mod `w`,
/// and worker `i` sends its requests to node `i` mod `n` (spec
/// 6.3).
#[derive(Clone, Debug)]
pub struct Contacts {
    /// The nodes' names.
    pub nodes: Vec<String>,
    /// The number of workers.
    pub workers: usize,
}

impl History {
    /// Builds a history by matching each client's invocations with their completions. A process has at most one open
    /// operation, and its last invocation may stay open. The records are renumbered consecutively from 0. The fault
    /// injector's records are kept but not matched.
    pub fn new(mut ops: Vec<Op>) -> Result<History, HistoryError> {
        let is_dense = ops.iter().enumerate().all(|(place, op)| op.index == place);
        let indices = (!is_dense).then(|| ops.iter().map(|op| op.index).collect());
        ops.iter_mut().enumerate().for_each(|(place, op)| op.index = place);
        History { ops: ops.into(), indices, ..History::default() }.matched()
    }

    /// Like [`History::new`], for the packed records of a run.
    pub fn of_run(records: Records) -> Result<History, HistoryError> {
        History { records: records.into(), ..History::default() }.matched()
    }

    /// Like [`History::new`], for operations derived from this history. If this history has no timestamps, the new
    /// history is also marked as having none.
    pub fn derive(&self, ops: Vec<Op>) -> Result<History, HistoryError> {
        Ok(History { is_untimed: self.is_untimed, ..History::new(ops)? })
    }

    /// Whether the operations have timestamps. If not, every `time_ns` is zero.
    pub fn has_timestamps(&self) -> bool {
        !self.is_untimed
    }

    /// The parser's notes about the file that this history was read from.
    pub fn file_notes(&self) -> &FileNotes {
        &self.notes
    }

    /// Returns this history with each record's timestamp replaced by the result of `time_ns`.
    pub fn with_times(mut self, time_ns: impl Fn(&Op) -> u64) -> History {
        let mut ops = self.ops.take().unwrap_or_else(|| self.each().map(Cow::into_owned).collect());
        ops.iter_mut().for_each(|op| op.time_ns = time_ns(op));
        History { ops: ops.into(), records: Arc::default(), ..self }
    }

    fn matched(self) -> Result<History, HistoryError> {
        let mut partner = vec![NONE; self.len()];
        let mut open: FxHashMap<u64, Outline<'_>> = FxHashMap::default();
        for op in self.outlines() {
            let (Outline { index, .. }, Process::Client(process)) = (op, op.process) else { continue };
            if op.kind == Kind::Invoke {
                if let Some(Outline { index: earlier, .. }) = open.insert(process, op) {
                    return Err(HistoryError::AlreadyOpen { index, earlier });
                }
                continue;
            }
            let invocation = open.remove(&process).ok_or(HistoryError::NothingOpen { index })?;
            if invocation.f != op.f {
                return Err(HistoryError::OtherOperation { index, invocation: invocation.index });
            }
            partner[index] = invocation.index as u32;
            partner[invocation.index] = index as u32;
        }
        Ok(History { partner, ..self })
    }

    /// Adds the assignment of processes to nodes, so that messages can name nodes instead of processes.
    pub fn between(self, contacts: Contacts) -> History {
        let is_possible = contacts.workers > 0 && !contacts.nodes.is_empty();
        History { contacts: is_possible.then_some(contacts), ..self }
    }

    /// The node that a process sends its requests to, if known.
    pub fn node_of(&self, process: Process) -> Option<&str> {
        let (Some(Contacts { nodes, workers }), Process::Client(number)) = (&self.contacts, process) else {
            return None;
        };
        Some(&nodes[(number % *workers as u64) as usize % nodes.len()])
    }

    /// The name for a process in messages: its node (`n1`) if known, and otherwise its number (`process 1`).
    pub fn speaker(&self, process: Process) -> String {
        self.node_of(process).map_or_else(|| format!("process {process}"), str::to_owned)
    }

    /// The number of records.
    pub fn len(&self) -> usize {
        if self.records.is_empty() { self.ops().len() } else { self.records.len() }
    }

    /// Whether the history has no records.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The metadata of the record at `index`, without its value or error.
    pub fn outline(&self, index: usize) -> Option<Outline<'_>> {
        if self.records.is_empty() {
            self.ops().get(index).map(Outline::from)
        } else {
            self.records.outline(index)
        }
    }

    /// The metadata of all records, in order.
    pub fn outlines(&self) -> impl Iterator<Item = Outline<'_>> {
        // Use `ops` only if `records` is empty, so that no record appears twice.
        let ops = if self.records.is_empty() { self.ops() } else { &[] };
        self.records.outlines().chain(ops.iter().map(Outline::from))
    }

    /// The metadata of the clients' invocations, in order.
    pub fn requests(&self) -> impl Iterator<Item = Outline<'_>> {
        self.outlines().filter(Outline::is_request)
    }

    /// The invocation and completion of each completed client operation, in order of completion.
    pub fn completed(&self) -> impl Iterator<Item = (Outline<'_>, Outline<'_>)> {
        let ends = self.outlines().filter(|op| op.kind != Kind::Invoke);
        ends.filter_map(|end| Some((self.outline(self.partner(end.index)?)?, end)))
    }

    /// The record at `index`.
    pub fn op(&self, index: usize) -> Option<Cow<'_, Op>> {
        match self.ops.get() {
            Some(ops) => ops.get(index).map(Cow::Borrowed),
            None => self.records.op(index).map(Cow::Owned),
        }
    }

    /// Iterates over all records in order, unpacking one record at a time.
    pub fn each(&self) -> impl Iterator<Item = Cow<'_, Op>> {
        (0..self.len()).filter_map(|index| self.op(index))
    }

    /// The index of the record that matches the record at `index`: an invocation's completion, or a completion's
    /// invocation.
    pub fn partner(&self, index: usize) -> Option<usize> {
        self.partner.get(index).filter(|partner| **partner != NONE).map(|partner| *partner as usize)
    }

    /// All records as a slice, in order. Each record's `index` is its position in the slice.
    pub fn ops(&self) -> &[Op] {
        self.ops.get_or_init(|| (0..self.records.len()).filter_map(|index| self.records.op(index)).collect())
    }

    /// The index that a record had in the input, if that differs from `index`. The two differ, for example, when the
    /// input omits part of a history.
    pub fn original_index(&self, index: usize) -> Option<usize> {
        let original = *self.indices.as_ref()?.get(index)?;
        (original != index).then_some(original)
    }

    /// The clients' records in order, excluding the fault injector's records.
    pub fn client_ops(&self) -> impl Iterator<Item = &Op> {
        let ops = self.ops();
        let (whole, part) = self.part().map_or((ops, &[][..]), |part| (&[], part));
        whole.iter().chain(part.iter().map(|index| &ops[*index])).filter(|op| op.process != Process::Nemesis)
    }

    /// The clients' invocations in order.
    pub fn invocations(&self) -> impl Iterator<Item = &Op> {
        self.client_ops().filter(|op| op.kind == Kind::Invoke)
    }

    /// The clients' completions in order.
    pub fn completions(&self) -> impl Iterator<Item = &Op> {
        self.client_ops().filter(|op| op.kind != Kind::Invoke)
    }

    /// The `ok` completions of the client operations named `f`, in order.
    pub fn oks<'h>(&'h self, f: &'h str) -> impl Iterator<Item = &'h Op> {
        self.completions().filter(move |op| op.kind == Kind::Ok && op.f == f)
    }

    /// The completion of the invocation at `index`. `None` if that record is not an invocation, or was never completed.
    pub fn completion_of(&self, index: usize) -> Option<&Op> {
        self.partner_of(index).filter(|op| op.kind != Kind::Invoke)
    }

    /// The invocation of the completion at `index`. `None` if that record is not a client's completion.
    pub fn invocation_of(&self, index: usize) -> Option<&Op> {
        self.partner_of(index).filter(|op| op.kind == Kind::Invoke)
    }

    /// The result of an operation: the completion's value, or the invocation's value if the completion's is null.
    pub fn result_of<'h>(&'h self, completion: &'h Op) -> &'h Value {
        match self.invocation_of(completion.index) {
            Some(invocation) if completion.value.is_null() => &invocation.value,
            _ => &completion.value,
        }
    }

    fn partner_of(&self, index: usize) -> Option<&Op> {
        self.ops().get(self.partner(index)?)
    }
}

/// The reason why a list of records is not a valid history. Indices are zero-based positions in that list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HistoryError {
    /// A process invoked an operation at `index` while its operation at `earlier` was still open.
    AlreadyOpen {
        /// The index of the second invocation.
        index: usize,
        /// The index of the first invocation.
        earlier: usize,
    },
    /// A process completed an operation at `index` without having invoked one.
    NothingOpen {
        /// The index of the completion.
        index: usize,
    },
    /// The completion at `index` has a different operation name than its invocation.
    OtherOperation {
        /// The index of the completion.
        index: usize,
        /// The index of the invocation.
        invocation: usize,
    },
}

impl HistoryError {
    /// Subtracts `added` from the error's indices, to discount records that were inserted at the start of the history.
    pub(crate) fn without_first(self, added: usize) -> HistoryError {
        let before = |index: usize| index.saturating_sub(added);
        match self {
            HistoryError::AlreadyOpen { index, earlier } => {
                HistoryError::AlreadyOpen { index: before(index), earlier: before(earlier) }
            }
            HistoryError::NothingOpen { index } => HistoryError::NothingOpen { index: before(index) },
            HistoryError::OtherOperation { index, invocation } => {
                HistoryError::OtherOperation { index: before(index), invocation: before(invocation) }
            }
        }
    }

    /// The index of the record that caused the error.
    pub fn index(&self) -> usize {
        match *self {
            HistoryError::AlreadyOpen { index, .. }
            | HistoryError::NothingOpen { index }
            | HistoryError::OtherOperation { index, .. } => index,
        }
    }
}

impl fmt::Display for HistoryError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            HistoryError::AlreadyOpen { index, earlier } => {
                write!(f, "operation {index}: its process has not yet completed operation {earlier}")
            }
            HistoryError::NothingOpen { index } => {
                write!(f, "operation {index}: its process has no open invocation to complete")
            }
            HistoryError::OtherOperation { index, invocation } => {
                write!(f, "operation {index}: completes operation {invocation}, which has a different `f`")
            }
        }
    }
}

impl std::error::Error for HistoryError {}

/// Builds a history from a shorthand for tests. Each record is a line `process type f value`, and records are 1 ms
/// apart. A `!` after `f` marks a final read.
// This function is public because the unit tests of dependent crates also use it.
#[doc(hidden)]
pub fn written(lines: &[&str]) -> History {
    let op = |(position, line): (usize, &&str)| {
        let [process, kind, f, value] = *line.splitn(4, ' ').collect::<Vec<_>>() else {
            panic!("not a record: {line}")
        };
        let process = if process == "nemesis" { r#""nemesis""# } else { process };
        let (name, is_final) = (f.trim_end_matches('!'), f.ends_with('!'));
        let time = position * 1_000_000;
        let record = format!(
            r#"{{"time":{time},"type":"{kind}","process":{process},"f":"{name}","value":{value},"final?":{is_final}}}"#
        );
        Op::from_value(Value::from_json(&record).unwrap(), position).unwrap()
    };
    History::new(lines.iter().enumerate().map(op).collect()).unwrap()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn history(lines: &[&str]) -> Result<History, HistoryError> {
        let op = |(position, line): (usize, &&str)| {
            Op::from_value(Value::from_json(line).unwrap(), position).unwrap()
        };
        History::new(lines.iter().enumerate().map(op).collect())
    }

    const INVOKE_0: &str = r#"{"type":"invoke","process":0,"f":"read"}"#;
    const OK_0: &str = r#"{"type":"ok","process":0,"f":"read","value":1}"#;
    const INVOKE_1: &str = r#"{"type":"invoke","process":1,"f":"read"}"#;
    const NEMESIS: &str = r#"{"type":"info","process":"nemesis","f":"start-partition"}"#;

    #[test]
    fn completions_find_their_invocations_and_back() {
        let history = history(&[INVOKE_0, NEMESIS, INVOKE_1, OK_0, NEMESIS, INVOKE_0]).unwrap();
        assert_eq!(history.completion_of(0).unwrap().index, 3);
        assert_eq!(history.invocation_of(3).unwrap().index, 0);
        assert!(history.completion_of(2).is_none() && history.completion_of(5).is_none());
        assert!(history.invocation_of(0).is_none() && history.completion_of(3).is_none());
        assert!(history.invocation_of(1).is_none() && history.completion_of(99).is_none());
        assert_eq!((history.invocations().count(), history.completions().count()), (3, 1));
        assert_eq!(history.client_ops().count(), 4);
    }

    #[test]
    fn indices_are_renumbered_densely() {
        let history = history(&[r#"{"index":7,"type":"invoke","process":0,"f":"read"}"#, OK_0]).unwrap();
        assert_eq!(history.ops()[0].index, 0);
        assert_eq!(history.ops()[1].index, 1);
    }

    #[test]
    fn a_process_has_at_most_one_open_operation() {
        assert_eq!(
            history(&[INVOKE_0, INVOKE_0]).unwrap_err(),
            HistoryError::AlreadyOpen { index: 1, earlier: 0 }
        );
        assert_eq!(history(&[INVOKE_1, OK_0]).unwrap_err(), HistoryError::NothingOpen { index: 1 });
        assert_eq!(history(&[INVOKE_0, OK_0, OK_0]).unwrap_err(), HistoryError::NothingOpen { index: 2 });
        let other = r#"{"type":"ok","process":0,"f":"add"}"#;
        let error = history(&[INVOKE_0, other]).unwrap_err();
        assert_eq!(error, HistoryError::OtherOperation { index: 1, invocation: 0 });
    }
}
