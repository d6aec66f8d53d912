//! Why a node did not become ready, so that the run could not begin. Such a run has no history: this is all that a
//! person has to go by.

mod cause;
pub(crate) mod server;

use std::{fmt, iter};

use glomers_checker::checker::Anomaly;
use glomers_checker::checker::verdict::{Finding, InvolvedNode};
use glomers_checker::history::Value;
use glomers_protocol::{quote, services};
use serde::{Serialize, Serializer};

use crate::workload::{Malformed, told_error};

pub use self::cause::Cause;
pub(super) use self::cause::{Asked, examine, held_back, why_unanswered};

/// How many nodes are named after the first.
const MAX_NAMED: usize = 5;

/// Why a run could not begin or go on: the first node that did not become ready, and what is known of it.
#[derive(Clone, Debug)]
pub struct Aborted {
    /// Its name; empty if it is no node's fault.
    pub node: String,
    /// When it was given up, on the run's clock.
    pub time_ns: u64,
    /// What it did.
    pub failure: Failure,
    /// What it wrote last, or a backtrace.
    pub details: Vec<String>,
}

impl Aborted {
    /// What became of the test, in one line.
    pub fn sentence(&self) -> String {
        match self.failure {
            Failure::Workload { .. } | Failure::Storm { .. } | Failure::Unsupported { .. } => self.reason(),
            _ => format!("the test cannot start: {}", self.reason()),
        }
    }

    /// Why, in one line.
    pub fn reason(&self) -> String {
        self.failure.told_of(&self.node)
    }

    /// The same as a finding with this text.
    pub(super) fn finding(&self, text: String) -> Finding {
        let time_ns = i64::try_from(self.time_ns).unwrap_or(i64::MAX);
        let (kind, others, message) = match &self.failure {
            Failure::Unanswered { others, cause, .. } => {
                (Anomaly::StartUnanswered, others.as_slice(), cause.message())
            }
            Failure::Answered { .. } => (Anomaly::StartWrong, &[][..], None),
            Failure::Refused { .. } => (Anomaly::StartRefused, &[][..], None),
            Failure::Died { .. } => (Anomaly::StartDied, &[][..], None),
            Failure::Storm { .. } => (Anomaly::Flood, &[][..], None),
            Failure::Unsupported { .. } => (Anomaly::Unsupported, &[][..], None),
            Failure::Workload { .. } => {
                let details = self.details.clone();
                return Finding { details, ..Finding::overall(Anomaly::WorkloadFailed, text) };
            }
        };
        let nodes = iter::once(&self.node).chain(others);
        let nodes = nodes.map(|node| InvolvedNode { node: node.clone(), time_ns }).collect();
        Finding { messages: Vec::from_iter(message), ..Finding::of_nodes(kind, nodes, text) }
    }
}

/// As it stands in `results.json`: the node, the reason and the advice in words, and the details.
impl Serialize for Aborted {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Aborted { node, time_ns, failure, details } = self;
        let (reason, advice) = (self.reason(), failure.advice());
        let fields = serde_json::json!({
            "node": node, "time": time_ns, "reason": reason, "advice": advice, "details": details,
        });
        fields.serialize(serializer)
    }
}

/// What a node must answer before it is ready.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Request {
    /// `init` (spec §4.1).
    Init,
    /// The workload's first request (spec §9.3).
    Setup,
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Request::Init => "init",
            Request::Setup => "the workload's setup request",
        })
    }
}

/// How a node failed to become ready.
#[derive(Clone, Debug, PartialEq)]
pub enum Failure {
    /// It did not answer in time.
    Unanswered {
        /// What it was asked.
        request: Request,
        /// How long it had, in seconds.
        within_s: u64,
        /// What it did instead.
        cause: Cause,
        /// Other nodes that did not answer either.
        others: Vec<String>,
    },
    /// It answered, but not as it must.
    Answered {
        /// What it was asked.
        request: Request,
        /// The answer's body.
        body: String,
        /// Why that is not a valid answer.
        why: String,
    },
    /// It answered with an error.
    Refused {
        /// What it was asked.
        request: Request,
        /// What was expected, and the error: its code and text as far as they are there.
        error: String,
    },
    /// It died before.
    Died {
        /// The reason in one line.
        reason: String,
    },
    /// Nodes send each other more and more messages.
    Storm {
        /// The type of one of them.
        kind: String,
        /// To whom the node sent it.
        dest: String,
        /// Whether it is all at one moment, because messages take no time.
        is_timeless: bool,
    },
    /// No node did anything wrong: the workload itself failed, before the load or in the middle of it.
    Workload {
        /// The reason in one line.
        reason: String,
    },
    /// A program exceeded a limit of the simulator, or used a feature that the simulator lacks.
    Unsupported {
        /// What the program did, as a phrase that follows the node's name.
        reason: String,
    },
}

impl Failure {
    /// An answer to `init` that is not `init_ok`.
    pub(super) fn not_init_ok(body: &Value) -> Failure {
        let request = Request::Init;
        if let Some(error) = told_error(body) {
            return Failure::Refused { request, error: format!("expected type init_ok, got {error}") };
        }
        let why = match body.get("type") {
            Some(kind) => format!("its type is {kind}, not \"init_ok\""),
            None => "its `body` has no `type`; it must be \"init_ok\"".to_owned(),
        };
        Failure::Answered { request, body: body.to_string(), why }
    }

    /// An answer to the workload's set-up that is not as it must be.
    pub(super) fn malformed_setup(body: &Value, malformed: &Malformed) -> Failure {
        let (request, why) = (Request::Setup, malformed.to_string());
        match told_error(body) {
            Some(_) => Failure::Refused { request, error: why },
            None => Failure::Answered { request, body: body.to_string(), why },
        }
    }

    /// What happened, in words; `node` is its name.
    pub fn told_of(&self, node: &str) -> String {
        match self {
            Failure::Unanswered { cause, .. } if cause.is_of_server() => format!("{node} {cause}"),
            Failure::Unanswered { request, within_s, cause, .. } => {
                format!("{node} did not reply to {request} within {within_s} s: {cause}")
            }
            Failure::Answered { request, body, why } => {
                format!("{node} sent an invalid reply to {request}: {why}: {}", quote(body))
            }
            Failure::Refused { request, error } => {
                format!("{node} sent an invalid reply to {request}: {error}")
            }
            Failure::Died { reason } => format!("{node} died before it was ready: {reason}"),
            Failure::Storm { kind, dest, is_timeless } if services::NAMES.contains(&&**dest) => {
                let between = if *is_timeless { " while no time passes" } else { "" };
                format!(
                    "{node} sends requests to {dest} in an endless loop{between}; the last message was `{kind}`"
                )
            }
            Failure::Storm { kind, dest, .. } => {
                format!(
                    "nodes exchange messages in an endless loop, such as this `{kind}` from {node} to {dest}"
                )
            }
            Failure::Workload { reason } => format!("the workload failed: {reason}"),
            Failure::Unsupported { reason } => {
                format!("the simulation stopped without a verdict: {node} {reason}")
            }
        }
    }

    /// The same for a node that the nemesis has restarted.
    pub(super) fn told_of_restarted(&self) -> String {
        let text = match self {
            Failure::Unanswered { request, within_s, cause, .. } => {
                format!("it did not reply to {request} within {within_s} s after it was restarted: {cause}")
            }
            _ => format!("after it was restarted {}", self.told_of("it")),
        };
        self.advice().into_iter().fold(text, |text, advice| format!("{text} ({advice})"))
    }

    /// What to do about it, and who else needs that.
    pub fn advice(&self) -> Vec<String> {
        match self {
            Failure::Unanswered { cause, others, .. } if cause.is_of_server() => {
                Vec::from_iter(also(others, "did not become ready"))
            }
            Failure::Unanswered { cause, others, .. } => {
                cause.advice().into_iter().chain(also(others, "did not reply")).collect()
            }
            Failure::Storm { dest, is_timeless, .. } if services::NAMES.contains(&&**dest) => {
                // The remedy depends on the service's replies, so the details give it.
                Vec::from_iter(is_timeless.then(|| "--latency 10 makes each message take time".to_owned()))
            }
            Failure::Storm { is_timeless, .. } => {
                let rule =
                    "a node must forward only values that are new to it, and must not reply to a reply";
                let latency =
                    "with --latency 10 each message takes time, and the report shows the first messages";
                [rule].into_iter().chain(is_timeless.then_some(latency)).map(str::to_owned).collect()
            }
            Failure::Answered { .. }
            | Failure::Refused { .. }
            | Failure::Died { .. }
            | Failure::Unsupported { .. }
            | Failure::Workload { .. } => Vec::new(),
        }
    }
}

fn also(others: &[String], predicate: &str) -> Option<String> {
    let named = others.iter().take(MAX_NAMED).map(String::as_str).collect::<Vec<_>>().join(", ");
    match others.len() {
        0 => None,
        1..=MAX_NAMED => Some(format!("{named} {predicate} either")),
        count => Some(format!("{named} and {} more {predicate} either", count - MAX_NAMED)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_nodes_that_are_mute_are_named_as_far_as_there_is_room() {
        let also = |count: usize| {
            also(&(2..2 + count).map(|node| format!("n{node}")).collect::<Vec<_>>(), "did not reply")
        };
        assert_eq!(also(0), None);
        assert_eq!(also(2).as_deref(), Some("n2, n3 did not reply either"));
        assert_eq!(also(24).as_deref(), Some("n2, n3, n4, n5, n6 and 19 more did not reply either"));
    }

    #[test]
    fn an_answer_of_another_type_and_an_error_are_told_apart() {
        let told = |body: &str| Failure::not_init_ok(&Value::from_json(body).unwrap()).told_of("n1");
        assert_eq!(
            told(r#"{"type":"init_okay"}"#),
            r#"n1 sent an invalid reply to init: its type is "init_okay", not "init_ok": {"type":"init_okay"}"#
        );
        assert_eq!(
            told(r#"{"type":"error","code":10,"text":"no"}"#),
            r#"n1 sent an invalid reply to init: expected type init_ok, got error 10 (not-supported): "no""#
        );
        assert!(told("{}").starts_with("n1 sent an invalid reply to init: its `body` has no `type`"));
    }
}
