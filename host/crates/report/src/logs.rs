//! The nodes' logs as one, in order of time.

use std::borrow::Cow;

use glomers_simulator::log::{self, Entry, Level, Log};

/// Bytes of all lines together; later ones are left out.
pub const MAX_TEXT: usize = 16 << 20;

/// A line of a node's log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line<'a> {
    /// Nanoseconds on the run's clock; none if it is a process's own.
    pub time_ns: Option<u64>,
    /// The node, by its place in the cluster.
    pub node: usize,
    /// Its severity, if it has one.
    pub level: Option<Level>,
    /// What is shown of it.
    pub text: Cow<'a, str>,
}

/// All lines.
pub struct Merged<'a> {
    /// In order of time. Lines without a time stay behind those they follow.
    pub lines: Vec<Line<'a>>,
    /// How many did not fit.
    pub omitted: usize,
}

/// Merges the logs of these nodes, in a run whose load began then.
pub fn merged<'a>(nodes: &'a [String], logs: &'a [Log], load_began_ns: u64) -> Merged<'a> {
    let mut entries: Vec<(i64, usize, Entry<'a>)> = Vec::new();
    for (node, (name, log)) in nodes.iter().zip(logs).enumerate() {
        let mut latest_ns = i64::MIN;
        for entry in log.entries(name) {
            if let Entry::Line(line) = &entry {
                latest_ns = line.time_ns;
            }
            entries.push((latest_ns, node, entry));
        }
    }
    entries.sort_by_key(|(time_ns, ..)| *time_ns);
    let total = entries.len();
    let mut room = MAX_TEXT;
    let fits = |line: &Line<'_>| {
        room = room.saturating_sub(line.text.len());
        room > 0
    };
    let lines = entries.into_iter().map(|(_, node, entry)| Line::of(node, entry, load_began_ns));
    let lines: Vec<Line<'a>> = lines.take_while(fits).collect();
    Merged { omitted: total - lines.len(), lines }
}

/// Whether a line is a warning or an error. Servers log plain text, so the customary words for the two count as well.
pub fn severity(line: &log::Line) -> Option<Level> {
    matches!(line.level, Level::Warn | Level::Error)
        .then_some(line.level)
        .or_else(|| named_severity(&line.text))
}

/// The severity that the first such word in a text names.
pub fn named_severity(text: &str) -> Option<Level> {
    let is_among = |word: &str, names: &[&str]| names.iter().any(|name| word.eq_ignore_ascii_case(name));
    text.split(|letter: char| !letter.is_alphanumeric()).find_map(|word| {
        let is_warning = is_among(word, &["warn", "warning", "wrn"]);
        let is_error = is_among(word, &["error", "err", "fatal", "ftl", "panic"]);
        is_warning.then_some(Level::Warn).or(is_error.then_some(Level::Error))
    })
}

impl<'a> Line<'a> {
    fn of(node: usize, entry: Entry<'a>, load_began_ns: u64) -> Line<'a> {
        let line = match entry {
            Entry::Line(line) => line,
            Entry::Text(text) => return Line { time_ns: None, node, level: None, text: text.into() },
        };
        let text = format!("{} {}: {}", line.level.name(), line.origin.name(), line.text);
        Line {
            time_ns: Some(load_began_ns.saturating_add_signed(line.time_ns)),
            node,
            level: Some(line.level),
            text: text.into(),
        }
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
        let merged = merged(&nodes, &logs, 500);
        let told: Vec<_> =
            merged.lines.iter().map(|line| (line.node, line.time_ns, line.level, &*line.text)).collect();
        let expected = [
            (0, Some(100_000_500), Some(Level::Info), "INFO plugin: a"),
            (0, None, None, "and more"),
            (1, Some(200_000_500), Some(Level::Warn), "WARN host: b"),
            (0, Some(1_000_000_500), Some(Level::Info), "INFO plugin: c"),
        ];
        assert_eq!(told, expected);
    }
}
