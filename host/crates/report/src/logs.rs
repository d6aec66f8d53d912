//! Merges the logs of all nodes in chronological order.

use std::borrow::Cow;

use glomers_simulator::inspection::turns::Turn;
use glomers_simulator::log::{self, Entry, Level, Log};

/// The maximum total size of the merged log in bytes. Later lines are omitted.
pub const MAX_TEXT: usize = 16 << 20;

/// The resolution of the times in a log.
const NS_PER_MS: u64 = 1_000_000;

/// A line of a node's log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line<'a> {
    /// The line's time in nanoseconds since the run started, or `None` for raw output without a timestamp.
    pub time_ns: Option<u64>,
    /// The index of the node in the cluster.
    pub node: usize,
    /// The index of the turn that wrote the line. For a timer without a recorded turn, it is the node's
    /// previous turn, which left the same state.
    pub turn: Option<usize>,
    /// The log level, if the line has one.
    pub level: Option<Level>,
    /// The text to display.
    pub text: Cow<'a, str>,
}

/// The merged log of all nodes.
pub struct Merged<'a> {
    /// The lines in chronological order. A line without a timestamp stays after the preceding line of the
    /// same node.
    pub lines: Vec<Line<'a>>,
    /// The number of lines omitted because the merged log reached `MAX_TEXT` bytes.
    pub omitted: usize,
}

/// Where a line stands in the run.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    time_ns: u64,
    turn: Option<usize>,
}

/// Merges the nodes' logs in chronological order. Timestamps in `logs` count from the start of the client
/// load. `load_began_ns` is added to them, so that the merged lines count from the start of the run.
pub fn merged<'a>(nodes: &'a [String], logs: &'a [Log], turns: &[Turn], load_began_ns: u64) -> Merged<'a> {
    let mut entries: Vec<(Place, usize, Entry<'a>)> = Vec::new();
    for (node, (name, log)) in nodes.iter().zip(logs).enumerate() {
        let mut own = turns.iter().enumerate().filter(|(_, turn)| turn.node == node).peekable();
        let mut place = Place::default();
        for (number, entry) in log.entries(name).enumerate() {
            if let Entry::Line(line) = &entry {
                let cut_ns = load_began_ns.saturating_add_signed(line.time_ns);
                // The line's time is cut to a millisecond, in which the node may have had many turns. If they
                // lack `logged`, the last one is taken.
                let precedes = |(_, turn): &(usize, &Turn)| {
                    turn.logged <= number && turn.time_ns < cut_ns.saturating_add(NS_PER_MS)
                };
                while let Some((turn, _)) = own.next_if(precedes) {
                    place.turn = Some(turn);
                }
                place.time_ns = place.turn.map_or(0, |turn| turns[turn].time_ns).max(cut_ns);
            }
            entries.push((place, node, entry));
        }
    }
    entries.sort_by_key(|(place, ..)| *place);
    let total = entries.len();
    let mut remaining_bytes = MAX_TEXT;
    let fits = |line: &Line<'_>| {
        remaining_bytes = remaining_bytes.saturating_sub(line.text.len());
        remaining_bytes > 0
    };
    let lines = entries.into_iter().map(|(place, node, entry)| Line::of(node, entry, place));
    let lines: Vec<Line<'a>> = lines.take_while(fits).collect();
    Merged { omitted: total - lines.len(), lines }
}

/// Returns a log line's level if it is a warning or an error. Some programs under test write plain-text logs
/// without levels, so this also infers the level from words such as "warn" and "error" in the text.
pub fn severity(line: &log::Line) -> Option<Level> {
    matches!(line.level, Level::Warn | Level::Error)
        .then_some(line.level)
        .or_else(|| named_severity(&line.text))
}

/// Infers a log level from the first word in `text` that denotes a warning or an error.
pub fn named_severity(text: &str) -> Option<Level> {
    let is_among = |word: &str, names: &[&str]| names.iter().any(|name| word.eq_ignore_ascii_case(name));
    text.split(|letter: char| !letter.is_alphanumeric()).find_map(|word| {
        let is_warning = is_among(word, &["warn", "warning", "wrn"]);
        let is_error = is_among(word, &["error", "err", "fatal", "ftl", "panic"]);
        is_warning.then_some(Level::Warn).or(is_error.then_some(Level::Error))
    })
}

impl<'a> Line<'a> {
    fn of(node: usize, entry: Entry<'a>, Place { time_ns, turn }: Place) -> Line<'a> {
        let line = match entry {
            Entry::Line(line) => line,
            Entry::Text(text) => return Line { time_ns: None, node, turn, level: None, text: text.into() },
        };
        let text = format!("{} {}: {}", line.level.name(), line.origin.name(), line.text);
        Line { time_ns: Some(time_ns), node, turn, level: Some(line.level), text: text.into() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logs_are_merged_in_order_of_time() {
        let nodes = ["n1", "n2"].map(str::to_owned);
        let logs = [
            "0.100 s n1 INFO plugin: a\nand more\r\n1.000 s n1 INFO plugin: c\n",
            "0.200 s n2 WARN host: b\n",
        ];
        let logs = logs.map(|log| Log::Text(log.to_owned()));
        let merged = merged(&nodes, &logs, &[], 500);
        let actual: Vec<_> =
            merged.lines.iter().map(|line| (line.node, line.time_ns, line.level, &*line.text)).collect();
        let expected = [
            (0, Some(100_000_500), Some(Level::Info), "INFO plugin: a"),
            (0, None, None, "and more"),
            (1, Some(200_000_500), Some(Level::Warn), "WARN host: b"),
            (0, Some(1_000_000_500), Some(Level::Info), "INFO plugin: c"),
        ];
        assert_eq!(actual, expected);
    }
}
