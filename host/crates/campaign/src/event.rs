//! What a campaign reports while it works.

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

/// A step of a campaign.
#[derive(Clone, Copy)]
#[non_exhaustive]
pub enum Event<'a> {
    /// A run of a sweep or a hunt has finished. Sent from the thread that ran it.
    RunFinished(&'a Test, &'a Outcome),
    /// A run of a sweep shows no anomaly. It may still miss a target.
    SeedValid(Seed, &'a Results),
    /// A run of a sweep has not passed.
    SeedFailed {
        /// The test of the seed.
        test: &'a Test,
        /// Its run.
        run: &'a RunResult,
        /// Whether no other run has failed in this way yet.
        is_new: bool,
    },
    /// The corpus records this many runs by other shards.
    OtherShards(u64),
    /// A scenario of the corpus has been replayed.
    CorpusReplayed(&'a Scenario, &'a Criteria, &'a RunResult),
    /// The corpus has been replayed, and the search begins.
    SearchStarted,
    /// A hunt has counted a run, with its assertions and warnings. Sent in seed order.
    RunCounted(Seed, &'a Assertions, &'a [Finding]),
    /// A hunt has finished a batch of runs, and has this many findings.
    HuntProgress(&'a Tally, usize),
    /// A hunt has found a new anomaly. The outcome is that of the run that it stores next.
    Found(&'a Found, &'a Outcome),
    /// The run of a finding is in this folder, not yet shrunk.
    Stored(&'a Path),
    /// A failing run could not be stored. The campaign continues.
    NotStored(Seed, &'a anyhow::Error),
    /// The shrinker has found a smaller run.
    Shrinking(Size),
    /// A shrunk run has been stored.
    Shrunk {
        /// The anomaly that it shows.
        problem: &'a Problem,
        /// The stored run.
        counterexample: &'a Counterexample,
        /// The size of the original run.
        from: Size,
        /// How long shrinking took.
        wall: Duration,
    },
    /// The hunt's time is up, so the run in this folder is not shrunk.
    NoTimeToShrink(&'a Path),
    /// A counterexample is still large, so other runs with its anomaly are shrunk.
    ShrinkingOthers(&'a Problem),
    /// None of them became smaller.
    NoneSmaller,
}
