//! Runs one test with many seeds in parallel, and stores a few runs of each kind of failure.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::Result;
use glomers_checker::checker::Problem;
use glomers_simulator::random::Seed;
use rayon::iter::{IntoParallelIterator, ParallelIterator};

use super::deadline::Deadline;
use super::{Campaign, Event, Plan};
use crate::counterexample::why_large;
use crate::targets::{self, Target};
use crate::verdict::{Criteria, RunResult, Verdict, has_unexplained_doubt};

/// The maximum number of runs to store for each kind of failure. The user can reproduce the other failures
/// from their seeds.
const STORED_PER_KIND: usize = 3;

/// The number of seeds per batch, after which the sweep checks whether to stop. `SHORT_BATCH` applies with
/// `stops_at_first`, and `LONG_BATCH` otherwise.
const SHORT_BATCH: u64 = 32;
const LONG_BATCH: u64 = 1 << 16;

/// The options of a sweep, which runs one test with a range of seeds.
pub struct SweepOptions<'a> {
    /// The first seed.
    pub first: u64,
    /// The number of seeds.
    pub count: u64,
    /// Whether to stop soon after a run that is invalid or cannot start.
    pub stops_at_first: bool,
    /// Returns the command line that reproduces the run of a seed.
    pub replay: &'a (dyn Fn(Seed) -> String + Sync),
}

/// A seed whose run did not pass.
pub struct FailedSeed {
    /// The seed.
    pub seed: Seed,
    /// The verdict.
    pub verdict: Verdict,
    /// The name under which similar failures are grouped.
    pub kind: String,
    /// The anomaly, if there is one.
    pub problem: Option<Problem>,
    /// The performance targets that the run missed, if they are the reason for its failure.
    pub missed: Vec<Target>,
    /// Why the run is not valid, in one line.
    pub reason: String,
    /// The number of operations.
    pub operations: usize,
    /// The directory of the stored run. Only the first few failures of each kind are stored.
    pub folder: Option<PathBuf>,
}

/// The result of a sweep.
#[derive(Default)]
pub struct SweepSummary {
    /// The failures, in the order of their seeds.
    pub failures: Vec<FailedSeed>,
    /// Whether at least one run passed.
    pub is_conclusive: bool,
    /// The number of failures of each kind.
    kinds: BTreeMap<String, usize>,
}

impl SweepSummary {
    /// The overall verdict of the sweep.
    pub fn verdict(&self) -> Verdict {
        let without_failures = if self.is_conclusive { Verdict::Valid } else { Verdict::Unknown };
        self.failures.iter().map(|failure| failure.verdict).max().unwrap_or(without_failures)
    }

    /// Returns the invalid run that is the best candidate for shrinking. Runs with wrong data are preferred
    /// to runs with missing replies, and then shorter runs to longer ones.
    pub fn clearest(&self) -> Option<&FailedSeed> {
        let invalid = self.failures.iter().filter(|failure| failure.verdict == Verdict::Invalid);
        invalid.min_by_key(|failure| {
            let is = |is_weak: fn(&Problem) -> bool| failure.problem.as_ref().is_some_and(is_weak);
            let is_unavailability = is(|problem| problem.kind.is_mere_unavailability());
            (is_unavailability, is(|problem| why_large(problem).is_some()), failure.operations)
        })
    }
}

impl Campaign<'_> {
    /// Runs the seeds, until all are done or the campaign is interrupted.
    pub fn sweep(&self, options: &SweepOptions<'_>) -> Result<SweepSummary> {
        let (deadline, summary) = (Deadline::new(Duration::MAX, &self.interrupt), Mutex::default());
        let batch = if options.stops_at_first { SHORT_BATCH } else { LONG_BATCH };
        for start in (0..options.count).step_by(batch as usize) {
            let offsets = (start..start.saturating_add(batch).min(options.count)).into_par_iter();
            let seeds = offsets
                .filter(|_| !deadline.is_over())
                .map(|offset| Seed(options.first.wrapping_add(offset)));
            seeds.try_for_each(|seed| self.run_seed(seed, options, &deadline, &summary))?;
            let is_final = |failure: &FailedSeed| failure.verdict > Verdict::Unknown;
            if deadline.is_over() || options.stops_at_first && lock(&summary).failures.iter().any(is_final) {
                break;
            }
        }
        let mut summary = summary.into_inner().unwrap_or_else(PoisonError::into_inner);
        summary.failures.sort_by_key(|failure| failure.seed.0);
        Ok(summary)
    }

    fn run_seed(
        &self,
        seed: Seed,
        options: &SweepOptions<'_>,
        deadline: &Deadline,
        summary: &Mutex<SweepSummary>,
    ) -> Result<()> {
        let Plan { trial, criteria, keeping, .. } = self.plan;
        let test = &trial.test_of(seed);
        let outcome = trial.run_as(&deadline.bound(test.clone()), &mut |_| {});
        if deadline.has_cancelled() {
            return Ok(());
        }
        self.emit(Event::RunFinished(test, &outcome))?;
        // With swarm testing, allow runs in which operations do not succeed, because some random
        // configurations make success impossible.
        let criteria = Criteria { allows_unavailability: trial.swarm.is_some(), ..criteria.clone() };
        let run = RunResult { verdict: criteria.judge(test, &outcome), outcome };
        let (verdict, results) = (run.verdict, &run.outcome.results);
        lock(summary).is_conclusive |= verdict.is_pass();
        let is_excused = verdict == Verdict::Unproven
            && criteria.allows_unavailability
            && !has_unexplained_doubt(test, results);
        if verdict <= Verdict::Unproven || verdict == Verdict::Missed {
            self.emit(Event::SeedValid(seed, results))?;
        }
        if verdict.is_pass() || is_excused {
            return Ok(());
        }
        let problem = results.gravest().or(results.unjudged.first()).map(|finding| finding.problem());
        let missed = if verdict == Verdict::Missed { criteria.missed(results) } else { Vec::new() };
        let mut failure = FailedSeed {
            seed,
            verdict,
            kind: match &problem {
                _ if verdict == Verdict::Missed => format!("missed {}", targets::named(&missed)),
                Some(problem) => problem.to_string(),
                None => verdict.word().to_owned(),
            },
            problem,
            missed,
            reason: results.aborted.as_ref().map_or_else(|| results.reason(), |aborted| aborted.reason()),
            operations: run.outcome.run.history.requests().count(),
            folder: None,
        };
        let place =
            *lock(summary).kinds.entry(failure.kind.clone()).and_modify(|count| *count += 1).or_insert(1);
        self.emit(Event::SeedFailed { test, run: &run, is_new: place == 1 })?;
        if place <= STORED_PER_KIND {
            let mut outcome = run.outcome;
            trial.look_inside(test, &mut outcome);
            let targets = targets::measure(&criteria.targets, &outcome.results);
            // Runs are stored one at a time, because they share the `latest` links.
            let _storing = lock(summary);
            let run = RunResult { outcome, verdict };
            match run.store(keeping, test, seed, (options.replay)(seed), &targets) {
                Ok(kept) => failure.folder = Some(kept.folder),
                Err(error) => self.emit(Event::NotStored(seed, &error))?,
            }
        }
        lock(summary).failures.push(failure);
        Ok(())
    }
}

fn lock(summary: &Mutex<SweepSummary>) -> MutexGuard<'_, SweepSummary> {
    summary.lock().unwrap_or_else(PoisonError::into_inner)
}
