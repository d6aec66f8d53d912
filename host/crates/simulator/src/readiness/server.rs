//! Explains why a cluster of servers did not start, or served nothing. It reads a finished run, and replaces
//! the failure that the event loop has recorded with a [`diagnosis`] and its [`evidence`].

mod diagnosis;
mod evidence;
mod routes;

use glomers_checker::checker::verdict::seconds;
use glomers_checker::history::Kind;

use self::routes::Route;
use super::{Aborted, Cause, Failure, Request};
use crate::Run;
use crate::log::{Entry, Line, Log};
use crate::machines::Ports;

/// The event budget per node for cluster startup. Servers need a few thousand events, unless they poll.
pub(crate) const START_EVENTS_PER_NODE: u64 = 300_000;

/// The prefix of a client program's lines in its node's log.
const CLIENT_LINE: &str = "client: ";

/// How the start of a run ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Start {
    /// Every client program reported its server ready.
    Complete,
    /// A node failed or timed out.
    Failed,
    /// The start took more events than the simulator allows.
    OverBudget,
    /// The caller stopped the run.
    Cancelled,
}

/// The ports, connections and logs from which a server's failure is diagnosed.
struct Facts<'r> {
    nodes: &'r [String],
    ports: &'r [Ports],
    routes: Vec<Route>,
    logs: &'r [Log],
}

impl Facts<'_> {
    /// The log lines of a node's server, and those of its client program.
    fn lines(&self, node: usize) -> (Vec<Line>, Vec<Line>) {
        let lines = self.logs[node].entries(&self.nodes[node]).filter_map(|entry| match entry {
            Entry::Line(line) if !line.text.trim().is_empty() => Some(line.into_owned()),
            _ => None,
        });
        lines.partition(|line| !line.text.starts_with(CLIENT_LINE))
    }
}

/// Adds a diagnosis to a run whose servers did not start or served nothing. `ports` holds each node's ports
/// at the end of the run.
pub(crate) fn explain(run: &mut Run, nodes: &[String], ports: &[Ports], start: Start) {
    if let Some(limitation) = diagnosis::localhost(nodes, ports) {
        run.observed.limitation = Some(limitation);
    }
    if start == Start::Complete && !has_served_nothing(run) {
        return;
    }
    let facts = Facts { nodes, ports, routes: routes::of(&run.journal), logs: &run.logs };
    let blamed = run.aborted.as_ref().and_then(|aborted| nodes.iter().position(|node| *node == aborted.node));
    let node = blamed.unwrap_or(0);
    let diagnosis = diagnosis::of(&facts, node, run.crashes.first());
    run.observed.is_misconfigured = diagnosis.is_wrong_address || diagnosis::usage(&facts, node).is_some();
    let mut details = evidence::of(&facts, node);
    let Some(aborted) = &mut run.aborted else {
        // A client program may answer `init` without asking its server. Faults can explain silence, but not a
        // wrong address.
        let is_silent = !facts.routes.iter().any(|route| route.is_from_client() && route.has_replies());
        if is_silent && (run.faults.is_empty() || diagnosis.is_wrong_address) {
            let cause = Cause::Server(format!("never answered its client: {}", diagnosis.text));
            let failure =
                Failure::Unanswered { request: Request::Init, within_s: 0, cause, others: Vec::new() };
            let (node, time_ns) = (nodes[node].clone(), run.ended_ns);
            run.aborted = Some(Aborted { node, time_ns, failure, details: details.clone() });
        } else if !run.faults.is_empty() {
            return;
        }
        run.observed.server_evidence = details;
        return;
    };
    match &mut aborted.failure {
        // Only a missing reply is diagnosed here. Any other cause is a bug in the client program's reply.
        Failure::Unanswered {
            cause: cause @ Cause::Nothing(..), request: Request::Init, within_s, ..
        } => {
            let stopped = format!("had not become ready by {}, when", seconds(aborted.time_ns));
            let when = match start {
                Start::OverBudget => format!("{stopped} the start reached its limit of simulated events"),
                Start::Cancelled => format!("{stopped} the run was stopped"),
                Start::Complete | Start::Failed => format!("did not become ready within {within_s} s"),
            };
            *cause = Cause::Server(format!("{when}: {}", diagnosis.text));
        }
        Failure::Died { reason } if let Some(usage) = diagnosis::usage(&facts, node) => {
            (*reason, aborted.details) = (usage, Vec::new());
        }
        _ if diagnosis.is_wrong_address => details.insert(0, diagnosis.text),
        _ => {}
    }
    // The evidence has the last log lines, so only a backtrace is kept.
    aborted.details.retain(|line| line.starts_with("at "));
    aborted.details.extend_from_slice(&details);
    run.observed.server_evidence = details;
}

/// Whether operations were tried, none succeeded, and nothing else went wrong.
fn has_served_nothing(run: &Run) -> bool {
    let mut outcomes = run.history.completed().map(|(_, end)| end.kind).peekable();
    run.aborted.is_none()
        && run.crashes.is_empty()
        && outcomes.peek().is_some()
        && outcomes.all(|kind| kind != Kind::Ok)
}
