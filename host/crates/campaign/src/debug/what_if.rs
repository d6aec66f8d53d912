//! Builds the test for a what-if branch by making one change to a run's schedule.
//!
//! All other decisions in the schedule stay the same, except that `Reseed` lets a new seed make the decisions
//! after the current position.

use std::collections::BTreeSet;

use glomers_search::shrink::Candidate;

use glomers_simulator::Test;
use glomers_simulator::journal::{Happening, MessageId};
use glomers_simulator::nemesis::{FaultAction, FaultEpisode, Targets};
use glomers_simulator::network::Links;
use glomers_simulator::random::Seed;
use glomers_simulator::schedule::{Entry, Fate, Message, MessageName, Schedule, Scripted};

use super::track::Track;

const NS_PER_MS: u64 = 1_000_000;

/// A change to a run's schedule. An added fault begins right after the debugger's current position.
#[derive(Clone, Debug, PartialEq)]
pub enum WhatIf {
    /// Drops a message.
    Lose(MessageId),
    /// Delays a message by this many additional milliseconds.
    Delay(MessageId, u64),
    /// Delivers a message a second time, this many milliseconds after the first.
    Duplicate(MessageId, u64),
    /// Injects a fault that lasts this many nanoseconds. Without a duration, it lasts until all faults are
    /// healed.
    Fault(FaultAction, Option<u64>),
    /// Ends all active faults.
    Heal,
    /// Removes the fault at this index of the schedule's entries.
    Without(usize),
    /// Lets this seed make all decisions after the current position.
    Reseed(Seed),
}

/// Returns a test that replays `run` with one change. `at_ns` is the debugger's current time, since the load
/// began. Returns an error message for the user if the change does not apply.
pub fn variant(track: &Track, run: &Candidate, at_ns: i64, what_if: &WhatIf) -> Result<Test, String> {
    let mut entries = run.entries.clone();
    let mut fork = None;
    match what_if {
        WhatIf::Lose(message) => change(track, run, &mut entries, *message, |fate, _| fate.is_lost = true)?,
        WhatIf::Delay(message, by_ms) => change(track, run, &mut entries, *message, |fate, latency_ms| {
            (fate.is_lost, fate.latency_ms) = (false, Some(latency_ms + by_ms));
        })?,
        WhatIf::Duplicate(message, after_ms) => {
            change(track, run, &mut entries, *message, |fate, latency_ms| {
                (fate.is_lost, fate.again_ms) = (false, Some(latency_ms + after_ms));
            })?;
        }
        WhatIf::Fault(action, lasts_ns) => {
            let from_ns = moment_after(run, at_ns)?;
            let until_ns = lasts_ns.map(|lasts_ns| from_ns.saturating_add(lasts_ns));
            entries.push(Entry::Fault(FaultEpisode { from_ns, until_ns, action: action.clone() }));
        }
        WhatIf::Heal => {
            if end_faults(&mut entries, moment_after(run, at_ns)?, |_| true) == 0 {
                return Err("no fault is active at this point".to_owned());
            }
        }
        WhatIf::Without(index) => entries.retain(|entry| *entry != run.entries[*index]),
        WhatIf::Reseed(seed) => {
            let from_ns = moment_after(run, at_ns)?;
            // After the fork, the nemesis ends only the kinds of faults that the test enables. End all other
            // faults here, or they would never end.
            let is_foreign =
                |action: &FaultAction| !action.fault().is_some_and(|kind| run.test.faults.has(kind));
            end_faults(&mut entries, from_ns - 1, is_foreign);
            fork = Some((from_ns, *seed));
        }
    }
    let scripted = Scripted { schedule: Schedule { entries }, fork };
    Ok(Test { script: Some(std::sync::Arc::new(scripted)), ..run.test.clone() })
}

/// A fault in the schedule of a run.
#[derive(Clone, Copy)]
pub struct ScheduledFault {
    /// The fault's index in the schedule's entries.
    pub index: usize,
    /// The kind of fault, such as `kill`.
    pub family: &'static str,
    /// The fault's start time, in nanoseconds since the load began.
    pub from_ns: i64,
}

/// Selects the fault that the `without` command removes: the first fault after `at_ns`, limited to `family`
/// if that is given.
///
/// If no fault follows, selects the last fault of the run. This helps on the browser page, which opens at the
/// violation, and therefore after the faults that caused it.
pub fn fault_to_skip(run: &Candidate, at_ns: i64, family: Option<&str>) -> Result<ScheduledFault, String> {
    let mut faults = Vec::new();
    for (index, entry) in run.entries.iter().enumerate() {
        let Entry::Fault(fault) = entry else { continue };
        let Ok(from_ns) = i64::try_from(fault.from_ns) else { continue };
        faults.push(ScheduledFault { index, family: fault.action.family(), from_ns });
    }
    let families: BTreeSet<&str> = faults.iter().map(|fault| fault.family).collect();
    faults.retain(|fault| family.is_none_or(|family| family == fault.family));
    faults.sort_by_key(|fault| fault.from_ns);
    let chosen = faults.iter().find(|fault| fault.from_ns > at_ns).or(faults.last());
    chosen.copied().ok_or_else(|| {
        let missing = format!("there is no {} in this run", family.unwrap_or("fault"));
        if families.is_empty() {
            return missing;
        }
        format!("{missing}; its faults: {}", Vec::from_iter(families).join(", "))
    })
}

/// Returns the nanosecond after `at_ns`. Fails if `at_ns` is outside the load phase, because faults can only
/// occur during the load.
fn moment_after(run: &Candidate, at_ns: i64) -> Result<u64, String> {
    let load_ns = run.test.time_limit_ns;
    match u64::try_from(at_ns) {
        Err(_) => Err("cannot change the run before the load starts".to_owned()),
        Ok(at_ns) if at_ns >= load_ns => {
            Err("cannot change the run here: the load has ended and all faults are healed".to_owned())
        }
        Ok(at_ns) => Ok(at_ns + 1),
    }
}

/// Ends each fault that is active at `at_ns` and that `is_meant` accepts. Returns the number of faults ended.
fn end_faults(entries: &mut [Entry], at_ns: u64, is_meant: impl Fn(&FaultAction) -> bool) -> usize {
    let mut ended = 0;
    for entry in entries {
        let Entry::Fault(fault) = entry else { continue };
        let lasts = fault.from_ns < at_ns && fault.until_ns.is_none_or(|until_ns| until_ns > at_ns);
        if lasts && fault.action.end().is_some() && is_meant(&fault.action) {
            fault.until_ns = Some(at_ns);
            ended += 1;
        }
    }
    ended
}

/// Changes the schedule entry that decides how a message is delivered. `alter` receives the entry's delivery
/// decision (its fate) and the message's current latency in milliseconds.
fn change(
    track: &Track,
    run: &Candidate,
    entries: &mut Vec<Entry>,
    message: MessageId,
    alter: impl FnOnce(&mut Fate, u64),
) -> Result<(), String> {
    let name = name(track, run, message)?;
    let known = entries.iter().position(|entry| matches!(entry, Entry::Message(known) if known.name == name));
    let mut fate = match known.map(|place| entries.swap_remove(place)) {
        Some(Entry::Message(known)) => known.fate,
        _ => Fate::default(),
    };
    let taken_ms = fate.latency_ms.or_else(|| latency_ms(track, message));
    alter(&mut fate, taken_ms.unwrap_or(run.test.network.latency.mean_ms));
    entries.push(Entry::Message(Message { name, fate }));
    Ok(())
}

/// Returns the name by which a schedule identifies a message: its sender, its receiver, and its sequence
/// number on that link.
fn name(track: &Track, run: &Candidate, message: MessageId) -> Result<MessageName, String> {
    let messages = &track.recording.messages;
    let (src, dest, _) = track.ends(message).ok_or_else(|| format!("there is no message #{message}"))?;
    let place = |name: &str| run.test.options.servers().position(|server| server == name);
    let (Some(from), Some(to)) = (place(src), place(dest)) else {
        return Err(format!(
            "#{message} is from {src} to {dest}, and network faults do not apply to client messages"
        ));
    };
    let sent = messages.counted([(src.into(), dest.into())]).into_values().flatten();
    let nth = sent.filter(|moment| moment.message <= message).count();
    Ok(MessageName { src: from as u32, dest: to as u32, nth: nth as u32 })
}

/// The latency of a message in milliseconds, or `None` if it never arrived.
fn latency_ms(track: &Track, message: MessageId) -> Option<u64> {
    let mut moments = track.moments().iter().filter(|moment| moment.message == message);
    let sent = moments.next()?;
    let received = moments.find(|moment| moment.happening == Happening::Received)?;
    Some((received.time_ns - sent.time_ns) / NS_PER_MS)
}

/// Returns fault targets that consist of exactly the given nodes.
pub fn targets(nodes: Vec<usize>) -> Targets {
    Targets { share: None, nodes }
}

/// Returns the links, in both directions, between the `isolated` nodes and all other nodes.
pub fn around(isolated: &[usize], nodes: usize) -> Links {
    Links::such_that(nodes, |src, dest| isolated.contains(&src) != isolated.contains(&dest))
}
