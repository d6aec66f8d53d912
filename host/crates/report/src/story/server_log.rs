//! Selects the warnings and errors of servers' logs for a run's timeline, without assuming a log format.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use glomers_protocol::excerpt;
use glomers_simulator::log::{Entry, Line};

use super::Event;
use crate::logs::severity;
use crate::recording::Recording;

const MAX_LINES: usize = 10;

/// The maximum number of characters shown of a log line.
const MAX_TEXT: usize = 160;

/// Log timestamps are truncated to milliseconds. Adding this offset moves a log line to the end of its
/// millisecond, so that the line sorts after the event that caused it.
const REST_OF_MILLISECOND_NS: u64 = 999_999;

/// A group of log lines that differ only in numbers, addresses and IDs.
struct Group {
    first: Line,
    time_ns: u64,
    /// The index of the group's earliest line among the log entries of all nodes.
    position: usize,
    count: usize,
}

/// Returns the problems in a period that follow a fault most closely. Similar lines share one event.
pub(super) fn lines(recording: &Recording, period_ns: &RangeInclusive<u64>) -> Vec<Event> {
    let mut groups = BTreeMap::<String, Group>::new();
    let logs = recording.about.nodes.iter().zip(&recording.logs);
    for (position, entry) in logs.flat_map(|(node, log)| log.entries(node)).enumerate() {
        let Entry::Line(line) = entry else { continue };
        let time_ns = u64::try_from(line.time_ns).ok().filter(|it| period_ns.contains(it));
        let Some(time_ns) = time_ns.filter(|_| severity(&line).is_some()) else { continue };
        let new = || Group { first: (*line).clone(), time_ns, position, count: 0 };
        let group = groups.entry(shape(&line.text)).or_insert_with(new);
        if time_ns < group.time_ns {
            *group = Group { count: group.count, ..new() };
        }
        group.count += 1;
    }
    let mut groups: Vec<_> = groups.into_values().collect();
    groups.sort_by_key(|group| since_fault_ns(recording, group.time_ns));
    groups.truncate(MAX_LINES);
    // The caller's sort by time is stable, so lines with the same timestamp keep the order of the logs.
    groups.sort_by_key(|group| group.position);
    groups.iter().map(Group::event).collect()
}

impl Group {
    fn event(&self) -> Event {
        let similar =
            if self.count > 1 { format!(" ({} more like it)", self.count - 1) } else { String::new() };
        let text =
            format!("{} logs: {}{similar}", self.first.node, excerpt(&message(&self.first.text), MAX_TEXT));
        Event::context(self.time_ns.saturating_add(REST_OF_MILLISECOND_NS), &text)
    }
}

/// Returns the time from the latest start or end of an injected fault to `time_ns`. Returns `u64::MAX` before
/// the first fault, so that log lines from that period rank last.
fn since_fault_ns(recording: &Recording, time_ns: u64) -> u64 {
    let edges = recording.faults.iter().flat_map(|fault| [Some(fault.from_ns), fault.to_ns]).flatten();
    let now_ns = time_ns.saturating_add(REST_OF_MILLISECOND_NS);
    edges.filter_map(|edge_ns| now_ns.checked_sub(edge_ns)).min().unwrap_or(u64::MAX)
}

/// Reduces a log line to its ordinary words, without numbers, addresses and random IDs, so that similar lines
/// compare equal.
fn shape(text: &str) -> String {
    let is_ordinary = |word: &&str| {
        let is_of_one_case =
            word.chars().skip(1).all(char::is_lowercase) || word.chars().all(char::is_uppercase);
        word.len() > 1 && word.chars().all(char::is_alphabetic) && is_of_one_case
    };
    let message = message(text);
    message.split(|letter: char| !letter.is_alphanumeric()).filter(is_ordinary).collect::<Vec<_>>().join(" ")
}

/// Strips the leading timestamp and process ID from a log line. For a JSON line, returns its level, message
/// and error.
fn message(text: &str) -> String {
    if let Ok(serde_json::Value::Object(fields)) = serde_json::from_str(text)
        && (fields.contains_key("msg") || fields.contains_key("message"))
    {
        let parts = ["level", "msg", "message", "error"].iter().filter_map(|key| fields.get(*key)?.as_str());
        return parts.collect::<Vec<_>>().join(": ");
    }
    let is_stamp = |word: &&str| {
        let is_letter = |letter: char| letter.is_alphabetic() && !matches!(letter, 'T' | 'Z');
        word.contains(|letter: char| letter.is_ascii_digit()) && !word.contains(is_letter)
    };
    let words: Vec<&str> = text.split_whitespace().skip_while(is_stamp).collect();
    if words.is_empty() { text.to_owned() } else { words.join(" ") }
}
