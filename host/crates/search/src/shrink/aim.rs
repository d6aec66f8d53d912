//! A schedule names a message by count: the third from n1 to n2. Where an operation is gone that sent one of them, the same message is
//! the second. Here it is found again by its type, its content and its time, as in DEMi (Scott et al., "Minimizing Faulty
//! Executions of Distributed Systems", 2016). Turns, syncs and the writes that a crash keeps are found again by their times.

use std::collections::{HashMap, HashSet};
use std::hash::BuildHasher;

use glomers_protocol::shape;
use glomers_simulator::disks::Kept;
use glomers_simulator::journal::Link;
use glomers_simulator::schedule::{Entry, Message, MessageName, server};
use glomers_simulator::{DiskCrash, Run, Test};
use rustc_hash::FxBuildHasher;
use smol_str::SmolStr;

use super::Candidate;

/// The receivers in the links that stand for a node's turns and syncs. No server can have such a name.
const TURN: &str = "\0turn";
const SYNC: &str = "\0sync";

/// What a schedule names by counting, as it was in its run.
#[derive(Default)]
pub(super) struct Counted {
    /// The number of events in the run.
    pub events: u64,
    /// What was sent over the links of which it disturbs messages, in order. A node's turns and syncs count as links too.
    sent: HashMap<Link, Vec<Letter>>,
    /// The crashes that could have taken something from a disk, in order, if it says what one keeps.
    crashes: Vec<Crash>,
}

/// A crash of a node.
struct Crash {
    node: usize,
    /// In nanoseconds since the load began.
    time_ns: u64,
    /// When each write was made that had not been synced, on the run's clock.
    unsynced_ns: Vec<u64>,
}

/// A message that was sent.
#[derive(Clone)]
pub(super) struct Letter {
    kind: SmolStr,
    /// Its keys and names without its numbers, which tells apart the messages of a protocol that has a single `type`.
    shape: u64,
    /// A hash of its body.
    content: u64,
    /// In nanoseconds since the load began, or before it.
    pub time_ns: i64,
    /// How many of its kind were sent at the same time before it.
    rank: usize,
}

impl Counted {
    /// What there was in the run of this candidate.
    pub fn of(candidate: &Candidate, run: &Run) -> Counted {
        let mut counted = Counted { events: run.events, ..Counted::default() };
        if candidate.entries.iter().any(|entry| matches!(entry, Entry::Crash { .. })) {
            let crashes = run.disks.iter().filter(|(_, crash)| !crash.unsynced_ns.is_empty());
            let crash = |(&(time_ns, node), crash): (&_, &DiskCrash)| Crash {
                node,
                time_ns,
                unsynced_ns: crash.unsynced_ns.clone(),
            };
            counted.crashes = crashes.map(crash).collect();
        }
        let messages = candidate.entries.iter().filter(|entry| matches!(entry, Entry::Message(_)));
        let sent = run.journal.counted(messages.filter_map(|entry| Some(place(&candidate.test, entry)?.0)));
        for (kind, times) in [(TURN, &run.journal.turns), (SYNC, &run.journal.syncs)] {
            for &(node, time_ns) in times {
                let time_ns = time_ns as i64 - run.load_began_ns as i64;
                let letters = counted.sent.entry(own_link(&candidate.test, node, kind)).or_default();
                let rank = letters.iter().rev().take_while(|letter| letter.time_ns == time_ns).count();
                letters.push(Letter { kind: SmolStr::default(), shape: 0, content: 0, time_ns, rank });
            }
        }
        for (link, moments) in sent {
            let mut letters: Vec<Letter> = Vec::with_capacity(moments.len());
            for moment in moments {
                let kind = run.journal.kind(moment.message);
                let time_ns = moment.time_ns as i64 - run.load_began_ns as i64;
                let alike = letters.iter().rev().take_while(|letter| letter.time_ns == time_ns);
                let rank = alike.filter(|letter| letter.kind == kind).count();
                let body = run.journal.body(moment.message);
                let (shape, content) = (shape(&body), FxBuildHasher.hash_one(&*body));
                letters.push(Letter { kind: kind.into(), shape, content, time_ns, rank });
            }
            counted.sent.insert(link, letters);
        }
        counted
    }

    /// For each entry of a candidate, the message that it disturbed in this run, if any.
    pub fn letters(&self, candidate: &Candidate) -> Vec<Option<Letter>> {
        let letter = |entry| {
            let (link, nth) = place(&candidate.test, entry)?;
            self.sent.get(&link)?.get((nth as usize).checked_sub(1)?).cloned()
        };
        candidate.entries.iter().map(letter).collect()
    }

    /// Renumbers a candidate's entries for the run `now`, so that they disturb the messages `letters` and keep the same writes
    /// as in this run.
    pub fn aim(&self, candidate: &Candidate, letters: &[Option<Letter>], now: &Counted) -> Candidate {
        let (mut aimed, mut letters) = (candidate.clone(), letters.iter());
        let mut taken: HashSet<(Link, u32)> = HashSet::new();
        aimed.entries.retain_mut(|entry| {
            let (letter, place) = (letters.next().and_then(Option::as_ref), place(&candidate.test, entry));
            match (entry, place) {
                (
                    Entry::Message(Message { name: MessageName { nth, .. }, .. })
                    | Entry::Turn { nth, .. }
                    | Entry::Sync { nth, .. },
                    Some((link, _)),
                ) => {
                    let is_free = |nth| !taken.contains(&(link.clone(), nth));
                    *nth = letter.and_then(|letter| now.find(&link, letter, is_free)).unwrap_or(*nth);
                    taken.insert((link, *nth))
                }
                (Entry::Crash { node, nth, kept }, _) => {
                    // Where the crash is gone, another one has its number.
                    let Some(same) = self.same_crash(now, *node, *nth, kept) else { return false };
                    (*nth, *kept) = same;
                    true
                }
                _ => true,
            }
        });
        aimed
    }

    /// The number of the message on a link that is most like `letter`.
    fn find(&self, link: &Link, letter: &Letter, is_free: impl Fn(u32) -> bool) -> Option<u32> {
        let alike =
            (1..).zip(self.sent.get(link)?).filter(|(nth, other)| other.kind == letter.kind && is_free(*nth));
        let distance = |other: &Letter| {
            let apart_ns = other.time_ns.abs_diff(letter.time_ns);
            (
                other.shape != letter.shape,
                apart_ns,
                other.content != letter.content,
                other.rank.abs_diff(letter.rank),
            )
        };
        alike.min_by_key(|(_, other)| distance(other)).map(|(nth, _)| nth)
    }

    /// The how manyth a node's crash is now, and the places that the writes have which it keeps.
    fn same_crash(&self, now: &Counted, node: usize, nth: u32, kept: &Kept) -> Option<(u32, Kept)> {
        let crash = self.crashes_of(node).nth((nth as usize).checked_sub(1)?)?;
        let mut others = now.crashes_of(node).enumerate();
        let (place, other) = others.find(|(_, other)| other.time_ns == crash.time_ns)?;
        // Each write shares the fate of the one that was made at its time before.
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
    /// For each write the place of the one in another run that was made at the same time, or soonest after or last before.
    fn places_in(&self, other: &Crash) -> Vec<usize> {
        let [ours, theirs] = [&self.unsynced_ns, &other.unsynced_ns];
        let same = |(place, time_ns): (usize, &u64)| {
            // Of those made at the same time the first is the first.
            let rank = place - ours.partition_point(|earlier| earlier < time_ns);
            let first = theirs.partition_point(|earlier| earlier < time_ns);
            let end = theirs.partition_point(|earlier| earlier <= time_ns);
            (first + rank).min(end.max(first + 1) - 1).min(theirs.len() - 1)
        };
        ours.iter().enumerate().map(same).collect()
    }
}

/// The link on which an entry counts, and its number there.
fn place(test: &Test, entry: &Entry) -> Option<(Link, u32)> {
    let name = |place: u32| server(&test.options.nodes, place as usize).into();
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

    /// The crashes of a node at these times, each with when the writes were made that it could take.
    fn counted(crashes: &[(u64, &[u64])]) -> Counted {
        let crash = |&(time_ns, unsynced_ns): &(u64, &[u64])| Crash {
            node: 0,
            time_ns,
            unsynced_ns: unsynced_ns.to_vec(),
        };
        Counted { crashes: crashes.iter().map(crash).collect(), ..Counted::default() }
    }

    #[test]
    fn a_crash_keeps_the_same_writes_where_others_are_gone() {
        let before = counted(&[(5, &[1]), (10, &[6, 7, 7, 8, 9])]);
        let kept = Kept { writes: vec![0, 2, 4], torn_after: Some(0.5) };
        let now = |writes, nth, expected: &[u32], torn_after| {
            let crashes: &[(u64, &[u64])] =
                if nth == 1 { &[(10, writes)] } else { &[(5, &[1]), (10, writes)] };
            let same = before.same_crash(&counted(crashes), 0, 2, &kept);
            assert_eq!(same, Some((nth, Kept { writes: expected.to_vec(), torn_after })), "{writes:?}");
        };
        now(&[6, 7, 7, 8, 9], 2, &[0, 2, 4], Some(0.5));
        now(&[7, 7, 9], 2, &[1, 2], Some(0.5));
        now(&[6, 8], 1, &[0], None);
        assert_eq!(before.same_crash(&counted(&[(5, &[1])]), 0, 2, &kept), None, "it is gone itself");
    }
}
