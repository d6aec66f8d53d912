//! Registers that never hold the same value twice, as those of tests that write a counter. There each read names its write,
//! so whether an order exists can be decided in time that grows little faster than the history (Gibbons & Korach, "Testing
//! Shared Memories", 1997), however many calls are open.
//!
//! All calls on a value, its write and its reads, stand side by side in any order that a register allows; a compare-and-set
//! binds two values to each other. Such a *block* has to come before another if one of its calls returns before one of the
//! other's begins. An order exists if each block has one inside, and no two have to come before each other: a longer circle
//! among intervals always has two neighbours that do.

use super::calls::{CallId, Calls, Effect, Event, INITIAL, ValueId};

/// When a call returns that need not.
const NEVER: i64 = i64::MAX;

/// When everything is over that was before the first call.
const BEFORE: i64 = -1;

/// What is known of a register that never holds the same value twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// All calls have a place in one order.
    Linearizable,
    /// No order of the calls before it lets this call return, and it is the first of which that is true.
    Impossible(CallId),
}

/// Decides whether the calls have an order; `None` if a value may have been written twice.
pub(super) fn judge(calls: &Calls) -> Option<Verdict> {
    let register = Register::new(calls)?;
    let returns: Vec<(usize, CallId)> = calls.events.iter().enumerate().filter_map(returning).collect();
    // Once there is no order, there is none of more calls.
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
    /// When each call begins and returns, as places among the events.
    spans: Vec<(i64, i64)>,
    /// The call that writes each value.
    writers: Vec<Option<CallId>>,
}

/// Calls side by side: when the first of them returns, and the last of them begins.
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

    /// Whether the calls have an order, as far as they are known after so many events.
    fn has_order(&self, events: usize) -> bool {
        self.blocks(events as i64).is_some_and(|blocks| !has_circle(blocks))
    }

    /// The blocks of all calls that must have happened, or none if one of them has no order inside.
    fn blocks(&self, now: i64) -> Option<Vec<Span>> {
        let mut values = vec![Span::EMPTY; self.writers.len()];
        // By its value, the one that a compare-and-set puts in its place.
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
                // No read of a value returns before its write begins.
                if returns < self.spans[writer].0 {
                    return None;
                }
                happened.push(writer);
            }
        }
        let blocks: Option<Vec<Span>> = heads.iter().map(|head| block(*head, &values, &mut next)).collect();
        // What is left are compare-and-sets that wait for each other.
        blocks.filter(|_| next.iter().all(Option::is_none))
    }
}

/// The values from this one on that are bound to each other; none if one of them has to come before an earlier one.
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

/// Whether two of the blocks have to come before each other.
fn has_circle(mut blocks: Vec<Span>) -> bool {
    blocks.sort_unstable_by_key(|block| block.returns);
    // How late a call begins in the blocks up to each.
    let mut latest = Vec::with_capacity(blocks.len());
    for (place, block) in blocks.iter().enumerate() {
        // Those that have to come before this one, and return no later.
        let before = blocks[..place].partition_point(|other| other.returns < block.begins);
        if before > 0 && latest[before - 1] > block.returns {
            return true;
        }
        latest.push(latest.last().map_or(block.begins, |latest: &i64| block.begins.max(*latest)));
    }
    false
}
