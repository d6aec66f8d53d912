//! The evidence for an anomaly: the operations involved, the fields that Elle reports, and a written explanation. A
//! cycle can also be drawn as a graph, with `ops` as its nodes and `steps` as its labelled edges.

use std::fmt::Write;

use serde::Serialize;
use serde::ser::{SerializeMap, Serializer};

use super::super::verdict::{Finding, operation_label, seconds};
use super::existence::CycleExists;
use super::graph::Dependency;
use super::search::{CutShort, FoundCycle, Naming};
use crate::checker::Anomaly;
use crate::history::{History, Op, Value};

/// The maximum number of a cycle's transactions that a finding names.
const MAX_NAMED: usize = 12;

/// One instance of an anomaly.
#[derive(Clone, Debug)]
pub enum Evidence {
    /// A dependency cycle between transactions.
    Cycle(Cycle),
    /// A subgraph that contains a cycle, although the search found no specific cycle.
    CycleExists(CycleExists),
    /// An anomaly that is not a cycle.
    Case(Case),
    /// A search that reached its step limit.
    CutShort(CutShort),
    /// No dependency could be inferred from the history.
    EmptyGraph,
}

/// A cycle with its proof.
#[derive(Clone, Debug, Serialize)]
pub struct Cycle {
    /// The anomaly class of the cycle.
    #[serde(rename = "type")]
    pub anomaly: Anomaly,
    /// The completion indices of the transactions in the cycle.
    #[serde(rename = "cycle")]
    pub ops: Vec<usize>,
    /// `steps[i]` is the edge from `ops[i]` to `ops[i + 1]`. The last step leads back to `ops[0]`.
    pub steps: Vec<Step>,
    /// A multi-line explanation of why the cycle is a contradiction.
    pub explanation: String,
    /// One sentence per edge, which explains why each transaction precedes the next.
    #[serde(skip)]
    reasons: Vec<String>,
}

/// One edge of a cycle: the reason why one transaction precedes the next.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Step {
    /// The kind of dependency.
    #[serde(rename = "type", serialize_with = "dependency_name")]
    pub dependency: Dependency,
    /// The details of a data dependency. `None` for a process or real-time edge.
    #[serde(flatten)]
    pub data: Option<DataStep>,
}

/// The key, values and micro-operations that cause a data dependency between two transactions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct DataStep {
    /// The key that both transactions accessed.
    pub key: Value,
    /// The value that the first transaction wrote or read. `null` stands for the initial state.
    pub value: Value,
    /// The value that the second transaction wrote. `None` if the second transaction read the first transaction's write
    /// instead.
    #[serde(rename = "value'", skip_serializing_if = "Option::is_none")]
    pub next_value: Option<Value>,
    /// The index of the micro-operation within the first transaction.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub a_mop_index: Option<usize>,
    /// The index of the micro-operation within the second transaction.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub b_mop_index: Option<usize>,
    /// The predicate read that causes the dependency, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub predicate_read: Option<Value>,
}

fn dependency_name<S: Serializer>(dependency: &Dependency, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(dependency.name())
}

/// A checker that can explain the data dependencies that it added to the graph.
pub(in crate::checker) trait Explainer {
    /// The history being checked.
    fn history(&self) -> &History;

    /// The priority order for labelling an edge that has several dependencies.
    fn naming(&self) -> Naming;

    /// Finds the key, values and micro-operations that cause a dependency between two completions.
    fn data_step(&self, from: usize, to: usize, dependency: Dependency) -> Option<DataStep>;

    /// Describes the dependency in words, with `a` and `b` as the names of the two transactions.
    fn because(&self, dependency: Dependency, step: &DataStep, a: &str, b: &str) -> String;
}

/// Looks up the cause of each edge in a cycle, and writes an explanation in Elle's style.
pub(in crate::checker) fn explain_cycle(found: FoundCycle, explainer: &impl Explainer) -> Cycle {
    let history = explainer.history();
    let successors = found.ops.iter().cycle().skip(1);
    let edges: Vec<_> =
        found.ops.iter().zip(successors).zip(&found.by).map(|((a, b), by)| (*a, *b, *by)).collect();
    let step = |&(a, b, dependency): &(usize, usize, Dependency)| Step {
        dependency,
        data: explainer.data_step(a, b, dependency),
    };
    let steps: Vec<Step> = edges.iter().map(step).collect();
    let reason = |place: usize, a: &str, b: &str| match (&steps[place].data, edges[place]) {
        (Some(data), (_, _, dependency)) => explainer.because(dependency, data, a, b),
        (None, (from, to, dependency)) => time_reason(history, (from, to), dependency, a, b),
    };
    let explanation = proof(&found.ops, history, &reason);
    let reasons = reasons(found.ops.len(), &reason);
    Cycle { anomaly: found.anomaly, ops: found.ops, steps, explanation, reasons }
}

fn time_reason(history: &History, (from, to): (usize, usize), by: Dependency, a: &str, b: &str) -> String {
    let ended = &history.ops()[from];
    if by == Dependency::Process {
        return format!("process {} executed {a} before {b}", ended.process);
    }
    let Some(began) = history.invocation_of(to) else { return format!("{a} ended before {b} began") };
    let gap = seconds(began.time_ns.saturating_sub(ended.time_ns));
    format!(
        "{a} completed at index {}, {gap} before the invocation of {b}, at index {}",
        ended.index, began.index
    )
}

fn proof(ops: &[usize], history: &History, reason: &impl Fn(usize, &str, &str) -> String) -> String {
    let mut text = "Let:\n".to_owned();
    for (place, op) in ops.iter().enumerate() {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "  T{} = {}", place + 1, in_full(&history.ops()[*op]));
    }
    text.push_str("\nThen:\n");
    for place in 0..ops.len() {
        let (a, b) = (format!("T{}", place + 1), format!("T{}", (place + 1) % ops.len() + 1));
        let because = reason(place, &a, &b);
        let _ = match place + 1 == ops.len() {
            true => write!(text, "  - However, {a} < {b}, because {because}: a contradiction!"),
            false => writeln!(text, "  - {a} < {b}, because {because}."),
        };
    }
    text
}

fn reasons(length: usize, reason: &impl Fn(usize, &str, &str) -> String) -> Vec<String> {
    let precedes = |place: usize| {
        let (a, b) = (format!("T{}", place + 1), format!("T{}", (place + 1) % length + 1));
        format!("{a} must precede {b}, because {}", reason(place, &a, &b))
    };
    (0..length).map(precedes).collect()
}

impl Cycle {
    /// A one-line summary that lists the transactions of the cycle.
    fn summary(&self) -> String {
        let named = (1..).zip(&self.ops).take(MAX_NAMED).map(|(nth, op)| format!("T{nth} (operation {op})"));
        let more = self.ops.len().checked_sub(MAX_NAMED).filter(|more| *more > 0);
        let named: Vec<String> = named.chain(more.map(|more| format!("{more} more"))).collect();
        format!("dependency cycle of {}", named.join(" → "))
    }
}

fn in_full(op: &Op) -> String {
    let kind = op.kind.as_str();
    format!(
        "{{index {}, time {}, process {}, {kind}, value {}}}",
        op.index,
        seconds(op.time_ns),
        op.process,
        op.value.told()
    )
}

/// Formats the label that findings use for an operation, with its index, process and time.
pub(in crate::checker) fn named(history: &History, op: usize) -> String {
    operation_label(&history.ops()[op], history.has_timestamps())
}

/// An anomaly that is not a cycle.
#[derive(Clone, Debug)]
pub struct Case {
    /// The index of the operation in which the anomaly was observed, if there is a single such operation.
    pub op: Option<usize>,
    /// The named fields that Elle reports for this anomaly.
    pub fields: Vec<(&'static str, Field)>,
    /// A one-sentence description of the anomaly.
    pub text: String,
}

/// A field of a [`Case`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum Field {
    /// An operation, by index.
    Op(usize),
    /// Operations, by index.
    Ops(Vec<usize>),
    /// Any value other than an operation reference.
    Value(Value),
}

/// Serializes the fields that Elle reports, plus a written `explanation`. Operations are represented by their indices.
impl Serialize for Evidence {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = match self {
            Evidence::Cycle(cycle) => return cycle.serialize(serializer),
            _ => serializer.serialize_map(None)?,
        };
        match self {
            Evidence::Case(case) => {
                for (name, field) in &case.fields {
                    map.serialize_entry(name, field)?;
                }
            }
            Evidence::CycleExists(existing) => {
                map.serialize_entry("type", &existing.requirement.anomaly)?;
                map.serialize_entry("not", &existing.requirement.model)?;
                map.serialize_entry("subgraph", &existing.requirement.edge_names())?;
                map.serialize_entry("scc-size", &existing.scc.len())?;
                map.serialize_entry("scc", &existing.scc)?;
            }
            Evidence::CutShort(search) => {
                map.serialize_entry("anomaly-spec-type", &search.sought)?;
                map.serialize_entry("scc-size", &search.scc_size)?;
            }
            Evidence::Cycle(_) | Evidence::EmptyGraph => {}
        }
        map.serialize_entry("explanation", &self.sentence())?;
        map.end()
    }
}

impl Evidence {
    /// Describes the anomaly in one sentence, without a full stop.
    pub fn sentence(&self) -> String {
        match self {
            Evidence::Cycle(cycle) => format!("{}: {}", cycle.summary(), cycle.reasons.join("; ")),
            Evidence::Case(case) => case.text.clone(),
            Evidence::CycleExists(existing) => existence_sentence(existing),
            Evidence::CutShort(search) => format!(
                "the search for {} among {} transactions reached its step limit",
                search.sought, search.scc_size
            ),
            Evidence::EmptyGraph => {
                "no dependency between transactions could be inferred, so the history proves nothing"
                    .to_owned()
            }
        }
    }

    /// Converts this evidence to a finding, located at the operation where the anomaly was observed.
    pub(in crate::checker) fn finding(&self, anomaly: Anomaly, history: &History) -> Finding {
        let op = match self {
            Evidence::Cycle(cycle) => cycle.ops.iter().min().copied(),
            Evidence::CycleExists(existing) => existing.scc.first().copied(),
            Evidence::Case(case) => case.op,
            Evidence::CutShort(_) | Evidence::EmptyGraph => None,
        };
        let (text, details) = match self {
            Evidence::Cycle(cycle) => {
                (cycle.summary(), cycle.reasons.iter().take(MAX_NAMED).cloned().collect())
            }
            _ => (self.sentence(), Vec::new()),
        };
        let text = format!("{anomaly}: {text}");
        let finding = match op.and_then(|op| history.ops().get(op)) {
            Some(op) => Finding::at(anomaly, op, text),
            None => Finding::overall(anomaly, text),
        };

        Finding { details, ..finding.involving(self.parts()) }
    }

    /// The indices of the involved operations, each with the name that the explanation uses for it.
    pub fn parts(&self) -> Vec<(usize, String)> {
        let numbered = |ops: &[usize]| {
            ops.iter().enumerate().map(|(place, op)| (*op, format!("T{}", place + 1))).collect()
        };
        match self {
            Evidence::Cycle(cycle) => numbered(&cycle.ops),
            Evidence::CycleExists(existing) => numbered(&existing.scc),
            Evidence::Case(case) => case.parts(),
            Evidence::CutShort(_) | Evidence::EmptyGraph => Vec::new(),
        }
    }
}

impl Case {
    /// The value of the field with this name. `None` if the field is missing or refers to operations.
    pub(in crate::checker) fn value(&self, wanted: &str) -> Option<&Value> {
        self.fields.iter().find_map(|(name, field)| match field {
            Field::Value(value) if *name == wanted => Some(value),
            _ => None,
        })
    }

    fn parts(&self) -> Vec<(usize, String)> {
        let mut parts: Vec<(usize, String)> = Vec::new();
        let mut add = |op: usize, role: String| {
            if parts.iter().all(|(known, _)| *known != op) {
                parts.push((op, role));
            }
        };
        for (name, field) in &self.fields {
            match field {
                Field::Op(op) if *name == "op" => add(*op, "anomaly".to_owned()),
                Field::Op(op) => add(*op, (*name).to_owned()),
                Field::Ops(ops) => (1..).zip(ops).for_each(|(place, op)| add(*op, format!("T{place}"))),
                Field::Value(_) => {}
            }
        }
        self.op.into_iter().for_each(|op| add(op, "anomaly".to_owned()));
        parts
    }
}

fn existence_sentence(existing: &CycleExists) -> String {
    let ops: Vec<_> = existing.scc.iter().map(usize::to_string).collect();
    let requirement = existing.requirement;
    let (ops, edges) = (ops.join(", "), requirement.edge_names().join(", "));
    format!(
        "operations {ops} depend on each other in a cycle of {edges} edges, which {} forbids",
        requirement.model
    )
}
