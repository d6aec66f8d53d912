//! Finds the faults that a failure needs. The search keeps all operations, and removes faults for as long as
//! the run still fails. A remaining fault is necessary if the run does not fail without it.

use glomers_simulator::schedule::Entry;

use super::replays::{Replay, Replays, without};
use crate::shrink::Candidate;

/// The limits on the replays that remove chunks of faults, that remove single faults, and that only test the
/// remaining faults if those limits were too low.
const CHUNK_REPLAYS: usize = 240;
const SINGLE_REPLAYS: usize = 120;
const TEST_REPLAYS: usize = 40;

/// A fault of a candidate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The schedule entry with this index. Every entry but an operation counts as a fault.
    Entry(usize),
    /// The slow timers with this index in the test's variation.
    SlowTimers(usize),
}

/// What the search has established.
pub struct Necessity {
    /// The number of faults in the original run.
    pub faults: usize,
    /// Whether the failure needs a fault, or `None` if the replay without faults did not finish.
    pub needs_fault: Option<bool>,
    /// The necessary faults of [`Replays::failing`], each with the variant that lacks it and does not fail.
    pub necessary: Vec<(Fault, Candidate)>,
    /// The number of other faults in [`Replays::failing`].
    pub undecided: usize,
}

/// Reduces the failing run to the faults that it needs.
pub fn find(replays: &mut Replays<'_>) -> Necessity {
    if faults(&replays.failing).is_empty() {
        return Necessity { faults: 0, needs_fault: Some(false), necessary: Vec::new(), undecided: 0 };
    }
    replays.reduce(remove_faults)
}

fn remove_faults(replays: &mut Replays<'_>) -> Necessity {
    let count = faults(&replays.failing).len();
    let mut necessary = Vec::new();
    let needs_fault = needs_fault(replays);
    if needs_fault != Some(false) {
        replays.allow(CHUNK_REPLAYS);
        remove_kinds(replays);
        replays.remove_chunks(fault_entries, 2);
        replays.allow(SINGLE_REPLAYS);
        if !test_each(replays, &mut necessary, true) {
            replays.allow(TEST_REPLAYS);
            test_each(replays, &mut necessary, false);
        }
    }
    let undecided = faults(&replays.failing).len() - necessary.len();
    Necessity { faults: count, needs_fault, necessary, undecided }
}

/// Replays the run without any fault.
fn needs_fault(replays: &mut Replays<'_>) -> Option<bool> {
    let mut plain = replays.failing.keeping(|entry| matches!(entry, Entry::Operation(_)));
    plain.test.variation.slow_timers.clear();
    replays.allow(1);
    match replays.replay(&plain) {
        Replay::Fails(plain, numbering) => {
            replays.adopt(plain, numbering);
            Some(false)
        }
        Replay::Passes(_) => Some(true),
        Replay::Undecided => None,
    }
}

/// Tries to remove all faults of a kind at once, because a run may have thousands of altered latencies.
fn remove_kinds(replays: &mut Replays<'_>) {
    for is_removed in [
        (|entry| !matches!(entry, Entry::Operation(_) | Entry::Fault(_))) as fn(&Entry) -> bool,
        |entry| matches!(entry, Entry::Turn { .. } | Entry::Sync { .. } | Entry::Start { .. }),
        |entry| matches!(entry, Entry::Message(_)),
        |entry| matches!(entry, Entry::Message(message) if !message.fate.is_lost && message.fate.again_ms.is_none()),
        |entry| matches!(entry, Entry::Fault(_)),
    ] {
        if replays.failing.entries.iter().any(is_removed) {
            replays.take(&replays.failing.keeping(|entry| !is_removed(entry)));
        }
    }
}

/// Replays the run without each fault that is not yet in `necessary`. With `removes`, it drops each fault
/// that is not needed, and then tests the others again. Returns false if it ran out of replays.
fn test_each(replays: &mut Replays<'_>, necessary: &mut Vec<(Fault, Candidate)>, removes: bool) -> bool {
    // The faults are tested in a cycle, which ends once each has been tested since the last removal.
    let (mut next, mut tested) = (0, 0);
    loop {
        let faults = faults(&replays.failing);
        if tested >= faults.len() {
            return true;
        }
        next %= faults.len();
        let fault = faults[next];
        if necessary.iter().all(|(known, _)| *known != fault) {
            match replays.replay(&lacking(&replays.failing, fault)) {
                Replay::Fails(failing, numbering) if removes => {
                    replays.adopt(failing, numbering);
                    necessary.clear();
                    tested = 0;
                    continue;
                }
                Replay::Passes(variant) => necessary.push((fault, variant)),
                Replay::Undecided if replays.is_exhausted() => return false,
                Replay::Fails(..) | Replay::Undecided => {}
            }
        }
        (next, tested) = (next + 1, tested + 1);
    }
}

/// The faults of a candidate. Slow timers and the faults of the nemesis come first, because they explain
/// most.
fn faults(candidate: &Candidate) -> Vec<Fault> {
    let mut places = fault_entries(candidate);
    places.reverse();
    places.sort_by_key(|place| !matches!(candidate.entries[*place], Entry::Fault(_)));
    let slow_timers = (0..candidate.test.variation.slow_timers.len()).map(Fault::SlowTimers);
    slow_timers.chain(places.into_iter().map(Fault::Entry)).collect()
}

fn fault_entries(candidate: &Candidate) -> Vec<usize> {
    let entries = &candidate.entries;
    (0..entries.len()).filter(|place| !matches!(entries[*place], Entry::Operation(_))).collect()
}

fn lacking(candidate: &Candidate, fault: Fault) -> Candidate {
    match fault {
        Fault::Entry(place) => without(candidate, &[place]),
        Fault::SlowTimers(place) => {
            let mut variant = candidate.clone();
            variant.test.variation.slow_timers.remove(place);
            variant
        }
    }
}
