//! Selects the timers and call timeouts that a timeline shows. Most timers are heartbeats, so a timer gets a
//! line only if it leads to a message of the timeline, to a change of state or to a reply to a client.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::RangeInclusive;

use glomers_protocol::json;
use glomers_simulator::inspection::turns::{Cause, Turn};
use glomers_simulator::journal::{Journal, MessageId};

use super::Event;
use super::segments::summarize;
use crate::participants::is_client;
use crate::recording::Recording;

/// The maximum number of lines about timers and timeouts.
const MAX_LINES: usize = 8;

/// A timer with the same effects more often than this is periodic, and its changes of state are routine.
const MAX_REPEATS: usize = 3;

/// The maximum number of message types, receivers or fields that a line names.
const MAX_NAMES: usize = 4;

/// The most important consequence of an event, in ascending order of importance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Consequence {
    Nothing,
    ChangedState,
    RepliedToClient,
    SentListedMessage,
}

/// The occurrences of one line.
struct Group {
    consequence: Consequence,
    is_timeout: bool,
    events: Vec<Event>,
}

/// Returns the lines for the timers and timeouts in `period_ns`, in order of time. `listed` holds the other
/// events of the timeline. Equal lines are merged.
pub(super) fn lines(recording: &Recording, listed: &[Event], period_ns: &RangeInclusive<u64>) -> Vec<Event> {
    let listed: BTreeSet<MessageId> = listed.iter().filter_map(|event| event.message).collect();
    let mut groups: BTreeMap<(String, Consequence), Group> = BTreeMap::new();
    let mut add = |time_ns: u64, text: String, consequence, is_timeout| {
        if period_ns.contains(&time_ns) {
            let event = Event::context(time_ns, &text);
            let group = Group { consequence, is_timeout, events: Vec::new() };
            groups.entry((text, consequence)).or_insert(group).events.push(event);
        }
    };
    let mut timeouts = timeouts(recording);
    for (turn, consequence) in recording.turns.iter().zip(consequences(recording, &listed)) {
        let Some(time_ns) = turn.time_ns.checked_sub(recording.about.load_began_ns) else { continue };
        if turn.cause != Cause::Timer {
            continue;
        }
        let effects = describe_effects(&recording.messages, turn);
        match timeouts.remove(&(time_ns, turn.node)) {
            Some(calls) => {
                add(time_ns, describe_timeout(recording, turn.node, &calls) + &effects, consequence, true)
            }
            None if consequence == Consequence::Nothing => {}
            None => {
                let text = format!("{}: a timer fires{effects}", recording.about.nodes[turn.node]);
                add(time_ns, text, consequence, false);
            }
        }
    }
    // A timeout has no recorded turn if the node sent nothing and its visible state stayed the same.
    for ((time_ns, node), calls) in timeouts {
        add(time_ns, describe_timeout(recording, node, &calls), Consequence::Nothing, true);
    }
    select(groups.into_values().collect())
}

/// Keeps the most important groups, and of equally important ones the earliest.
fn select(mut groups: Vec<Group>) -> Vec<Event> {
    groups.retain(|group| {
        group.is_timeout || group.consequence > Consequence::ChangedState || group.events.len() <= MAX_REPEATS
    });
    groups.sort_by_key(|group| (Reverse((group.consequence, group.is_timeout)), group.events[0].time_ns));
    let line = |group: Group| summarize(group.events, ["like it", "like it"]);
    let mut lines: Vec<Event> = groups.into_iter().take(MAX_LINES).filter_map(line).collect();
    lines.sort_by_key(|event| event.time_ns);
    lines
}

/// For each turn, the most important consequence of the turn itself and of the messages that follow from it.
fn consequences(recording: &Recording, listed: &BTreeSet<MessageId>) -> Vec<Consequence> {
    let Recording { messages, turns, .. } = recording;
    let mut of_delivery: HashMap<MessageId, Consequence> = HashMap::new();
    let mut all = vec![Consequence::Nothing; turns.len()];
    // Go backwards, because a message is delivered after it was sent.
    for (turn, consequence) in turns.iter().zip(&mut all).rev() {
        let of_message = |message| match message {
            _ if listed.contains(&message) => Consequence::SentListedMessage,
            _ if is_client(messages.dest(message)) => Consequence::RepliedToClient,
            _ => of_delivery.get(&message).copied().unwrap_or(Consequence::Nothing),
        };
        let own = if turn.change.is_some() { Consequence::ChangedState } else { Consequence::Nothing };
        *consequence = turn.messages().map(of_message).fold(own, Consequence::max);
        if let Cause::Message(message) | Cause::Sync(Some(message)) = turn.cause {
            let known = of_delivery.entry(message).or_insert(*consequence);
            *known = (*known).max(*consequence);
        }
    }
    all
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

fn describe_timeout(recording: &Recording, node: usize, calls: &[MessageId]) -> String {
    let requests = describe_messages(&recording.messages, calls.iter().copied());
    format!("{}: timeout of {requests}", recording.about.nodes[node])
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
