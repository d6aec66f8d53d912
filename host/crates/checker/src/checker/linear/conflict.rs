//! Selects a few calls that explain why a register is not linearizable. The verdict is already known, so this module
//! only chooses the evidence.
//!
//! An arbitrary subset of the calls would prove nothing, because a read fails as soon as its write is omitted. A
//! selection therefore includes every write that any selected call could have observed. Any valid order of the whole
//! history then gives a valid order of the selection, so a selection without a valid order proves the failure.

use std::collections::{BTreeMap, BTreeSet};

use super::Budget;
use super::calls::{Call, CallId, Calls, Effect, INITIAL, ValueId};
use super::search::{self, Outcome};

/// The maximum number of calls in an explanation. A larger selection would not help a reader.
const MAX_SHOWN: usize = 12;
/// The maximum number of calls in a selection that is searched for a valid order.
const MAX_SEARCHED: usize = 48;
/// The number of most recent calls that are tried as candidates for the selection.
const MAX_CANDIDATES: usize = 24;
/// The budget for searching one selection.
const BUDGET: Budget = Budget { configurations: 10_000, alive: 10_000, deadline: None };

/// The role label of the call that cannot be linearized.
pub(super) const FAILING: &str = "cannot be linearized";

/// A list of operations, as pairs of history index and role label.
pub(super) type Roles = Vec<(usize, &'static str)>;

/// Returns the failing call and the calls that conflict with it. `returned` is the index of the failing call's
/// completion. `None` if no small selection of calls proves the failure.
pub(super) fn find(calls: &Calls, returned: usize) -> Option<Roles> {
    let failing = calls.calls.iter().position(|call| call.returned == Some(returned))?;
    let mut prefix = Prefix { calls: &calls.calls, failing, end: returned, sources: BTreeMap::new() };
    let needed = calls.calls[failing].effect.needs()?;
    let is_stale = prefix.sources(failing).is_empty();
    let others = match prefix.replaced_by(failing) {
        Some(last) if is_stale => prefix.overwrite(needed, last)?,
        _ if is_stale && needed != INITIAL => return None,
        _ => prefix.selection()?,
    };
    let index = |id: CallId| calls.calls[id].returned.unwrap_or(calls.calls[id].invoked);
    Some(others.into_iter().map(|(id, role)| (index(id), role)).chain([(returned, FAILING)]).collect())
}

/// The history up to the return of the failing call.
struct Prefix<'c> {
    calls: &'c [Call],
    failing: CallId,
    /// The history index of the failing call's completion.
    end: usize,
    sources: BTreeMap<CallId, Vec<CallId>>,
}

impl Prefix<'_> {
    /// The calls that were invoked before `end`. A call that returns after `end` is treated as pending.
    fn all(&self) -> impl DoubleEndedIterator<Item = (CallId, Call)> {
        let invoked = self.calls.partition_point(|call| call.invoked < self.end);
        (0..invoked).map(|id| (id, self.call(id)))
    }

    fn call(&self, id: CallId) -> Call {
        let call = self.calls[id];
        Call { returned: call.returned.filter(|returned| *returned <= self.end), ..call }
    }

    /// Whether `other` finished before `reader` began, and left the register with a value that `reader` does not accept.
    fn contradicts(&self, other: &Call, reader: CallId) -> bool {
        let reader = &self.calls[reader];
        other.returned.is_some_and(|returned| returned < reader.invoked)
            && other.effect.leaves().or(other.effect.needs()) != reader.effect.needs()
    }

    /// Finds the last call that finished before `reader` began and left the register with a value that `reader` does
    /// not accept. If a write finished before that call began, `reader` cannot have observed the write.
    fn replaced_by(&self, reader: CallId) -> Option<CallId> {
        self.all().rev().find(|(_, call)| self.contradicts(call, reader)).map(|(id, _)| id)
    }

    /// The writes that `reader` could have observed.
    fn sources(&mut self, reader: CallId) -> Vec<CallId> {
        if let Some(known) = self.sources.get(&reader) {
            return known.clone();
        }
        let Call { effect, returned, .. } = self.call(reader);
        let Some(needed) = effect.needs() else { return Vec::new() };
        let replaced = self.replaced_by(reader).map_or(0, |id| self.calls[id].invoked);
        let is_source = |(id, call): &(CallId, Call)| {
            *id != reader
                && call.effect.leaves() == Some(needed)
                && call.invoked < returned.unwrap_or(self.end)
                && call.returned.is_none_or(|returned| returned > replaced)
        };
        let sources: Vec<CallId> = self.all().filter(is_source).map(|(id, _)| id).collect();
        self.sources.insert(reader, sources.clone());
        sources
    }

    /// Explains a stale read. Selects the last write of the stale value, and a later call that replaced the value or
    /// saw a newer one before the failing call began.
    fn overwrite(&mut self, needed: ValueId, last: CallId) -> Option<Vec<(CallId, &'static str)>> {
        let writes =
            self.all().filter(|(id, call)| *id != self.failing && call.effect.leaves() == Some(needed));
        let write = writes.max_by_key(|(_, call)| call.returned);
        if write.is_none() && needed != INITIAL {
            return None;
        }
        let written = write.and_then(|(_, call)| call.returned);
        let overwrite = self.all().rev().find(|(_, call)| {
            call.effect.leaves().is_some()
                && Some(call.invoked) > written
                && self.contradicts(call, self.failing)
        });
        let mut roles = Vec::from_iter(write.map(|(id, _)| (id, "last write of this value")));
        match overwrite {
            Some((id, _)) => roles.push((id, "replaced the value")),
            None => {
                if let [only] = self.sources(last)[..] {
                    roles.push((only, "wrote the newer value"));
                }
                roles.push((last, "saw a newer value"));
            }
        }
        Some(roles)
    }

    /// Adds recent calls until the selection has no valid order, and then removes each call that the proof does not
    /// need.
    fn selection(&mut self) -> Option<Vec<(CallId, &'static str)>> {
        let mut recent: Vec<(CallId, Call)> =
            self.all().filter(|(id, call)| *id != self.failing && call.returned.is_some()).collect();
        recent.sort_by_key(|(_, call)| std::cmp::Reverse(call.returned));
        let mut candidates = recent.into_iter().map(|(id, _)| id).take(MAX_CANDIDATES);
        let mut chosen = Vec::new();
        while !self.is_proof(&chosen) {
            chosen.push(candidates.next()?);
        }
        for place in (0..chosen.len()).rev() {
            let dropped = chosen.remove(place);
            if !self.is_proof(&chosen) {
                chosen.insert(place, dropped);
            }
        }
        let selection = self.with_sources(&chosen).filter(|selection| selection.len() <= MAX_SHOWN)?;
        let role = |id: CallId| match self.call(id) {
            Call { effect: Effect::Read(_), .. } => (id, "saw this value"),
            Call { returned: None, .. } => (id, "may have taken effect"),
            Call { .. } => (id, "took effect"),
        };
        Some(selection.into_iter().filter(|id| *id != self.failing).map(role).collect())
    }

    /// Extends `chosen` with the failing call and with every write that any included call could have observed. `None`
    /// if the result exceeds `MAX_SEARCHED` calls.
    fn with_sources(&mut self, chosen: &[CallId]) -> Option<BTreeSet<CallId>> {
        let (mut selection, mut unvisited) = (BTreeSet::new(), [chosen, &[self.failing]].concat());
        while let Some(id) = unvisited.pop() {
            if selection.insert(id) {
                unvisited.extend(self.sources(id));
            }
            if selection.len() > MAX_SEARCHED {
                return None;
            }
        }
        Some(selection)
    }

    fn is_proof(&mut self, chosen: &[CallId]) -> bool {
        let Some(selection) = self.with_sources(chosen) else { return false };
        let calls = Calls::of(selection.into_iter().map(|id| self.call(id)).collect());
        matches!(search::search(&calls, None, &BUDGET).0, Outcome::Stuck(_))
    }
}

#[cfg(test)]
mod tests {
    use crate::checker::linear::{Budget, check};
    use crate::checker::verdict::Explain;
    use crate::history::written;

    /// The indices of the operations that explain the failure. A line without a type, such as `0 write 1`, expands to
    /// an invocation and an `ok` completion.
    fn conflict(lines: &[&str]) -> Vec<usize> {
        let records = lines.iter().flat_map(|line| match line.split_once(' ').unwrap() {
            (_, rest) if ["invoke", "ok", "info"].iter().any(|kind| rest.starts_with(kind)) => {
                vec![line.to_string()]
            }
            (process, rest) if rest.starts_with("read") => {
                vec![format!("{process} invoke read null"), format!("{process} ok {rest}")]
            }
            (process, rest) => vec![format!("{process} invoke {rest}"), format!("{process} ok {rest}")],
        });
        let records: Vec<String> = records.collect();
        let history = written(&records.iter().map(String::as_str).collect::<Vec<_>>());
        let result = check(&history, &Budget::default());
        result.violations()[0].involved.iter().map(|part| part.op_index).collect()
    }

    #[test]
    fn a_stale_read_is_explained_by_its_write_and_the_overwrite() {
        let lines = ["0 write 1", "0 write 3", "0 write 1", "1 read 1", "0 write 2", "1 read 2", "2 read 1"];
        assert_eq!(conflict(&lines), [5, 9, 13]);
    }

    #[test]
    fn a_read_that_goes_back_during_a_write_is_explained_by_the_earlier_read() {
        assert_eq!(conflict(&["0 write 1", "0 invoke write 2", "1 read 2", "2 read 1"]), [1, 2, 4, 6]);
    }

    #[test]
    fn two_compare_and_sets_of_one_value_are_explained_without_the_reads_around_them() {
        let lines = [
            "0 write 4",
            "0 write 1",
            "0 invoke cas [1,2]",
            "1 invoke cas [1,3]",
            "2 read 1",
            "0 ok cas [1,2]",
            "1 ok cas [1,3]",
        ];
        assert_eq!(conflict(&lines), [3, 8, 9]);
    }

    #[test]
    fn a_write_of_unknown_outcome_that_is_seen_twice_is_explained_by_both_reads() {
        let lines = [
            "3 write 7",
            "0 invoke write 1",
            "0 info write 1",
            "1 read 1",
            "1 write 2",
            "2 read 2",
            "1 read 1",
        ];
        let found = conflict(&lines);
        assert!([2, 5, 7, 11].iter().all(|op| found.contains(op)) && !found.contains(&1), "{found:?}");
    }
}
