//! Replays edited copies of a failing run, within a limit. The replays run one at a time, so that the limit
//! gives the same result on any number of cores.

use std::collections::BTreeSet;

use glomers_checker::checker::Problem;
use glomers_simulator::Test;
use glomers_simulator::liveness::may_be_late;

use crate::shrink::Candidate;
use crate::shrink::aim::Numbering;
use crate::{MAX_EVENTS, Outcome, Runner};

/// The most times that a replay is repeated with retargeted message faults.
const MAX_AIMS: usize = 2;

/// A failing run, and the means to replay variants of it.
pub struct Replays<'a> {
    runner: &'a dyn Runner,
    pub(super) problem: &'a Problem,
    is_over: &'a dyn Fn() -> bool,
    count: usize,
    limit: usize,
    /// The smallest variant that is known to fail.
    pub(super) failing: Candidate,
    numbering: Numbering,
}

/// The result of replaying a variant.
pub(super) enum Replay {
    /// The variant shows the problem.
    Fails(Candidate, Numbering),
    /// The variant runs to its end without the problem.
    Passes(Candidate),
    /// The variant did not run, or did not finish.
    Undecided,
}

impl<'a> Replays<'a> {
    /// Prepares the replays of `outcome`, a run of the runner's test that shows `problem`. No replay begins
    /// once `is_over` returns true.
    pub fn new(
        runner: &'a dyn Runner,
        outcome: &Outcome,
        problem: &'a Problem,
        is_over: &'a dyn Fn() -> bool,
    ) -> Replays<'a> {
        let failing = Candidate::of(runner.test(), outcome);
        let numbering = Numbering::of(&failing, &outcome.run);
        Replays { runner, problem, is_over, count: 0, limit: 0, failing, numbering }
    }

    /// The number of replays so far.
    pub fn count(&self) -> usize {
        self.count
    }

    /// The smallest variant of the run that is known to fail.
    pub fn failing(&self) -> &Candidate {
        &self.failing
    }

    /// Sets the number of further replays.
    pub(super) fn allow(&mut self, replays: usize) {
        self.limit = self.count + replays;
    }

    pub(super) fn is_exhausted(&self) -> bool {
        self.count >= self.limit || (self.is_over)()
    }

    /// Runs a candidate. Returns `None` if no replay is left, or if the run was cut short without the
    /// problem, which proves nothing.
    pub(super) fn run(&mut self, candidate: &Candidate) -> Option<Outcome> {
        if self.is_exhausted() {
            return None;
        }
        let outcome = self.outcome_of(candidate);
        let is_whole = outcome.run.events < MAX_EVENTS && outcome.run.aborted.is_none();
        (is_whole || self.is_shown_by(&outcome)).then_some(outcome)
    }

    fn outcome_of(&mut self, candidate: &Candidate) -> Outcome {
        self.count += 1;
        self.runner.outcome_of(&Test { max_events: MAX_EVENTS, ..candidate.scripted() })
    }

    pub(super) fn is_shown_by(&self, outcome: &Outcome) -> bool {
        outcome.results.problems().contains(self.problem)
    }

    /// Replays a variant of the failing run. Removing an entry can renumber the messages that other entries
    /// name, so a variant passes only if it also does with those entries retargeted.
    pub(super) fn replay(&mut self, variant: &Candidate) -> Replay {
        let fingerprints = self.numbering.fingerprints(variant);
        let (mut aimed, mut aims) = (variant.clone(), 0);
        loop {
            let Some(outcome) = self.run(&aimed) else { return Replay::Undecided };
            let numbering = Numbering::of(&aimed, &outcome.run);
            if self.is_shown_by(&outcome) {
                return Replay::Fails(aimed, numbering);
            }
            let next = self.numbering.aim(variant, &fingerprints, &numbering);
            if next.entries == aimed.entries || aims == MAX_AIMS {
                return Replay::Passes(aimed);
            }
            (aimed, aims) = (next, aims + 1);
        }
    }

    pub(super) fn adopt(&mut self, failing: Candidate, numbering: Numbering) {
        (self.failing, self.numbering) = (failing, numbering);
    }

    /// Makes a variant the failing run if it fails, and returns whether it does.
    pub(super) fn take(&mut self, variant: &Candidate) -> bool {
        let Replay::Fails(failing, numbering) = self.replay(variant) else { return false };
        self.adopt(failing, numbering);
        true
    }

    /// Runs a search that reduces the failing run. Like the shrinker, it omits the liveness check if the
    /// problem shows without it, because a failing run waits out the whole recovery time. It repeats the
    /// search with the check if the reduced run merely delays a value that the original one loses.
    pub(super) fn reduce<T>(&mut self, search: impl Fn(&mut Self) -> T) -> T {
        let scope = self.runner.test().liveness.scope;
        let with_scope = |candidate: &Candidate, scope| {
            let mut candidate = candidate.clone();
            candidate.test.liveness.scope = scope;
            candidate
        };
        let first = with_scope(&self.failing, scope);
        self.allow(1 + MAX_AIMS);
        if scope.is_none() || !self.take(&with_scope(&first, None)) {
            return search(self);
        }
        let result = search(self);
        let checked = with_scope(&self.failing, scope);
        // This replay ignores the limits, because the result so far depends on it.
        let outcome = may_be_late(self.problem.kind).then(|| self.outcome_of(&checked));
        if outcome.is_none_or(|outcome| self.is_shown_by(&outcome)) {
            return result;
        }
        self.adopt(first.clone(), Numbering::default());
        self.allow(1);
        self.take(&first);
        search(self)
    }

    /// Removes the entries that the failure does not need, among those that `places` lists. It tries chunks
    /// from the end, and halves their length down to `least`.
    pub(super) fn remove_chunks(&mut self, places: impl Fn(&Candidate) -> Vec<usize>, least: usize) {
        let mut length = places(&self.failing).len().div_ceil(2);
        while length >= least {
            let mut end = usize::MAX;
            while end > 0 && !self.is_exhausted() {
                let places = places(&self.failing);
                end = end.min(places.len());
                let start = end.saturating_sub(length);
                self.take(&without(&self.failing, &places[start..end]));
                end = start;
            }
            length = if length == 1 { 0 } else { length.div_ceil(2) };
        }
    }
}

/// The candidate without the entries at `places`.
pub(super) fn without(candidate: &Candidate, places: &[usize]) -> Candidate {
    let places: BTreeSet<usize> = places.iter().copied().collect();
    let kept = candidate.entries.iter().enumerate().filter(|(place, _)| !places.contains(place));
    Candidate { entries: kept.map(|(_, entry)| entry.clone()).collect(), test: candidate.test.clone() }
}
