//! The released searches, which take the released `Trial` where the search crate takes any `Runner`.

use std::mem;

use glomers_search::{hunt, shrink, why};

use super::bench::Run;
use super::bench::inspection::assertions::Assertions;
use super::bench::random::Seed;
use super::checker::Problem;
use super::checker::verdict::Finding;
use super::report::why::Why;
use super::search::hunt::{Found, Observer, Shard, Tally, Wanted};
use super::search::shrink::{Candidate, Shrunk, Size};
use super::trial::{Outcome, Subject, Trial};

/// A hunt in progress.
pub struct Hunt<'a> {
    /// What has been done so far.
    pub tally: Tally,
    /// The problems for which smaller runs are collected.
    pub wanted: Vec<Wanted>,
    /// It holds the two fields above only during a call.
    inner: hunt::Hunt<'a>,
}

impl<'a> Hunt<'a> {
    /// A hunt that continues from `tally`.
    pub fn new(trial: &'a Trial, tally: Tally) -> Hunt<'a> {
        Hunt { tally, wanted: Vec::new(), inner: hunt::Hunt::new(trial, Tally::default()) }
    }

    /// The same hunt on the seeds of one shard.
    pub fn sharded(mut self, shard: Shard) -> Hunt<'a> {
        self.exchange();
        self.inner = self.inner.sharded(shard);
        self.exchange();
        self
    }

    /// Shows all further runs to `observer`.
    pub fn observe(&mut self, observer: Observer<'a>) {
        self.inner.observe(observer);
    }

    /// Tries up to `most` more runs, and returns their new problems.
    pub fn go_on(
        &mut self,
        most: u64,
        is_first_enough: bool,
        is_over: &(dyn Fn() -> bool + Sync),
        each: impl FnMut(Seed, &Assertions, &[Finding]),
    ) -> Vec<Found> {
        self.exchange();
        let found = self.inner.go_on(most, is_first_enough, is_over, each);
        self.exchange();
        found
    }

    fn exchange(&mut self) {
        mem::swap(&mut self.tally, &mut self.inner.tally);
        mem::swap(&mut self.wanted, &mut self.inner.wanted);
    }
}

/// A search for the smallest run that shows an anomaly.
pub struct Shrinker<'a>(shrink::Shrinker<'a>);

impl<'a> Shrinker<'a> {
    /// A search that begins with a run that shows the anomaly.
    pub fn new(
        trial: &'a Trial,
        first: Candidate,
        problem: Problem,
        is_over: &'a (dyn Fn() -> bool + Sync),
        progress: &'a (dyn Fn(Size) + Sync),
    ) -> Shrinker<'a> {
        Shrinker(shrink::Shrinker::new(trial, first, problem, is_over, progress))
    }

    /// Shrinks until nothing can be removed, or until the search is ended.
    pub fn shrink(self) -> Shrunk {
        self.0.shrink()
    }
}

/// How often a run is tried while it is shrunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Attempts {
    /// In how many of them the anomaly must appear.
    pub needed: usize,
    /// How many there are.
    pub of: usize,
}

impl Attempts {
    /// What a subject needs.
    pub fn for_subject(subject: &Subject) -> Attempts {
        let shrink::Attempts { needed, of } = shrink::Attempts::new(subject.is_deterministic());
        Attempts { needed, of }
    }
}

/// A failing run, and its continuations so far.
pub struct Prospects<'a>(why::Prospects<'a>);

impl<'a> Prospects<'a> {
    /// The prospects of `outcome`, which shows `problem`.
    pub fn new(trial: &'a Trial, outcome: &Outcome, problem: Problem) -> Prospects<'a> {
        Prospects(why::Prospects::new(trial, outcome, problem))
    }

    /// Tries up to `futures` continuations.
    pub fn explore(&mut self, futures: usize, is_over: &(dyn Fn() -> bool + Sync), progress: &dyn Fn(usize)) {
        self.0.explore(futures, is_over, progress);
    }

    /// How many continuations have been tried.
    pub fn futures(&self) -> usize {
        self.0.futures()
    }

    /// The result so far.
    pub fn told(&self, run: &Run) -> Why {
        self.0.told(run)
    }
}
