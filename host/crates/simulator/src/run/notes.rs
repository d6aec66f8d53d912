//! Writes the [`Note`]s that describe a short schedule's entries other than operations and faults, and the
//! timeouts of calls in its run.

use glomers_checker::checker::verdict::seconds;

use super::{Loop, NS_PER_MS, Phase};
use crate::disks::Kept;
use crate::journal::{Journal, Link, Note};
use crate::schedule::{Entry, Fate, Flaw, Message, MessageName};
use crate::{Run, Test};

/// The largest schedule that gets notes. A longer one would not fit in a timeline.
const MAX_ENTRIES: usize = 400;

/// Timeouts get no notes once a run has this many, because a node may retry a call for the whole run.
const MAX_NOTES: usize = 2_000;

fn has_notes(test: &Test) -> bool {
    test.script
        .as_ref()
        .is_some_and(|script| script.fork.is_none() && script.schedule.entries.len() <= MAX_ENTRIES)
}

impl Loop<'_> {
    /// Adds a timeline note about `node` at the current time. `text` receives the node's name.
    pub(super) fn note(&mut self, node: usize, text: impl FnOnce(&str) -> String) {
        if has_notes(self.test) {
            let time_ns = if self.phase == Phase::Preparation { 0 } else { self.world.since_load_ns() };
            self.world.journal.notes.push(Note::new(time_ns, text(&self.nodes.names[node])));
        }
    }

    /// Records the calls that timed out when `node` fired its alarms, and adds a note for each.
    pub(super) fn note_timeouts(&mut self, node: usize) {
        let calls = self.nodes.cluster.timed_out_calls(node);
        if calls.is_empty() {
            return;
        }
        self.world.observed.timed_out.entry(self.nodes.names[node].to_string()).or_default().extend(calls);
        let is_full = self.world.journal.notes.len() >= MAX_NOTES;
        if !has_notes(self.test) || self.phase == Phase::Preparation || is_full {
            return;
        }
        let time_ns = self.world.since_load_ns();
        for &msg_id in calls {
            let text = format!("a call of {} times out", self.nodes.names[node]);
            self.world.journal.notes.push(Note { timeout: Some((node, msg_id)), ..Note::new(time_ns, text) });
        }
    }
}

/// Builds the timeline notes for a finished run's late starts, flawed links and message faults.
pub(super) fn of_decisions(
    test: &Test,
    decisions: &[Entry],
    load_began_ns: u64,
    journal: &Journal,
) -> Vec<Note> {
    if !has_notes(test) {
        return Vec::new();
    }
    describe_each(test, decisions, load_began_ns, journal).into_iter().flatten().collect()
}

/// Describes each entry of the schedule that `run` followed, however long it is. The result is `None` for an
/// operation, for a fault of the nemesis, and for an entry whose subject does not occur in the run.
pub fn of_entries(test: &Test, entries: &[Entry], run: &Run) -> Vec<Option<Note>> {
    let notes = describe_each(test, entries, run.load_began_ns, &run.journal);
    entries.iter().zip(notes).map(|(entry, note)| note.or_else(|| of_node_entry(test, entry, run))).collect()
}

/// Describes a scheduling delay, a sync or the writes that survive a crash.
fn of_node_entry(test: &Test, entry: &Entry, run: &Run) -> Option<Note> {
    let names = &test.options.nodes;
    let time_of = |times: &[(usize, u64)], node: usize, nth: u32| {
        let (_, time_ns) =
            times.iter().filter(|(other, _)| *other == node).nth((nth as usize).checked_sub(1)?)?;
        Some(time_ns.saturating_sub(run.load_began_ns))
    };
    match *entry {
        Entry::Turn { node, nth, after_ns } => Some(Note::new(
            time_of(&run.measured.turns, node, nth)?,
            scheduling_delay(&names[node], after_ns),
        )),
        Entry::Sync { node, nth, after_ms } => {
            let text = format!("a disk sync of {} takes {after_ms} ms", names[node]);
            Some(Note::new(time_of(&run.measured.syncs, node, nth)?, text))
        }
        Entry::Crash { node, nth, ref kept } => {
            let mut crashes = run
                .disks
                .iter()
                .filter(|((_, other), crash)| *other == node && !crash.unsynced_ns.is_empty());
            let ((time_ns, _), crash) = crashes.nth((nth as usize).checked_sub(1)?)?;
            Some(Note::new(*time_ns, kept_writes(&names[node], kept, crash.unsynced_ns.len())))
        }
        _ => None,
    }
}

/// Describes a node's scheduling delay.
pub(super) fn scheduling_delay(name: &str, wait_ns: u64) -> String {
    format!("{name} waits {} for a processor", duration(wait_ns))
}

/// Describes which of a node's `unsynced` writes survive its crash.
pub(super) fn kept_writes(name: &str, kept: &Kept, unsynced: usize) -> String {
    let tear = if kept.torn_after.is_some() { ", the last one only in part" } else { "" };
    format!("the disk of {name} keeps {} of {unsynced} unsynced writes{tear}", kept.writes.len())
}

/// A note for each decision that is a late start, a flawed link or a message fault.
fn describe_each(
    test: &Test,
    decisions: &[Entry],
    load_began_ns: u64,
    journal: &Journal,
) -> Vec<Option<Note>> {
    let name = |place: usize| test.options.server(place);
    let link = |message: &MessageName| -> Link {
        (name(message.src as usize).into(), name(message.dest as usize).into())
    };
    let sent = journal.counted(decisions.iter().filter_map(|decision| match decision {
        Entry::Message(message) => Some(link(&message.name)),
        _ => None,
    }));
    let at_start = |text| Some(Note::new(0, text));
    let note = |decision: &Entry| match decision {
        Entry::Start { node, after_ns } => {
            at_start(format!("before the load, {} starts {} late", name(*node), duration(*after_ns)))
        }
        Entry::Link { src, dest, flaw } => {
            let flaw = if *flaw == Flaw::Cut { "cut" } else { "slow" };
            at_start(format!("the link from {} to {} is {flaw} for the whole run", name(*src), name(*dest)))
        }
        Entry::Message(Message { name: message, fate }) => {
            let moment = sent[&link(message)].get((message.nth as usize).checked_sub(1)?)?;
            let time_ns = moment.time_ns.saturating_sub(load_began_ns);
            let text = describe(fate, time_ns, test.network.latency.mean_ms);
            Some(Note { message: Some(moment.message), ..Note::new(time_ns, text) })
        }
        _ => None,
    };
    decisions.iter().map(note).collect()
}

/// Describes the fate of a message sent at `sent_ns`, as a predicate such as "is lost".
fn describe(fate: &Fate, sent_ns: u64, usual_ms: u64) -> String {
    if fate.is_lost {
        return "is lost".to_owned();
    }
    let arrival = |after_ms: u64| seconds(sent_ns.saturating_add(after_ms.saturating_mul(NS_PER_MS)));
    let latency = fate.latency_ms.map(|ms| match ms > usual_ms {
        true => format!("is delayed until {}", arrival(ms)),
        false => format!("arrives early, at {}", arrival(ms)),
    });
    let copy = fate.again_ms.map(|ms| format!("arrives twice, the second time at {}", arrival(ms)));
    let version = match fate.versions_back {
        0 => None,
        1 => Some("is 1 version out of date".to_owned()),
        back => Some(format!("is {back} versions out of date")),
    };
    let replica = (!fate.replicas.is_empty()).then(|| "involves another replica than the first".to_owned());
    let failure = fate.failure.map(|failure| failure.predicate().to_owned());
    [version, replica, latency, copy, failure].into_iter().flatten().collect::<Vec<_>>().join(" and ")
}

/// Formats a duration in milliseconds, with microsecond precision.
fn duration(time_ns: u64) -> String {
    format!("{} ms", (time_ns / 1_000) as f64 / 1e3)
}
