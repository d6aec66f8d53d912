//! A recorded run as the debugger sees it: the events in order, the node states after each event, and marks
//! on notable events.
//!
//! This module only reads the recording and runs no node, so moving backwards is as cheap as moving forwards.

use std::ops::Range;
use std::sync::Arc;

use glomers_checker::checker::verdict::{Finding, InvolvedNode};
use glomers_checker::checker::{Anomaly, Valid};
use glomers_checker::history::{History, Op};
use glomers_report::recording::{About, Recording};
use glomers_report::verdict::heading;
use glomers_runtime::guest::Claim;
use glomers_simulator::inspection::turns::{Cause, Turn};
use glomers_simulator::journal::{Happening, MessageId, Moment};
use glomers_simulator::results::{Results, Verdict};
use glomers_simulator::{Run, Test};
use serde_json::Value;

use super::states::{Moments, States};

/// A recorded run that the debugger can step through. A position in the run, called a *place*, is the number
/// of events that have already happened.
pub struct Track {
    /// The run's recorded events, messages, history and faults.
    pub recording: Recording,
    /// The verdict.
    pub valid: Valid,
    /// The verdict, formatted for a heading.
    pub(super) verdict: String,
    /// A one-line description of each violation.
    pub violations: Vec<String>,
    /// The result that a replay should expect: `valid`, or the most serious problem. `None` if the verdict is
    /// unknown.
    pub outcome: Option<String>,
    /// The marks on notable events, sorted by event.
    pub marks: Vec<Mark>,
    moments: Moments,
    /// Every send, receipt and loss of a message, in chronological order.
    happened: Vec<Moment>,
}

/// A mark on a notable event, at which the debugger can stop.
#[derive(Clone, Debug)]
pub struct Mark {
    /// The index of the event, starting at 0.
    pub turn: usize,
    /// The reason why the event is marked.
    pub kind: MarkKind,
    /// A one-line description for the user.
    pub text: String,
}

/// The reason why an event is marked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MarkKind {
    /// An assertion was met for the first time.
    Met,
    /// An assertion failed, or an invariant was violated.
    Broken,
    /// A violation other than a failed assertion or invariant becomes visible at this event.
    Anomaly,
}

impl Track {
    /// Builds a track from a finished run and the results of its checks.
    pub fn of(test: &Test, about: About, run: Run, results: &Results) -> Result<Track, serde_json::Error> {
        let nodes = &test.options.nodes;
        let violations = &results.violations;
        let mut marks: Vec<Mark> = met(&run, nodes).collect();
        marks.extend(violations.iter().flat_map(|finding| shown(&run, nodes, finding)));
        marks.sort_by_key(|mark| mark.turn);
        let moments = Moments::of(&run.turns, nodes.len());
        let outcome = match results.valid {
            Valid::True => Some("valid".to_owned()),
            Valid::False => results.gravest().map(|finding| finding.problem().to_string()),
            Valid::Unknown => None,
        };
        Ok(Track {
            valid: results.valid,
            verdict: heading(Verdict::of(results), results.valid),
            violations: violations.iter().map(Finding::headline).collect(),
            outcome,
            marks,
            moments,
            happened: run.journal.moments().collect(),
            recording: Recording::of(about, run, serde_json::to_string_pretty(results)?),
        })
    }

    /// The events of all nodes, in chronological order.
    pub fn turns(&self) -> &[Turn] {
        &self.recording.turns
    }

    /// The last event before position `place`. `None` at the start of the run.
    pub fn turn_before(&self, place: usize) -> Option<&Turn> {
        self.turns().get(place.checked_sub(1)?)
    }

    /// The node names, by node index.
    pub fn nodes(&self) -> &[String] {
        &self.recording.about.nodes
    }

    /// The state of every node at position `place`.
    pub fn states(&self, place: usize) -> States {
        self.moments.at(self.turns(), place)
    }

    /// The state of one node at position `place`. `None` if the node is down or exposes no state.
    pub fn state(&self, place: usize, node: usize) -> Option<Arc<Value>> {
        self.moments.of_node(self.turns(), place, node)
    }

    /// Splits the events before `place` into ranges for a backward search. The last range comes first.
    pub fn pieces_before(&self, place: usize) -> impl Iterator<Item = Range<usize>> {
        self.moments.pieces_before(place)
    }

    /// The time of position `place`, in nanoseconds since the load began. It is negative before the load.
    pub fn time_ns(&self, place: usize) -> i64 {
        self.since_load_ns(self.turn_before(place).map_or(0, |turn| turn.time_ns))
    }

    /// Converts a time on the run's clock to nanoseconds since the load began.
    pub fn since_load_ns(&self, time_ns: u64) -> i64 {
        let clock = |time_ns: u64| i64::try_from(time_ns).unwrap_or(i64::MAX);
        clock(time_ns) - clock(self.recording.about.load_began_ns)
    }

    /// The position after all events up to the given time, which is in nanoseconds since the load began.
    pub fn place_at(&self, since_load_ns: i64) -> usize {
        self.turns().partition_point(|turn| self.since_load_ns(turn.time_ns) <= since_load_ns)
    }

    // Messages

    /// Every send, receipt and loss of a message, in chronological order.
    pub fn moments(&self) -> &[Moment] {
        &self.happened
    }

    /// The sender, receiver and type of a message. `None` if the message does not exist.
    pub fn ends(&self, message: MessageId) -> Option<(&str, &str, String)> {
        let messages = &self.recording.messages;
        let is_known = messages.messages().contains(&message);
        is_known.then(|| (messages.src(message), messages.dest(message), messages.kind(message)))
    }

    /// The index of the event in which a node sent the message. `None` if the sender was not a node.
    pub fn sender(&self, message: MessageId) -> Option<usize> {
        let place = self.turns().partition_point(|turn| turn.sent[1] <= message);
        self.turns().get(place).filter(|turn| turn.messages().contains(&message)).map(|_| place)
    }

    /// The index of the event in which a node received the message. For a duplicated message, this is the
    /// first delivery.
    pub fn receiver(&self, message: MessageId) -> Option<usize> {
        let moments = self.moments();
        let is_sent = |moment: usize| {
            moments[moment].happening == Happening::Sent && moments[moment].message == message
        };
        let sent = (0..moments.len()).find(|moment| is_sent(*moment))?;
        let first = self.turns().partition_point(|turn| turn.time_ns < moments[sent].time_ns);
        let cause = Cause::Message(message);
        (first..self.turns().len()).find(|turn| self.turns()[*turn].cause == cause)
    }
}

/// Marks the event at which each `sometimes` or `reachable` assertion was first satisfied.
fn met(run: &Run, nodes: &[String]) -> impl Iterator<Item = Mark> {
    let is_sought = |claim| matches!(claim, Claim::Sometimes | Claim::Reachable);
    let known = run.assertions.known.iter().filter(move |((claim, _), _)| is_sought(*claim));
    known.filter_map(|((claim, name), first)| {
        let (node, time_ns) = first.as_ref()?;
        let turn = turn_of(run, nodes, *time_ns, Some(node), None)?;
        let text = format!("{node} satisfied `{}: {name}` for the first time in this run", claim.name());
        Some(Mark { turn, kind: MarkKind::Met, text })
    })
}

/// Marks the events at which a violation becomes visible. A finding that names nodes gets one mark per node,
/// and any other finding gets at most one mark.
fn shown(run: &Run, nodes: &[String], finding: &Finding) -> Vec<Mark> {
    let kind = match finding.kind {
        Anomaly::BrokenAssertion | Anomaly::BrokenInvariant => MarkKind::Broken,
        _ => MarkKind::Anomaly,
    };
    let clock = |since_load_ns: i64| run.load_began_ns.saturating_add_signed(since_load_ns);
    let mark = |turn| Mark { turn, kind, text: finding.text.clone() };
    if finding.nodes.is_empty() {
        let end = failed_operation(&run.history, finding);
        let node = end.and_then(|end| run.history.node_of(end.process));
        let time_ns = end.map(|end| end.time_ns).or(finding.time_ns);
        let time_ns = time_ns.map(|time_ns| run.load_began_ns.saturating_add(time_ns));
        let invocation = end.map(|end| run.history.invocation_of(end.index).unwrap_or(end).index);
        let turn = invocation.and_then(|invocation| turn_of_operation(run, invocation));
        let turn = turn.or_else(|| turn_of(run, nodes, time_ns?, node, None));
        return turn.map(mark).into_iter().collect();
    }
    let messages = finding.messages.iter().map(|message| Some(*message)).chain(std::iter::repeat(None));
    let turn = |(node, message): (&InvolvedNode, _)| {
        turn_of(run, nodes, clock(node.time_ns), Some(&node.node), message)
    };
    finding.nodes.iter().zip(messages).filter_map(turn).map(mark).collect()
}

/// Returns the completion of the operation at which a finding becomes visible. If several operations complete
/// at that instant, as final reads do, prefers the operation with the wrong result.
fn failed_operation<'h>(history: &'h History, finding: &Finding) -> Option<&'h Op> {
    let last = finding.shown_by(history)?;
    let own = finding.op_index.and_then(|op| history.completion_of(op).or_else(|| history.ops().get(op)));
    Some(own.filter(|own| own.time_ns == last.time_ns).unwrap_or(last))
}

/// Finds the event in which a node sent an operation's last reply. If the node did not reply, finds the event
/// in which it received the request.
fn turn_of_operation(run: &Run, invocation: usize) -> Option<usize> {
    let &(message, _) = run.exchanges.iter().rfind(|(_, operation)| *operation as usize == invocation)?;
    run.turns
        .iter()
        .position(|turn| turn.messages().contains(&message) || turn.cause == Cause::Message(message))
}

/// Finds the event at `time_ns` that matches `node` and `message`, where those are given. If no event
/// matches, returns the node's latest event up to that time. That can happen because events in which a node
/// did nothing are not recorded.
fn turn_of(
    run: &Run,
    nodes: &[String],
    time_ns: u64,
    node: Option<&str>,
    message: Option<MessageId>,
) -> Option<usize> {
    let end = run.turns.partition_point(|turn| turn.time_ns <= time_ns);
    let of_node = |turn: &Turn| node.is_none_or(|node| nodes[turn.node] == node);
    let of_message = |turn: &Turn| message.is_none_or(|message| turn.cause == Cause::Message(message));
    let same_time = || (0..end).rev().take_while(|turn| run.turns[*turn].time_ns == time_ns);
    let exact = same_time().find(|turn| of_node(&run.turns[*turn]) && of_message(&run.turns[*turn]));
    exact.or_else(|| (0..end).rfind(|turn| of_node(&run.turns[*turn]))).or(end.checked_sub(1))
}
