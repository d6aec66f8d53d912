//! Describes a run as a timeline of client operations, faults, timeouts and node failures. The HTML report includes the
//! timeline if the run is short, or was replayed from a schedule file.

mod segments;
mod server_log;
mod timeouts;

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

use super::recording::Recording;
use super::sockets::Addressed;
use super::{marks, payload};
use crate::participants::is_client;

/// The maximum total number of client operations, injected faults and node failures in a "short" run. By
/// default, only short runs get a timeline.
const MAX_SHORT_RUN_EVENTS: usize = 30;

/// If more messages than this take longer than usual, the timeline lists only those that the schedule delays.
const MAX_LATE: usize = 20;

/// The maximum number of events in a timeline. A longer timeline is cut to its last events, because a run's
/// failure appears at the end.
const MAX_TIMELINE: usize = 100;

/// How many lines a timeline for the terminal has for operations that make no anomaly.
const MAX_OTHER_OPERATIONS: usize = 8;

/// The maximum number of characters shown of a message body.
const MAX_EXCERPT: usize = 120;

/// In an excerpt of a message body, a number with more digits than this is abbreviated.
const MAX_DIGITS: usize = 12;

/// One line of a timeline.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Event {
    /// The event's time in nanoseconds since the client load began.
    pub time_ns: u64,
    /// The text to display, which starts with the event's time. For an event on a simulated socket, the text
    /// may quote the first line of the transmitted data. Other message bodies are not included.
    pub text: String,
    /// If the event is a client operation, the index of its invocation in the history.
    pub op: Option<usize>,
    /// The ID of the affected message, if the event is a message fault, such as a loss or a delay.
    pub message: Option<MessageId>,
    /// Whether the event is only background information: a call's timeout, or a line from a server's
    /// log. The timeline indents such events.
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

    fn of_note(recording: &Recording, note: &Note) -> Event {
        match note.message {
            Some(message) => Event::of_message(recording, message, note.time_ns, &note.text),
            None => Event::new(note.time_ns, &note.text),
        }
    }

    fn context(time_ns: u64, text: &str) -> Event {
        Event { is_context: true, ..Event::new(time_ns, &format!("  {text}")) }
    }

    /// Creates a timeline event for `message`. `outcome` is the end of the event's text and describes what
    /// happened to the message, for example `is lost`.
    fn of_message(recording: &Recording, message: MessageId, time_ns: u64, outcome: &str) -> Event {
        let messages = &recording.messages;
        let (kind, src, dest) = (messages.kind(message), messages.src(message), messages.dest(message));
        let text = match Addressed::of(messages, message) {
            Some(segment) => segment.with_outcome(outcome),
            None => format!("`{kind}` from {src} to {dest} {outcome}"),
        };
        Event { message: Some(message), ..Event::new(time_ns, &text) }
    }
}

/// Returns the timeline of a short run, one line for each event. Returns no lines if the run has more than
/// `MAX_SHORT_RUN_EVENTS` operations, faults and failures.
pub fn of(recording: &Recording) -> Vec<String> {
    let load = recording.history.requests().filter(|op| !op.is_final).count();
    if load + recording.faults.len() > MAX_SHORT_RUN_EVENTS {
        return Vec::new();
    }
    let events = main_events(recording);
    if events.len() > MAX_SHORT_RUN_EVENTS {
        Vec::new()
    } else {
        lines(recording, with_context(recording, events))
    }
}

/// Returns the timeline of a run of any length, one line for each essential event. The line for an event
/// about a message ends with an excerpt of the message's body.
pub fn timeline(recording: &Recording) -> Vec<String> {
    lines(recording, with_context(recording, essential(recording, main_events(recording))))
}

/// Merges operations that have the same line and no other event between them, and drops the earliest operations
/// beyond `MAX_OTHER_OPERATIONS`. Those that make an anomaly stay as they are.
fn essential(recording: &Recording, events: Vec<Event>) -> Vec<Event> {
    let history = &recording.history;
    let results: serde_json::Value = serde_json::from_str(&recording.results).unwrap_or_default();
    let parts = results["violations"].as_array().into_iter().flatten().take(MAX_OTHER_OPERATIONS);
    let parts = parts.flat_map(|it| it["involved"].as_array().into_iter().flatten().chain([it]));
    let involved = BTreeSet::from_iter(parts.filter_map(|it| usize::try_from(it["op-index"].as_u64()?).ok()));
    let line_of = |event: &Event| {
        let (op, end) = (history.op(event.op?)?, history.completion_of(event.op?));
        let is_other = !involved.contains(&op.index) && end.is_none_or(|end| !involved.contains(&end.index));
        is_other.then(|| (history.node_of(op.process), notation::operation(&op, end)))
    };
    let (mut merged, mut places): (Vec<(Event, usize)>, _) = (Vec::new(), BTreeMap::new());
    for event in events {
        let Some(line) = line_of(&event) else {
            places.clear();
            merged.push((event, 0));
            continue;
        };
        let place = *places.entry(line).or_insert(merged.len());
        merged.extend((place == merged.len()).then_some((event, 0)));
        merged[place].1 += 1;
    }
    let mut surplus =
        merged.iter().filter(|(_, count)| *count > 0).count().saturating_sub(MAX_OTHER_OPERATIONS);
    let is_dropped = |(_, count): &mut (Event, usize)| {
        *count > 0 && surplus.checked_sub(1).inspect(|it| surplus = *it).is_some()
    };
    let dropped: usize = merged.extract_if(.., is_dropped).map(|(_, count)| count).sum();
    let text = format!("({dropped} earlier operations are in the report)");
    let times = |(event, count): (Event, usize)| match count {
        0 | 1 => event,
        _ => Event { text: format!("{}, {count} times", event.text), ..event },
    };
    (dropped > 0)
        .then(|| Event { text, ..Event::new(0, "") })
        .into_iter()
        .chain(merged.into_iter().map(times))
        .collect()
}

/// Returns the line that a timeline has for a note of the simulator.
pub fn note_line(recording: &Recording, note: &Note) -> String {
    lines(recording, vec![Event::of_note(recording, note)]).concat()
}

/// Returns the line that a timeline has for a fault. A fault without such a line is described by its kind.
pub fn fault_line(fault: &Span) -> String {
    Event::new(fault.from_ns, &describe_fault(fault).unwrap_or_else(|| fault.family.clone())).text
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

/// Returns a message body for display, without the fields `type`, `msg_id` and `in_reply_to`. Returns `None`
/// if the body has no other fields. A binary payload is decoded to readable text.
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

/// Returns a run's operations and faults in chronological order. If there are too many, a single entry such
/// as "(12 earlier events …)" replaces the earliest ones. If the run used simulated sockets, the list also
/// includes selected lines from the servers' logs. Otherwise it
/// includes the timeouts of calls.
pub fn events(recording: &Recording) -> Vec<Event> {
    with_context(recording, main_events(recording))
}

/// Drops the earliest events of a timeline that exceeds `MAX_TIMELINE`. Then adds the context for the
/// remaining time span: server log lines if the run used simulated sockets, and
/// otherwise timeouts.
fn with_context(recording: &Recording, mut events: Vec<Event>) -> Vec<Event> {
    let omitted = if events.len() > MAX_TIMELINE { events.len() - MAX_TIMELINE + 1 } else { 0 };
    // A few operations stay, because they may make the anomaly.
    let keeps_operations = events.iter().filter(|it| it.op.is_some()).count() <= MAX_SHORT_RUN_EVENTS;
    let from_ns = if omitted > 0 { events[omitted].time_ns } else { 0 };
    let omitted = events.extract_if(..omitted, |it| it.op.is_none() || !keeps_operations).count();
    let last_ns = recording.history.outlines().last().map_or(recording.about.load_ns(), |op| op.time_ns);
    let period_ns = from_ns..=last_ns.max(events.last().map_or(0, |event| event.time_ns));
    if recording.messages.has_segments() {
        events.extend(server_log::lines(recording, &period_ns));
    } else {
        for timeout in timeouts::lines(recording, &period_ns) {
            // A timeout precedes the messages that it causes.
            let is_earlier = |event: &Event| {
                event.time_ns < timeout.time_ns || event.time_ns == timeout.time_ns && event.message.is_none()
            };
            let place = events.iter().take_while(|event| is_earlier(event)).count();
            events.insert(place, timeout);
        }
    }
    events.sort_by_key(|event| event.time_ns);
    if omitted > 0 {
        let text = format!("({omitted} earlier events are in the schedule)");
        events.insert(0, Event { text, ..Event::new(0, "") });
    }
    events
}

/// Returns the notes that the simulator recorded when a fault damaged a file, or when a node stopped because
/// of a damaged file. The iterator is empty if the run injected no such fault.
pub fn damage_notes(recording: &Recording) -> impl Iterator<Item = &Note> {
    let is_damage =
        |fault: &Span| describe_named(&fault.family).is_some_and(|row| row.damages == Some(Storage::File));
    let has_damage = recording.faults.iter().any(is_damage);
    recording
        .messages
        .notes
        .iter()
        .filter(move |note| has_damage && note.message.is_none() && note.timeout.is_none())
}

/// Converts the simulator's notes about damaged files ([`damage_notes`]) to timeline events. The report shows
/// these events if the run is too long for a full timeline.
pub(super) fn damage_events(recording: &Recording) -> Vec<Event> {
    damage_notes(recording).take(MAX_TIMELINE).map(|note| Event::new(note.time_ns, &note.text)).collect()
}

/// The operations, faults and failures of a run, in order of time.
fn main_events(recording: &Recording) -> Vec<Event> {
    let since_load = |time_ns: u64| time_ns.saturating_sub(recording.about.load_began_ns);
    let outcomes: Vec<_> = marks::of(recording).into_iter().filter(marks::Mark::is_outcome_of_swap).collect();
    let instants: BTreeSet<u64> = outcomes.iter().map(|mark| since_load(mark.time_ns)).collect();
    // The outcome replaces a request for a swap, unless the request had to wait.
    let is_replaced = |fault: &Span| marks::is_swap_request(fault) && instants.contains(&fault.from_ns);
    let faults = recording.faults.iter().filter(|fault| !is_replaced(fault));
    let faults = faults.filter_map(|fault| Some(Event::new(fault.from_ns, &describe_fault(fault)?)));
    let faults = faults.chain(outcomes.iter().map(|mark| {
        Event::new(since_load(mark.time_ns), &format!("{}: {}", recording.about.nodes[mark.node], mark.label))
    }));
    let operation =
        |op: &Op| Event { op: Some(op.index), ..Event::new(op.time_ns, &describe_operation(recording, op)) };
    let mut events: Vec<Event> =
        faults.chain(without_retries(recording).into_iter().map(operation)).collect();
    let results: serde_json::Value = serde_json::from_str(&recording.results).unwrap_or_default();
    events.extend(healed_ns(&results).map(|time_ns| Event::new(time_ns, "the liveness check begins")));
    let notes = recording.messages.notes.iter().filter(|note| note.timeout.is_none());
    events.extend(notes.map(|note| Event::of_note(recording, note)));
    let noted: BTreeSet<_> = events.iter().filter_map(|event| event.message).collect();
    let message_faults = message_faults(recording, &blamed_messages(&results));
    events.extend(
        message_faults.into_iter().filter(|event| event.message.is_none_or(|id| !noted.contains(&id))),
    );
    events.extend(node_failures(&results));
    segments::collapse(recording, &mut events);
    events.sort_by_key(|event| event.time_ns);
    events
}

/// Returns the IDs of the messages that the violations in `results` (the parsed `results.json`) cite as
/// evidence.
fn blamed_messages(results: &serde_json::Value) -> BTreeSet<MessageId> {
    let violations = results["violations"].as_array().into_iter().flatten();
    let messages = violations.filter_map(|violation| violation["messages"].as_array()).flatten();
    messages.filter_map(|message| message.as_u64()?.try_into().ok()).collect()
}

/// If the run failed its liveness check (that the cluster makes progress once faults stop), returns the time
/// at which that check began. Otherwise returns `None`.
fn healed_ns(results: &serde_json::Value) -> Option<u64> {
    let liveness = results.get("liveness").filter(|liveness| liveness["valid?"] == false)?;
    liveness["healed"].as_u64()
}

/// Returns timeline events for failed assertions, violated invariants, and node crashes other than injected
/// ones. These failures often explain why a client got a wrong result.
fn node_failures(results: &serde_json::Value) -> Vec<Event> {
    let lists = [
        ("/assertions/broken", "assertion", "assertion failed"),
        ("/invariants/breaches", "invariant", "invariant violated"),
        ("/nodes/crashes", "reason", "died"),
    ];
    let mut events = Vec::new();
    for (list, field, outcome) in lists {
        let entries = results.pointer(list).and_then(serde_json::Value::as_array).into_iter().flatten();
        for entry in entries.filter(|entry| entry["undecided"].is_null()) {
            let [node, subject] = ["node", field].map(|key| entry[key].as_str().unwrap_or_default());
            let details =
                entry.get("details").filter(|_| field == "assertion").map(|details| format!(" ({details})"));
            let text = format!("{node}: {outcome}: {subject}{}", details.unwrap_or_default());
            events.push(Event::new(entry["time"].as_u64().unwrap_or_default(), &quote(&text)));
        }
    }
    events
}

/// Returns the invocations in the history, without superseded retries. Clients retry failed reads at the end
/// of a run, and only the last attempt of each such read is kept.
fn without_retries(recording: &Recording) -> Vec<&Op> {
    let history = &recording.history;
    let mut kept: Vec<Option<&Op>> = Vec::new();
    let mut failed: BTreeMap<u64, usize> = BTreeMap::new();
    for op in history.invocations() {
        if let (Process::Client(process), true) = (op.process, op.is_final) {
            let worker = process % recording.about.concurrency as u64;
            if let Some(slot) = failed.remove(&worker) {
                kept[slot].take_if(|earlier| earlier.f == op.f && earlier.value == op.value);
            }
            if history.completion_of(op.index).is_none_or(|end| end.kind != Kind::Ok) {
                failed.insert(worker, kept.len());
            }
        }
        kept.push(Some(op));
    }
    kept.into_iter().flatten().collect()
}

/// Describes an operation: its node, request, result and completion time.
fn describe_operation(recording: &Recording, op: &Op) -> String {
    let Process::Client(process) = op.process else { return String::new() };
    if op.f == "crash" {
        return format!("process {process} crashes, and a new client replaces it");
    }
    let about = &recording.about;
    // With `n` nodes, client worker `w` sends its requests to node `w mod n`.
    let node = &about.nodes[(process % about.concurrency as u64) as usize % about.nodes.len()];
    let end = recording.history.completion_of(op.index);
    let until = end.map(|end| seconds(end.time_ns)).filter(|until| *until != seconds(op.time_ns));
    let until = until.map(|until| format!(", until {until}")).unwrap_or_default();
    // Show the index of the operation's completion, because checkers cite operations by that index.
    let index = end.unwrap_or(op).index;
    format!("{node}: {} (operation {index}, process {process}{until})", notation::operation(op, end))
}

/// Describes an injected fault and the nodes that it affects. Returns `None` for a fault that gets no
/// timeline entry, such as random message loss, where the lost messages are listed instead.
fn describe_fault(fault: &Span) -> Option<String> {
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
        let (cut, effects) = (describe_partition(&fault.effect), effects(&fault.effect).unwrap_or_default());
        return (row.timeline)(&Phrases { nodes, until, restart, losses, cut, effects });
    }
    Some(match fault.family.as_str() {
        "swap" | "finish-swap" => format!("request to swap {nodes} to another plugin version"),
        "operator" => {
            let (_, action) = effects(&fault.effect)?.into_iter().next()?;
            format!("the operator requests `{action}` for {nodes}")
        }
        "swap-to" => format!("request to swap {nodes} to {}", effects(&fault.effect)?.first()?.1),
        "request" => {
            format!("request to {nodes} outside the workload: {}", effects(&fault.effect)?.first()?.1)
        }
        "upgrade" => format!("restart of {nodes} with the upgraded plugin"),
        "rollback" => format!("restart of {nodes} with the original plugin"),
        _ => return None,
    })
}

/// Parses a fault record such as `{"n1": "killed"}` into pairs of a node and the effect on it.
fn effects(effect: &str) -> Option<Vec<(String, String)>> {
    let effect = Value::from_json(effect).ok()?;
    let text = |value: &Value| value.as_str().map(str::to_owned);
    let describe = |effect: &Value| text(effect).or_else(|| describe_clock(effect));
    effect.as_map()?.iter().map(|(node, effect)| text(node).zip(describe(effect))).collect()
}

/// Describes a clock's error, given a record such as `{"offset-ms": -4, "gain-ppm": 0}`.
fn describe_clock(effect: &Value) -> Option<String> {
    let (offset_ms, gain_ppm) = (effect.get("offset-ms")?.as_i64()?, effect.get("gain-ppm")?.as_i64()?);
    let offset = format!("{} ms {}", offset_ms.abs(), if offset_ms < 0 { "behind" } else { "ahead" });
    let rate = if gain_ppm < 0 { "slow" } else { "fast" };
    Some(match gain_ppm {
        0 => offset,
        _ => format!("{offset} and runs {}% {rate}", gain_ppm.abs() as f64 / 1e4),
    })
}

/// Describes the links that a partition blocks, given a record such as `["isolated", {"n1": ["n2"]}]`.
fn describe_partition(effect: &str) -> Option<String> {
    let effect = Value::from_json(effect).ok()?;
    let by_receiver = effect.as_list()?.get(1)?.as_map()?;
    let pairs = by_receiver.iter().map(|(receiver, sources)| {
        let sources: Vec<_> =
            sources.as_list().unwrap_or_default().iter().filter_map(Value::as_str).collect();
        format!("{} cannot receive from {}", receiver.as_str().unwrap_or_default(), sources.join(", "))
    });
    Some(pairs.collect::<Vec<_>>().join("; "))
}

/// Returns timeline events for messages between servers that were lost at random, duplicated or unusually
/// slow, unless more than `MAX_LATE` were slow. The cause may be a slow link or a busy receiver, so only the
/// simulator's notes call a message delayed.
///
/// Messages dropped by a partition or a crash are too numerous to list, so they are included only if they are
/// in `blamed`. That set holds the messages that a checker cited as evidence of a violation.
fn message_faults(recording: &Recording, blamed: &BTreeSet<MessageId>) -> Vec<Event> {
    let messages = &recording.messages;
    let mut transits: BTreeMap<MessageId, Transit> = BTreeMap::new();
    for moment in messages.moments() {
        let (src, dest) = (messages.src(moment.message), messages.dest(moment.message));
        let Some(time_ns) = moment.time_ns.checked_sub(recording.about.load_began_ns) else { continue };
        if is_client(src) || is_client(dest) || [OPERATOR, NETWORK].contains(&src) {
            continue;
        }
        match (moment.happening, transits.get_mut(&moment.message)) {
            (Happening::Sent, _) => _ = transits.insert(moment.message, Transit::sent(time_ns)),
            (Happening::Received, Some(transit)) => transit.received_ns.push(time_ns),
            (Happening::Lost(reason), Some(transit)) => transit.drop_reason = Some(reason),
            (_, None) => {}
        }
    }
    // Omit messages that were delayed only because their receiver was paused. The timeline already shows the
    // pause.
    let has_waited = |message: MessageId, transit: &Transit| {
        let mut pauses = recording.faults.iter().filter(|fault| fault.family == Fault::Pause.as_str());
        pauses.any(|pause| {
            pause.to_ns.is_some_and(|to_ns| transit.received_ns == [to_ns])
                && pause.nodes.iter().any(|node| node == messages.dest(message))
        })
    };
    transits.retain(|message, transit| !has_waited(*message, transit));
    // Keep a packet sent over a simulated socket only if it was dropped or duplicated. The normal latency of
    // such packets changes when network faults end, so they could wrongly appear delayed.
    let is_disturbed = |transit: &Transit| transit.drop_reason.is_some() || transit.received_ns.len() > 1;
    transits.retain(|message, transit| is_disturbed(transit) || Addressed::of(messages, *message).is_none());
    let end_ns = recording.about.load_ns();
    let mut latencies: BTreeMap<u64, usize> = BTreeMap::new();
    transits
        .values()
        .filter_map(Transit::latency_ns)
        .for_each(|latency| *latencies.entry(latency).or_default() += 1);
    let commonest_ns = latencies.iter().max_by_key(|(_, count)| **count).map_or(0, |(latency, _)| *latency);
    // Most messages of a short run belong to its quiet phase, which may be faster than the configured latency.
    let configured_ms = recording.about.options.get("latency").and_then(serde_json::Value::as_u64);
    let usual_ns = commonest_ns.max(configured_ms.unwrap_or(0).saturating_mul(1_000_000));
    let is_late = |transit: &Transit| transit.is_late(usual_ns, end_ns);
    let lists_delays = transits.values().filter(|transit| is_late(transit)).count() <= MAX_LATE;
    let events = transits.iter().filter_map(|(message, transit)| {
        let drop_reason = transit.drop_reason.map(|reason| &*messages.reasons()[reason as usize]);
        let outcome = match &transit.received_ns[..] {
            _ if drop_reason == Some(DropReason::Loss.as_str()) => "is lost".to_owned(),
            [] if let Some(reason) = drop_reason.filter(|_| blamed.contains(message)) => {
                format!("is {}", journal::describe_drop(reason))
            }
            [_, again_ns, ..] => format!("arrives twice, the second time at {}", seconds(*again_ns)),
            _ if !lists_delays || !is_late(transit) => return None,
            [late_ns] => format!("is in flight until {}", seconds(*late_ns)),
            [] => "is still in flight at the end".to_owned(),
        };
        Some(Event::of_message(recording, *message, transit.sent_ns, &outcome))
    });
    events.collect()
}

/// The times at which one message was sent and delivered, in nanoseconds since the client load began.
struct Transit {
    sent_ns: u64,
    received_ns: Vec<u64>,
    /// The reason why the message was dropped, as an index into the journal's list of reasons.
    drop_reason: Option<u32>,
}

impl Transit {
    fn sent(sent_ns: u64) -> Transit {
        Transit { sent_ns, received_ns: Vec::new(), drop_reason: None }
    }

    /// The time from sending the message to its first delivery, if it was delivered.
    fn latency_ns(&self) -> Option<u64> {
        Some(self.received_ns.first()? - self.sent_ns)
    }

    /// Whether the message was in flight for longer than `usual_ns`. This includes a message that was still
    /// in flight when the run ended.
    fn is_late(&self, usual_ns: u64, end_ns: u64) -> bool {
        let in_flight_ns = end_ns.saturating_sub(self.sent_ns);
        self.drop_reason.is_none() && self.latency_ns().unwrap_or(in_flight_ns) > usual_ns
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
    fn a_fault_is_described_by_its_effect() {
        let cut = span("partition", &["n1"], r#"["isolated",{"n1":["n2","n3"]}]"#);
        assert_eq!(describe_fault(&cut).unwrap(), "partition until 2.000 s: n1 cannot receive from n2, n3");
        let dead = span("kill", &["n1", "n2"], "null");
        assert_eq!(describe_fault(&dead).unwrap(), "crash of n1, n2, restart at 2.000 s");
        let at_once = |family| Span { to_ns: Some(1_500_000_000), ..span(family, &["n1"], "null") };
        assert_eq!(describe_fault(&at_once("kill")).unwrap(), "crash of n1, immediate restart");
        assert_eq!(describe_fault(&at_once("swap")).unwrap(), "request to swap n1 to another plugin version");
        for family in ["kill-process", "reset", "bit-flip", "truncate"] {
            assert!(
                describe_fault(&span(family, &["n1"], "null")).is_some_and(|text| text.contains("of n1")),
                "{family}"
            );
        }
        assert_eq!(
            describe_fault(&span("loss", &[], "0.3")),
            None,
            "the lost messages themselves are listed"
        );
    }

    #[test]
    fn a_crash_lists_the_data_that_each_disk_lost() {
        let describe_loss = |loss: Loss| {
            let losses = BTreeMap::from([("n1".to_owned(), loss)]);
            let text = describe_fault(&Span { losses, ..span("kill", &["n1", "n2"], "null") }).unwrap();
            text.split_once("restart at 2.000 s")
                .expect("the restart precedes the disk's losses")
                .1
                .to_owned()
        };
        let keys = |count: usize| (0..count).map(|nth| format!("log/{nth}")).collect();
        let unsynced = Loss { writes: 2, keys: keys(1), torn: Some("log/2".to_owned()), unreadable: None };
        assert_eq!(
            describe_loss(unsynced),
            "; the disk of n1 loses 2 unsynced writes (log/0), and the unsynced end of log/2"
        );
        let many = describe_loss(Loss { writes: 9, keys: keys(6), ..Loss::default() });
        assert!(many.ends_with("9 unsynced writes (log/0, log/1, log/2, log/3, log/4 and others)"));
        let corrupted = describe_loss(Loss { unreadable: Some("log/1".to_owned()), ..Loss::default() });
        assert_eq!(corrupted, "; the disk of n1 loses log/1, which is now unreadable");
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
        let mut transit = Transit::sent(500);
        assert!(transit.is_late(usual_ns, end_ns));
        assert!(!Transit::sent(995).is_late(usual_ns, end_ns), "it may still arrive in time");
        transit.drop_reason = Some(0);
        assert!(!transit.is_late(usual_ns, end_ns), "the fault that dropped it is listed");
    }
}
