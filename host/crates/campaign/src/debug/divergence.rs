//! Describes what a fault changed: the first event that a node handles differently, the first difference in
//! node state, and the operations whose results differ.

use glomers_report::payload;
use glomers_simulator::inspection::turns::{Cause, Turn};
use glomers_simulator::journal::MessageId;

use super::track::Track;
use super::{comparison, telling};

/// The names of the run with the fault, and of the run without it.
const NAMES: [&str; 2] = ["with it", "without it"];

/// The maximum number of operations that are listed.
const MAX_OPERATIONS: usize = 3;

/// The first event of a node that differs between two runs.
struct Divergence {
    node: usize,
    /// The time on the run's clock.
    time_ns: u64,
    /// The index of the event in each run. `None` if the node has no event at that time.
    turns: [Option<usize>; 2],
}

/// Describes the differences between two runs. `runs[0]` has the fault, and `runs[1]` does not.
pub(super) fn describe(runs: [&Track; 2]) -> Vec<String> {
    let compared = comparison::compare(runs);
    let Some(first) = first_divergence(runs, |_| true, |turns| is_same_event(runs, turns)) else {
        return telling::comparison(runs, NAMES, &compared);
    };
    let node = &runs[0].nodes()[first.node];
    let time = telling::moment(runs[0].since_load_ns(first.time_ns));
    let mut lines = vec![format!("the first difference is on {node} at {time}")];
    for (side, name) in NAMES.iter().enumerate() {
        let Some(turn) = first.turns[side] else {
            lines.push(format!("  {name}: {node} receives and sends nothing"));
            continue;
        };
        let mut event = telling::happened(runs[side], turn);
        event[0] = format!("{name}: {}", event[0]);
        event.extend(first_other_message(runs, first.turns, side));
        lines.extend(event.iter().map(|line| format!("  {line}")));
    }
    let is_same_change = |[one, other]: [&Turn; 2]| one.change == other.change;
    let states = first_divergence(runs, |turn| turn.change.is_some(), is_same_change);
    if let Some(states) = states.filter(|states| states.time_ns > first.time_ns) {
        let mut states = telling::states(runs, runs[0].since_load_ns(states.time_ns));
        if states.len() > 1 {
            states[0] += " (with it | without it):";
            lines.extend(states);
        }
    }
    let mut operations = telling::operations(runs, &compared.operations, MAX_OPERATIONS);
    if let Some(heading) = operations[0].strip_suffix(':') {
        operations[0] = format!("{heading} (with it | without it):");
    }
    lines.extend(operations);
    lines
}

/// Finds the earliest event that differs between two runs, among the events that `is_compared` accepts.
///
/// Each node's events are compared separately, because one extra event on a node shifts the indexes of all
/// later events in the run.
fn first_divergence(
    runs: [&Track; 2],
    is_compared: impl Fn(&Turn) -> bool,
    is_same: impl Fn([&Turn; 2]) -> bool,
) -> Option<Divergence> {
    let of_node = |node: usize| {
        let [mut ours, mut theirs] = runs.map(|run| {
            let is_compared = &is_compared;
            run.turns().iter().enumerate().filter(move |(_, turn)| turn.node == node && is_compared(turn))
        });
        let pair = std::iter::repeat_with(|| [ours.next(), theirs.next()]).find(|pair| match pair {
            [Some((_, one)), Some((_, other))] => !is_same([one, other]),
            _ => true,
        })?;
        let time_ns = pair.iter().flatten().map(|(_, turn)| turn.time_ns).min()?;
        let turns = pair.map(|side| side.filter(|(_, turn)| turn.time_ns == time_ns).map(|(place, _)| place));
        Some(Divergence { node, time_ns, turns })
    };
    let all = (0..runs[0].nodes().len()).filter_map(of_node);
    all.min_by_key(|divergence| (divergence.time_ns, divergence.turns.into_iter().flatten().min()))
}

/// Whether two events have the same time, input and effects. Their message IDs may differ.
fn is_same_event(runs: [&Track; 2], [one, other]: [&Turn; 2]) -> bool {
    let is_same_cause = match (one.cause, other.cause) {
        (Cause::Message(ours), Cause::Message(theirs)) => is_same_message(runs, [ours, theirs]),
        (Cause::Sync(_), Cause::Sync(_)) => true,
        (ours, theirs) => ours == theirs,
    };
    one.time_ns == other.time_ns
        && is_same_cause
        && one.change == other.change
        && one.messages().len() == other.messages().len()
        && one.messages().zip(other.messages()).all(|pair| is_same_message(runs, pair.into()))
}

fn is_same_message(runs: [&Track; 2], [one, other]: [MessageId; 2]) -> bool {
    let [ours, theirs] = runs.map(|run| &run.recording.messages);
    (ours.src(one), ours.dest(one)) == (theirs.src(other), theirs.dest(other))
        && *ours.body(one) == *theirs.body(other)
}

/// Finds the first pair of sent messages that differs between the two events in `turns`. Returns a line with
/// the body of the message that was sent in `runs[side]`.
fn first_other_message(runs: [&Track; 2], turns: [Option<usize>; 2], side: usize) -> Option<String> {
    let [ours, theirs] = [&runs[0].turns()[turns[0]?], &runs[1].turns()[turns[1]?]];
    let mut pairs = ours.messages().zip(theirs.messages()).map(<[MessageId; 2]>::from);
    let message = pairs.find(|pair| !is_same_message(runs, *pair))?[side];
    let body = payload::readable(&runs[side].recording.messages.body(message)).to_string();
    Some(format!("    #{message} is {}", telling::short(&body)))
}
