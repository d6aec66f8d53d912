//! Node logs. A plugin's log is a list of structured lines, and a process's log is its raw text. Only this
//! file knows the line format of `node-logs/`.

pub mod exceptions;
pub(crate) mod warnings;

use std::borrow::Cow;
use std::fmt;

use glomers_checker::checker::verdict::plain_seconds;
use glomers_protocol::excerpt;
use glomers_protocol::interface::{LastWords, log_prefix};
use smol_str::SmolStr;

pub use glomers_protocol::interface::{Level, Origin};

use crate::results::CauseKind::{ErrorInSilence, LoggedError, RuntimeWarning, Uncaught, Unhandled};
use crate::results::Results;

const NS_PER_MS: i64 = 1_000_000;

/// The most characters that are quoted from a logged error or warning.
const MAX_QUOTED_CHARS: usize = 200;

/// The log of one node.
#[derive(Clone, Debug)]
pub enum Log {
    /// The structured lines of a plugin that ran in virtual time.
    Lines(Vec<Line>),
    /// Standard error of a process, or the log of a stored run.
    Text(String),
}

/// A line logged by a plugin, or by the host about that plugin.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// The line's time in nanoseconds: on the run's clock during the run, and [since the load
    /// began](Log::since) when the run is over.
    pub time_ns: i64,
    /// The node's name; empty before `init`.
    pub node: SmolStr,
    /// The line's severity.
    pub level: Level,
    /// The line's source: the host, the plugin, or one of its standard streams.
    pub origin: Origin,
    /// The message, without a line break.
    pub text: String,
}

/// A line of a log, which may be any text if a process wrote it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Entry<'a> {
    /// A line in the host's log format.
    Line(Cow<'a, Line>),
    /// A line in any other format.
    Text(&'a str),
}

impl Log {
    /// Makes the timestamps relative to the start of the load, as in the history, and rounds them down to the
    /// whole milliseconds that log files show.
    pub fn since(mut self, load_began_ns: u64) -> Log {
        if let Log::Lines(lines) = &mut self {
            for line in lines {
                line.time_ns = (line.time_ns - load_began_ns as i64).div_euclid(NS_PER_MS) * NS_PER_MS;
            }
        }
        self
    }

    /// Removes the lines after this time. The log of a process has no times, and stays whole.
    pub(crate) fn until(mut self, last_ns: i64) -> Log {
        if let Log::Lines(lines) = &mut self {
            lines.retain(|line| line.time_ns <= last_ns);
        }
        self
    }

    /// The structured lines of a plugin's log. Empty for a text log.
    fn lines(&self) -> &[Line] {
        match self {
            Log::Lines(lines) => lines,
            Log::Text(_) => &[],
        }
    }

    /// The lines of the log of the node with this name.
    pub fn entries<'a>(&'a self, node: &'a str) -> Box<dyn Iterator<Item = Entry<'a>> + 'a> {
        match self {
            Log::Lines(lines) => Box::new(lines.iter().map(|line| Entry::Line(Cow::Borrowed(line)))),
            Log::Text(text) => {
                Box::new(text.split_terminator('\n').map(|text| match Line::read(node, text) {
                    Some(line) => Entry::Line(Cow::Owned(line)),
                    None => Entry::Text(text.strip_suffix('\r').unwrap_or(text)),
                }))
            }
        }
    }
}

/// Whether a node logged an exception.
pub fn has_exception(logs: &[Log]) -> bool {
    logs.iter().any(|log| exceptions::find(log, "").next().is_some())
}

/// A one-line summary of the first error that a plugin logged, or else of the first warning, with that node's
/// count of them. Returns `None` if there is neither, or if a cause already quotes the log.
pub fn complaint(logs: &[Log], results: &Results) -> Option<String> {
    if [Unhandled, LoggedError, ErrorInSilence, Uncaught, RuntimeWarning]
        .into_iter()
        .any(|kind| results.has_cause(kind))
    {
        return None;
    }
    let of = |level: Level| move |line: &&Line| line.level == level && line.origin != Origin::Host;
    [(Level::Error, "errors"), (Level::Warn, "warnings")].into_iter().find_map(|(level, what)| {
        let first = logs.iter().flat_map(Log::lines).filter(of(level)).min_by_key(|line| line.time_ns)?;
        let of_node = logs.iter().flat_map(Log::lines).filter(|line| line.node == first.node);
        // Lines with the same timestamp are usually one multi-line message.
        let lines: Vec<&Line> = of_node.filter(of(level)).collect();
        let moments: Vec<_> = lines.chunk_by(|line, next| line.time_ns == next.time_ns).collect();
        let mut words = LastWords::default();
        moments.first()?.iter().for_each(|line| words.add(&line.text));
        // An error's message may follow its stack trace, whereas a warning's message is its first line.
        let reason = words.tell().reason.filter(|_| level == Level::Error);
        let text = reason.unwrap_or_else(|| first.text.clone());
        let (node, time, text) =
            (&first.node, plain_seconds(first.time_ns), excerpt(&text, MAX_QUOTED_CHARS));
        Some(match moments.len() {
            1 => format!("{node} logged {what} at {time} s: {text}"),
            times => format!("{node} logged {what} {times} times, first at {time} s: {text}"),
        })
    })
}

/// Formats the log as it is stored in `node-logs/`.
impl fmt::Display for Log {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Log::Lines(lines) => lines.iter().try_for_each(|line| writeln!(f, "{line}")),
            Log::Text(text) => f.write_str(text),
        }
    }
}

/// Formats the line as `1.204 s n1 INFO plugin: text`.
impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let time = plain_seconds(self.time_ns);
        write!(f, "{time} s {}{}", log_prefix(&self.node, self.level, self.origin), self.text)
    }
}

impl Line {
    /// Parses a line of `node` in the format of `Display`. Returns `None` for any other text.
    fn read(node: &str, line: &str) -> Option<Line> {
        let (time, rest) = line.split_once(" s ")?;
        let (sign, time) = time.strip_prefix('-').map_or((1, time), |time| (-1, time));
        let (seconds, millis) = time.split_once('.')?;
        let millis = millis.parse::<u16>().ok().filter(|_| millis.len() == 3)?;
        let time_ms = i64::from(seconds.parse::<u32>().ok()?) * 1000 + i64::from(millis);
        let (node, level, origin, text) = split_prefix(node, rest)?;
        Some(Line {
            time_ns: sign * time_ms * NS_PER_MS,
            node: node.into(),
            level,
            origin,
            text: text.to_owned(),
        })
    }
}

/// Splits a line of this node into the parts of its [`log_prefix`] and its text.
fn split_prefix<'n, 'l>(node: &'n str, line: &'l str) -> Option<(&'n str, Level, Origin, &'l str)> {
    const LEVELS: [Level; 5] = [Level::Trace, Level::Debug, Level::Info, Level::Warn, Level::Error];
    const ORIGINS: [Origin; 4] = [Origin::Host, Origin::Plugin, Origin::Stdout, Origin::Stderr];
    let (node, rest) = match line.strip_prefix(node) {
        Some(rest) => (node, rest),
        None => ("", line.strip_prefix('-')?),
    };
    let (level, rest) = rest.strip_prefix(' ')?.split_once(' ')?;
    let (origin, text) = rest.split_once(": ")?;
    let level = LEVELS.into_iter().find(|known| known.name() == level)?;
    Some((node, level, ORIGINS.into_iter().find(|known| known.name() == origin)?, text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_written_is_the_line_read() {
        for (node, text) in
            [("n1", "all is well"), ("", ""), ("n1", "a: b\r"), ("n1", "9.000 s n1 INFO plugin: x")]
        {
            let (level, origin) = (Level::Warn, Origin::Stderr);
            let line =
                Line { time_ns: -61_007_000_000, node: node.into(), level, origin, text: text.to_owned() };
            assert_eq!(Line::read("n1", &line.to_string()), Some(line));
        }
        let line = Line::read("n1", "1.204 s n1 INFO plugin: text").unwrap();
        assert_eq!(
            (line.time_ns, line.level, line.origin, &*line.text),
            (1_204_000_000, Level::Info, Origin::Plugin, "text")
        );
        let Log::Lines(lines) = Log::Lines(vec![Line { time_ns: 1_000_000, ..line }]).since(1_000_001) else {
            unreachable!("it stays a list")
        };
        assert!(lines[0].to_string().starts_with("-0.001 s n1 INFO"), "{}", lines[0]);
    }

    #[test]
    fn a_line_that_only_looks_like_ours_stays_whole() {
        for line in [
            "1.5 s n1 INFO plugin: x",
            "one.two s n1 INFO plugin: x",
            "1.200 s n2 INFO plugin: x",
            "1.200 s n1 LOUD plugin: x",
            "1.200 s n1 INFO",
            "99999999999999999999.000 s n1 INFO plugin: x",
            "18446744073709551.615 s n1 INFO plugin: x",
        ] {
            let log = Log::Text(line.to_owned());
            assert_eq!(log.entries("n1").collect::<Vec<_>>(), [Entry::Text(line)]);
        }
    }
}
