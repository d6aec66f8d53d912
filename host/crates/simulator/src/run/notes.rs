//! Writes the [`Note`]s that describe a short schedule's entries other than operations and faults.

use glomers_checker::checker::verdict::seconds;

use super::{Loop, NS_PER_MS, Phase};
use crate::Test;
use crate::journal::{Journal, Link, Note};
use crate::schedule::{Decision, Entry, Flaw, MessageFate, MessageName, server};

/// The largest schedule that gets notes. A longer one would not fit in a timeline.
const MAX_ENTRIES: usize = 400;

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
            self.world.measured.notes.push(Note {
                time_ns,
                text: text(&self.nodes.names[node]),
                message: None,
            });
        }
    }
}

/// Builds the timeline notes for a finished run's late starts, flawed links and message faults.
pub(super) fn of_decisions(
    test: &Test,
    decisions: &[Decision],
    load_began_ns: u64,
    journal: &Journal,
) -> Vec<Note> {
    if !has_notes(test) {
        return Vec::new();
    }
    let name = |place: usize| server(&test.options.nodes, place);
    let link = |message: &MessageName| -> Link {
        (name(message.src as usize).into(), name(message.dest as usize).into())
    };
    let sent = journal.counted(decisions.iter().filter_map(|decision| match decision {
        Decision::Message(message, _) => Some(link(message)),
        _ => None,
    }));
    let at_start = |text| Some(Note { time_ns: 0, text, message: None });
    let note = |decision: &Decision| match decision {
        Decision::Other(Entry::Start { node, after_ns }) => {
            at_start(format!("before the load, {} starts {} late", name(*node), duration(*after_ns)))
        }
        Decision::Other(Entry::Link { src, dest, flaw }) => {
            let flaw = if *flaw == Flaw::Cut { "cut" } else { "slow" };
            at_start(format!("the link from {} to {} is {flaw} for the whole run", name(*src), name(*dest)))
        }
        Decision::Message(message, fate) => {
            let moment = sent[&link(message)].get((message.nth as usize).checked_sub(1)?)?;
            let time_ns = moment.time_ns.saturating_sub(load_began_ns);
            let text = describe(fate, time_ns, test.network.latency.mean_ms);
            Some(Note { time_ns, text, message: Some(moment.message) })
        }
        _ => None,
    };
    decisions.iter().filter_map(note).collect()
}

/// Describes the fate of a message sent at `sent_ns`, as a predicate such as "is lost".
fn describe(fate: &MessageFate, sent_ns: u64, usual_ms: u64) -> String {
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
pub(super) fn duration(time_ns: u64) -> String {
    format!("{} ms", (time_ns / 1_000) as f64 / 1e3)
}
