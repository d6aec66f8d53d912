//! The progress events that a campaign sends to its listener.

use std::path::Path;
use std::time::Duration;

use glomers_checker::checker::Problem;
use glomers_checker::checker::verdict::Finding;
use glomers_search::hunt::{Found, Tally};
use glomers_search::shrink::Size;
use glomers_simulator::Test;
use glomers_simulator::inspection::assertions::Assertions;
use glomers_simulator::random::Seed;
use glomers_simulator::results::Results;

use crate::counterexample::Counterexample;
use crate::trial::Outcome;
use crate::trial::scenario::Scenario;
use crate::verdict::{Criteria, RunResult};

/// A progress event of a campaign.
#[derive(Clone, Copy)]
pub enum Event<'a> {
    /// A run of a sweep or a hunt has finished. Sent from the thread that ran it.
    RunFinished(&'a Test, &'a Outcome),
    /// A run of a sweep has finished without an anomaly. The run may still have missed a performance target.
    SeedValid(Seed, &'a Results),
    /// A run of a sweep has not passed.
    SeedFailed {
        /// The test configuration of the failed seed.
        test: &'a Test,
        /// The run's outcome and verdict.
        run: &'a RunResult,
        /// Whether this is the sweep's first failure of its kind.
        is_new: bool,
    },
    /// The corpus records that other shards of the hunt have completed this many runs.
    OtherShards(u64),
    /// A scenario of the corpus has been replayed.
    CorpusReplayed(&'a Scenario, &'a Criteria, &'a RunResult),
    /// The corpus has been replayed, and the search begins.
    SearchStarted,
    /// A hunt has added a run to its tally. Carries the run's seed, assertions and warnings. These events are
    /// sent in seed order.
    RunCounted(Seed, &'a Assertions, &'a [Finding]),
    /// A hunt has finished a batch of runs. Carries the tally and the number of findings so far.
    HuntProgress(&'a Tally, usize),
    /// A hunt has found a new anomaly. Carries the outcome of the failing run, which the hunt stores next.
    Found(&'a Found, &'a Outcome),
    /// A hunt has stored a failing run in this directory, before shrinking it.
    Stored(&'a Path),
    /// A failing run could not be stored. The campaign continues.
    NotStored(Seed, &'a anyhow::Error),
    /// The shrinker has found a smaller run.
    Shrinking(Size),
    /// A shrunk run has been stored.
    Shrunk {
        /// The anomaly that the shrunk run shows.
        problem: &'a Problem,
        /// The stored run.
        counterexample: &'a Counterexample,
        /// The size of the original run.
        from: Size,
        /// How long shrinking took.
        wall: Duration,
    },
    /// The hunt's time is up, so the failing run in this directory will not be shrunk.
    NoTimeToShrink(&'a Path),
    /// A counterexample is still large after shrinking, so the hunt shrinks other runs that have the same
    /// anomaly.
    ShrinkingOthers(&'a Problem),
    /// None of the other runs that [`Event::ShrinkingOthers`] announced gave a smaller counterexample.
    NoneSmaller,
}
