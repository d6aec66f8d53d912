//! Encodes the data that the HTML report embeds: a JSON header followed by columns, all in base64. A column
//! holds one field of many records, such as the sender of every message, and is compressed separately. The
//! report's script `data.js` decodes this format.

use std::collections::BTreeMap;
use std::io::{self, Write};

use base64::engine::general_purpose::STANDARD;
use base64::write::EncoderWriter;
use flate2::write::ZlibEncoder;
use glomers_checker::checker::Anomaly;
use glomers_checker::history::{Kind, Process, notation};
use glomers_protocol::Names;
use glomers_simulator::journal::{Happening, Journal};
use glomers_simulator::log::Level;
use glomers_simulator::nemesis::Span;
use glomers_simulator::results::{StoredVerdict, Verdict};
use glomers_traffic::segment::Segment;
use serde::Serialize;
use serde_json::value::RawValue;

use super::marks::{self, Mark};
use super::packing::{LEVEL, Packed, Packing, Texts};
use super::recording::{About, Recording};
use super::{logs, payload, sockets, story, turns};

/// The maximum total size in bytes of the message bodies in the HTML report. A body that would exceed this
/// limit is omitted.
const MAX_BODIES: usize = 64 << 20;

/// The maximum total size in bytes of the client operations' arguments, results and errors in the HTML
/// report.
const MAX_VALUES: usize = 32 << 20;

/// The maximum total size in bytes of the operations' human-readable descriptions.
const MAX_NOTATION: usize = 32 << 20;

/// The JSON header of the data embedded in the HTML report. The compressed data columns follow it.
#[derive(Serialize)]
struct Header<'a> {
    about: &'a About,
    results: &'a RawValue,
    verdict: Verdict,
    names: &'a [String],
    types: &'a [String],
    reasons: &'a [String],
    functions: &'a [String],
    faults: Vec<&'a Span>,
    marks: Vec<Mark<'a>>,
    /// The title that the report shows for each kind of anomaly, keyed by the anomaly's name.
    titles: BTreeMap<&'static str, &'static str>,
    /// The kinds of anomaly that mean that the system was unavailable, not that it violated a safety
    /// property.
    unavailability: Vec<Anomaly>,
    /// Whether the run was replayed from a schedule file. If so, the report's horizontal axis initially shows
    /// the order of events instead of time.
    #[serde(rename = "is-scenario")]
    is_scenario: bool,
    why: &'a Option<serde_json::Value>,
    /// The client operations and faults in chronological order. Empty unless the run is short, or was
    /// replayed from a schedule file.
    timeline: Vec<story::Event>,
    /// One event for each report of file damage caused by an injected fault. Empty if `timeline` is not,
    /// because `timeline` covers those events.
    damage: Vec<story::Event>,
    /// Whether the run has simulated sockets.
    #[serde(rename = "hasSockets")]
    has_sockets: bool,
    /// Notes that tell the reader which data the report omits.
    notes: Vec<String>,
    /// How many of the last events that nodes handled (messages, timers and so on) are left out of the report
    /// to limit its size.
    #[serde(rename = "turns-omitted")]
    turns_omitted: usize,
    /// The name and compressed size in bytes of each column.
    columns: Vec<(&'static str, usize)>,
}

/// Writes the data that the HTML report embeds for a run to `out`, as base64.
pub fn write(recording: &Recording, out: &mut impl Write) -> io::Result<()> {
    let has_sockets = recording.messages.has_segments();
    let ((messages, types, mut notes), (operations, more_notes, functions)) = rayon::join(
        || {
            let (mut types, mut notes) = (Names::default(), Vec::new());
            (add_messages(&recording.messages, &mut types, &mut notes), types, notes)
        },
        || {
            let (mut functions, mut notes) = (Names::default(), Vec::new());
            let mut columns = add_operations(recording, &mut functions, &mut notes);
            columns.push(("message-op", add_exchanges(recording)));
            (columns, notes, functions)
        },
    );
    notes.extend(more_notes);
    let logs = add_logs(recording, has_sockets, &mut notes);
    let (turns, turns_omitted) = turns::add(recording);
    if turns_omitted > 0 {
        notes.push(format!(
            "Node state for the last {turns_omitted} events is omitted to keep this file small. See turns.jsonl."
        ));
    }
    let columns = [messages, operations, logs, turns].concat();
    let timeline = timeline(recording);
    let header = Header {
        about: &recording.about,
        results: serde_json::from_str(&recording.results)?,
        verdict: StoredVerdict::parse(&recording.results).map_or(Verdict::Unknown, |stored| stored.verdict),
        names: recording.messages.names(),
        types: types.all(),
        reasons: recording.messages.reasons(),
        functions: functions.all(),
        faults: marks::faults(recording).collect(),
        marks: marks::of(recording),
        damage: if timeline.is_empty() { story::damage_events(recording) } else { Vec::new() },
        timeline,
        has_sockets,
        why: &recording.why,
        is_scenario: is_scenario(&recording.about),
        unavailability: Anomaly::ALL.iter().copied().filter(|kind| kind.is_mere_unavailability()).collect(),
        titles: Anomaly::ALL.iter().map(|anomaly| (anomaly.name(), anomaly.title())).collect(),
        notes,
        turns_omitted,
        columns: columns.iter().map(|(name, bytes)| (*name, bytes.len())).collect(),
    };
    let mut encoder = ZlibEncoder::new(Vec::new(), LEVEL);
    encoder.write_all(&serde_json::to_vec(&header)?)?;
    let header = encoder.finish()?;
    let mut text = EncoderWriter::new(out, &STANDARD);
    text.write_all(&(header.len() as u32).to_le_bytes())?;
    text.write_all(&header)?;
    columns.iter().try_for_each(|(_, bytes)| text.write_all(bytes))?;
    text.finish().map(drop)
}

/// Whether the run was replayed from a schedule file. A stored run has no field for this.
fn is_scenario(about: &About) -> bool {
    about.replay.split(' ').any(|word| word.split('=').next() == Some("--schedule"))
}

fn timeline(recording: &Recording) -> Vec<story::Event> {
    // A timeline names the node of each operation, so it cannot be built for a history without node names.
    let has_nodes = !recording.about.nodes.is_empty();
    match has_nodes && (is_scenario(&recording.about) || !story::of(recording).is_empty()) {
        true => story::events(recording),
        false => Vec::new(),
    }
}

fn add_messages(messages: &Journal, types: &mut Names, notes: &mut Vec<String>) -> Packed {
    let [mut src, mut dest, mut kind, mut event_kind, mut gap, mut message_distance] =
        std::array::from_fn(|_| Packing::default());
    let mut bodies = Texts::within(MAX_BODIES);
    let (mut now_ns, mut sent) = (0, 0u32);
    for page in messages.pages() {
        for (message, body) in page.messages() {
            src.push(message.src.into());
            dest.push(message.dest.into());
            let segment = messages.has_segments().then(|| Segment::parse(body)).flatten();
            bodies.push(&segment.map_or_else(|| payload::readable(body), |it| sockets::summary(&it).into()));
        }
        page.kinds().for_each(|of| kind.push(types.number(&of).into()));
        for moment in &page.moments {
            gap.push(moment.time_ns.saturating_sub(now_ns));
            now_ns = now_ns.max(moment.time_ns);
            event_kind.push(moment.happening.code());
            match moment.happening {
                Happening::Sent => sent += 1,
                _ => message_distance.push((sent - 1 - moment.message).into()),
            }
        }
    }
    if bodies.omitted > 0 {
        let (omitted, of) = (bodies.omitted, messages.len());
        notes.push(format!(
            "The bodies of the last {omitted} of {of} messages are omitted to keep this file small. See journal.jsonl."
        ));
    }
    vec![
        ("bodies", bodies.texts.end()),
        ("body-length", bodies.lengths.end()),
        ("message-src", src.end()),
        ("message-dest", dest.end()),
        ("message-type", kind.end()),
        ("event-kind", event_kind.end()),
        ("event-gap", gap.end()),
        ("event-back", message_distance.end()),
    ]
}

/// Encodes the client operations as compressed columns for the HTML report. Each row combines an operation's
/// invocation with its completion.
fn add_operations(recording: &Recording, functions: &mut Names, notes: &mut Vec<String>) -> Packed {
    let history = &recording.history;
    let [mut index, mut gap, mut process, mut function, mut outcome, mut steps, mut duration] =
        std::array::from_fn(|_| Packing::default());
    let (mut texts, mut names) = (Texts::within(MAX_VALUES), Texts::within(MAX_NOTATION));
    let (mut now_ns, mut last) = (0, 0);
    for request in history.requests() {
        let (Process::Client(number), Some(op)) = (request.process, history.op(request.index)) else {
            continue;
        };
        let completion = history.partner(op.index).and_then(|index| history.op(index));
        index.push((op.index - last) as u64);
        gap.push(op.time_ns.saturating_sub(now_ns));
        (last, now_ns) = (op.index, now_ns.max(op.time_ns));
        process.push(number);
        function.push(functions.number(&op.f).into());
        outcome.push(outcome_of(completion.as_ref().map(|op| op.kind)) | if op.is_final { 4 } else { 0 });
        names.push(&notation::operation(&op, completion.as_deref()));
        texts.push_value(&op.value);
        let Some(completion) = completion else {
            steps.push(0);
            duration.push(0);
            (0..2).for_each(|_| texts.push(""));
            continue;
        };
        steps.push((completion.index - op.index) as u64);
        duration.push(completion.time_ns.saturating_sub(op.time_ns));
        texts.push_value(&completion.value);
        let error = completion.error.as_ref().map(ToString::to_string);
        texts.push(completion.exception.as_deref().or(error.as_deref()).unwrap_or_default());
    }
    if texts.omitted + names.omitted > 0 {
        notes.push(
            "The values of the last operations are omitted to keep this file small. See history.jsonl."
                .to_owned(),
        );
    }
    vec![
        ("op-texts", texts.texts.end()),
        ("op-text-length", texts.lengths.end()),
        ("op-names", names.texts.end()),
        ("op-name-length", names.lengths.end()),
        ("op-index", index.end()),
        ("op-gap", gap.end()),
        ("op-process", process.end()),
        ("op-function", function.end()),
        ("op-outcome", outcome.end()),
        ("op-steps", steps.end()),
        ("op-lasted", duration.end()),
    ]
}

/// Encodes a column that maps each message to the client operation that it belongs to. An entry of 0 means no
/// operation. Other entries are delta-encoded: if `step` is the change in the operation's row number since
/// the previous nonzero entry, the entry is `1 + 2 * abs(step)`, plus 1 if `step` is negative.
fn add_exchanges(recording: &Recording) -> Vec<u8> {
    let requests = Vec::from_iter(recording.history.requests().map(|op| op.index));
    let mut exchanges = recording.exchanges.iter().peekable();
    let (mut column, mut before) = (Packing::default(), 0);
    for message in 0..recording.messages.len() {
        let exchange = exchanges.next_if(|(exchanged, _)| *exchanged as usize == message);
        let Some((_, operation)) = exchange else {
            column.push(0);
            continue;
        };
        let row = requests.partition_point(|index| *index < operation) as i64;
        let step = row - std::mem::replace(&mut before, row);
        column.push(1 + 2 * step.unsigned_abs() + u64::from(step < 0));
    }
    column.end()
}

fn outcome_of(kind: Option<Kind>) -> u64 {
    match kind {
        None | Some(Kind::Invoke) => 0,
        Some(Kind::Ok) => 1,
        Some(Kind::Fail) => 2,
        Some(Kind::Info) => 3,
    }
}

fn add_logs(recording: &Recording, has_sockets: bool, notes: &mut Vec<String>) -> Packed {
    let logs = logs::merged(
        &recording.about.nodes,
        &recording.logs,
        &recording.turns,
        recording.about.load_began_ns,
    );
    let [mut node, mut time, mut turn, mut level] = std::array::from_fn(|_| Packing::default());
    let mut texts = Texts::within(logs::MAX_TEXT);
    for line in &logs.lines {
        node.push(line.node as u64);
        // Zero encodes a line without a timestamp, as in the log of a node that runs as a native process.
        time.push(line.time_ns.map_or(0, |time_ns| time_ns.saturating_add(1)));
        turn.push(line.turn.map_or(0, |turn| turn as u64 + 1));
        let is_plain = has_sockets && line.level == Some(Level::Info);
        level.push(level_of(is_plain.then(|| logs::named_severity(&line.text)).flatten().or(line.level)));
        texts.push(&line.text);
    }
    if logs.omitted > 0 {
        notes
            .push(format!("{} log lines are omitted to keep this file small. See node-logs/.", logs.omitted));
    }
    vec![
        ("log-texts", texts.texts.end()),
        ("log-length", texts.lengths.end()),
        ("log-node", node.end()),
        ("log-time", time.end()),
        ("log-turn", turn.end()),
        ("log-level", level.end()),
    ]
}

fn level_of(level: Option<Level>) -> u64 {
    match level {
        None => 0,
        Some(Level::Trace) => 1,
        Some(Level::Debug) => 2,
        Some(Level::Info) => 3,
        Some(Level::Warn) => 4,
        Some(Level::Error) => 5,
    }
}
