//! Describes the calls that timed out, for a timeline.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::RangeInclusive;

use glomers_protocol::json;
use glomers_simulator::inspection::turns::{Cause, Turn};
use glomers_simulator::journal::{Journal, MessageId};

use super::Event;
use super::segments::summarize;
use crate::participants::is_client;
use crate::recording::Recording;

/// The maximum number of lines about timeouts.
const MAX_LINES: usize = 8;

/// The maximum number of message types, receivers or fields that a line names.
const MAX_NAMES: usize = 4;

/// Returns the lines for the first timeouts in `period_ns`, in order of time. Equal lines are merged.
pub(super) fn lines(recording: &Recording, period_ns: &RangeInclusive<u64>) -> Vec<Event> {
    let since_load = |turn: &Turn| turn.time_ns.checked_sub(recording.about.load_began_ns);
    let timers = recording.turns.iter().filter(|turn| turn.cause == Cause::Timer);
    let turns: HashMap<_, _> =
        timers.rev().filter_map(|turn| Some(((since_load(turn)?, turn.node), turn))).collect();
    let mut groups: BTreeMap<String, Vec<Event>> = BTreeMap::new();
    for ((time_ns, node), calls) in
        timeouts(recording).into_iter().filter(|((it, _), _)| period_ns.contains(it))
    {
        // A timeout has no recorded turn if the node sent nothing and its visible state stayed the same.
        let effects = turns.get(&(time_ns, node)).map(|turn| describe_effects(&recording.messages, turn));
        let requests = describe_messages(&recording.messages, calls.into_iter());
        let text =
            format!("{}: timeout of {requests}{}", recording.about.nodes[node], effects.unwrap_or_default());
        groups.entry(text.clone()).or_default().push(Event::context(time_ns, &text));
    }
    let mut lines =
        Vec::from_iter(groups.into_values().filter_map(|it| summarize(it, ["like it", "like it"])));
    lines.sort_by_key(|event| event.time_ns);
    lines.truncate(MAX_LINES);
    lines
}

/// The requests of the calls that timed out, by time and caller.
fn timeouts(recording: &Recording) -> BTreeMap<(u64, usize), Vec<MessageId>> {
    let (messages, nodes) = (&recording.messages, &recording.about.nodes);
    let noted = messages.notes.iter().filter_map(|note| Some((note.timeout?, note.time_ns)));
    let mut times: HashMap<(usize, u64), u64> = noted.collect();
    let mut timeouts: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for message in messages.messages() {
        if times.is_empty() {
            break;
        }
        let Some(node) = nodes.iter().position(|node| node == messages.src(message)) else { continue };
        let msg_id = json::field(&messages.body(message), "msg_id").and_then(|id| id.parse().ok());
        if let Some(time_ns) = msg_id.and_then(|msg_id| times.remove(&(node, msg_id))) {
            timeouts.entry((time_ns, node)).or_default().push(message);
        }
    }
    timeouts
}

/// Describes what a turn changed and sent, as the end of a line.
fn describe_effects(messages: &Journal, turn: &Turn) -> String {
    let change = turn.change.as_ref().map(|change| match change.as_object() {
        Some(fields) => format!("changes {}", list(fields.keys().map(|field| format!("`{field}`")), ", ")),
        None => "changes its state".to_owned(),
    });
    let sent = (!turn.messages().is_empty())
        .then(|| format!("sends {}", describe_messages(messages, turn.messages())));
    let effects: Vec<String> = change.into_iter().chain(sent).collect();
    if effects.is_empty() { String::new() } else { format!("; it {}", effects.join(" and ")) }
}

/// Lists messages by type, such as "`vote` to n2, n3".
fn describe_messages(messages: &Journal, ids: impl Iterator<Item = MessageId>) -> String {
    let mut receivers: BTreeMap<String, BTreeSet<&str>> = BTreeMap::new();
    for id in ids {
        let receiver = if is_client(messages.dest(id)) { "a client" } else { messages.dest(id) };
        receivers.entry(messages.kind(id)).or_default().insert(receiver);
    }
    let describe = |(kind, receivers): (String, BTreeSet<&str>)| {
        format!("`{kind}` to {}", list(receivers.into_iter().map(str::to_owned), ", "))
    };
    list(receivers.into_iter().map(describe), " and ")
}

fn list(names: impl ExactSizeIterator<Item = String>, separator: &str) -> String {
    let more = names.len().saturating_sub(MAX_NAMES);
    let text = names.take(MAX_NAMES).collect::<Vec<_>>().join(separator);
    if more > 0 { format!("{text} and {more} more") } else { text }
}
