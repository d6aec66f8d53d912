//! Retargets schedule entries after a run has changed. A schedule names a message by number, such as the
//! third from n1 to n2, and removing an operation can make it the second. This module finds the message again
//! by its type, content and time, as DEMi does (Scott et al., "Minimizing Faulty Executions of Distributed
//! Systems", 2016). It finds turns, syncs and unsynced writes by their times.

use std::collections::{HashMap, HashSet};
use std::hash::BuildHasher;

use glomers_simulator::disks::Kept;
use glomers_simulator::journal::Link;
use glomers_simulator::schedule::{Entry, Message, MessageName};
use glomers_simulator::{DiskCrash, Run, Test};
use glomers_traffic::shape;
use rustc_hash::FxBuildHasher;
use smol_str::SmolStr;

use super::Candidate;

/// A node's scheduling delays and syncs are numbered as messages to these pseudo-receivers. No server can
/// have such a name.
const TURN: &str = "\0turn";
const SYNC: &str = "\0sync";

/// The events of one run that its schedule refers to by number.
#[derive(Default)]
pub(crate) struct Numbering {
    /// The number of events in the run.
    pub events: u64,
    /// The messages of each link that has a message fault, in order. A node's scheduling delays and syncs
    /// count as links too.
    sent: HashMap<Link, Vec<Fingerprint>>,
    /// The crashes with unsynced writes, in order. Empty unless the schedule has a crash entry.
    crashes: Vec<Crash>,
}

/// A crash of a node.
struct Crash {
    node: usize,
    /// The time of the crash, in nanoseconds since the load began.
    time_ns: u64,
    /// The time of each unsynced write, on the run's clock.
    unsynced_ns: Vec<u64>,
}

/// The properties by which a message is recognized in another run.
#[derive(Clone)]
pub(crate) struct Fingerprint {
    kind: SmolStr,
    /// A hash of the body's keys and names, without its numbers. It distinguishes the messages of a protocol
    /// that has a single `type`.
    shape: u64,
    /// A hash of the whole message body.
    content: u64,
    /// The send time in nanoseconds since the load began; negative during setup.
    pub time_ns: i64,
    /// The number of earlier messages on the link with the same type and send time.
    rank: usize,
}

impl Numbering {
    /// Collects the numbered events from `run`, which must be the candidate's run.
    pub fn of(candidate: &Candidate, run: &Run) -> Numbering {
        let mut numbering = Numbering { events: run.events, ..Numbering::default() };
        if candidate.entries.iter().any(|entry| matches!(entry, Entry::Crash { .. })) {
            let crashes = run.disks.iter().filter(|(_, crash)| !crash.unsynced_ns.is_empty());
            let crash = |(&(time_ns, node), crash): (&_, &DiskCrash)| Crash {
                node,
                time_ns,
                unsynced_ns: crash.unsynced_ns.clone(),
            };
            numbering.crashes = crashes.map(crash).collect();
        }
        let messages = candidate.entries.iter().filter(|entry| matches!(entry, Entry::Message(_)));
        let sent = run.journal.counted(messages.filter_map(|entry| Some(place(&candidate.test, entry)?.0)));
        for (kind, times) in [(TURN, &run.measured.turns), (SYNC, &run.measured.syncs)] {
            for &(node, time_ns) in times {
                let time_ns = time_ns as i64 - run.load_began_ns as i64;
                let fingerprints = numbering.sent.entry(own_link(&candidate.test, node, kind)).or_default();
                let rank = fingerprints
                    .iter()
                    .rev()
                    .take_while(|fingerprint| fingerprint.time_ns == time_ns)
                    .count();
                fingerprints.push(Fingerprint {
                    kind: SmolStr::default(),
                    shape: 0,
                    content: 0,
                    time_ns,
                    rank,
                });
            }
        }
        for (link, moments) in sent {
            let mut fingerprints: Vec<Fingerprint> = Vec::with_capacity(moments.len());
            for moment in moments {
                let kind = run.journal.kind(moment.message);
                let time_ns = moment.time_ns as i64 - run.load_began_ns as i64;
                let alike =
                    fingerprints.iter().rev().take_while(|fingerprint| fingerprint.time_ns == time_ns);
                let rank = alike.filter(|fingerprint| fingerprint.kind == kind).count();
                let body = run.journal.body(moment.message);
                let (shape, content) = (shape(&body), FxBuildHasher.hash_one(&*body));
                fingerprints.push(Fingerprint { kind: kind.into(), shape, content, time_ns, rank });
            }
            numbering.sent.insert(link, fingerprints);
        }
        numbering
    }

    /// For each entry of a candidate, the fingerprint of the message that it affected in this run, if any.
    pub fn fingerprints(&self, candidate: &Candidate) -> Vec<Option<Fingerprint>> {
        let fingerprint = |entry| {
            let (link, nth) = place(&candidate.test, entry)?;
            self.sent.get(&link)?.get((nth as usize).checked_sub(1)?).cloned()
        };
        candidate.entries.iter().map(fingerprint).collect()
    }

    /// Renumbers a candidate's entries for the run `now`, so that they affect the messages in `fingerprints`,
    /// and so that crashes keep the same writes as in this run.
    pub fn aim(
        &self,
        candidate: &Candidate,
        fingerprints: &[Option<Fingerprint>],
        now: &Numbering,
    ) -> Candidate {
        let (mut aimed, mut fingerprints) = (candidate.clone(), fingerprints.iter());
        let mut taken: HashSet<(Link, u32)> = HashSet::new();
        aimed.entries.retain_mut(|entry| {
            let (fingerprint, place) =
                (fingerprints.next().and_then(Option::as_ref), place(&candidate.test, entry));
            match (entry, place) {
                (
                    Entry::Message(Message { name: MessageName { nth, .. }, .. })
                    | Entry::Turn { nth, .. }
                    | Entry::Sync { nth, .. },
                    Some((link, _)),
                ) => {
                    let is_free = |nth| !taken.contains(&(link.clone(), nth));
                    *nth = fingerprint
                        .and_then(|fingerprint| now.find(&link, fingerprint, is_free))
                        .unwrap_or(*nth);
                    taken.insert((link, *nth))
                }
                (Entry::Crash { node, nth, kept }, _) => {
                    // Drop the entry of a crash that no longer occurs, or it would apply to the next crash.
                    let Some(same) = self.same_crash(now, *node, *nth, kept) else { return false };
                    (*nth, *kept) = same;
                    true
                }
                _ => true,
            }
        });
        aimed
    }

    /// The number of the message on a link that is most like `fingerprint`.
    fn find(&self, link: &Link, fingerprint: &Fingerprint, is_free: impl Fn(u32) -> bool) -> Option<u32> {
        let alike = (1..)
            .zip(self.sent.get(link)?)
            .filter(|(nth, other)| other.kind == fingerprint.kind && is_free(*nth));
        let distance = |other: &Fingerprint| {
            let apart_ns = other.time_ns.abs_diff(fingerprint.time_ns);
            (
                other.shape != fingerprint.shape,
                apart_ns,
                other.content != fingerprint.content,
                other.rank.abs_diff(fingerprint.rank),
            )
        };
        alike.min_by_key(|(_, other)| distance(other)).map(|(nth, _)| nth)
    }

    /// Finds a node's `nth` crash in the run `now`. Returns its number there, and the new indexes of the
    /// writes that it keeps.
    fn same_crash(&self, now: &Numbering, node: usize, nth: u32, kept: &Kept) -> Option<(u32, Kept)> {
        let crash = self.crashes_of(node).nth((nth as usize).checked_sub(1)?)?;
        let mut others = now.crashes_of(node).enumerate();
        let (place, other) = others.find(|(_, other)| other.time_ns == crash.time_ns)?;
        // Keep a write if the original run kept the write made at the same time.
        let before = other.places_in(crash);
        let is_kept = |place: &u32| kept.writes.binary_search(&(before[*place as usize] as u32)).is_ok();
        let writes: Vec<u32> = (0..before.len() as u32).filter(is_kept).collect();
        let is_last = |place: &u32| kept.writes.last() == Some(&(before[*place as usize] as u32));
        let torn_after = kept.torn_after.filter(|_| writes.last().is_some_and(is_last));
        Some((place as u32 + 1, Kept { writes, torn_after }))
    }

    fn crashes_of(&self, node: usize) -> impl Iterator<Item = &Crash> {
        self.crashes.iter().filter(move |crash| crash.node == node)
    }
}

impl Crash {
    /// Maps each unsynced write to the index of the write in `other` with the same time, or else the next
    /// one, or else the last.
    fn places_in(&self, other: &Crash) -> Vec<usize> {
        let [ours, theirs] = [&self.unsynced_ns, &other.unsynced_ns];
        let same = |(place, time_ns): (usize, &u64)| {
            // Writes with equal times are matched in order.
            let rank = place - ours.partition_point(|earlier| earlier < time_ns);
            let first = theirs.partition_point(|earlier| earlier < time_ns);
            let end = theirs.partition_point(|earlier| earlier <= time_ns);
            (first + rank).min(end.max(first + 1) - 1).min(theirs.len() - 1)
        };
        ours.iter().enumerate().map(same).collect()
    }
}

/// The link of the message, scheduling delay or sync that an entry names, and its number on that link.
fn place(test: &Test, entry: &Entry) -> Option<(Link, u32)> {
    let name = |place: u32| test.options.server(place as usize).into();
    match *entry {
        Entry::Message(Message { name: MessageName { src, dest, nth }, .. }) => {
            Some(((name(src), name(dest)), nth))
        }
        Entry::Turn { node, nth, .. } => Some((own_link(test, node, TURN), nth)),
        Entry::Sync { node, nth, .. } => Some((own_link(test, node, SYNC), nth)),
        _ => None,
    }
}

fn own_link(test: &Test, node: usize, kind: &str) -> Link {
    (test.options.nodes[node].as_str().into(), kind.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The numbering of one node's crashes, each given as its time and the times of its unsynced writes.
    fn numbering(crashes: &[(u64, &[u64])]) -> Numbering {
        let crash = |&(time_ns, unsynced_ns): &(u64, &[u64])| Crash {
            node: 0,
            time_ns,
            unsynced_ns: unsynced_ns.to_vec(),
        };
        Numbering { crashes: crashes.iter().map(crash).collect(), ..Numbering::default() }
    }

    #[test]
    fn a_crash_keeps_the_same_writes_where_others_are_gone() {
        let before = numbering(&[(5, &[1]), (10, &[6, 7, 7, 8, 9])]);
        let kept = Kept { writes: vec![0, 2, 4], torn_after: Some(0.5) };
        let now = |writes, nth, expected: &[u32], torn_after| {
            let crashes: &[(u64, &[u64])] =
                if nth == 1 { &[(10, writes)] } else { &[(5, &[1]), (10, writes)] };
            let same = before.same_crash(&numbering(crashes), 0, 2, &kept);
            assert_eq!(same, Some((nth, Kept { writes: expected.to_vec(), torn_after })), "{writes:?}");
        };
        now(&[6, 7, 7, 8, 9], 2, &[0, 2, 4], Some(0.5));
        now(&[7, 7, 9], 2, &[1, 2], Some(0.5));
        now(&[6, 8], 1, &[0], None);
        assert_eq!(before.same_crash(&numbering(&[(5, &[1])]), 0, 2, &kept), None, "it is gone itself");
    }
}
