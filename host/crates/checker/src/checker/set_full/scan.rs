//! A single pass over the history. For each element, the pass records the last read that contained the element and the
//! last read that missed it. The pass also collects warnings about the reads.

use std::collections::BTreeMap;

use super::super::Anomaly;
use super::super::verdict::{Finding, at_time};
use super::elements::Elements;
use crate::history::{History, Kind, Op, Value};

/// The observations of one element that a client tried to add (spec
/// 12.1). All fields are history indices.
#[derive(Clone, Copy, Default)]
pub(super) struct Sightings {
    /// The first completion that proves that the element exists.
    pub known: Option<usize>,
    /// Among the `ok` reads that contained the element, the invocation of the one that began last.
    pub last_present: Option<usize>,
    /// Among the `ok` reads that missed the element, the invocation of the one that began last. Reads that completed
    /// before the add was invoked are ignored.
    pub last_absent: Option<usize>,
}

/// The result of the pass over the history.
pub(super) struct Scan<'h> {
    /// The elements that clients tried to add, in order of first attempt.
    pub attempted: Vec<(&'h Value, Sightings)>,
    pub oddities: Oddities<'h>,
    /// Findings for the first few reads that were skipped because their values are not lists.
    pub unjudged: Vec<Finding>,
}

/// The maximum number of findings about reads whose values are not lists.
const UNJUDGED: usize = 8;

/// Scans the history once, in order. `add` is the name of the adding operation.
pub(super) fn scan<'h>(history: &'h History, add: &str) -> Scan<'h> {
    let mut pass = Pass::new(history, add);
    for op in history.client_ops() {
        match (&*op.f, op.kind) {
            (f, Kind::Invoke) if f == add => pass.invoke_add(op),
            (f, Kind::Ok) if f == add => pass.acknowledge_add(op),
            ("read", Kind::Ok) => pass.read(op),
            _ => {}
        }
    }
    pass.finish()
}

/// The [`Sightings`] of all attempted elements, stored as one array per field. An entry is the operation's index plus
/// one, or 0 for none. Every read scans all elements, and this layout fits sixteen entries in a cache line.
struct Table {
    known: Vec<u32>,
    last_present: Vec<u32>,
    last_absent: Vec<u32>,
}

impl Table {
    fn new(elements: usize) -> Table {
        let none = vec![0; elements];
        Table { known: none.clone(), last_present: none.clone(), last_absent: none }
    }

    fn forget(&mut self, number: usize) {
        (self.known[number], self.last_present[number], self.last_absent[number]) = (0, 0, 0);
    }

    fn note_known(&mut self, number: usize, completion: usize) {
        if self.known[number] == 0 {
            self.known[number] = entry(completion);
        }
    }

    fn of(&self, number: usize) -> Sightings {
        let index = |field: &[u32]| (field[number] as usize).checked_sub(1);
        Sightings {
            known: index(&self.known),
            last_present: index(&self.last_present),
            last_absent: index(&self.last_absent),
        }
    }
}

/// Encodes an operation's index as a [`Table`] entry.
fn entry(index: usize) -> u32 {
    u32::try_from(index + 1).expect("a history in memory has fewer operations")
}

struct Pass<'h> {
    history: &'h History,
    /// The numbered elements. Those that clients try to add come first, in order of first attempt, followed by those
    /// that appear only in reads.
    elements: Elements<'h>,
    attempted: usize,
    /// The number of elements whose add has been invoked so far. These are the elements with numbers below `live`.
    live: usize,
    sightings: Table,
    /// A repeated add resets an element's [`Sightings`]. This map keeps the `known` completion from before the reset,
    /// keyed by element number.
    forgotten: BTreeMap<usize, usize>,
    /// For each element, the sequence number of the last read that contained it. Reads are numbered from 1, and 0 means
    /// none.
    last_read: Vec<u32>,
    reads: u32,
    oddities: Oddities<'h>,
    unjudged: Vec<Finding>,
}

impl<'h> Pass<'h> {
    fn new(history: &'h History, add: &str) -> Pass<'h> {
        let mut elements = Elements::default();
        let mut may_exist = Vec::new();
        for invocation in history.invocations().filter(|op| op.f == add) {
            let number = elements.number(&invocation.value);
            may_exist.resize(elements.len(), false);
            let completion = history.completion_of(invocation.index);
            may_exist[number] |= completion.is_none_or(|completion| completion.kind != Kind::Fail);
        }
        let attempted = elements.len();
        Pass {
            history,
            elements,
            attempted,
            live: 0,
            sightings: Table::new(attempted),
            forgotten: BTreeMap::new(),
            last_read: vec![0; attempted],
            reads: 0,
            oddities: Oddities { may_exist, ..Oddities::default() },
            unjudged: Vec::new(),
        }
    }

    /// Starts tracking an element. As in Maelstrom, a repeated add discards the element's earlier [`Sightings`].
    fn invoke_add(&mut self, op: &'h Op) {
        let number = self.elements.number(&op.value);
        self.live = self.live.max(number + 1);
        if let Some(known) = self.sightings.of(number).known {
            self.forgotten.entry(number).or_insert(known);
        }
        self.sightings.forget(number);
    }

    fn acknowledge_add(&mut self, op: &Op) {
        let Some(invocation) = self.history.invocation_of(op.index) else { return };
        let number = self.elements.number(&invocation.value);
        self.sightings.note_known(number, op.index);
    }

    fn read(&mut self, op: &'h Op) {
        let Some(invocation) = self.history.invocation_of(op.index) else { return };
        let elements = match (op.value.elements(), &op.value) {
            (Some(elements), _) => Some(elements),
            (None, Value::Null) => None,
            (None, other) => {
                let (process, time) = (op.process, at_time(self.history, op.time_ns));
                let text = format!(
                    "the read by process {process}{time} returned {}, which is not a list",
                    other.told()
                );
                if self.unjudged.len() < UNJUDGED {
                    self.unjudged.push(Finding::at(Anomaly::MalformedOperation, op, text));
                }
                return;
            }
        };
        self.reads += 1;
        let begun = entry(invocation.index);
        for element in elements.into_iter().flatten() {
            self.see(element, op, begun);
        }
        for (last_absent, last_read) in
            self.sightings.last_absent[..self.live].iter_mut().zip(&self.last_read)
        {
            if *last_read != self.reads {
                *last_absent = begun.max(*last_absent);
            }
        }
    }

    fn see(&mut self, element: &'h Value, op: &'h Op, begun: u32) {
        let number = self.elements.number(element);
        if number == self.last_read.len() {
            self.last_read.push(0);
        }
        if self.last_read[number] == self.reads {
            return self.oddities.duplicated.note(element, op);
        }
        let is_first_sight = self.last_read[number] == 0;
        self.last_read[number] = self.reads;
        if number < self.live {
            self.sightings.note_known(number, op.index);
            let last_present = &mut self.sightings.last_present[number];
            *last_present = begun.max(*last_present);
        }
        if is_first_sight {
            self.oddities.note_first_sight(number, element, op, self.live, self.attempted);
        }
    }

    fn finish(mut self) -> Scan<'h> {
        self.oddities.hidden_loss = self.forgotten.iter().find_map(|(number, earlier)| {
            let Sightings { known: None, last_absent: Some(absent), .. } = self.sightings.of(*number) else { return None };
            let read = self.history.completion_of(absent).filter(|_| absent > *earlier)?;
            let text = format!(
                "element {} was added, and is missing from the last read{}; a later attempt to add it does not excuse that",
                self.elements.values()[*number].told(),
                at_time(self.history, read.time_ns)
            );
            let parts = [(*earlier, "known"), (read.index, "missing")];
            Some(Finding::at(Anomaly::LostElement, read, text).involving(parts).strictly())
        });
        let values = self.elements.values()[..self.attempted].iter().copied();
        let attempted =
            values.enumerate().map(|(number, value)| (value, self.sightings.of(number))).collect();
        Scan { attempted, oddities: self.oddities, unjudged: self.unjudged }
    }
}

/// Set anomalies that Maelstrom's checker overlooks. This checker reports them as warnings.
#[derive(Default)]
pub(super) struct Oddities<'h> {
    /// For each attempted element, whether any attempt to add it may have succeeded.
    may_exist: Vec<bool>,
    never_added: Oddity<'h>,
    failed: Oddity<'h>,
    premature: Oddity<'h>,
    duplicated: Oddity<'h>,
    /// The first loss that Maelstrom overlooks because a repeated `add` reset the element's [`Sightings`].
    hidden_loss: Option<Finding>,
}

/// The first occurrence of one kind of irregularity, and the total number of occurrences.
#[derive(Default)]
struct Oddity<'h> {
    first: Option<(&'h Value, &'h Op)>,
    count: usize,
}

impl<'h> Oddity<'h> {
    fn note(&mut self, element: &'h Value, op: &'h Op) {
        self.first.get_or_insert((element, op));
        self.count += 1;
    }

    fn finding(&self, history: &History, kind: Anomaly, what: &str) -> Option<Finding> {
        let (element, op) = self.first?;
        let others = if self.count > 1 { format!(" ({} such cases)", self.count) } else { String::new() };
        let (process, time) = (op.process, at_time(history, op.time_ns));
        let element = element.told();
        let text = format!("the read by process {process}{time} contains element {element} {what}{others}");
        Some(Finding::at(kind, op, text).strictly())
    }
}

impl<'h> Oddities<'h> {
    fn note_first_sight(
        &mut self,
        number: usize,
        element: &'h Value,
        op: &'h Op,
        live: usize,
        attempted: usize,
    ) {
        if number >= attempted {
            self.never_added.note(element, op);
        } else if number >= live {
            self.premature.note(element, op);
        }
        if self.may_exist.get(number) == Some(&false) {
            self.failed.note(element, op);
        }
    }

    pub fn warnings(&self, history: &History) -> Vec<Finding> {
        let all = [
            (&self.never_added, Anomaly::UnwrittenRead, "that no client ever added"),
            (&self.premature, Anomaly::PrematureRead, "before any client tried to add it"),
            (&self.failed, Anomaly::G1a, "although every attempt to add it failed"),
            (&self.duplicated, Anomaly::DuplicateElements, "more than once"),
        ];
        let findings = all.into_iter().filter_map(|(oddity, kind, what)| oddity.finding(history, kind, what));
        findings.chain(self.hidden_loss.clone()).collect()
    }
}
