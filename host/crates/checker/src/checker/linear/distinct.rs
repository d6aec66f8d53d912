//! A fast check for registers in which no value is written twice, as in tests that write a counter. Each read then
//! identifies its write, so linearizability can be decided in nearly linear time, regardless of concurrency (Gibbons &
//! Korach, "Testing Shared Memories", 1997).
//!
//! In any valid order, a value's reads directly follow its write. A compare-and-set chains the calls of its new value
//! directly after the calls of its old value. A *block* is the calls of one value, or of one such chain of values.
//! Block A must precede block B if a call in A returns before a call in B begins. A valid order exists if each block
//! has a valid internal order, and no two blocks must each precede the other. Checking pairs suffices, because any
//! longer cycle of blocks contains such a pair.

use super::calls::{CallId, Calls, Effect, Event, INITIAL, ValueId};

/// The return time of a call that has not returned.
const NEVER: i64 = i64::MAX;

/// A time before the first event, at which the initial value counts as written.
const BEFORE: i64 = -1;

/// The verdict on a register in which no value is written twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// The calls have a valid sequential order.
    Linearizable,
    /// The first call whose return leaves the history without a valid order.
    Impossible(CallId),
}

/// Decides whether the calls are linearizable. `None` if a value may have been written twice.
pub(super) fn judge(calls: &Calls) -> Option<Verdict> {
    let register = Register::new(calls)?;
    let returns: Vec<(usize, CallId)> = calls.events.iter().enumerate().filter_map(returning).collect();
    // If a prefix of the history has no valid order, every longer prefix has none either. Binary search therefore finds
    // the first failing return.
    let mut all = 0..returns.len();
    if register.has_order(calls.events.len()) {
        return Some(Verdict::Linearizable);
    }
    while all.len() > 1 {
        let middle = all.start + (all.len() - 1) / 2;
        match register.has_order(returns[middle].0 + 1) {
            true => all.start = middle + 1,
            false => all.end = middle + 1,
        }
    }
    Some(Verdict::Impossible(returns[all.start].1))
}

fn returning((place, event): (usize, &Event)) -> Option<(usize, CallId)> {
    match event {
        Event::Return(call) => Some((place, *call)),
        Event::Invoke(_) => None,
    }
}

struct Register<'c> {
    calls: &'c Calls,
    /// The invocation time and return time of each call, as indices into the events.
    spans: Vec<(i64, i64)>,
    /// For each value, the call that writes it.
    writers: Vec<Option<CallId>>,
}

/// The time bounds of a group of calls: the earliest return and the latest invocation.
#[derive(Clone, Copy)]
struct Span {
    returns: i64,
    begins: i64,
}

impl Span {
    const EMPTY: Span = Span { returns: NEVER, begins: BEFORE };

    fn and(self, begins: i64, returns: i64) -> Span {
        Span { returns: self.returns.min(returns), begins: self.begins.max(begins) }
    }
}

impl<'c> Register<'c> {
    fn new(calls: &'c Calls) -> Option<Register<'c>> {
        let mut writers = vec![None; calls.values.len().max(1)];
        for (id, call) in calls.calls.iter().enumerate() {
            let Some(value) = call.effect.leaves() else { continue };
            if value == INITIAL || writers[value as usize].replace(id).is_some() {
                return None;
            }
        }
        let mut spans = vec![(0, NEVER); calls.calls.len()];
        for (place, event) in calls.events.iter().enumerate() {
            match *event {
                Event::Invoke(call) => spans[call].0 = place as i64,
                Event::Return(call) => spans[call].1 = place as i64,
            }
        }
        Some(Register { calls, spans, writers })
    }

    /// Whether the prefix of the history with this many events has a valid order.
    fn has_order(&self, events: usize) -> bool {
        self.blocks(events as i64).is_some_and(|blocks| !has_circle(blocks))
    }

    /// Builds the blocks of all calls that must have taken effect before event `now`. `None` if some block has no valid
    /// internal order.
    fn blocks(&self, now: i64) -> Option<Vec<Span>> {
        let mut values = vec![Span::EMPTY; self.writers.len()];
        // Maps the old value of each compare-and-set to its new value.
        let mut next: Vec<Option<ValueId>> = vec![None; self.writers.len()];
        let mut heads = vec![INITIAL];
        values[INITIAL as usize] = values[INITIAL as usize].and(BEFORE, BEFORE);
        let has_returned = |call: &CallId| self.spans[*call].1 < now;
        let mut happened: Vec<CallId> = (0..self.calls.calls.len()).filter(has_returned).collect();
        let mut is_written = vec![false; self.writers.len()];
        while let Some(call) = happened.pop() {
            let (begins, returns) = self.spans[call];
            let returns = if returns < now { returns } else { NEVER };
            let effect = self.calls.calls[call].effect;
            if let Some(value) = effect.leaves() {
                if std::mem::replace(&mut is_written[value as usize], true) {
                    continue;
                }
                values[value as usize] = values[value as usize].and(begins, returns);
            }
            match effect {
                Effect::Write(value) => heads.push(value),
                Effect::Cas { from, to } if next[from as usize].replace(to).is_some() => return None,
                Effect::Cas { .. } => {}
                Effect::Differs(_) => return None,
                Effect::Append(_) => unreachable!("a key with appends is no register"),
                Effect::Read(value) => values[value as usize] = values[value as usize].and(begins, returns),
            }
            if let Some(value) = effect.needs().filter(|value| *value != INITIAL) {
                let writer = self.writers[value as usize].filter(|writer| self.spans[*writer].0 < now)?;
                // A read cannot return a value before the write of that value begins.
                if returns < self.spans[writer].0 {
                    return None;
                }
                happened.push(writer);
            }
        }
        let blocks: Option<Vec<Span>> = heads.iter().map(|head| block(*head, &values, &mut next)).collect();
        // Any entries left in `next` are compare-and-sets that depend on each other in a cycle.
        blocks.filter(|_| next.iter().all(Option::is_none))
    }
}

/// Builds the block that starts at `head`, by following the chain of compare-and-sets. `None` if real time forces a
/// later value in the chain to precede an earlier one.
fn block(head: ValueId, values: &[Span], next: &mut [Option<ValueId>]) -> Option<Span> {
    let mut all = values[head as usize];
    let mut last = head;
    while let Some(value) = next[last as usize].take() {
        let span = values[value as usize];
        if span.returns < all.begins {
            return None;
        }
        all = all.and(span.begins, span.returns);
        last = value;
    }
    Some(all)
}

/// Whether there are two blocks that must each precede the other.
fn has_circle(mut blocks: Vec<Span>) -> bool {
    blocks.sort_unstable_by_key(|block| block.returns);
    // `latest[i]` is the latest invocation time in blocks 0 to `i`.
    let mut latest = Vec::with_capacity(blocks.len());
    for (place, block) in blocks.iter().enumerate() {
        // Count the earlier blocks in the sorted list that must precede this block.
        let before = blocks[..place].partition_point(|other| other.returns < block.begins);
        if before > 0 && latest[before - 1] > block.returns {
            return true;
        }
        latest.push(latest.last().map_or(block.begins, |latest: &i64| block.begins.max(*latest)));
    }
    false
}
