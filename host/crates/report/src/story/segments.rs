//! Produces the lines about socket traffic in a run's timeline, the text summary of its events. A run has
//! thousands of TCP segments, so similar events share one line.

use std::collections::BTreeMap;

use glomers_checker::checker::verdict::seconds;

use super::Event;
use crate::recording::Recording;
use crate::sockets::Addressed;

/// If more segments than this are lost, delayed or duplicated, the timeline summarizes them in one line per
/// link.
const MAX_DISTURBED: usize = 12;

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
