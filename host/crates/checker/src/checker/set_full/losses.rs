//! Describes lost elements: which node acknowledged each element, and which nodes' latest reads contain or miss it.

use std::collections::{HashMap, HashSet};

use super::super::Anomaly;
use super::super::verdict::{Finding, at_time, note_others};
use super::{Element, Outcome, TOLD};
use crate::history::{History, Kind, Op, Value};

/// The maximum number of nodes or processes that a finding names. The rest are only counted.
const NAMED: usize = 8;

/// Creates a finding for each lost element, earliest loss first.
pub(super) fn of(history: &History, elements: &[Element]) -> Vec<Finding> {
    let mut lost: Vec<&Element> =
        elements.iter().filter(|element| element.outcome == Outcome::Lost).collect();
    lost.sort_by_key(|element| element.known.max(element.last_present));
    let told = &lost[..lost.len().min(TOLD)];
    let reads = LatestReads::of(history, told);
    let adds = adds(history, told);
    let mut findings: Vec<Finding> =
        told.iter().filter_map(|element| finding(history, element, &reads, &adds)).collect();
    note_others(&mut findings, lost.len() - told.len());
    findings
}

/// Warns about elements that the last read contains but another final read misses. Maelstrom counts such an element as
/// stable, although the final read that misses it is wrong.
pub(super) fn unspread(history: &History, elements: &[Element]) -> Option<Finding> {
    let is_missing = |element: &&Element| {
        let absent = element.last_absent.filter(|absent| Some(*absent) > element.known);
        let read = absent.and_then(|absent| history.outline(absent));
        element.outcome == Outcome::Stable && read.is_some_and(|read| read.is_final)
    };
    let mut missing: Vec<&Element> = elements.iter().filter(is_missing).collect();
    missing.sort_by_key(|element| element.known);
    missing.truncate(TOLD);
    let reads = LatestReads::of(history, &missing);
    let adds = adds(history, &missing);
    // A node may have read again after it missed an element. `finding` skips the element if every node's latest read
    // contains it.
    let mut findings = missing.into_iter().filter_map(|element| finding(history, element, &reads, &adds));
    let mut first = findings.next()?.strictly();
    match findings.count() {
        0 => {}
        1 => first.text += "; another element is missing from some final reads too",
        others => first.text += &format!("; {others} other elements are missing from some final reads too"),
    }
    Some(first)
}

/// The latest read from each node. If the assignment of processes to nodes is unknown, the latest read of each process.
struct LatestReads<'h> {
    /// For each node or process: its name, the invocation index of its latest read, and the lost elements that this
    /// read contains.
    all: Vec<(String, usize, HashSet<&'h Value>)>,
}

impl<'h> LatestReads<'h> {
    fn of(history: &'h History, lost: &[&Element]) -> LatestReads<'h> {
        let mut latest: HashMap<String, (usize, &'h Op)> = HashMap::new();
        for read in history.oks("read") {
            let Some(invocation) = history.invocation_of(read.index) else { continue };
            let by = match history.node_of(read.process) {
                Some(node) => node.to_owned(),
                None => read.process.to_string(),
            };
            let last = latest.entry(by).or_insert((invocation.index, read));
            if invocation.index > last.0 {
                *last = (invocation.index, read);
            }
        }
        let lost: HashSet<&Value> = lost.iter().map(|element| &element.element).collect();
        let mut all: Vec<_> = latest
            .into_iter()
            .map(|(by, (began, read))| {
                let elements = read.value.elements().into_iter().flatten();
                (by, began, elements.filter(|element| lost.contains(element)).collect())
            })
            .collect();
        // Sort by length first, so that n9 comes before n10.
        all.sort_by(|(a, ..), (b, ..)| (a.len(), a).cmp(&(b.len(), b)));
        LatestReads { all }
    }

    /// Splits the nodes or processes into those whose latest read contains the element and those whose latest read
    /// misses it. Ignores reads that began before the element was known to exist.
    fn with_and_without(&self, element: &Element) -> [Vec<&str>; 2] {
        let begun_since = self.all.iter().filter(|(_, began, _)| Some(*began) > element.known);
        let (with, without): (Vec<_>, Vec<_>) =
            begun_since.partition(|(_, _, elements)| elements.contains(&element.element));
        [with, without].map(|reads| reads.into_iter().map(|(by, ..)| by.as_str()).collect())
    }
}

/// Maps elements to the index of the first invocation that added them. Covers only the elements whose existence was
/// first proved by a read, rather than by an acknowledged add.
fn adds<'h>(history: &'h History, elements: &[&Element]) -> HashMap<&'h Value, usize> {
    let is_read_first =
        |element: &&&Element| element.known.is_some_and(|known| history.ops()[known].f == "read");
    let mut wanted: HashSet<&Value> =
        elements.iter().filter(is_read_first).map(|element| &element.element).collect();
    let count = wanted.len();
    let adds = history.invocations().filter(|op| op.f != "read" && wanted.remove(&op.value));
    adds.take(count).map(|op| (&op.value, op.index)).collect()
}

fn finding(
    history: &History,
    element: &Element,
    reads: &LatestReads<'_>,
    adds: &HashMap<&Value, usize>,
) -> Option<Finding> {
    let ops = history.ops();
    let known = &ops[element.known?];
    let missed = match element.outcome {
        Outcome::Stable => &ops[element.last_absent?],
        _ => {
            let from = element.known.max(element.last_present)?;
            ops[from + 1..].iter().find(|op| {
                let completion = history.completion_of(op.index);
                op.f == "read" && completion.is_some_and(|completion| completion.kind == Kind::Ok)
            })?
        }
    };
    let listed = |names: &[&str]| listed(names, history.node_of(known.process).is_some());
    let what = match (element.last_present, reads.with_and_without(element)) {
        (None, _) => "appears in no read since it was added".to_owned(),
        (Some(present), [with, without]) if with.is_empty() => {
            let (by, time) = (history.speaker(ops[present].process), at_time(history, ops[present].time_ns));
            format!(
                "is missing from the last reads of {}; it was last seen in a read that {by} began{time}",
                listed(&without)
            )
        }
        (Some(_), [_, without]) if without.is_empty() => return None,
        (Some(_), [with, without]) => format!(
            "is in the last reads of {}, but missing from those of {}",
            listed(&with),
            listed(&without)
        ),
    };
    let proof = (known.index, if known.f == "read" { "first read" } else { "acknowledged" });
    let seen = element
        .last_present
        .filter(|present| history.completion_of(*present).is_some_and(|op| op.index != known.index));
    // The finding's list of operations always starts with the one that added the element.
    let added = adds.get(&element.element).map(|add| (*add, "added"));
    let parts =
        [added, Some(proof), seen.map(|present| (present, "last seen")), Some((missed.index, "missing"))];
    let text = format!("{} {what}", element.introduction(history, known));
    Some(Finding::at(Anomaly::LostElement, missed, text).involving(parts.into_iter().flatten()))
}

fn listed(names: &[&str], are_nodes: bool) -> String {
    let what = match (are_nodes, names.len()) {
        (true, _) => "",
        (false, 1) => "process ",
        (false, _) => "processes ",
    };
    let named = format!("{what}{}", names[..names.len().min(NAMED)].join(", "));
    match names.len().saturating_sub(NAMED) {
        0 => named,
        others => format!("{named} and {others} others"),
    }
}
