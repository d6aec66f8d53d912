//! Checks that a set keeps the elements that were added to it (spec 12.1), for the broadcast and g-set workloads. The
//! verdicts match Jepsen's `set-full`. A verdict depends only on whether the latest reads contain the elements that
//! clients tried to add. Other problems, such as duplicates in a read, are reported as warnings.

mod elements;
mod losses;
mod scan;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use serde::ser::{Serialize, SerializeMap, Serializer};

use self::scan::{Scan, Sightings, scan};
use super::quantiles::{USUAL, quantile};
use super::verdict::{Finding, at_time, explained_by_fields};
use super::{Anomaly, Valid};
use crate::history::{History, Op, Value};

/// The maximum number of elements in `worst_stale`.
const LISTED: usize = 8;

/// The maximum number of lost or stale elements that are reported as findings.
const TOLD: usize = 1000;

/// The result of the `set-full` check. Latencies are in milliseconds.
#[derive(Clone, Debug, Default, PartialEq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct SetFullResult {
    /// False if an element was lost. Unknown if no violation was found, but no element is stable or a read's value was
    /// not a list.
    #[serde(rename = "valid?")]
    pub valid: Valid,
    /// The elements that took longest to become visible everywhere, slowest first. If latencies are equal, the larger
    /// element comes first.
    pub worst_stale: Vec<Element>,
    /// Always 0, to match Maelstrom, whose check for duplicates has an inverted condition. This checker reports
    /// duplicates as warnings instead.
    pub duplicated_count: usize,
    /// The number of distinct elements that clients tried to add.
    pub attempt_count: usize,
    /// The lost elements, in ascending order.
    pub lost: Vec<Value>,
    /// The number of lost elements.
    pub lost_count: usize,
    /// The number of stable elements (see [`Outcome::Stable`]).
    pub stable_count: usize,
    /// The number of elements in `stale`.
    pub stale_count: usize,
    /// The stable elements that took at least 1 ms to become visible everywhere, in ascending order.
    pub stale: Vec<Value>,
    /// The number of elements in `never_read`.
    pub never_read_count: usize,
    /// The elements that are neither stable nor lost, in ascending order.
    pub never_read: Vec<Value>,
    /// Quantiles of the time that stable elements took to become visible everywhere. `None` if no element is stable.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stable_latencies: Option<Quantiles>,
    /// The histogram from which `stable_latencies` is computed: the number of elements for each latency in
    /// milliseconds. Maelstrom does not report this field.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub stable_latency_counts: BTreeMap<u64, usize>,
    /// Quantiles of the time for which lost elements were visible. `None` if no element is lost.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lost_latencies: Option<Quantiles>,
    /// Always serialized as an empty map, because `duplicated_count` is always 0.
    #[serde(serialize_with = "empty_map")]
    pub duplicated: (),
    /// A description of the first read whose value was not a list, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// Every element that a client tried to add, in order of first attempt.
    #[serde(skip)]
    pub elements: Vec<Element>,
    #[serde(skip)]
    violations: Vec<Finding>,
    #[serde(skip)]
    unjudged: Vec<Finding>,
    #[serde(skip)]
    warnings: Vec<Finding>,
}

/// The final status of an element.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// The latest read contains the element.
    Stable,
    /// The element was known to exist, but the latest read does not contain it.
    Lost,
    /// The element is neither stable nor lost: either nothing proves that it exists, or no read began after it was
    /// known to exist.
    NeverRead,
}

/// The analysis of one element that a client tried to add. Operations are identified by their history indices.
#[derive(Clone, Debug, PartialEq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Element {
    /// The element itself.
    pub element: Value,
    /// The element's final status.
    pub outcome: Outcome,
    /// For a stable element, the milliseconds from the `known` completion to the start of the last read that missed the
    /// element.
    pub stable_latency: Option<u64>,
    /// For a lost element, the milliseconds from the `known` completion to the start of the last read that contained
    /// the element.
    pub lost_latency: Option<u64>,
    /// The first completion that proved that the element exists: an acknowledged add, or a read that contained it.
    pub known: Option<usize>,
    /// Among the reads that missed the element, the invocation of the one that began last.
    pub last_absent: Option<usize>,
    /// Among the reads that contained the element, the invocation of the one that began last.
    #[serde(skip)]
    pub last_present: Option<usize>,
}

/// The quantiles 0, 0.5, 0.95, 0.99 and 1 of some latencies in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quantiles(pub [u64; 5]);

impl Quantiles {
    /// Computes the quantiles of these latencies. `None` if there are no latencies.
    fn of(mut latencies: Vec<u64>) -> Option<Quantiles> {
        if latencies.is_empty() {
            return None;
        }
        latencies.sort_unstable();
        Some(Quantiles(USUAL.map(|(_, fraction)| quantile(&latencies, fraction).unwrap_or_default())))
    }
}

impl Serialize for Quantiles {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(USUAL.iter().map(|(name, _)| name).zip(&self.0))
    }
}

fn empty_map<S: Serializer>(_: &(), serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_map(Some(0))?.end()
}

/// Checks a history of reads and additions. `add` is the name of the adding operation: `broadcast` for the broadcast
/// workload, and `add` for g-set. An addition's value is an element, and a read's value is a list. A read of `null`
/// counts as an empty list.
pub fn check(history: &History, add: &str) -> SetFullResult {
    judge(history, scan(history, add))
}

/// Like [`check`], for a set that must be linearizable (Jepsen's `linearizable?`). The history is invalid if a read
/// misses an element that was known to exist before the read began, even if later reads contain the element.
pub fn check_linearizable(history: &History, add: &str) -> SetFullResult {
    let mut result = check(history, add);
    let stale: Vec<Finding> =
        result.elements.iter().filter_map(|element| element.stale_read(history)).take(TOLD).collect();
    if !stale.is_empty() {
        result.valid = Valid::False;
        result.violations.extend(stale);
        result.violations.sort_by_key(|finding| finding.op_index);
    }
    result
}

fn judge(history: &History, scan: Scan) -> SetFullResult {
    let outcome = |(element, sightings): &(&Value, Sightings)| Element::judged(history, element, sightings);
    let elements: Vec<Element> = scan.attempted.iter().map(outcome).collect();
    let select = |outcome: Outcome| sorted(elements.iter().filter(|element| element.outcome == outcome));
    let (lost, never_read) = (select(Outcome::Lost), select(Outcome::NeverRead));
    let mut most_stale: Vec<&Element> = elements.iter().filter(|element| element.is_stale()).collect();
    most_stale.sort_by(|a, b| (b.stable_latency, &b.element).cmp(&(a.stable_latency, &a.element)));
    let stale = sorted(most_stale.iter().copied());
    let stable_count = elements.len() - lost.len() - never_read.len();
    let mut unjudged = scan.unjudged;
    let error = unjudged.first().map(|finding| finding.text.clone());
    if stable_count == 0 && lost.is_empty() {
        unjudged.push(Finding::overall(Anomaly::NothingJudged, nothing_stable(elements.len())));
    }
    let valid = match (lost.is_empty(), unjudged.is_empty()) {
        (false, _) => Valid::False,
        (true, true) => Valid::True,
        (true, false) => Valid::Unknown,
    };
    SetFullResult {
        valid,
        worst_stale: most_stale.into_iter().take(LISTED).cloned().collect(),
        attempt_count: elements.len(),
        lost_count: lost.len(),
        lost,
        stable_count,
        stale_count: stale.len(),
        stale,
        never_read_count: never_read.len(),
        never_read,
        stable_latency_counts: counts(&elements),
        stable_latencies: Quantiles::of(
            elements.iter().filter_map(|element| element.stable_latency).collect(),
        ),
        lost_latencies: Quantiles::of(elements.iter().filter_map(|element| element.lost_latency).collect()),
        violations: losses::of(history, &elements),
        error,
        unjudged,
        warnings: scan
            .oddities
            .warnings(history)
            .into_iter()
            .chain(losses::unspread(history, &elements))
            .collect(),
        elements,
        ..SetFullResult::default()
    }
}

fn counts(elements: &[Element]) -> BTreeMap<u64, usize> {
    let mut counts = BTreeMap::new();
    for latency in elements.iter().filter_map(|element| element.stable_latency) {
        *counts.entry(latency).or_default() += 1;
    }
    counts
}

fn sorted<'e>(elements: impl Iterator<Item = &'e Element>) -> Vec<Value> {
    let mut values: Vec<Value> = elements.map(|element| element.element.clone()).collect();
    values.sort_unstable();
    values
}

impl Element {
    fn judged(history: &History, element: &Value, sightings: &Sightings) -> Element {
        let Sightings { known, last_present, last_absent } = *sightings;
        let outcome = match (last_present, last_absent, known) {
            (Some(_), _, _) if last_present > last_absent => Outcome::Stable,
            (_, Some(_), Some(_)) if last_absent > last_present && last_absent > known => Outcome::Lost,
            _ => Outcome::NeverRead,
        };
        let time_of = |index: usize| history.ops()[index].time_ns;
        let latency = |until: Option<usize>| {
            let end_ns = until.map_or(0, |index| time_of(index) + 1);
            Some(end_ns.saturating_sub(time_of(known?)) / 1_000_000)
        };
        Element {
            element: element.clone(),
            outcome,
            stable_latency: latency(last_absent).filter(|_| outcome == Outcome::Stable),
            lost_latency: latency(last_present).filter(|_| outcome == Outcome::Lost),
            known,
            last_absent,
            last_present,
        }
    }

    fn is_stale(&self) -> bool {
        self.stable_latency.is_some_and(|latency| latency > 0)
    }

    /// Returns the opening words of a finding, which name the element and the operation that proved its existence.
    fn introduction(&self, history: &History, known: &Op) -> String {
        let source = match (&*known.f, history.node_of(known.process)) {
            ("read", _) => "first read by",
            (_, Some(_)) => "acknowledged by",
            (_, None) => "acknowledged to",
        };
        let (element, time) = (self.element.told(), at_time(history, known.time_ns));
        format!("element {element} ({source} {}{time})", history.speaker(known.process))
    }

    /// Reports the last read that missed this element, if the element is stable and was known before that read began.
    fn stale_read(&self, history: &History) -> Option<Finding> {
        let (known, absent) = (self.known?, self.last_absent?);
        if self.outcome != Outcome::Stable || absent < known {
            return None;
        }
        let (known, began) = (&history.ops()[known], &history.ops()[absent]);
        let read = history.completion_of(absent)?;
        let text = format!(
            "{} is missing from the read that process {} began{}",
            self.introduction(history, known),
            began.process,
            at_time(history, began.time_ns)
        );
        let parts = [(known.index, "known"), (read.index, "missing")];
        Some(Finding::at(Anomaly::StaleRead, read, text).involving(parts))
    }
}

fn nothing_stable(attempted: usize) -> String {
    match attempted {
        0 => "no client tried to add an element".to_owned(),
        count => format!("no read shows whether any of the {count} added elements was kept"),
    }
}

explained_by_fields!(SetFullResult: violations, unjudged, warnings);
