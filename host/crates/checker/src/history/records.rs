//! Compact storage for the records of a run, in about a tenth of the memory of a `Vec<Op>`. Each record's metadata
//! takes a few bytes, and its value and error are stored separately in compressible pages.

use std::borrow::Cow;

use super::column::{Column, take};
use super::pages::{self, Pages};
use super::value::Words;
use super::{Kind, Op, Process};

/// The number of records per page. Paging avoids reallocating one large vector as the history grows.
const PAGE: usize = 1 << 14;

/// The metadata of a record, without its value or error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Outline<'h> {
    /// The record's position in the history.
    pub index: usize,
    /// The record's timestamp, in nanoseconds since the load began.
    pub time_ns: u64,
    /// Whether the record is an invocation or an `ok`, `fail` or `info` completion.
    pub kind: Kind,
    /// The client process or fault injector that performed the operation.
    pub process: Process,
    /// The operation's name.
    pub f: &'h str,
    /// Whether this is a final read, made after the quiet period at the end of a test.
    pub is_final: bool,
}

impl Outline<'_> {
    /// Whether the record is a client's invocation.
    pub fn is_request(&self) -> bool {
        self.kind == Kind::Invoke && self.process != Process::Nemesis
    }
}

impl<'h> From<&'h Op> for Outline<'h> {
    fn from(op: &'h Op) -> Outline<'h> {
        let Op { index, time_ns, kind, process, ref f, is_final, .. } = *op;
        Outline { index, time_ns, kind, process, f, is_final }
    }
}

/// An append-only list of records in compact form.
#[derive(Debug, Default)]
pub struct Records {
    heads: Vec<Vec<Head>>,
    said: Pages<Said>,
    /// The distinct operation names, indexed by `Head::f`.
    names: Vec<Cow<'static, str>>,
    words: Words,
}

/// The encoded values, errors and exceptions of one page of records.
#[derive(Debug, Default)]
struct Said {
    /// The offset in `values` at which each record's data starts.
    starts: Vec<u32>,
    values: Column,
}

#[derive(Clone, Copy, Debug)]
struct Head {
    time_ns: u64,
    /// A client's process number, or [`NEMESIS`].
    process: u32,
    /// The operation's name, as an index into `Records::names`.
    f: u16,
    kind: Kind,
    /// Bit flags for rarely used fields, such as `IS_FINAL` and `HAS_ERROR`.
    marks: u8,
}

const NEMESIS: u32 = u32::MAX;

const IS_FINAL: u8 = 1;
const SEEKS_TO_BEGINNING: u8 = 2;
const HAS_ERROR: u8 = 4;
const HAS_EXCEPTION: u8 = 8;

impl Records {
    /// The number of records.
    pub fn len(&self) -> usize {
        self.heads.last().map_or(0, |last| (self.heads.len() - 1) * PAGE + last.len())
    }

    /// Whether there are no records.
    pub fn is_empty(&self) -> bool {
        self.heads.is_empty()
    }

    /// Appends a record. The record's index becomes its position in the list, regardless of `op.index`.
    pub fn push(&mut self, op: &Op) {
        if self.len().is_multiple_of(PAGE) {
            self.heads.push(Vec::new());
            self.said.push(Said::default());
        }
        let Records { heads, said, names, words } = self;
        let heads = heads.last_mut().expect("there is one now");
        let Said { starts, values } = said.last_mut().expect("there is one now");
        starts.push(u32::try_from(values.0.len()).expect("a page of records says less than 4 GB"));
        words.write(&op.value, values);
        let mut marks = 0;
        let exception = op.exception.as_deref().map(Into::into);
        for (mark, value) in [(HAS_ERROR, op.error.as_deref()), (HAS_EXCEPTION, exception.as_ref())] {
            if let Some(value) = value {
                words.write(value, values);
                marks |= mark;
            }
        }
        for (mark, is_so) in [(IS_FINAL, op.is_final), (SEEKS_TO_BEGINNING, op.seek_to_beginning)] {
            marks |= if is_so { mark } else { 0 };
        }
        let process = match op.process {
            Process::Client(number) => u32::try_from(number).expect("a run has fewer processes"),
            Process::Nemesis => NEMESIS,
        };
        let f = names.iter().position(|name| *name == op.f).unwrap_or_else(|| {
            names.push(op.f.clone());
            names.len() - 1
        });
        let f = u16::try_from(f).expect("a workload has fewer operations");
        heads.push(Head { time_ns: op.time_ns, process, f, kind: op.kind, marks });
    }

    /// The metadata of the record at `index`.
    pub fn outline(&self, index: usize) -> Option<Outline<'_>> {
        self.heads.get(index / PAGE)?.get(index % PAGE).map(|head| self.outlined(index, head))
    }

    /// The metadata of all records, in order.
    pub fn outlines(&self) -> impl Iterator<Item = Outline<'_>> {
        self.heads.iter().flatten().enumerate().map(|(index, head)| self.outlined(index, head))
    }

    fn outlined(&self, index: usize, head: &Head) -> Outline<'_> {
        let Head { time_ns, process, f, kind, marks } = *head;
        let process = if process == NEMESIS { Process::Nemesis } else { Process::Client(process.into()) };
        let f = &self.names[usize::from(f)];
        Outline { index, time_ns, kind, process, f, is_final: marks & IS_FINAL != 0 }
    }

    /// Decodes the complete record at `index`.
    pub fn op(&self, index: usize) -> Option<Op> {
        let Outline { time_ns, kind, process, is_final, .. } = self.outline(index)?;
        let Head { f, marks, .. } = self.heads[index / PAGE][index % PAGE];
        let said = self.said.get(index / PAGE)?;
        let mut rest = &said.values.0[said.starts[index % PAGE] as usize..];
        let value = self.words.read(&mut rest);
        let mut more = |mark| (marks & mark != 0).then(|| self.words.read(&mut rest));
        let (error, exception) = (more(HAS_ERROR), more(HAS_EXCEPTION));
        Some(Op {
            index,
            time_ns,
            kind,
            process,
            f: self.names[usize::from(f)].clone(),
            value,
            error: error.map(Box::new),
            exception: exception.and_then(|text| text.as_str().map(Into::into)),
            is_final,
            seek_to_beginning: marks & SEEKS_TO_BEGINNING != 0,
        })
    }
}

impl pages::Page for Said {
    fn bytes(&self) -> usize {
        self.values.0.len() + size_of_val(&self.starts[..])
    }

    fn columns(&self) -> Column {
        let mut columns = Column(Vec::with_capacity(self.bytes()));
        columns.push(self.starts.len() as u64);
        let mut before = 0;
        for start in &self.starts {
            columns.push((start - before).into());
            before = *start;
        }
        columns.0.extend_from_slice(&self.values.0);
        columns
    }

    fn read(mut rest: &[u8]) -> Said {
        let (count, mut start) = (take(&mut rest), 0);
        let next = |_| {
            start += take(&mut rest) as u32;
            start
        };
        let starts = (0..count).map(next).collect();
        Said { starts, values: Column(rest.to_vec()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::Value;

    #[test]
    fn a_record_is_read_as_it_was_added() {
        let op = Op {
            index: 0,
            time_ns: 7,
            kind: Kind::Info,
            process: Process::Client(3),
            f: "add".into(),
            value: Value::Int(-5),
            error: None,
            exception: None,
            is_final: false,
            seek_to_beginning: false,
        };
        let ops = [
            op.clone(),
            Op { f: "read".into(), is_final: true, ..op.clone() },
            Op { error: Some(Box::new(Value::from("no"))), seek_to_beginning: true, ..op.clone() },
            Op { exception: Some("why".into()), process: Process::Nemesis, ..op.clone() },
            Op { error: Some(Box::new(Value::Null)), exception: Some("both".into()), ..op },
        ];
        let mut records = Records::default();
        let added = (0..PAGE + 10).map(|index| Op { index, ..ops[index % ops.len()].clone() });
        added.clone().for_each(|op| records.push(&op));
        assert_eq!(records.len(), PAGE + 10);
        for op in added {
            assert_eq!(records.outline(op.index), Some(Outline::from(&op)));
            assert_eq!(records.op(op.index), Some(op));
        }
        assert_eq!(records.op(PAGE + 10), None);
    }
}
