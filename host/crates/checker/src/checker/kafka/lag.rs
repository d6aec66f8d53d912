//! Measures how stale polls were. Lag is not an error, because a log may be read late (spec 9.8).

use std::cmp::Reverse;

use rustc_hash::FxHashMap;

use super::records::{KeyId, Placed, Record, Records};
use crate::history::{History, Kind, Op, Process, Value};

/// The staleness of one poll. It is a lower bound on the age of the oldest message in the log that the polling process
/// still had not seen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lag {
    /// The time of the poll's invocation, in nanoseconds since the load began.
    pub time_ns: u64,
    /// The process that polled.
    pub process: Process,
    /// The key of the log.
    pub key: Value,
    /// The lag, in nanoseconds.
    pub lag_ns: u64,
}

/// Finds the poll with the worst lag, preferring the earliest on a tie. `None` if nothing was polled.
///
/// A process's highest seen offset often stays the same over many polls, and the lag only grows during that time. The
/// lag is therefore computed only when that offset changes, instead of at every poll.
pub(super) fn worst(history: &History, records: &Records) -> Option<Lag> {
    let growth = Growth::of(records);
    let mut sessions: FxHashMap<Process, Session> = FxHashMap::default();
    let key_ids: FxHashMap<&Value, KeyId> = records.keys.iter().copied().zip(0..).collect();
    let mut first: Option<(&Op, KeyId)> = None;
    let mut worst: Option<Candidate> = None;
    let mut next_record = records.ops.iter().peekable();
    for op in history.completions() {
        let record = next_record.next_if(|record| record.op.index == op.index);
        let Some(record) = record.filter(|record| record.op.kind == Kind::Ok) else {
            if op.kind == Kind::Ok && &*op.f == "assign" {
                let keys = op.value.as_list().unwrap_or_default().iter();
                let session = sessions.entry(op.process).or_default();
                let dropped = session.assign(keys.filter_map(|key| key_ids.get(key).copied()));
                dropped
                    .into_iter()
                    .for_each(|(key, seen)| consider(&mut worst, session.lag(&growth, key, seen)));
            }
            continue;
        };
        let (false, Some(invocation)) = (&*op.f == "send", history.invocation_of(op.index)) else { continue };
        let session = sessions.entry(op.process).or_default();
        for (key, offset) in highest_offsets(record) {
            match session.seen.get(&key).copied() {
                Some(seen) if seen.offset >= offset => continue,
                Some(seen) => consider(&mut worst, session.lag(&growth, key, seen)),
                None => {}
            }
            session.seen.insert(key, Seen { offset, since: session.poll_count });
        }
        session.poll(invocation, op.index);
        if first.is_none() {
            first = session.seen.keys().min().map(|key| (invocation, *key));
        }
    }
    for session in sessions.values() {
        session.seen.iter().for_each(|(key, seen)| consider(&mut worst, session.lag(&growth, *key, *seen)));
    }
    let (lag_ns, (op, key)) = match worst.filter(|worst| worst.lag_ns > 0) {
        Some(worst) => (worst.lag_ns, (worst.invocation, worst.key)),
        None => (0, first?),
    };
    Some(Lag { time_ns: op.time_ns, process: op.process, key: records.keys[key].clone(), lag_ns })
}

fn consider<'h>(worst: &mut Option<Candidate<'h>>, candidate: Option<Candidate<'h>>) {
    if let Some(candidate) = candidate
        && worst.as_ref().is_none_or(|worst| candidate.rank() > worst.rank())
    {
        *worst = Some(candidate);
    }
}

/// A candidate for the worst lag: one poll's lag for one key.
struct Candidate<'h> {
    lag_ns: u64,
    /// The index of the poll's completion.
    completed: usize,
    invocation: &'h Op,
    key: KeyId,
}

impl Candidate<'_> {
    fn rank(&self) -> (u64, Reverse<(usize, KeyId)>) {
        (self.lag_ns, Reverse((self.completed, self.key)))
    }
}

/// One process's progress through the logs that are assigned to it.
#[derive(Default)]
struct Session<'h> {
    seen: FxHashMap<KeyId, Seen>,
    poll_count: usize,
    /// The polls that can have the worst lag. A poll is removed when the process makes another poll with a later
    /// invocation time. Each entry is (poll number, invocation, completion index). If timestamps always increase, only
    /// the last poll remains.
    latest: Vec<(usize, &'h Op, usize)>,
}

/// The highest offset of a log that a process has seen.
#[derive(Clone, Copy)]
struct Seen {
    offset: i64,
    /// The number of the first poll at which this was the process's highest seen offset.
    since: usize,
}

impl<'h> Session<'h> {
    /// Replaces the assigned keys. Keys that stay assigned keep their progress. Returns the progress of the removed
    /// keys.
    fn assign(&mut self, keys: impl Iterator<Item = KeyId>) -> FxHashMap<KeyId, Seen> {
        let mut before = std::mem::take(&mut self.seen);
        for key in keys {
            let new = Seen { offset: NOTHING, since: self.poll_count };
            let seen = before.remove(&key).unwrap_or(new);
            self.seen.entry(key).or_insert(seen);
        }
        before
    }

    fn poll(&mut self, invocation: &'h Op, completed: usize) {
        while self.latest.last().is_some_and(|(_, last, _)| last.time_ns < invocation.time_ns) {
            self.latest.pop();
        }
        self.latest.push((self.poll_count, invocation, completed));
        self.poll_count += 1;
    }

    /// The worst lag for `key` among the polls from number `seen.since` onwards. The poll that began last has the worst
    /// lag. `None` if there was no such poll.
    fn lag(&self, growth: &Growth, key: KeyId, seen: Seen) -> Option<Candidate<'h>> {
        let place = self.latest.partition_point(|(number, ..)| *number < seen.since);
        let (_, invocation, completed) = *self.latest.get(place)?;
        let lag_ns = growth.lag(key, seen.offset, invocation.time_ns);
        Some(Candidate { lag_ns, completed, invocation, key })
    }
}

/// The placeholder for the highest seen offset when a process has seen no message of a log.
const NOTHING: i64 = -1;

/// For each key that an operation sent to or polled, the highest offset in that operation.
fn highest_offsets<'r>(record: &'r Record) -> impl Iterator<Item = (KeyId, i64)> + 'r {
    let highest = |placed: &[Placed]| placed.iter().filter_map(Placed::offset).max();
    let polled = record.polls.iter().map(move |(key, placed)| (*key, highest(placed).unwrap_or(NOTHING)));
    polled.chain(record.sends.iter().filter_map(move |(key, placed)| Some((*key, highest(placed)?))))
}

/// For each key, the `(offset, time)` pairs at which its log was first known to reach a new highest offset, in
/// ascending order.
struct Growth(Vec<Vec<(i64, u64)>>);

impl Growth {
    fn of(records: &Records) -> Growth {
        let mut growth = vec![Vec::new(); records.keys.len()];
        for record in records.ops.iter().filter(|record| record.op.kind != Kind::Fail) {
            for (key, offset) in highest_offsets(record) {
                let steps: &mut Vec<(i64, u64)> = &mut growth[key];
                if steps.last().map_or(NOTHING, |(highest, _)| *highest) < offset {
                    steps.push((offset, record.op.time_ns));
                }
            }
        }
        Growth(growth)
    }

    /// The time from when the log grew beyond `offset` until `time_ns`. 0 if the log had not grown beyond `offset` by
    /// then.
    fn lag(&self, key: KeyId, offset: i64, time_ns: u64) -> u64 {
        let steps = &self.0[key];
        let beyond = steps.get(steps.partition_point(|(reached, _)| *reached <= offset));
        beyond.map_or(0, |(_, since)| time_ns.saturating_sub(*since))
    }
}

#[cfg(test)]
mod tests;
