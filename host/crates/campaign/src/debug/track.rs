//! A run that has been, to walk over: its events in order, what nodes held after each, and what is worth stopping at.
//! Nothing runs here, so back is as near as forth.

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

/// A run, ready to be walked over. A place in it is the number of events that are done.
pub struct Track {
    /// Everything that was recorded.
    pub recording: Recording,
    /// The verdict.
    pub valid: Valid,
    /// The verdict as a heading shows it.
    pub(super) verdict: String,
    /// What is wrong, a line each.
    pub violations: Vec<String>,
    /// What must come out when it is done again: `valid`, or the first thing that is wrong; none if nobody knows.
    pub outcome: Option<String>,
    /// What is worth stopping at, in order.
    pub marks: Vec<Mark>,
    moments: Moments,
    /// What happened to messages.
    happened: Vec<Moment>,
}

/// An event that is worth stopping at.
#[derive(Clone, Debug)]
pub struct Mark {
    /// Which event, from 0.
    pub turn: usize,
    /// What it is about.
    pub kind: MarkKind,
    /// What is to be said, in a line.
    pub text: String,
}

/// What an event is marked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MarkKind {
    /// An assertion was met for the first time.
    Met,
    /// An assertion was broken, or an invariant.
    Broken,
    /// Something else shows that is wrong with the run.
    Anomaly,
}

impl Track {
    /// The track of a run that has been judged.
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

    /// All events of nodes.
    pub fn turns(&self) -> &[Turn] {
        &self.recording.turns
    }

    /// The last event that is done at a place; none at the beginning.
    pub fn turn_before(&self, place: usize) -> Option<&Turn> {
        self.turns().get(place.checked_sub(1)?)
    }

    /// The nodes, by their places.
    pub fn nodes(&self) -> &[String] {
        &self.recording.about.nodes
    }

    /// What every node holds at a place.
    pub fn states(&self, place: usize) -> States {
        self.moments.at(self.turns(), place)
    }

    /// What a node holds at a place; none if it is down or shows nothing.
    pub fn state(&self, place: usize, node: usize) -> Option<Arc<Value>> {
        self.moments.of_node(self.turns(), place, node)
    }

    /// Pieces of the events before a place, the last first, to search backwards.
    pub fn pieces_before(&self, place: usize) -> impl Iterator<Item = Range<usize>> {
        self.moments.pieces_before(place)
    }

    /// When a place is, in nanoseconds since the load began; negative before.
    pub fn time_ns(&self, place: usize) -> i64 {
        self.since_load_ns(self.turn_before(place).map_or(0, |turn| turn.time_ns))
    }

    /// A time on the run's clock, since the load began.
    pub fn since_load_ns(&self, time_ns: u64) -> i64 {
        let clock = |time_ns: u64| i64::try_from(time_ns).unwrap_or(i64::MAX);
        clock(time_ns) - clock(self.recording.about.load_began_ns)
    }

    /// The place at which everything is done that happened until then, in nanoseconds since the load began.
    pub fn place_at(&self, since_load_ns: i64) -> usize {
        self.turns().partition_point(|turn| self.since_load_ns(turn.time_ns) <= since_load_ns)
    }

    // Messages

    /// What happened to messages, in order.
    pub fn moments(&self) -> &[Moment] {
        &self.happened
    }

    /// Who sent a message, to whom, and its type; none if there is no such message.
    pub fn ends(&self, message: MessageId) -> Option<(&str, &str, String)> {
        let messages = &self.recording.messages;
        let is_known = messages.messages().contains(&message);
        is_known.then(|| (messages.src(message), messages.dest(message), messages.kind(message)))
    }

    /// The event in which a node sent a message; none if it was no node.
    pub fn sender(&self, message: MessageId) -> Option<usize> {
        let place = self.turns().partition_point(|turn| turn.sent[1] <= message);
        self.turns().get(place).filter(|turn| turn.messages().contains(&message)).map(|_| place)
    }

    /// The event in which a node was handed a message, for the first time if there were two.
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

/// Where something was done that was to be done at least once.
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

/// Where something shows that is wrong: once for each node that did it, or when it shows.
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

/// The end of the operation at which a finding becomes visible. Of several that end in that instant, as final reads do, it is the
/// one with the wrong result.
fn failed_operation<'h>(history: &'h History, finding: &Finding) -> Option<&'h Op> {
    let last = finding.shown_by(history)?;
    let own = finding.op_index.and_then(|op| history.completion_of(op).or_else(|| history.ops().get(op)));
    Some(own.filter(|own| own.time_ns == last.time_ns).unwrap_or(last))
}

/// The event in which a node sent the last reply of an operation, or received the request that it did not answer.
fn turn_of_operation(run: &Run, invocation: usize) -> Option<usize> {
    let &(message, _) = run.exchanges.iter().rfind(|(_, operation)| *operation as usize == invocation)?;
    run.turns
        .iter()
        .position(|turn| turn.messages().contains(&message) || turn.cause == Cause::Message(message))
}

/// The event that happened at a time, to a node and for a message if that is known. Idle ones are not recorded; then it is the
/// node's last one before.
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
