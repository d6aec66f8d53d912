//! Diagnoses why a node did not become ready, which keeps a run from starting. Such a run has no history, so
//! this diagnosis is the user's only evidence.

mod cause;
pub(crate) mod server;

use std::{fmt, iter};

use glomers_checker::checker::Anomaly;
use glomers_checker::checker::verdict::{Finding, InvolvedNode};
use glomers_checker::history::Value;
use glomers_protocol::{ErrorCode, quote};
use glomers_services as services;
use serde::{Serialize, Serializer};

use crate::workload::{Malformed, told_error};

pub use self::cause::Cause;
pub(super) use self::cause::{Asked, examine, held_back, why_unanswered};

/// The maximum number of additional unready nodes that a diagnosis lists by name.
const MAX_NAMED: usize = 5;

/// The reason why a run could not start or continue, with the first node that failed.
#[derive(Clone, Debug)]
pub struct Aborted {
    /// The node's name, or an empty string if no node is at fault.
    pub node: String,
    /// The time of the abort, on the run's clock.
    pub time_ns: u64,
    /// The kind of failure.
    pub failure: Failure,
    /// The node's last output, or a backtrace.
    pub details: Vec<String>,
}

impl Aborted {
    /// A one-line summary: the reason, prefixed with "the test cannot start" for a startup failure.
    pub fn sentence(&self) -> String {
        match self.failure {
            Failure::Workload { .. } | Failure::Storm { .. } | Failure::Unsupported { .. } => self.reason(),
            _ => format!("the test cannot start: {}", self.reason()),
        }
    }

    /// The reason for the abort, in one line.
    pub fn reason(&self) -> String {
        self.failure.told_of(&self.node)
    }

    /// Converts the abort to a finding with the given text.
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

/// Writes the form used in `results.json`, in which the reason and the advice are text.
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

/// A request to which a node must reply before it counts as ready.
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
    /// The node did not reply in time.
    Unanswered {
        /// The unanswered request.
        request: Request,
        /// The timeout in seconds.
        within_s: u64,
        /// The diagnosis of the missing reply.
        cause: Cause,
        /// Other nodes that did not answer either.
        others: Vec<String>,
    },
    /// The node sent an invalid reply.
    Answered {
        /// The request to which the node replied.
        request: Request,
        /// The reply's body.
        body: String,
        /// The reason why the reply is invalid.
        why: String,
    },
    /// The node replied with an error.
    Refused {
        /// The request that the node refused.
        request: Request,
        /// A description of the expected reply and of the error, with its code and text if present.
        error: String,
        /// The type of the request, if the node has no handler for it.
        unhandled: Option<String>,
    },
    /// The node died before it was ready.
    Died {
        /// The reason in one line.
        reason: String,
    },
    /// The nodes produced a message storm.
    Storm {
        /// The type of a sample message.
        kind: String,
        /// The recipient of the sample message.
        dest: String,
        /// Whether virtual time stood still during the storm, because messages have no latency.
        is_timeless: bool,
    },
    /// The workload itself failed, before or during the load. No node is at fault.
    Workload {
        /// The reason in one line.
        reason: String,
    },
    /// A program exceeded a limit of the simulator, or used a feature that the simulator lacks.
    Unsupported {
        /// A description of the limitation, as a phrase that follows the node's name.
        reason: String,
    },
}

/// `kind`, if `reply` says that the node does not support that type of request.
fn unhandled(reply: &Value, kind: &str) -> Option<String> {
    (reply.get("code")?.as_i64()? == i64::from(ErrorCode::NOT_SUPPORTED.0)).then(|| kind.to_owned())
}

impl Failure {
    /// Classifies a reply to `init` that is not `init_ok`.
    pub(super) fn not_init_ok(body: &Value) -> Failure {
        let request = Request::Init;
        if let Some(error) = told_error(body) {
            let error = format!("expected type init_ok, got {error}");
            return Failure::Refused { request, error, unhandled: unhandled(body, "init") };
        }
        let why = match body.get("type") {
            Some(kind) => format!("its type is {kind}, not \"init_ok\""),
            None => "its `body` has no `type`; it must be \"init_ok\"".to_owned(),
        };
        Failure::Answered { request, body: body.to_string(), why }
    }

    /// Classifies an invalid reply to the workload's setup request.
    pub(super) fn malformed_setup(kind: &str, body: &Value, malformed: &Malformed) -> Failure {
        let (request, why) = (Request::Setup, malformed.to_string());
        match told_error(body) {
            Some(_) => Failure::Refused { request, error: why, unhandled: unhandled(body, kind) },
            None => Failure::Answered { request, body: body.to_string(), why },
        }
    }

    /// Describes the failure of the node named `node`.
    pub fn told_of(&self, node: &str) -> String {
        match self {
            Failure::Unanswered { cause: cause @ Cause::Server(_), .. } => format!("{node} {cause}"),
            Failure::Unanswered { request, within_s, cause, .. } => {
                format!("{node} did not reply to {request} within {within_s} s: {cause}")
            }
            Failure::Answered { request, body, why } => {
                format!("{node} sent an invalid reply to {request}: {why}: {}", quote(body))
            }
            Failure::Refused { request, error, .. } => {
                format!("{node} sent an invalid reply to {request}: {error}")
            }
            Failure::Died { reason } => format!("{node} died before it was ready: {reason}"),
            Failure::Storm { kind, dest, is_timeless } if services::NAMES.contains(&&**dest) => {
                let between = if *is_timeless { " while no time passes" } else { "" };
                format!(
                    "{node} sends requests to {dest} in a seemingly endless loop{between}; the last message was `{kind}`"
                )
            }
            Failure::Storm { kind, dest, .. } => {
                format!(
                    "nodes exchange messages in a seemingly endless loop, such as this `{kind}` from {node} to {dest}"
                )
            }
            Failure::Workload { reason } => format!("the workload failed: {reason}"),
            Failure::Unsupported { reason } => {
                format!("the simulation stopped without a verdict: {node} {reason}")
            }
        }
    }

    /// Describes the failure, with advice, for a node that the nemesis has restarted.
    pub(super) fn describe_after_restart(&self) -> String {
        let text = match self {
            Failure::Unanswered { request, within_s, cause, .. } => {
                format!("it did not reply to {request} within {within_s} s after it was restarted: {cause}")
            }
            _ => format!("after it was restarted {}", self.told_of("it")),
        };
        self.advice().into_iter().fold(text, |text, advice| format!("{text} ({advice})"))
    }

    /// Lines that suggest a fix and list the other affected nodes.
    pub fn advice(&self) -> Vec<String> {
        match self {
            Failure::Unanswered { cause: Cause::Server(_), others, .. } => {
                Vec::from_iter(also(others, "did not become ready"))
            }
            Failure::Unanswered { cause, others, .. } => {
                cause.advice().into_iter().chain(also(others, "did not reply")).collect()
            }
            Failure::Storm { dest, is_timeless, .. } if services::NAMES.contains(&&**dest) => {
                // Give no general advice, because the fix depends on the service's replies, which the details
                // quote.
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
    fn other_silent_nodes_are_listed_up_to_a_limit() {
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
