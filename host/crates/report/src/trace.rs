//! Prints a run as a chronological trace, with one line per event.
//!
//! A line looks like `0.100  n1 -> n2  gossip  {"type":"gossip",…}`. The symbol `->` marks a send, `<-` a
//! receipt, `-x` a loss, and `!!` the start or end of a fault. When a client sends a request or receives a
//! reply, the line also describes the operation, as in `read key 0 → 1  {…}`. For a packet on a simulated
//! socket, the line shows a summary instead of the raw body.

use std::io::{self, Write};
use std::iter;

use anstyle::{AnsiColor, Style};
use glomers_checker::checker::verdict::plain_seconds;
use glomers_checker::history::notation;
use glomers_protocol::{excerpt, printable};
use glomers_simulator::journal::{Happening, Message, Moment};
use glomers_simulator::nemesis::{Span, describe_named};

use super::participants::{is_client, is_service};
use super::recording::Recording;
use super::sockets::Addressed;
use super::{payload, story};

/// The filters and the line width of a trace.
#[derive(Clone, Debug, Default)]
pub struct Shown {
    /// Hides events before this time, in seconds since the client load began.
    pub from: Option<f64>,
    /// Hides events after this time, in seconds since the client load began.
    pub to: Option<f64>,
    /// Shows only messages from or to these nodes. An empty list shows all nodes.
    pub nodes: Vec<String>,
    /// Shows only messages of these types. An empty list shows all types.
    pub types: Vec<String>,
    /// Hides the sending of messages.
    pub without_sends: bool,
    /// Hides the lines that report a message as received or as lost.
    pub without_ends: bool,
    /// Hides injected faults.
    pub without_faults: bool,
    /// The maximum line width in characters. Longer lines are truncated.
    pub width: Option<usize>,
}

/// Writes one line for each event that passes the filters in `shown`, and returns the number of lines. The
/// output has ANSI colours, which `anstream` can strip.
pub fn write(recording: &Recording, shown: &Shown, out: &mut impl Write) -> io::Result<usize> {
    let trace = Trace::new(recording, shown);
    let mut lines = 0;
    let mut write_line = |line: &Line<'_>| {
        lines += 1;
        trace.write_line(out, line)
    };
    let mut faults = trace.faults().into_iter().peekable();
    for moment in recording.messages.moments() {
        let time_ns = trace.since_load(moment.time_ns);
        while let Some(line) = faults.next_if(|line| line.time_ns < time_ns) {
            write_line(&line)?;
        }
        if let Some(line) = trace.line(&moment, time_ns) {
            write_line(&line)?;
        }
    }
    faults.try_for_each(|line| write_line(&line))?;
    Ok(lines)
}

struct Trace<'a> {
    recording: &'a Recording,
    shown: &'a Shown,
    name_width: usize,
    type_width: usize,
}

/// The fields of one line of the trace.
struct Line<'a> {
    time_ns: i64,
    at: &'a str,
    arrow: &'static str,
    peer: &'a str,
    kind: String,
    text: String,
    style: Style,
}

const DIM: Style = Style::new().dimmed();

const fn coloured(colour: AnsiColor) -> Style {
    colour.on_default()
}

impl<'a> Trace<'a> {
    fn new(recording: &'a Recording, shown: &'a Shown) -> Trace<'a> {
        let widest = |names: &[String], max_chars: usize| {
            names.iter().map(|name| name.chars().count().min(max_chars)).max().unwrap_or_default()
        };
        let messages = &recording.messages;
        Trace {
            recording,
            shown,
            name_width: widest(messages.names(), 12),
            type_width: widest(messages.types().all(), 24),
        }
    }

    fn since_load(&self, time_ns: u64) -> i64 {
        let clock = |time_ns: u64| i64::try_from(time_ns).unwrap_or(i64::MAX);
        clock(time_ns) - clock(self.recording.about.load_began_ns)
    }

    fn is_in_time_range(&self, time_ns: i64) -> bool {
        // The trace prints times rounded down to milliseconds. Compare the upper bound `to` with that rounded
        // time, so that a user who copies an event's time into `to` still sees the event.
        let (seconds, printed) = (time_ns as f64 / 1e9, time_ns.div_euclid(1_000_000) as f64 / 1e3);
        self.shown.from.is_none_or(|from| seconds >= from) && self.shown.to.is_none_or(|to| printed <= to)
    }

    fn line(&self, moment: &Moment, time_ns: i64) -> Option<Line<'a>> {
        let messages = &self.recording.messages;
        let message = messages.message(moment.message);
        let (src, dest) = (name(messages.names(), message.src), name(messages.names(), message.dest));
        let kind = messages.kind(moment.message);
        let Shown { nodes, types, without_sends, without_ends, .. } = self.shown;
        let (at, arrow, peer, is_hidden) = match moment.happening {
            Happening::Sent => (src, "->", dest, *without_sends),
            Happening::Received => (dest, "<-", src, *without_ends),
            Happening::Lost(_) => (src, "-x", dest, *without_ends),
        };
        let matches_node = nodes.is_empty() || nodes.iter().any(|node| node == src || node == dest);
        let matches_type = types.is_empty() || types.contains(&kind);
        if is_hidden || !matches_node || !matches_type || !self.is_in_time_range(time_ns) {
            return None;
        }
        let body = messages.body(moment.message);
        let segment = Addressed::of(messages, moment.message);
        let body = segment.map_or_else(|| payload::readable(&body), |segment| segment.sentence().into());
        let text = match (moment.happening, self.operation(moment, is_client(at))) {
            (Happening::Lost(reason), _) => format!("({}) {body}", name(messages.reasons(), reason)),
            (_, Some(operation)) => format!("{}  {body}", excerpt(&operation, usize::MAX)),
            (_, None) => body.into_owned(),
        };
        let style = self.style(moment, &message, &kind);
        Some(Line { time_ns, at, arrow, peer, kind, text, style })
    }

    /// If `moment` is a client sending a request or receiving the final reply to one, returns a description
    /// of that client's operation. Otherwise returns `None`.
    fn operation(&self, moment: &Moment, is_at_client: bool) -> Option<String> {
        let Recording { history, exchanges, about, .. } = self.recording;
        let position = is_at_client
            .then(|| exchanges.0.binary_search_by_key(&moment.message, |(message, _)| *message))?;
        let invocation = history.op(exchanges.0[position.ok()?].1 as usize)?;
        if moment.happening == Happening::Sent {
            return Some(notation::request(&invocation));
        }
        let completion = history.op(history.partner(invocation.index)?)?;
        let is_last = about.load_began_ns.checked_add(completion.time_ns) == Some(moment.time_ns);
        is_last.then(|| notation::operation(&invocation, Some(&completion)))
    }

    fn style(&self, moment: &Moment, message: &Message, kind: &str) -> Style {
        let names = self.recording.messages.names();
        let ends = [name(names, message.src), name(names, message.dest)];
        if matches!(moment.happening, Happening::Lost(_)) {
            coloured(AnsiColor::Red)
        } else if kind == "error" {
            coloured(AnsiColor::BrightMagenta)
        } else if ends.into_iter().any(is_client) {
            coloured(AnsiColor::BrightBlue)
        } else if ends.into_iter().any(is_service) {
            coloured(AnsiColor::Cyan)
        } else {
            Style::new()
        }
    }

    /// Returns a line for the start and the end of each fault, in chronological order.
    fn faults(&self) -> Vec<Line<'a>> {
        let Shown { without_faults, nodes, types, .. } = self.shown;
        if *without_faults || !nodes.is_empty() || !types.is_empty() {
            return Vec::new();
        }
        let line = |time_ns: u64, kind: &str, text: String| Line {
            time_ns: i64::try_from(time_ns).unwrap_or(i64::MAX),
            at: "nemesis",
            arrow: "!!",
            peer: "",
            kind: kind.to_owned(),
            text,
            style: coloured(AnsiColor::Yellow),
        };
        let lines = |fault: &'a Span| match fault.to_ns {
            to_ns
                if to_ns == Some(fault.from_ns)
                    || describe_named(&fault.family).is_some_and(|row| !row.has_duration) =>
            {
                vec![line(fault.from_ns, &fault.family, fault.effect.clone())]
            }
            to_ns => {
                let begin = line(fault.from_ns, &fault.family, format!("begins: {}", fault.effect));
                let end = to_ns.map(|to_ns| line(to_ns, &fault.family, "ends".to_owned()));
                iter::once(begin).chain(end).collect()
            }
        };
        let mut lines: Vec<Line> = self.recording.faults.iter().flat_map(lines).collect();
        lines.extend(
            story::damage_notes(self.recording).map(|note| line(note.time_ns, "note", note.text.clone())),
        );
        lines.retain(|line| self.is_in_time_range(line.time_ns));
        lines.sort_by_key(|line| line.time_ns);
        lines
    }

    fn write_line(&self, out: &mut impl Write, line: &Line<'_>) -> io::Result<()> {
        let Line { time_ns, at, arrow, peer, kind, text, style } = line;
        let [at, peer, kind] = [*at, *peer, kind].map(|text| excerpt(text, usize::MAX));
        // In a JSON body, a raw newline or tab can only be whitespace, so a space can replace it.
        let text = &printable(text).replace(['\n', '\t'], " ");
        let (names, types) = (self.name_width, self.type_width);
        let time = plain_seconds(*time_ns);
        let used = 10
            + 2
            + at.chars().count().max(names)
            + 4
            + peer.chars().count().max(names)
            + 2
            + kind.chars().count().max(types)
            + 2;
        let text = match self.shown.width {
            Some(width) => truncate(text, width.saturating_sub(used)),
            None => text,
        };
        writeln!(
            out,
            "{DIM}{time:>10}{DIM:#}  {style}{at:>names$} {arrow} {peer:<names$}  {kind:<types$}{style:#}  {text}"
        )
    }
}

fn name(names: &[String], number: u32) -> &str {
    &names[number as usize]
}

fn truncate(text: &str, max_chars: usize) -> &str {
    text.char_indices().nth(max_chars).map_or(text, |(end, _)| &text[..end])
}
