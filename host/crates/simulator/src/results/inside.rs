//! What was wrong inside nodes: assertions that plugins broke, and invariants that did not hold over all of them.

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

/// What plugins asserted.
#[derive(Debug, Serialize)]
pub struct Assertions {
    /// What they claim and what has been seen to be so, each as `claim: name`.
    pub seen: Vec<String>,
    /// What they claim and what nothing in this run showed.
    pub unseen: Vec<String>,
    /// What turned out to be wrong.
    pub broken: Vec<BrokenReport>,
    #[serde(rename = "valid?")]
    pub(super) valid: Valid,
}

/// An assertion that a node broke.
#[derive(Debug, Serialize)]
pub struct BrokenReport {
    /// Which one, as `claim: name`.
    pub assertion: String,
    /// The node's name.
    pub node: String,
    /// The first time, in nanoseconds since the load began; negative before.
    pub time: i64,
    /// What the plugin adds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub details: Option<Box<RawValue>>,
    /// What the node held then.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state: Option<Box<RawValue>>,
    /// How often.
    pub count: usize,
    #[serde(skip)]
    cause: Cause,
}

/// What was to hold over all nodes at every moment.
#[derive(Debug, Serialize)]
pub struct Invariants {
    /// What did not hold, or cannot be said to.
    pub breaches: Vec<BreachReport>,
    #[serde(rename = "valid?")]
    pub(super) valid: Valid,
}

/// An invariant that did not hold.
#[derive(Debug, Serialize)]
pub struct BreachReport {
    /// Its name, or its expression.
    pub invariant: String,
    /// The node whose change shows it.
    pub node: String,
    /// When, in nanoseconds since the load began; negative before.
    pub time: i64,
    /// What each node held then.
    pub states: serde_json::Map<String, serde_json::Value>,
    /// Why it cannot be said whether it held, if so.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub undecided: Option<String>,
    #[serde(skip)]
    cause: Cause,
}

fn told((claim, name): &Name) -> String {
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

/// What a node was doing when something showed, in a line, with the message that shows it.
fn doing(run: &Run, cause: Cause) -> (String, Option<u32>) {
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
            these.map(|(name, _)| told(name)).collect()
        };
        let report = |broken: &assertions::Broken| BrokenReport {
            assertion: told(&broken.name),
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

    /// What was broken, each assertion once.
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
        let (doing, message) = doing(run, *cause);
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

    /// Those that did not hold, or those of which nobody can say it.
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
        let (doing, message) = doing(run, *cause);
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
