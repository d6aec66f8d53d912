//! Formats the debugger's output: events, state changes, chains of causes, and comparisons of branches.

use glomers_checker::checker::verdict::{plain_seconds, seconds};
use glomers_checker::history::{Op, notation};
use glomers_protocol::quote;
use glomers_report::sockets::Addressed;
use glomers_report::{payload, story};
use glomers_simulator::inspection::turns::{Cause, Turn};
use glomers_simulator::journal::{Happening, MessageId, Moment};
use glomers_simulator::nemesis::describe_named;
use serde_json::Value;

use super::comparison::{Comparison, Parting, fields};
use super::track::Track;
use super::why::{Link, Reason};

/// The maximum number of bytes to print of a value or a message.
const MAX_TEXT: usize = 160;

/// The maximum number of items to print from a list, such as changed fields or sent messages.
const MAX_LINES: usize = 8;

/// The maximum number of steps to print from a chain of causes.
const MAX_LINKS: usize = 20;

/// Formats a time since the start of the load, in seconds.
pub fn moment(time_ns: i64) -> String {
    format!("{} s", plain_seconds(time_ns))
}

/// Describes the event that leads to position `place`. The output lists the faults and lost messages since
/// the previous event, then the event itself, its state changes and its marks.
pub fn place(track: &Track, place: usize) -> Vec<String> {
    let Some(turn) = track.turn_before(place) else { return vec!["before the first event".to_owned()] };
    let before_ns = track.turn_before(place - 1).map_or(0, |turn| turn.time_ns);
    let mut lines = around(track, [before_ns, turn.time_ns]);
    lines.extend(happened(track, place - 1));
    let marks = track.marks.iter().filter(|mark| mark.turn == place - 1);
    lines.extend(marks.map(|mark| format!("    ! {}", mark.text)));
    lines
}

/// Describes an event, the message that it delivered, and the state changes that it caused.
pub fn happened(track: &Track, event: usize) -> Vec<String> {
    let turn = &track.turns()[event];
    let mut lines = vec![self::event(track, event)];
    if let Cause::Message(message) = turn.cause {
        let messages = &track.recording.messages;
        let content = match Addressed::of(messages, message) {
            Some(segment) => segment.sentence(),
            None => short(&payload::readable(&messages.body(message))),
        };
        lines.push(format!("    {content}"));
    }
    let is_init = |later: &Turn| {
        later.node == turn.node
            && matches!(later.cause, Cause::Message(it) if track.recording.messages.kind(it) == "init")
    };
    let restart =
        (turn.cause == Cause::End).then(|| track.turns()[event..].iter().position(is_init)).flatten();
    let states = [event, event + restart.unwrap_or(0) + 1].map(|place| track.state(place, turn.node));
    let changes = changes(states[0].as_deref(), states[1].as_deref());
    if let Some(later) = restart.filter(|_| states[0].is_some()) {
        let effect = if changes.is_empty() { "restores the same state" } else { "changes:" };
        lines.push(format!("    its restart at {} {effect}", moment(track.time_ns(event + later + 1))));
    }
    lines.extend(changes);
    lines
}

/// Describes an event in one line:
/// `@412  0.504 s  n2  received append #31 from n1; sent append_ok #35 to n1`.
pub fn event(track: &Track, turn: usize) -> String {
    let event = &track.turns()[turn];
    // Use the message's destination as the name, because the events of a node include those of its client
    // program.
    let node = match event.cause {
        Cause::Message(message) => track.recording.messages.dest(message),
        _ => &track.nodes()[event.node],
    };
    let cause = match event.cause {
        Cause::Start => "started".to_owned(),
        Cause::Message(message) => format!("received {}", received(track, message)),
        Cause::Timer => "a timer fired".to_owned(),
        Cause::Sync(_) => "a disk sync completed".to_owned(),
        Cause::Swap => "a plugin swap was requested".to_owned(),
        Cause::End => format!("stopped and lost its memory{}", lost_on_disk(track, event)),
    };
    let sent: Vec<_> = event.messages().map(|message| sent(track, node, message)).collect();
    let sent = match &sent[..] {
        [] => String::new(),
        sent if sent.len() <= MAX_LINES => format!("; sent {}", sent.join(", ")),
        sent => format!("; sent {} and {} more", sent[..MAX_LINES].join(", "), sent.len() - MAX_LINES),
    };
    format!("@{}  {}  {node}  {cause}{sent}", turn + 1, moment(track.since_load_ns(event.time_ns)))
}

/// Describes the data that a node's disk lost when the node stopped in the event `end`.
fn lost_on_disk(track: &Track, end: &Turn) -> String {
    let (time_ns, node) = (track.since_load_ns(end.time_ns), &track.nodes()[end.node]);
    let mut faults =
        track.recording.faults.iter().filter(|fault| i64::try_from(fault.from_ns) == Ok(time_ns));
    let loss = faults.find_map(|fault| match fault.family.as_str() {
        "wipe" if fault.nodes.contains(node) => Some("; its disk is empty".to_owned()),
        "restore" if fault.nodes.contains(node) => Some("; an older copy replaces its disk".to_owned()),
        _ => fault.losses.get(node).map(|loss| format!("; its disk lost {loss}")),
    });
    loss.unwrap_or_default()
}

/// Returns a message's sender, receiver and type. For a TCP segment, the server's address includes its port,
/// and the segment's first line or size replaces the type.
pub(super) fn envelope(track: &Track, message: MessageId) -> Option<(String, String, String)> {
    let (src, dest, kind) = track.ends(message)?;
    Some(match Addressed::of(&track.recording.messages, message) {
        Some(segment) => (segment.sender(), segment.receiver(), segment.label()),
        None => (src.to_owned(), dest.to_owned(), kind),
    })
}

fn received(track: &Track, message: MessageId) -> String {
    let (src, _, kind) = envelope(track, message).expect("it was recorded");
    format!("{kind} #{message} from {src}")
}

fn sent(track: &Track, node: &str, message: MessageId) -> String {
    let (src, dest, kind) = envelope(track, message).expect("it was recorded");
    let from =
        if track.recording.messages.src(message) == node { String::new() } else { format!(" from {src}") };
    format!("{kind} #{message}{from} to {dest}")
}

/// Describes the lost messages and the faults after `from_ns` and up to `to_ns`. Both times are on the run's
/// clock.
fn around(track: &Track, [from_ns, to_ns]: [u64; 2]) -> Vec<String> {
    let recording = &track.recording;
    let is_between =
        |time_ns: i64| (track.since_load_ns(from_ns)..track.since_load_ns(to_ns)).contains(&(time_ns - 1));
    let moments = track.moments();
    let [first, end] =
        [from_ns, to_ns].map(|time_ns| moments.partition_point(|moment| moment.time_ns <= time_ns));
    let lost = moments[first..end].iter().filter(|moment| matches!(moment.happening, Happening::Lost(_)));
    let mut lines: Vec<(i64, String)> =
        lost.map(|lost| (track.since_load_ns(lost.time_ns), message_moment(track, lost))).collect();
    for fault in &recording.faults {
        let nodes =
            if fault.nodes.is_empty() { String::new() } else { format!(" of {}", fault.nodes.join(", ")) };
        let has_duration = describe_named(&fault.family).is_none_or(|row| row.has_duration);
        let lasts = |to_ns: &u64| *to_ns != fault.from_ns && has_duration;
        let times = [(Some(fault.from_ns), "begins"), (fault.to_ns.filter(lasts), "ends")];
        for (time_ns, what) in times {
            let time_ns = time_ns.map(|time_ns| i64::try_from(time_ns).unwrap_or(i64::MAX));
            if let Some(time_ns) = time_ns.filter(|time_ns| is_between(*time_ns)) {
                lines.push((time_ns, format!("{}{nodes} {what}", fault.family)));
            }
        }
    }
    let notes =
        story::damage_notes(recording).filter_map(|note| Some((i64::try_from(note.time_ns).ok()?, note)));
    lines.extend(
        notes.filter(|(time_ns, _)| is_between(*time_ns)).map(|(time_ns, note)| (time_ns, quote(&note.text))),
    );
    lines.sort_by_key(|(time_ns, _)| *time_ns);
    let more = lines.len().saturating_sub(MAX_LINES);
    let mut told: Vec<_> = lines
        .into_iter()
        .take(MAX_LINES)
        .map(|(time_ns, what)| format!("  ~ {}  {what}", moment(time_ns)))
        .collect();
    told.extend((more > 0).then(|| format!("  ~ and {more} more")));
    told
}

/// Describes in one line that a message was sent, received or lost.
fn message_moment(track: &Track, moment: &Moment) -> String {
    let messages = &track.recording.messages;
    let (src, dest, kind) = envelope(track, moment.message).expect("it was recorded");
    let number = moment.message;
    match moment.happening {
        Happening::Sent => format!("{src} sent {kind} #{number} to {dest}"),
        Happening::Received => format!("{dest} received {kind} #{number} from {src}"),
        Happening::Lost(reason) => {
            format!("{kind} #{number} from {src} to {dest} is lost ({})", messages.reasons()[reason as usize])
        }
    }
}

/// Describes the fields that differ between two states, with one line per field.
fn changes(before: Option<&Value>, after: Option<&Value>) -> Vec<String> {
    let fields = fields(before, after);
    let told = fields.iter().take(MAX_LINES).map(|(path, old, new)| {
        let path = if path.is_empty() { "state" } else { path };
        format!("    {path}: {} → {}", value(old.as_ref()), value(new.as_ref()))
    });
    let mut told: Vec<_> = told.collect();
    told.extend((fields.len() > MAX_LINES).then(|| format!("    and {} more", fields.len() - MAX_LINES)));
    told
}

/// Formats a JSON value, and truncates it if it is long.
pub fn value(value: Option<&Value>) -> String {
    value.map_or_else(|| "nothing".to_owned(), |value| short(&value.to_string()))
}

/// Formats the output of the `why` command: a field's current and previous values, and the chain of events
/// that caused the change.
pub fn reason(track: &Track, field: &str, node: &str, reason: &Reason) -> Vec<String> {
    let Reason { before, now, links } = reason;
    let mut lines = vec![format!(
        "{field} of {node} is {}; before it was {}",
        value(now.as_ref()),
        value(before.as_ref())
    )];
    for (nth, link) in links.iter().take(MAX_LINKS).enumerate() {
        let because = if nth == 0 { "  " } else { "  ← " };
        lines.push(format!("{because}{}", self::link(track, link)));
    }
    if links.len() > MAX_LINKS {
        lines.push(format!("  ← and {} more", links.len() - MAX_LINKS));
    }
    lines
}

fn link(track: &Track, link: &Link) -> String {
    match link {
        Link::Turn(turn) => event(track, *turn),
        Link::Service(request) => {
            let (_, service, kind) = track.ends(*request).expect("it was recorded");
            format!("{service} replied to {kind} #{request}")
        }
        Link::Client(message, operation) => {
            let (client, ..) = track.ends(*message).expect("it was recorded");
            match operation {
                Some(index) => {
                    format!("{client} requested {}", asked(&track.recording.history.ops()[*index]))
                }
                None => format!("{client} sent the request"),
            }
        }
    }
}

/// Describes an operation by its request, process and invocation time.
fn asked(op: &Op) -> String {
    format!("{} (process {}, {})", notation::request(op), op.process, seconds(op.time_ns))
}

/// Truncates `text` with an ellipsis if it is long.
pub fn short(text: &str) -> String {
    match text.len() <= MAX_TEXT {
        true => text.to_owned(),
        false => format!("{}…", &text[..text.floor_char_boundary(MAX_TEXT)]),
    }
}

/// Describes an operation with its result, or returns "not invoked" if the run has no such operation.
fn answered(track: &Track, invocation: Option<usize>) -> String {
    let Some(invocation) = invocation else { return "not invoked".to_owned() };
    let history = &track.recording.history;
    notation::operation(&history.ops()[invocation], history.completion_of(invocation))
}

/// Describes the differences between two runs. `names` holds the label of each run.
pub fn comparison(runs: [&Track; 2], names: [&str; 2], comparison: &Comparison) -> Vec<String> {
    let mut lines = Vec::new();
    let Some(Parting { time_ns, moments }) = &comparison.first else {
        return vec!["no message differs".to_owned()];
    };
    lines.push(format!("the first difference is at {}:", moment(*time_ns)));
    for (run, (name, at)) in names.iter().zip(moments).enumerate() {
        let what = at.map(|at| &runs[run].moments()[at]);
        let what = what.map_or_else(
            || "the run has ended".to_owned(),
            |what| {
                format!(
                    "{}  {}",
                    moment(runs[run].since_load_ns(what.time_ns)),
                    message_moment(runs[run], what)
                )
            },
        );
        lines.push(format!("  {name}: {what}"));
    }
    lines.extend(operations(runs, &comparison.operations, MAX_LINES));
    lines
}

/// Counts the operations whose results differ between two runs, and lists the first `limit` of them.
pub(super) fn operations(runs: [&Track; 2], operations: &[[Option<usize>; 2]], limit: usize) -> Vec<String> {
    let mut lines = Vec::new();
    match operations.len() {
        0 => lines.push("all operations have the same result".to_owned()),
        1 => lines.push("1 operation has a different result:".to_owned()),
        count => lines.push(format!("{count} operations have different results:")),
    }
    for pair in operations.iter().take(limit) {
        let run = usize::from(pair[0].is_none());
        let op = pair[run].map(|index| &runs[run].recording.history.ops()[index]);
        let who = op.map(|op| format!("process {} at {}", op.process, seconds(op.time_ns)));
        let [one, other] = [0, 1].map(|run| answered(runs[run], pair[run]));
        lines.push(format!("  {}: {one} | {other}", who.unwrap_or_default()));
    }
    if operations.len() > limit {
        lines.push(format!("  and {} more", operations.len() - limit));
    }
    lines
}

/// Describes the differences between the node states of two runs at `time_ns`.
pub fn states(runs: [&Track; 2], time_ns: i64) -> Vec<String> {
    let [ours, theirs] = runs.map(|run| run.states(run.place_at(time_ns)));
    let mut lines = Vec::new();
    for (node, (one, other)) in runs[0].nodes().iter().zip(ours.iter().zip(&theirs)) {
        for (path, one, other) in fields(one.as_deref(), other.as_deref()) {
            let path = if path.is_empty() { "state".to_owned() } else { path };
            lines.push(format!("  {path} of {node}: {} | {}", value(one.as_ref()), value(other.as_ref())));
        }
    }
    let more = lines.len().saturating_sub(MAX_LINES);
    lines.truncate(MAX_LINES);
    lines.extend((more > 0).then(|| format!("  and {more} more")));
    let what = if lines.is_empty() { "node states are equal" } else { "node states differ" };
    lines.insert(0, format!("{what} at {}", moment(time_ns)));
    lines
}
