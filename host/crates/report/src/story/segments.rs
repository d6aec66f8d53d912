//! Produces the lines about socket traffic in a run's timeline, the text summary of its events. A run has
//! thousands of TCP segments, so similar events share one line.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use glomers_checker::checker::verdict::seconds;
use glomers_simulator::journal::MessageId;
use glomers_traffic::segment::Kind;

use super::Event;
use crate::recording::Recording;
use crate::sockets::Addressed;
use crate::sockets::connections::{Connection, Connections, End};

/// If more segments than this are lost, delayed or duplicated, the timeline summarizes them in one line per
/// link.
const MAX_DISTURBED: usize = 12;

/// The maximum number of lines about connection problems in the timeline of a failed run. The latest lines
/// are kept, because they are closest to the failure.
const MAX_INCIDENT_LINES: usize = 10;

/// If many segments were lost, delayed or duplicated, replaces their events with one summary per link.
pub(super) fn collapse(recording: &Recording, events: &mut Vec<Event>) {
    let journal = &recording.messages;
    let segment_of = |event: &Event| event.message.filter(|id| Addressed::of(journal, *id).is_some());
    if events.iter().filter_map(segment_of).count() <= MAX_DISTURBED {
        return;
    }
    let mut links: BTreeMap<(&str, &str), Vec<Event>> = BTreeMap::new();
    for event in std::mem::take(events) {
        match segment_of(&event) {
            Some(id) => links.entry((journal.src(id), journal.dest(id))).or_default().push(event),
            None => events.push(event),
        }
    }
    let link_line =
        |group| summarize(group, ["disturbed segment on this link", "disturbed segments on this link"]);
    events.extend(links.into_values().filter_map(link_line));
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Incident {
    Stall,
    Reset,
    Refusal,
    Reconnection,
}

impl Incident {
    fn nouns(self) -> [&'static str; 2] {
        match self {
            Incident::Stall => ["stall", "stalls"],
            Incident::Reset => ["reset", "resets"],
            Incident::Refusal => ["refusal", "refusals"],
            Incident::Reconnection => ["reconnection", "reconnections"],
        }
    }
}

/// Returns timeline events for the connection stalls, resets, refusals and reconnections in `period_ns`.
/// Incidents of the same kind are merged into one event if they follow the same injected fault.
pub(super) fn incidents(recording: &Recording, period_ns: &RangeInclusive<u64>) -> Vec<Event> {
    let mut groups: BTreeMap<(usize, Incident), Vec<Event>> = BTreeMap::new();
    for (incident, time_ns, message, text) in all_incidents(recording) {
        let time_ns = time_ns.checked_sub(recording.about.load_began_ns);
        let Some(time_ns) = time_ns.filter(|time_ns| period_ns.contains(time_ns)) else { continue };
        let faults = recording.faults.partition_point(|fault| fault.from_ns <= time_ns);
        let event = Event { message: Some(message), ..Event::context(time_ns, &text) };
        groups.entry((faults, incident)).or_default().push(event);
    }
    let lines = groups.into_iter().filter_map(|((_, incident), group)| summarize(group, incident.nouns()));
    let mut lines: Vec<Event> = lines.collect();
    lines.sort_by_key(|event| event.time_ns);
    lines.split_off(lines.len().saturating_sub(MAX_INCIDENT_LINES))
}

/// Lists all connection stalls, resets, refusals and reconnections. Each entry has the kind of incident, its
/// time since the start of the run, the ID of the segment involved, and a description.
fn all_incidents(recording: &Recording) -> Vec<(Incident, u64, MessageId, String)> {
    let journal = &recording.messages;
    let mut incidents = Vec::new();
    // For each client machine and server endpoint, the time of the first reset or refusal since the last
    // successful connection.
    let mut broken: BTreeMap<(u32, End), u64> = BTreeMap::new();
    for Connection { ends: [(dialler, _), listener], accepted, ended, stalls, .. } in
        Connections::of(journal).all
    {
        let from = &journal.names()[dialler as usize];
        let to = format!("{}:{}", journal.names()[listener.0 as usize], listener.1);
        let route = (dialler, listener);
        if let Some(sent) =
            accepted.filter(|sent| broken.get(&route).is_some_and(|since_ns| *since_ns <= sent.time_ns))
        {
            broken.remove(&route);
            incidents.push((
                Incident::Reconnection,
                sent.time_ns,
                sent.message,
                format!("{from} reconnects to {to}"),
            ));
        }
        for stall in stalls {
            let until = stall.to_ns.map_or("and never resumes".to_owned(), |to_ns| {
                format!("until {}", seconds(to_ns.saturating_sub(recording.about.load_began_ns)))
            });
            let text = format!("a connection from {from} to {to} stalls {until}");
            incidents.push((Incident::Stall, stall.from_ns, stall.lost, text));
        }
        if let Some((kind @ (Kind::Reset | Kind::Refuse), sent)) = ended {
            let incident = if kind == Kind::Reset { Incident::Reset } else { Incident::Refusal };
            let text = Addressed::of(journal, sent.message).map(|segment| segment.sentence());
            incidents.push((incident, sent.time_ns, sent.message, text.unwrap_or_default()));
            broken.entry(route).or_insert(sent.time_ns);
        }
    }
    incidents
}

/// Returns the earliest event of `group`, and appends to its text how many more events the group has. `one`
/// and `many` are the singular and plural nouns for those events.
pub(super) fn summarize(mut group: Vec<Event>, [one, many]: [&str; 2]) -> Option<Event> {
    group.sort_by_key(|event| event.time_ns);
    let (others, last) = (group.len().checked_sub(1)?, seconds(group.last()?.time_ns));
    let mut first = group.swap_remove(0);
    match others {
        0 => {}
        1 => first.text += &format!(" (1 more {one} at {last})"),
        _ => first.text += &format!(" ({others} more {many} by {last})"),
    }
    Some(first)
}
