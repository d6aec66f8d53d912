//! Operations as clients saw them, in the order they were seen (spec §6.2), and which completion belongs to which
//! invocation. Checkers judge it, the bench writes it, the report draws it.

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
/// There are two ways to look at it. [`Outline`]s and single records cost no memory, however long it is. [`ops`](History::ops) and
/// all that is built on it have the records side by side, for those who compare them.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// The records of a run.
    records: Arc<Records>,
    /// The records side by side: those that came so, or those of the run once somebody has asked.
    ops: OnceLock<Vec<Op>>,
    /// For each invocation the place of its completion, and the other way round; or else [`NONE`].
    partner: Vec<u32>,
    contacts: Option<Contacts>,
    /// The indices that the operations came with, if they are not their places.
    indices: Option<Vec<usize>>,
    /// Whether it was read from a file without timestamps.
    is_untimed: bool,
    notes: FileNotes,
    /// In the view of a part, the indices of its operations.
    part: Option<Vec<usize>>,
}

const NONE: u32 = u32::MAX;

/// Who speaks to whom. Of `w` workers and `n` nodes, worker `i` speaks to node `i` mod `n`, and process `p` is worker `p`
/// mod `w` (spec §6.3).
#[derive(Clone, Debug)]
pub struct Contacts {
    /// The nodes' names.
    pub nodes: Vec<String>,
    /// How many workers there are.
    pub workers: usize,
}

impl History {
    /// Matches each client's invocations with their completions. A process has at most one open operation; an
    /// invocation at the end of its process may stay open. Whatever their indices were, operations are numbered densely
    /// from 0. The fault injector's records are kept but not matched.
    pub fn new(mut ops: Vec<Op>) -> Result<History, HistoryError> {
        let is_dense = ops.iter().enumerate().all(|(place, op)| op.index == place);
        let indices = (!is_dense).then(|| ops.iter().map(|op| op.index).collect());
        ops.iter_mut().enumerate().for_each(|(place, op)| op.index = place);
        History { ops: ops.into(), indices, ..History::default() }.matched()
    }

    /// The same for the records of a run.
    pub fn of_run(records: Records) -> Result<History, HistoryError> {
        History { records: records.into(), ..History::default() }.matched()
    }

    /// Like [`History::new`], for operations derived from this history, whose timestamps may be missing.
    pub fn derive(&self, ops: Vec<Op>) -> Result<History, HistoryError> {
        Ok(History { is_untimed: self.is_untimed, ..History::new(ops)? })
    }

    /// Whether the operations have timestamps. If not, every `time_ns` is zero.
    pub fn has_timestamps(&self) -> bool {
        !self.is_untimed
    }

    /// What the reader noticed in the file that this history comes from.
    pub fn file_notes(&self) -> &FileNotes {
        &self.notes
    }

    /// The same history with each record's time replaced.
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

    /// The same, when it is known who spoke to whom: then people are told of nodes and not of processes.
    pub fn between(self, contacts: Contacts) -> History {
        let is_possible = contacts.workers > 0 && !contacts.nodes.is_empty();
        History { contacts: is_possible.then_some(contacts), ..self }
    }

    /// The node that a process speaks to, if that is known.
    pub fn node_of(&self, process: Process) -> Option<&str> {
        let (Some(Contacts { nodes, workers }), Process::Client(number)) = (&self.contacts, process) else {
            return None;
        };
        Some(&nodes[(number % *workers as u64) as usize % nodes.len()])
    }

    /// The node that a process speaks to, or else the process: `n1`, `process 1`.
    pub fn speaker(&self, process: Process) -> String {
        self.node_of(process).map_or_else(|| format!("process {process}"), str::to_owned)
    }

    /// How many records there are.
    pub fn len(&self) -> usize {
        if self.records.is_empty() { self.ops().len() } else { self.records.len() }
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// A record without what it says.
    pub fn outline(&self, index: usize) -> Option<Outline<'_>> {
        if self.records.is_empty() {
            self.ops().get(index).map(Outline::from)
        } else {
            self.records.outline(index)
        }
    }

    /// All records without what they say, in order.
    pub fn outlines(&self) -> impl Iterator<Item = Outline<'_>> {
        // Only one of the two has any.
        let ops = if self.records.is_empty() { self.ops() } else { &[] };
        self.records.outlines().chain(ops.iter().map(Outline::from))
    }

    /// The clients' invocations without what they say, in order.
    pub fn requests(&self) -> impl Iterator<Item = Outline<'_>> {
        self.outlines().filter(Outline::is_request)
    }

    /// The clients' operations that were completed, each with its invocation and its completion, in the order of their completions.
    pub fn completed(&self) -> impl Iterator<Item = (Outline<'_>, Outline<'_>)> {
        let ends = self.outlines().filter(|op| op.kind != Kind::Invoke);
        ends.filter_map(|end| Some((self.outline(self.partner(end.index)?)?, end)))
    }

    /// One record.
    pub fn op(&self, index: usize) -> Option<Cow<'_, Op>> {
        match self.ops.get() {
            Some(ops) => ops.get(index).map(Cow::Borrowed),
            None => self.records.op(index).map(Cow::Owned),
        }
    }

    /// All records in order, one at a time.
    pub fn each(&self) -> impl Iterator<Item = Cow<'_, Op>> {
        (0..self.len()).filter_map(|index| self.op(index))
    }

    /// The place of the completion of an invocation, or of the invocation of a completion, if there is one.
    pub fn partner(&self, index: usize) -> Option<usize> {
        self.partner.get(index).filter(|partner| **partner != NONE).map(|partner| *partner as usize)
    }

    /// All records side by side, in order; each one's `index` is its place here.
    pub fn ops(&self) -> &[Op] {
        self.ops.get_or_init(|| (0..self.records.len()).filter_map(|index| self.records.op(index)).collect())
    }

    /// The index that an operation came with, if that is not its place: of a history of which a part was left out, for
    /// instance.
    pub fn original_index(&self, index: usize) -> Option<usize> {
        let original = *self.indices.as_ref()?.get(index)?;
        (original != index).then_some(original)
    }

    /// The clients' records in order, without the fault injector's.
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

    /// The clients' operations `f` that are known to have happened, in the order of their completions.
    pub fn oks<'h>(&'h self, f: &'h str) -> impl Iterator<Item = &'h Op> {
        self.completions().filter(move |op| op.kind == Kind::Ok && op.f == f)
    }

    /// The completion of the invocation at `index`. `None` if it has none, or if there is no invocation.
    pub fn completion_of(&self, index: usize) -> Option<&Op> {
        self.partner_of(index).filter(|op| op.kind != Kind::Invoke)
    }

    /// The invocation of the completion at `index`. `None` if there is no completion of a client there.
    pub fn invocation_of(&self, index: usize) -> Option<&Op> {
        self.partner_of(index).filter(|op| op.kind == Kind::Invoke)
    }

    /// What a completion says of its operation: its own value, or that of the invocation if it has none.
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

/// Why records are not a history. Indices are places in the list of records, from 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HistoryError {
    /// A process invoked an operation at `index` while the one from `earlier` was open.
    AlreadyOpen {
        /// The second invocation.
        index: usize,
        /// The first one.
        earlier: usize,
    },
    /// A process completed an operation at `index` without having invoked one.
    NothingOpen {
        /// The completion.
        index: usize,
    },
    /// The completion at `index` has another name than its invocation.
    OtherOperation {
        /// The completion.
        index: usize,
        /// The invocation.
        invocation: usize,
    },
}

impl HistoryError {
    /// The same if the history's first `added` records do not count.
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

    /// The place of the record that does not fit.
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

/// A history in shorthand for tests: a line `process type f value` for each record, 1 ms apart. A `!` after `f` marks
/// a final read.
// Public because the unit tests of dependent crates use it too.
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
