//! A short run as a story: who asked what, what was wrong with nodes and network, what came back, and why that cannot be.
//! The report has none for a long run; a shrunk run always gets one.

mod segments;
mod server_log;

use std::collections::{BTreeMap, BTreeSet};

use glomers_checker::checker::verdict::seconds;
use glomers_checker::history::{Kind, Op, Process, Value, notation};
use glomers_protocol::json::{Member, scan_object};
use glomers_protocol::{excerpt, quote};
use glomers_simulator::journal::{self, Happening, MessageId, Note};
use glomers_simulator::nemesis::{Fault, Phrases, Span, Storage, describe_named};
use glomers_simulator::network::{DropReason, NETWORK};
use glomers_simulator::operator::OPERATOR;
use serde::Serialize;

use super::payload;
use super::recording::Recording;
use super::sockets::Addressed;
use super::sockets::answers::Answers;
use crate::participants::is_client;

/// Sentences that people read one after the other.
const MAX_SENTENCES: usize = 30;

/// Late messages that are told.
const MAX_LATE: usize = 20;

/// The sentences of a timeline. The end of a longer one is kept, because the anomaly shows there.
const MAX_TIMELINE: usize = 100;

/// Characters of a message that are shown.
const MAX_EXCERPT: usize = 120;

/// The longest number that an excerpt shows in full.
const MAX_DIGITS: usize = 12;

/// One line of a timeline.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Event {
    /// Nanoseconds since the load began.
    pub time_ns: u64,
    /// The line, which starts with the time. It contains no message body, but may quote the first line of a segment.
    pub text: String,
    /// The index of the invocation, if the event is an operation.
    pub op: Option<usize>,
    /// The message, if the event is a message fault or concerns a connection.
    pub message: Option<MessageId>,
    /// Whether the event only shows how servers and their connections reacted to the others. Its text is indented.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_context: bool,
}

impl Event {
    fn new(time_ns: u64, text: &str) -> Event {
        Event {
            time_ns,
            text: format!("{}  {}", seconds(time_ns), excerpt(text, usize::MAX)),
            op: None,
            message: None,
            is_context: false,
        }
    }

    fn context(time_ns: u64, text: &str) -> Event {
        Event { is_context: true, ..Event::new(time_ns, &format!("  {text}")) }
    }

    /// An event in which `what` happens to a message.
    fn of_message(recording: &Recording, message: MessageId, time_ns: u64, what: &str) -> Event {
        let messages = &recording.messages;
        let (kind, src, dest) = (messages.kind(message), messages.src(message), messages.dest(message));
        let text = match Addressed::of(messages, message) {
            Some(segment) => segment.with_fate(what),
            None => format!("`{kind}` from {src} to {dest} {what}"),
        };
        Event { message: Some(message), ..Event::new(time_ns, &text) }
    }
}

/// The timeline of a short run, one line for each event. Empty if it would be too long.
pub fn of(recording: &Recording) -> Vec<String> {
    let load = recording.history.requests().filter(|op| !op.is_final).count();
    if load + recording.faults.len() > MAX_SENTENCES {
        return Vec::new();
    }
    let events = main_events(recording);
    if events.len() > MAX_SENTENCES { Vec::new() } else { lines(recording, with_context(recording, events)) }
}

/// The timeline of a run of any length: its [`events`], with an excerpt of each message.
pub fn timeline(recording: &Recording) -> Vec<String> {
    lines(recording, events(recording))
}

fn lines(recording: &Recording, events: Vec<Event>) -> Vec<String> {
    let messages = &recording.messages;
    let content_of = |id| Addressed::of(messages, id).is_none().then(|| content(&messages.body(id)))?;
    let line = |event: Event| match event.message.and_then(content_of) {
        Some(content) => format!("{}: {}", event.text, excerpt(&without_long_numbers(&content), MAX_EXCERPT)),
        None => event.text,
    };
    events.into_iter().map(line).collect()
}

/// What a message says besides its type and IDs, if anything. A binary payload is shown in its decoded form.
fn content(body: &str) -> Option<String> {
    payload::content(body).or_else(|| {
        let mut members = Vec::new();
        let is_routing =
            |member: &Member<'_>| ["type", "msg_id", "in_reply_to"].iter().any(|key| member.key.is(key));
        scan_object(body, |member| members.extend((!is_routing(&member)).then(|| &body[member.span])))
            .ok()?;
        (!members.is_empty()).then(|| format!("{{{}}}", members.join(",")))
    })
}

/// Abbreviates long numbers, which are mostly random IDs, to leave room for the rest of an excerpt.
fn without_long_numbers(text: &str) -> String {
    let pieces = text.as_bytes().chunk_by(|one, next| one.is_ascii_digit() == next.is_ascii_digit());
    let piece = |piece| match str::from_utf8(piece).unwrap_or_default() {
        digits if digits.len() > MAX_DIGITS && piece[0].is_ascii_digit() => {
            format!("…{}", &digits[digits.len() - 4..])
        }
        other => other.to_owned(),
    };
    pieces.map(piece).collect()
}

/// The operations and faults of a run, in order of time. If there are very many, the first event says how many are left out.
/// A run with sockets also gets a few lines about its connections, and from its servers' logs.
pub fn events(recording: &Recording) -> Vec<Event> {
    with_context(recording, main_events(recording))
}

/// Keeps the last of the [`main_events`], and adds the lines about connections and logs for their period.
fn with_context(recording: &Recording, mut events: Vec<Event>) -> Vec<Event> {
    let omitted = if events.len() > MAX_TIMELINE { events.len() - MAX_TIMELINE + 1 } else { 0 };
    events.drain(..omitted);
    if recording.messages.has_segments() {
        let from_ns = if omitted > 0 { events[0].time_ns } else { 0 };
        let last_ns = recording.history.outlines().last().map_or(recording.about.load_ns(), |op| op.time_ns);
        let period_ns = from_ns..=last_ns.max(events.last().map_or(0, |event| event.time_ns));
        events.extend(segments::incidents(recording, &period_ns));
        events.extend(server_log::lines(recording, &period_ns));
        events.sort_by_key(|event| event.time_ns);
    }
    if omitted > 0 {
        let text = format!("({omitted} earlier events are in the schedule)");
        events.insert(0, Event { text, ..Event::new(0, "") });
    }
    events
}

/// The notes of a run in which faults damage files. They name the files, and the nodes that stopped because of them.
#[doc(hidden)]
pub fn damage_notes(recording: &Recording) -> impl Iterator<Item = &Note> {
    let is_damage =
        |fault: &Span| describe_named(&fault.family).is_some_and(|row| row.damages == Some(Storage::File));
    let has_damage = recording.faults.iter().any(is_damage);
    recording.messages.notes.iter().filter(move |note| has_damage && note.message.is_none())
}

/// The [`damage_notes`] as events, for a run that is too long for a timeline.
pub(super) fn damage_events(recording: &Recording) -> Vec<Event> {
    damage_notes(recording).take(MAX_TIMELINE).map(|note| Event::new(note.time_ns, &note.text)).collect()
}

/// The operations, faults and failures of a run, in order of time.
fn main_events(recording: &Recording) -> Vec<Event> {
    let faults = recording.faults.iter().filter_map(|fault| Some(Event::new(fault.from_ns, &told(fault)?)));
    let answers = Answers::of(recording);
    let operation =
        |op: &Op| Event { op: Some(op.index), ..Event::new(op.time_ns, &asked(recording, &answers, op)) };
    let mut events: Vec<Event> =
        faults.chain(without_retries(recording).into_iter().map(operation)).collect();
    let results: serde_json::Value = serde_json::from_str(&recording.results).unwrap_or_default();
    events.extend(healed_ns(&results).map(|time_ns| Event::new(time_ns, "the liveness check begins")));
    events.extend(recording.messages.notes.iter().map(|note| match note.message {
        Some(message) => Event::of_message(recording, message, note.time_ns, &note.text),
        None => Event::new(note.time_ns, &note.text),
    }));
    let noted: BTreeSet<_> = events.iter().filter_map(|event| event.message).collect();
    let oddities = oddities(recording, &blamed_messages(&results));
    events.extend(oddities.into_iter().filter(|event| event.message.is_none_or(|id| !noted.contains(&id))));
    events.extend(node_failures(&results));
    segments::collapse(recording, &mut events);
    events.sort_by_key(|event| event.time_ns);
    events
}

/// The messages that violations name as evidence.
fn blamed_messages(results: &serde_json::Value) -> BTreeSet<MessageId> {
    let violations = results["violations"].as_array().into_iter().flatten();
    let messages = violations.filter_map(|violation| violation["messages"].as_array()).flatten();
    messages.filter_map(|message| message.as_u64()?.try_into().ok()).collect()
}

/// When the liveness check began, if the run failed it.
fn healed_ns(results: &serde_json::Value) -> Option<u64> {
    let liveness = results.get("liveness").filter(|liveness| liveness["valid?"] == false)?;
    liveness["healed"].as_u64()
}

/// Failed assertions, violated invariants and nodes that died by themselves. They often explain a client's wrong result.
fn node_failures(results: &serde_json::Value) -> Vec<Event> {
    let lists = [
        ("/assertions/broken", "assertion", "assertion failed"),
        ("/invariants/breaches", "invariant", "invariant violated"),
        ("/nodes/crashes", "reason", "died"),
    ];
    let mut events = Vec::new();
    for (list, field, what) in lists {
        let entries = results.pointer(list).and_then(serde_json::Value::as_array).into_iter().flatten();
        for entry in entries.filter(|entry| entry["undecided"].is_null()) {
            let [node, subject] = ["node", field].map(|key| entry[key].as_str().unwrap_or_default());
            let details =
                entry.get("details").filter(|_| field == "assertion").map(|details| format!(" ({details})"));
            let text = format!("{node}: {what}: {subject}{}", details.unwrap_or_default());
            events.push(Event::new(entry["time"].as_u64().unwrap_or_default(), &quote(&text)));
        }
    }
    events
}

/// The invocations, but of a final operation that a worker had to retry only the last attempt.
fn without_retries(recording: &Recording) -> Vec<&Op> {
    let history = &recording.history;
    let mut told: Vec<Option<&Op>> = Vec::new();
    let mut failed: BTreeMap<u64, usize> = BTreeMap::new();
    for op in history.invocations() {
        if let (Process::Client(process), true) = (op.process, op.is_final) {
            let worker = process % recording.about.concurrency as u64;
            if let Some(place) = failed.remove(&worker) {
                told[place].take_if(|earlier| earlier.f == op.f && earlier.value == op.value);
            }
            if history.completion_of(op.index).is_none_or(|end| end.kind != Kind::Ok) {
                failed.insert(worker, told.len());
            }
        }
        told.push(Some(op));
    }
    told.into_iter().flatten().collect()
}

/// An operation from its question to its answer.
fn asked(recording: &Recording, answers: &Answers, op: &Op) -> String {
    let Process::Client(process) = op.process else { return String::new() };
    if op.f == "crash" {
        return format!("process {process} crashes, and a new client replaces it");
    }
    let about = &recording.about;
    // Worker `w` talks to node `w` mod `n`.
    let node = &about.nodes[(process % about.concurrency as u64) as usize % about.nodes.len()];
    let end = recording.history.completion_of(op.index);
    let until = end.map(|end| seconds(end.time_ns)).filter(|until| *until != seconds(op.time_ns));
    let until = until.map(|until| format!(", until {until}")).unwrap_or_default();
    // Findings name an operation by the index of its completion.
    let index = end.unwrap_or(op).index;
    let server = answers.server(op.index).map(|server| &recording.messages.names()[server as usize]);
    let server = server.map(|server| format!(", answered by {server}")).unwrap_or_default();
    format!("{node}: {} (operation {index}, process {process}{until}{server})", notation::operation(op, end))
}

/// What a fault does to which nodes, if it does anything by itself.
fn told(fault: &Span) -> Option<String> {
    if fault.hits_nobody() {
        return None;
    }
    let nodes = fault.nodes.join(", ");
    let (until, restart) = match fault.to_ns {
        Some(to_ns) if to_ns == fault.from_ns => {
            ("for an instant".to_owned(), "immediate restart".to_owned())
        }
        Some(to_ns) => (format!("until {}", seconds(to_ns)), format!("restart at {}", seconds(to_ns))),
        None => ("until the end".to_owned(), "down until the end".to_owned()),
    };
    if let Some(row) = describe_named(&fault.family) {
        let losses =
            fault.losses.iter().map(|(node, loss)| format!("; the disk of {node} loses {loss}")).collect();
        let (cut, effects) = (unheard(&fault.effect), effects(&fault.effect).unwrap_or_default());
        return (row.timeline)(&Phrases { nodes, until, restart, losses, cut, effects });
    }
    Some(match fault.family.as_str() {
        "swap" | "finish-swap" => format!("swap of {nodes} to another plugin version"),
        "operator" => {
            let (_, action) = effects(&fault.effect)?.into_iter().next()?;
            format!("the operator requests `{action}` for {nodes}")
        }
        "swap-to" => format!("swap of {nodes} to {}", effects(&fault.effect)?.first()?.1),
        "request" => {
            format!("request to {nodes} outside the workload: {}", effects(&fault.effect)?.first()?.1)
        }
        "upgrade" => format!("restart of {nodes} with the upgraded plugin"),
        "rollback" => format!("restart of {nodes} with the original plugin"),
        _ => return None,
    })
}

/// Each victim with its effect, from a record such as `{"n1": "killed"}`.
fn effects(effect: &str) -> Option<Vec<(String, String)>> {
    let effect = Value::from_json(effect).ok()?;
    let text = |value: &Value| value.as_str().map(str::to_owned);
    effect.as_map()?.iter().map(|(node, effect)| text(node).zip(text(effect))).collect()
}

/// Who does not hear whom, from the record of a partition: `["isolated", {"n1": ["n2"]}]`.
fn unheard(effect: &str) -> Option<String> {
    let effect = Value::from_json(effect).ok()?;
    let by_receiver = effect.as_list()?.get(1)?.as_map()?;
    let pairs = by_receiver.iter().map(|(receiver, sources)| {
        let sources: Vec<_> =
            sources.as_list().unwrap_or_default().iter().filter_map(Value::as_str).collect();
        format!("{} cannot receive from {}", receiver.as_str().unwrap_or_default(), sources.join(", "))
    });
    Some(pairs.collect::<Vec<_>>().join("; "))
}

/// Messages between servers that the network lost by itself, sent twice, or kept longer than most. Where every message takes a time
/// of its own, none is late. A partition or a crash drops many messages, so only the `blamed` ones are listed.
fn oddities(recording: &Recording, blamed: &BTreeSet<MessageId>) -> Vec<Event> {
    let messages = &recording.messages;
    let mut letters: BTreeMap<MessageId, Letter> = BTreeMap::new();
    for moment in messages.moments() {
        let (src, dest) = (messages.src(moment.message), messages.dest(moment.message));
        let Some(time_ns) = moment.time_ns.checked_sub(recording.about.load_began_ns) else { continue };
        if is_client(src) || is_client(dest) || [OPERATOR, NETWORK].contains(&src) {
            continue;
        }
        match (moment.happening, letters.get_mut(&moment.message)) {
            (Happening::Sent, _) => _ = letters.insert(moment.message, Letter::sent(time_ns)),
            (Happening::Received, Some(letter)) => letter.received_ns.push(time_ns),
            (Happening::Lost(reason), Some(letter)) => letter.drop_reason = Some(reason),
            (_, None) => {}
        }
    }
    // The timeline shows the pause, which explains every message that waited for its end.
    let has_waited = |message: MessageId, letter: &Letter| {
        let mut pauses = recording.faults.iter().filter(|fault| fault.family == Fault::Pause.as_str());
        pauses.any(|pause| {
            pause.to_ns.is_some_and(|to_ns| letter.received_ns == [to_ns])
                && pause.nodes.iter().any(|node| node == messages.dest(message))
        })
    };
    letters.retain(|message, letter| !has_waited(*message, letter));
    // The latency of segments changes when the network turns calm, so none counts as late.
    let is_disturbed = |letter: &Letter| letter.drop_reason.is_some() || letter.received_ns.len() > 1;
    letters.retain(|message, letter| is_disturbed(letter) || Addressed::of(messages, *message).is_none());
    let end_ns = recording.about.load_ns();
    let mut lengths: BTreeMap<u64, usize> = BTreeMap::new();
    letters
        .values()
        .filter_map(Letter::length_ns)
        .for_each(|length| *lengths.entry(length).or_default() += 1);
    let usual_ns = lengths.iter().max_by_key(|(_, count)| **count).map_or(0, |(length, _)| *length);
    let is_late = |letter: &Letter| letter.is_late(usual_ns, end_ns);
    let are_told = letters.values().filter(|letter| is_late(letter)).count() <= MAX_LATE;
    let told = letters.iter().filter_map(|(message, letter)| {
        let drop_reason = letter.drop_reason.map(|reason| &*messages.reasons()[reason as usize]);
        let what = match &letter.received_ns[..] {
            _ if drop_reason == Some(DropReason::Loss.as_str()) => "is lost".to_owned(),
            [] if let Some(reason) = drop_reason.filter(|_| blamed.contains(message)) => {
                format!("is {}", journal::describe_drop(reason))
            }
            [_, again_ns, ..] => format!("arrives twice, the second time at {}", seconds(*again_ns)),
            _ if !are_told || !is_late(letter) => return None,
            [late_ns] => format!("is delayed until {}", seconds(*late_ns)),
            [] => "is still in flight at the end".to_owned(),
        };
        Some(Event::of_message(recording, *message, letter.sent_ns, &what))
    });
    told.collect()
}

/// What became of a message, in nanoseconds since the load began.
struct Letter {
    sent_ns: u64,
    received_ns: Vec<u64>,
    /// Why it will not arrive, as a place in the journal's reasons.
    drop_reason: Option<u32>,
}

impl Letter {
    fn sent(sent_ns: u64) -> Letter {
        Letter { sent_ns, received_ns: Vec::new(), drop_reason: None }
    }

    /// How long it travelled.
    fn length_ns(&self) -> Option<u64> {
        Some(self.received_ns.first()? - self.sent_ns)
    }

    /// Whether it travelled longer than usual, be it that it arrived or that it was still on its way at the end.
    fn is_late(&self, usual_ns: u64, end_ns: u64) -> bool {
        let on_its_way_ns = end_ns.saturating_sub(self.sent_ns);
        self.drop_reason.is_none() && self.length_ns().unwrap_or(on_its_way_ns) > usual_ns
    }
}

#[cfg(test)]
mod tests {
    use glomers_simulator::disks::Loss;

    use super::*;

    fn span(family: &str, nodes: &[&str], effect: &str) -> Span {
        let nodes = nodes.iter().map(|node| (*node).to_owned()).collect();
        let (family, effect) = (family.to_owned(), effect.to_owned());
        let (from_ns, to_ns) = (1_500_000_000, Some(2_000_000_000));
        Span { family, from_ns, to_ns, nodes, effect, losses: BTreeMap::new() }
    }

    #[test]
    fn a_fault_is_told_by_what_it_does() {
        let cut = span("partition", &["n1"], r#"["isolated",{"n1":["n2","n3"]}]"#);
        assert_eq!(told(&cut).unwrap(), "partition until 2.000 s: n1 cannot receive from n2, n3");
        let dead = span("kill", &["n1", "n2"], "null");
        assert_eq!(told(&dead).unwrap(), "crash of n1, n2, restart at 2.000 s");
        let at_once = |family| Span { to_ns: Some(1_500_000_000), ..span(family, &["n1"], "null") };
        assert_eq!(told(&at_once("kill")).unwrap(), "crash of n1, immediate restart");
        assert_eq!(told(&at_once("swap")).unwrap(), "swap of n1 to another plugin version");
        for family in ["kill-process", "reset", "bit-flip", "truncate"] {
            assert!(
                told(&span(family, &["n1"], "null")).is_some_and(|text| text.contains("of n1")),
                "{family}"
            );
        }
        assert_eq!(told(&span("loss", &[], "0.3")), None, "the lost messages themselves are told");
    }

    #[test]
    fn a_crash_is_told_by_what_it_took_from_which_disk() {
        let told_of = |loss: Loss| {
            let losses = BTreeMap::from([("n1".to_owned(), loss)]);
            let told = told(&Span { losses, ..span("kill", &["n1", "n2"], "null") }).unwrap();
            told.split_once("restart at 2.000 s")
                .expect("the restart precedes the disk's losses")
                .1
                .to_owned()
        };
        let keys = |count: usize| (0..count).map(|nth| format!("log/{nth}")).collect();
        let unsynced = Loss { writes: 2, keys: keys(1), torn: Some("log/2".to_owned()), unreadable: None };
        assert_eq!(
            told_of(unsynced),
            "; the disk of n1 loses 2 unsynced writes (log/0), and the unsynced end of log/2"
        );
        let many = told_of(Loss { writes: 9, keys: keys(6), ..Loss::default() });
        assert!(many.ends_with("9 unsynced writes (log/0, log/1, log/2, log/3, log/4 and others)"));
        let spoilt = told_of(Loss { unreadable: Some("log/1".to_owned()), ..Loss::default() });
        assert_eq!(spoilt, "; the disk of n1 loses log/1, which is now unreadable");
    }

    #[test]
    fn failures_inside_nodes_are_events() {
        let results = serde_json::json!({
            "assertions": {"broken": [{"node": "n2", "time": 5_000_000, "assertion": "always: one log", "details": {"at": 2}}]},
            "invariants": {"breaches": [{"node": "n1", "time": 0, "invariant": "x", "undecided": "no field"}]},
            "nodes": {"crashes": [{"node": "n1", "time": -1, "reason": "panicked", "details": ["at f"]}]},
        });
        let lines: Vec<String> = node_failures(&results).into_iter().map(|event| event.text).collect();
        assert_eq!(
            lines,
            [r#"0.005 s  n2: assertion failed: always: one log ({"at":2})"#, "0.000 s  n1: died: panicked"]
        );
    }

    #[test]
    fn a_message_that_has_not_arrived_by_the_end_is_late_too() {
        let (usual_ns, end_ns) = (10, 1_000);
        let mut letter = Letter::sent(500);
        assert!(letter.is_late(usual_ns, end_ns));
        assert!(!Letter::sent(995).is_late(usual_ns, end_ns), "it may still arrive in time");
        letter.drop_reason = Some(0);
        assert!(!letter.is_late(usual_ns, end_ns), "the fault that swallowed it is told");
    }
}
