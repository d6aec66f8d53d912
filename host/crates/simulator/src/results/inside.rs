//! The results of checks on node state: plugins' assertions and cluster-wide invariants.

use glomers_checker::checker::verdict::{Finding, seconds};
use glomers_checker::checker::{Anomaly, Valid};
use glomers_protocol::quote;
use serde::Serialize;
use serde_json::value::RawValue;

use super::nodes::involved;
use crate::inspection;
use crate::inspection::assertions::{self, Name};
use crate::inspection::turns::Cause;
use crate::{Run, payload};

/// The outcomes of the plugins' assertions.
#[derive(Debug, Serialize)]
pub struct Assertions {
    /// The assertions that were observed to hold and never failed, each as `claim: name`.
    pub seen: Vec<String>,
    /// The assertions that this run neither confirmed nor violated.
    pub unseen: Vec<String>,
    /// The assertions that failed.
    pub broken: Vec<BrokenReport>,
    #[serde(rename = "valid?")]
    pub(super) valid: Valid,
}

/// An assertion that failed on a node.
#[derive(Debug, Serialize)]
pub struct BrokenReport {
    /// The assertion, as `claim: name`.
    pub assertion: String,
    /// The node's name.
    pub node: String,
    /// The time of the first failure, in nanoseconds since the load began. Negative if it preceded the load.
    pub time: i64,
    /// The JSON details that the plugin attached to the assertion.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub details: Option<Box<RawValue>>,
    /// The node's state at the first failure.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state: Option<Box<RawValue>>,
    /// How many times the assertion failed on this node.
    pub count: usize,
    #[serde(skip)]
    cause: Cause,
}

/// The result of checking the invariants, which must hold across all nodes throughout the run.
#[derive(Debug, Serialize)]
pub struct Invariants {
    /// The invariants that were violated or could not be evaluated.
    pub breaches: Vec<BreachReport>,
    #[serde(rename = "valid?")]
    pub(super) valid: Valid,
}

/// An invariant that did not hold.
#[derive(Debug, Serialize)]
pub struct BreachReport {
    /// The invariant's name, or else its expression.
    pub invariant: String,
    /// The node whose state change revealed the violation.
    pub node: String,
    /// The time of the violation, in nanoseconds since the load began. Negative if it preceded the load.
    pub time: i64,
    /// Each node's state at the time of the violation.
    pub states: serde_json::Map<String, serde_json::Value>,
    /// The error, if the invariant could not be evaluated.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub undecided: Option<String>,
    #[serde(skip)]
    cause: Cause,
}

fn assertion_label((claim, name): &Name) -> String {
    format!("{}: {}", claim.name(), name.replace('\n', "\\n"))
}

fn since_load(run: &Run, time_ns: u64) -> i64 {
    time_ns as i64 - run.load_began_ns as i64
}

fn at(time: i64) -> String {
    seconds(u64::try_from(time).unwrap_or_default())
}

fn raw(json: &str) -> Option<Box<RawValue>> {
    RawValue::from_string(json.to_owned()).ok()
}

/// Describes the event that a node was handling, and returns the message behind that event, if any.
fn describe_cause(run: &Run, cause: Cause) -> (String, Option<u32>) {
    match cause {
        Cause::Message(message) => {
            let (src, body) =
                (run.journal.src(message), quote(&payload::readable(&run.journal.body(message))));
            (format!("while handling a message from {src}: {body}"), Some(message))
        }
        Cause::Timer => ("when a timer fired".to_owned(), None),
        Cause::Sync(message) => ("when a disk sync completed".to_owned(), message),
        Cause::Start => ("when it started".to_owned(), None),
        Cause::Swap => ("when its plugin was swapped".to_owned(), None),
        Cause::End => ("when it stopped".to_owned(), None),
    }
}

impl Assertions {
    pub(super) fn of(run: &Run) -> Assertions {
        let assertions::Assertions { known, broken } = &run.assertions;
        let is_broken = |name: &Name| broken.iter().any(|broken| broken.name == *name);
        let names = |is_seen: bool| {
            let these = known.iter().filter(|(name, seen)| seen.is_some() == is_seen && !is_broken(name));
            these.map(|(name, _)| assertion_label(name)).collect()
        };
        let report = |broken: &assertions::Broken| BrokenReport {
            assertion: assertion_label(&broken.name),
            node: broken.node.clone(),
            time: since_load(run, broken.time_ns),
            details: raw(&broken.details),
            state: broken.state.as_deref().and_then(raw),
            count: broken.count,
            cause: broken.cause,
        };
        Assertions {
            seen: names(true),
            unseen: names(false),
            broken: broken.iter().map(report).collect(),
            valid: Valid::from(broken.is_empty()),
        }
    }

    /// One finding for each failed assertion, covering all nodes on which it failed.
    pub(super) fn findings(&self, run: &Run) -> Vec<Finding> {
        let is_first = |(place, broken): &(usize, &BrokenReport)| {
            self.broken[..*place].iter().all(|other| other.assertion != broken.assertion)
        };
        let firsts = self.broken.iter().enumerate().filter(is_first);
        firsts.map(|(_, first)| self.finding(run, first)).collect()
    }

    fn finding(&self, run: &Run, first: &BrokenReport) -> Finding {
        let all = || self.broken.iter().filter(|broken| broken.assertion == first.assertion);
        let others = all().skip(1).map(|other| format!(", {} at {}", other.node, at(other.time)));
        let others = others.collect::<String>();
        let BrokenReport { assertion, node, time, details, state, cause, .. } = first;
        let details = details.as_ref().map(|details| format!(" ({})", quote(details.get())));
        let text = format!("on {node} at {}{others}: {assertion}{}", at(*time), details.unwrap_or_default());
        let nodes = all().map(|broken| involved(&broken.node, broken.time)).collect();
        let (doing, message) = describe_cause(run, *cause);
        let state = state.as_ref().map(|state| format!("node state: {}", quote(state.get())));
        Finding {
            which: Some(assertion.clone()),
            messages: message.into_iter().collect(),
            details: [Some(doing), state].into_iter().flatten().collect(),
            ..Finding::of_nodes(Anomaly::BrokenAssertion, nodes, text)
        }
    }
}

impl Invariants {
    pub(super) fn of(run: &Run) -> Invariants {
        let report = |breach: &inspection::Breach| BreachReport {
            invariant: breach.name.clone(),
            node: breach.node.clone(),
            time: since_load(run, breach.time_ns),
            states: breach.states.iter().cloned().collect(),
            undecided: breach.undecided.clone(),
            cause: breach.cause,
        };
        let breaches: Vec<_> = run.breaches.iter().map(report).collect();
        let valid = Valid::worst(breaches.iter().map(|breach| match breach.undecided {
            Some(_) => Valid::Unknown,
            None => Valid::False,
        }));
        Invariants { breaches, valid }
    }

    /// The findings for violated invariants or, if `are_undecided`, for those that could not be evaluated.
    pub(super) fn findings(&self, run: &Run, are_undecided: bool) -> impl Iterator<Item = Finding> {
        let wanted = move |breach: &&BreachReport| breach.undecided.is_some() == are_undecided;
        self.breaches.iter().filter(wanted).map(|breach| breach.finding(run))
    }
}

impl BreachReport {
    fn finding(&self, run: &Run) -> Finding {
        let BreachReport { invariant, node, time, states, undecided, cause } = self;
        let (kind, text) = match undecided {
            None => {
                (Anomaly::BrokenInvariant, format!("an invariant became false at {}: {invariant}", at(*time)))
            }
            Some(reason) => (
                Anomaly::UndecidedInvariant,
                format!("an invariant cannot be evaluated at {}: {invariant}: {reason}", at(*time)),
            ),
        };
        let (doing, message) = describe_cause(run, *cause);
        let shown =
            |(node, state): (&String, &serde_json::Value)| format!("{node}: {}", quote(&state.to_string()));
        let details =
            [format!("after {node} changed its state {doing}")].into_iter().chain(states.iter().map(shown));
        Finding {
            which: Some(invariant.clone()),
            messages: message.into_iter().collect(),
            details: details.collect(),
            ..Finding::of_nodes(kind, vec![involved(node, *time)], text)
        }
    }
}
