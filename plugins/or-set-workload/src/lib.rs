//! A workload for a set with both `add` and `remove`, which Maelstrom's `g-set` lacks. Each worker mostly
//! uses its own elements, and sometimes another worker's.
//!
//! The final reads follow a quiet period without faults. They are **invalid** if replicas disagree, if an
//! element is missing although no removal followed its addition, or if an element is present although every
//! client that added it also removed it. If an addition and a removal are concurrent, either outcome is
//! valid.

use std::collections::BTreeSet;
use std::time::Duration;

use guest_sdk::workload::{
    Check, Context, Description, Draws, Entry, Finding, Judge, Kind, Reply, Step, Workload,
};
use rand::RngExt;
use serde::{Deserialize, Serialize};
use serde_json::json;

struct OrSet {
    /// The number of elements per worker.
    elements: usize,
    has_read: Vec<bool>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Operation {
    Add(usize),
    Remove(usize),
    Read,
}

impl Workload for OrSet {
    type Operation = Operation;

    fn describe() -> Description {
        Description::new()
            .write("add")
            .write("remove")
            .read("read")
            .option("elements", "the number of elements per worker", "10")
            .check("elements", Check::Judge)
            .final_phase()
    }

    fn start(context: &Context) -> Result<OrSet, String> {
        let elements = context.option("elements")?;
        Ok(OrSet { elements, has_read: vec![false; context.workers] })
    }

    fn next(&mut self, worker: usize, _: Duration, draws: &mut Draws) -> Option<Operation> {
        let workers = self.has_read.len();
        let owner = if draws.random_ratio(1, 8) { draws.random_range(0..workers) } else { worker };
        let element = draws.random_range(0..self.elements) * workers + owner;
        Some(match draws.random_range(0..5) {
            0 => Operation::Read,
            1 | 2 => Operation::Remove(element),
            _ => Operation::Add(element),
        })
    }

    fn next_final(&mut self, worker: usize, _: Duration) -> Option<(Operation, Duration)> {
        let is_first = !std::mem::replace(&mut self.has_read[worker], true);
        is_first.then_some((Operation::Read, Duration::ZERO))
    }

    fn begin(&mut self, _: usize, operation: &Operation) -> Step {
        Step::request(&match operation {
            Operation::Add(element) => json!({"type": "add", "element": element}),
            Operation::Remove(element) => json!({"type": "remove", "element": element}),
            Operation::Read => json!({"type": "read"}),
        })
    }

    fn reply(&mut self, _: usize, operation: &Operation, reply: &Reply) -> Result<Step, String> {
        match operation {
            Operation::Add(_) => reply.acknowledges("add_ok").map(|()| Step::ok(&())),
            Operation::Remove(_) => reply.acknowledges("remove_ok").map(|()| Step::ok(&())),
            Operation::Read => Ok(Step::ok(&reply.field::<BTreeSet<usize>>("read_ok", "value")?)),
        }
    }
}

/// An `add` or `remove` that took effect, or may have.
struct Change<'h> {
    invocation: &'h Entry,
    /// The successful completion, or `None` if the outcome is unknown.
    done: Option<&'h Entry>,
}

impl Judge for OrSet {
    fn judge(&self, history: &[Entry]) -> Vec<Finding> {
        let is_last = |entry: &&Entry| entry.f == "read" && entry.is_final && entry.kind == Kind::Ok;
        let reads: Vec<_> = history.iter().filter(is_last).collect();
        let elements_of = |read: &Entry| read.read::<BTreeSet<usize>>().unwrap_or_default();
        let Some(first) = reads.first() else { return Vec::new() };
        let mut found = Vec::new();
        if let Some(other) = reads.iter().find(|other| elements_of(other) != elements_of(first)) {
            let difference: Vec<_> =
                elements_of(first).symmetric_difference(&elements_of(other)).copied().collect();
            let text = format!("the final reads of two nodes differ in the elements {difference:?}");
            found.push(Finding::new("replicas disagree", text).with(first, "one").with(other, "the other"));
        }
        let invocation = history.iter().filter(|entry| entry.kind == Kind::Invoke);
        let elements: BTreeSet<usize> = invocation.filter_map(Entry::read).collect();
        for element in elements.union(&elements_of(first)) {
            found.extend(check_element(history, *element, first, elements_of(first).contains(element)));
        }
        found
    }
}

/// Checks an element's presence or absence in the final read against the history.
fn check_element(history: &[Entry], element: usize, read: &Entry, is_present: bool) -> Option<Finding> {
    let (added, removed) = (changes(history, "add", element), changes(history, "remove", element));
    if !is_present {
        let is_before =
            |remove: &Change, add: &Change| remove.done.is_some_and(|done| done.index < add.invocation.index);
        let lost = added
            .iter()
            .find(|add| add.done.is_some() && removed.iter().all(|remove| is_before(remove, add)))?;
        let text = format!(
            "{element} is missing from the final read, although no client removed it after it was added"
        );
        return Some(
            Finding::new("an element is lost", text).with(lost.done?, "added").with(read, "missing"),
        );
    }
    let undoes = |remove: &&Change, add: &Change| {
        let is_after = add.done.is_some_and(|done| done.index < remove.invocation.index);
        is_after && remove.done.is_some() && remove.invocation.process == add.invocation.process
    };
    let undone = added.iter().map(|add| removed.iter().find(|remove| undoes(remove, add)));
    let undone: Option<Vec<_>> = undone.collect();
    let text = format!("{element} is in the final read, although every client that added it also removed it");
    let finding = Finding::new("a removed element is back", text);
    Some(match undone?.last() {
        Some(remove) => finding.with(remove.done?, "removed").with(read, "still there"),
        None => {
            let text = format!("{element} is in the final read, although no client added it");
            Finding::new("an element comes from nowhere", text).with(read, "read it")
        }
    })
}

/// The operations of type `f` on `element`, except those that definitely failed.
fn changes<'h>(history: &'h [Entry], f: &str, element: usize) -> Vec<Change<'h>> {
    let is_invocation =
        |entry: &&Entry| entry.kind == Kind::Invoke && entry.f == f && entry.read() == Some(element);
    let change = |invocation: &'h Entry| {
        let rest = history.iter().filter(|entry| entry.index > invocation.index);
        let end = rest.into_iter().find(|entry| entry.process == invocation.process);
        match end.map(|end| end.kind) {
            Some(Kind::Fail) => None,
            Some(Kind::Ok) => Some(Change { invocation, done: end }),
            _ => Some(Change { invocation, done: None }),
        }
    };
    history.iter().filter(is_invocation).filter_map(change).collect()
}

guest_sdk::export_workload!(OrSet, judge);
