//! Searches for failing runs. Each seed gives a run with its own configuration, or continues an earlier run
//! from a rare situation. Runs are planned in batches and counted in order, so the same seeds give the same
//! findings on any number of cores.

mod frontier;
mod order;
mod reach;
mod shard;
mod volume;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use rayon::iter::{IntoParallelIterator, ParallelIterator};
use rustc_hash::FxHashSet;
use serde::{Deserialize, Serialize};

use self::frontier::Frontier;
use self::order::Order;
pub use self::reach::Reach;
pub use self::shard::Shard;
use glomers_checker::checker::verdict::Finding;
use glomers_checker::checker::{Anomaly, Problem, Valid};
use glomers_simulator::inspection::assertions::Assertions;
use glomers_simulator::inspection::visits::Visit;
use glomers_simulator::random::Seed;
use glomers_simulator::results::Verdict;
use glomers_simulator::strategies::{Branch, Strategy};
use glomers_simulator::{Test, failed_start};

use self::volume::Volume;
use super::shrink::{Candidate, Size};
use super::{MAX_EVENTS, Outcome, Runner};

/// The number of runs that are planned together, before any of their results is known.
const BATCH_RUNS: u64 = 16;

/// The number of runs after which each batch gets one more continuation, up to half of the batch. A fresh run
/// costs half as much and finds most bugs sooner, so the search for deep bugs grows only as the hunt rules
/// out shallow ones.
const RUNS_PER_CONTINUATION: u64 = 128;

/// The most alternative runs to keep for a problem. Any of them may shrink further than the first one did.
const MAX_OTHERS: usize = 4;

/// A function that sees each test and its outcome, on the thread that ran it.
pub type Observer<'a> = &'a (dyn Fn(&Test, &Outcome) + Sync);

/// A hunt in progress.
pub struct Hunt<'a> {
    runner: &'a dyn Runner,
    observer: Observer<'a>,
    shard: Shard,
    /// Once this flag is set, runs in progress stop and are not counted.
    pub cancelled: Arc<AtomicBool>,
    /// The hunt's progress and statistics.
    pub tally: Tally,
    /// The known problems for which a smaller counterexample is wanted.
    pub wanted: Vec<Wanted>,
    /// The extremes of the runs' outages, delays and clocks. A resumed hunt counts only its own runs.
    pub reach: Reach,
    order: Order,
    frontier: Frontier,
    volume: Volume,
}

/// The seeds that determine one run of a hunt.
#[derive(Clone)]
struct Attempt {
    seed: Seed,
    branches: Vec<Branch>,
}

/// A known problem, with later runs that may shrink to a smaller counterexample.
pub struct Wanted {
    /// The problem that the runs must show.
    pub problem: Problem,
    /// The size of the first counterexample after shrinking.
    pub known: Size,
    /// The smallest later runs with the problem, in order of size.
    pub others: Vec<Candidate>,
}

impl Wanted {
    fn consider(&mut self, problems: &[Problem], candidate: &Candidate) {
        let size = candidate.size().entries();
        let place = self.others.partition_point(|other| other.size().entries() <= size);
        if place < MAX_OTHERS && problems.contains(&self.problem) {
            self.others.insert(place, candidate.clone());
            self.others.truncate(MAX_OTHERS);
        }
    }
}

/// A hunt's progress and statistics. A corpus stores them, so that the hunt can resume.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub struct Tally {
    /// The next seed to try.
    pub next: u64,
    /// The number of completed runs.
    pub runs: u64,
    /// The total number of events in all runs.
    pub events: u64,
    /// The total number of client operations in all runs.
    pub operations: u64,
    /// The number of runs with a violation.
    pub invalid: u64,
    /// The number of runs for which the checkers reached no verdict.
    pub undecided: u64,
    /// The seed of the first undecided run, and the reason.
    pub example_undecided: Option<(u64, String)>,
    /// The number of runs that prove nothing, because too few operations succeeded, or the run did not start
    /// or end.
    pub futile: u64,
    /// Why the first futile run proved nothing.
    pub why_futile: Option<String>,
    /// The number of runs that were stopped at the event limit.
    pub endless: u64,
    /// The seed of the first run that reached the event limit.
    pub example_endless: Option<u64>,
    /// For each family of faults, the number of runs that had it.
    pub faults: BTreeMap<String, u64>,
    /// The [`Coverage`](glomers_simulator::inspection::coverage::Coverage) features that any run has reached.
    pub features: FxHashSet<u64>,
    /// The number of the last run that reached a new coverage feature.
    pub last_new: u64,
    /// For each known problem, the number of runs that showed it. It is 0 if only a stored scenario does.
    pub known: BTreeMap<String, u64>,
}

/// A run with a problem that no earlier run had.
pub struct Found {
    /// The most severe of the run's new problems.
    pub problem: Problem,
    /// The run's other new problems.
    pub others: Vec<Problem>,
    /// The failing run, ready to replay or shrink.
    pub candidate: Candidate,
    /// The run's number within the hunt, from 1.
    pub run: u64,
    /// The hunt's total number of events at the end of this run.
    pub events: u64,
}

/// The parts of a run's outcome that the hunt keeps.
struct RunSummary {
    events: u64,
    operations: u64,
    /// The states that the run reached, from which a later run can branch with another seed.
    visits: Vec<Visit>,
    /// Whether the workload's checker and the invariants have come to a verdict.
    is_judged: bool,
    faults: BTreeSet<String>,
    reach: Reach,
    features: FxHashSet<u64>,
    assertions: Assertions,
    /// The checkers' warnings, if the run is valid.
    warnings: Vec<Finding>,
    /// The run's problems, the most severe first.
    problems: Vec<Problem>,
    /// Whether the run was aborted. Its problems then count only if the nodes start in another run.
    is_aborted: bool,
    /// The reason, if the run proves nothing.
    futile: Option<String>,
    candidate: Option<Candidate>,
}

impl<'a> Hunt<'a> {
    /// Creates a hunt that resumes from the progress in `tally`.
    pub fn new(runner: &'a dyn Runner, tally: Tally) -> Hunt<'a> {
        let cancelled = runner.test().given_up.clone();
        let (wanted, order, frontier, volume) = Default::default();
        Hunt {
            runner,
            observer: &|_, _| {},
            shard: Shard::WHOLE,
            cancelled,
            tally,
            wanted,
            reach: Reach::default(),
            order,
            frontier,
            volume,
        }
    }

    /// Restricts the hunt to the seeds of one shard.
    pub fn sharded(mut self, shard: Shard) -> Hunt<'a> {
        self.tally.next = shard.first_from(self.tally.next);
        Hunt { shard, ..self }
    }

    /// Moves these seeds behind the first batches, in the given order. `first` is the seed at which the hunt
    /// began, even if it has been resumed since. The seeds must lie within those batches, and the shard must
    /// already be set.
    pub fn postpone(&mut self, expensive: &[Seed], first: u64) {
        self.order = Order::postponing(expensive, first, self.shard);
    }

    /// Registers a callback that receives every later run and its outcome.
    pub fn observe(&mut self, observer: Observer<'a>) {
        self.observer = observer;
    }

    /// Runs one batch of at most `most` runs, and returns the new findings. Calls `each` with every run's
    /// assertions and warnings. Stops early if `is_over` returns true, or at the first finding if
    /// `is_first_enough`.
    pub fn go_on(
        &mut self,
        most: u64,
        is_first_enough: bool,
        is_over: &(dyn Fn() -> bool + Sync),
        mut each: impl FnMut(Seed, &Assertions, &[Finding]),
    ) -> Vec<Found> {
        let attempts: Vec<Attempt> = (0..BATCH_RUNS.min(most)).map(|place| self.plan(place)).collect();
        let (runner, known, wanted) = (self.runner, &self.tally.known, &self.wanted);
        let is_wanted = |problem: &Problem| {
            !known.contains_key(&problem.to_string())
                || wanted.iter().any(|wanted| wanted.problem == *problem)
        };
        let last_needed = AtomicU64::new(u64::MAX);
        let attempt = |place: u64| {
            if is_over() || place > last_needed.load(Relaxed) {
                return None;
            }
            let summary = RunSummary::of(
                runner,
                &attempts[place as usize],
                self.observer,
                &self.cancelled,
                &is_wanted,
            )?;
            let is_new = |problem: &Problem| !known.contains_key(&problem.to_string());
            let is_whole = summary.events < MAX_EVENTS && !summary.is_aborted;
            if is_first_enough && is_whole && summary.problems.iter().any(is_new) {
                last_needed.fetch_min(place, Relaxed);
            }
            Some(summary)
        };
        let summaries: Vec<_> = (0..BATCH_RUNS.min(most)).into_par_iter().map(attempt).collect();
        let mut found = Vec::new();
        // Discard the results after a skipped run, so that seeds are counted in order. A later batch repeats
        // them.
        let summaries: Vec<_> = summaries.into_iter().map_while(|summary| summary).collect();
        let can_start = self.tally.operations > 0 || summaries.iter().any(|summary| !summary.is_aborted);
        for (mut summary, attempt) in summaries.into_iter().zip(&attempts) {
            if !can_start {
                summary.problems.clear();
            }
            summary.futile.take_if(|_| !summary.problems.is_empty());
            // A warning is reported with its seed, which is not enough to replay a continuation.
            let warnings = if attempt.branches.is_empty() { &summary.warnings[..] } else { &[] };
            each(attempt.seed, &summary.assertions, warnings);
            found.extend(self.record(attempt, summary));
            if is_first_enough && !found.is_empty() {
                break;
            }
        }
        found
    }

    /// Chooses the run at index `place` of the next batch. Every kind of run uses up one seed.
    fn plan(&mut self, place: u64) -> Attempt {
        let position = self.tally.next.wrapping_add(place * self.shard.count());
        let seed = self.order.seed_at(position);
        let fresh = |seed| Attempt { seed, branches: Vec::new() };
        if self.order.is_postponed(position) {
            return fresh(seed);
        }
        if place == 0 && self.volume.is_due() {
            return fresh(self.runner.high_volume_seed(seed).unwrap_or(seed));
        }
        let continues = self.runner.test().strategies.contain(Strategy::Continuations)
            && is_continuation(place, self.tally.runs);
        continues.then(|| self.frontier.continuation(seed)).flatten().unwrap_or_else(|| fresh(seed))
    }

    fn record(&mut self, attempt: &Attempt, summary: RunSummary) -> Option<Found> {
        let tally = &mut self.tally;
        let is_fresh = attempt.branches.is_empty();
        let seed = is_fresh.then_some(attempt.seed.0);
        let has_high_volume = is_fresh && attempt.seed != self.order.seed_at(tally.next);
        self.volume.add(has_high_volume, &summary.assertions, summary.events);
        if summary.problems.is_empty() && summary.is_judged && summary.events < MAX_EVENTS {
            self.frontier.add(attempt, &summary.visits);
        }
        (tally.next, tally.runs) = (tally.next.wrapping_add(self.shard.count()), tally.runs + 1);
        tally.events += summary.events;
        tally.operations += summary.operations;
        summary.faults.into_iter().for_each(|fault| *tally.faults.entry(fault).or_default() += 1);
        self.reach.add(summary.reach);
        let before = tally.features.len();
        tally.features.extend(summary.features);
        if tally.features.len() > before {
            tally.last_new = tally.runs;
        }
        if summary.events >= MAX_EVENTS {
            (tally.endless, tally.futile) = (tally.endless + 1, tally.futile + 1);
            tally.example_endless = tally.example_endless.or(seed);
            tally.why_futile.get_or_insert_with(|| "nodes never stop sending messages".to_owned());
            return None;
        }
        tally.invalid += u64::from(!summary.problems.is_empty());
        if summary.problems.is_empty() && !summary.is_judged {
            tally.undecided += 1;
            let reason = summary.futile.clone().unwrap_or_default();
            tally.example_undecided = tally.example_undecided.take().or(seed.map(|seed| (seed, reason)));
        }
        if let Some(reason) = summary.futile {
            tally.futile += 1;
            tally.why_futile.get_or_insert(reason);
        }
        if let Some(candidate) = &summary.candidate {
            self.wanted.iter_mut().for_each(|wanted| wanted.consider(&summary.problems, candidate));
        }
        let mut new = Vec::new();
        for problem in summary.problems {
            let name = problem.to_string();
            if !tally.known.contains_key(&name) {
                new.push(problem);
            }
            *tally.known.entry(name).or_default() += 1;
        }
        if new.is_empty() {
            return None;
        }
        let problem = new.remove(0);
        let candidate = summary.candidate.expect("a run that shows something new is kept");
        Some(Found { problem, others: new, candidate, run: tally.runs, events: tally.events })
    }
}

/// Whether the run at index `place` of a batch branches from an earlier run, in a hunt that has completed
/// `runs` runs.
fn is_continuation(place: u64, runs: u64) -> bool {
    // The indices are used in the order 15, 11, 7, 3, 14 and so on. That spreads the continuations over the
    // batch, and spares the first two runs, which are for high volumes and postponed seeds.
    let rank = BATCH_RUNS - 1 - (place % 4 * 4 + place / 4);
    rank < (runs / RUNS_PER_CONTINUATION).min(BATCH_RUNS / 2)
}

impl RunSummary {
    fn of(
        runner: &dyn Runner,
        Attempt { seed, branches }: &Attempt,
        observer: Observer<'_>,
        cancelled: &Arc<AtomicBool>,
        is_wanted: &(dyn Fn(&Problem) -> bool + Sync),
    ) -> Option<RunSummary> {
        let original = || runner.continuation_of(*seed, branches);
        let mut test = original();
        (test.inspection.covers, test.max_events, test.given_up) = (true, MAX_EVENTS, cancelled.clone());
        let outcome = runner.outcome_of(&test);
        if cancelled.load(Relaxed) {
            return None;
        }
        observer(&test, &outcome);
        let has_failed_start = failed_start::is_own_fault(&test, &outcome.run, runner.is_deterministic());
        let is_failure = has_failed_start || Verdict::of(&outcome.results) == Verdict::Invalid;
        let problems = if is_failure { problems(&outcome) } else { Vec::new() };
        let candidate = problems.iter().any(is_wanted).then(|| Candidate::of(&original(), &outcome));
        let Outcome { run, results, .. } = outcome;
        // Ignore the warnings that a hunt causes itself, with runs that are very short or reach the event
        // limit.
        let is_relevant = |doubt: &&Finding| doubt.kind != Anomaly::NothingJudged && run.events < MAX_EVENTS;
        // Runs with fault rounds send few requests, so a kind of operation may never succeed by chance.
        // Ignore that finding.
        let is_sparse =
            |doubt: &&Finding| test.variation.rounds.is_some() && doubt.kind.is_mere_unavailability();
        let doubts = results.doubts().filter(is_relevant).filter(|doubt| !is_sparse(doubt));
        let has_invariants_judged = run.breaches.iter().all(|breach| breach.undecided.is_none());
        let futile = (!(results.is_telling() && has_invariants_judged)).then(|| results.reason());
        Some(RunSummary {
            reach: Reach::of(&test, &run),
            events: run.events,
            operations: run.history.requests().count() as u64,
            visits: run.measured.visits,
            is_judged: results.aborted.is_none()
                && results.workload.valid != Valid::Unknown
                && has_invariants_judged,
            faults: run.faults.into_iter().map(|fault| fault.family).collect(),
            features: run.coverage.features,
            assertions: run.assertions,
            warnings: doubts.cloned().collect(),
            problems,
            is_aborted: results.aborted.is_some(),
            futile,
            candidate,
        })
    }
}

/// A failed run's problems, the most severe first. Operations that fail under faults are not a problem,
/// unless `--availability` requires them to succeed.
fn problems(outcome: &Outcome) -> Vec<Problem> {
    let gravest = outcome.results.gravest().map(|finding| finding.problem());
    let others = outcome.results.problems().into_iter().filter(|problem| Some(problem) != gravest.as_ref());
    let all = gravest.iter().cloned().chain(others);
    all.filter(|problem| !problem.kind.is_mere_unavailability() || problem.kind == Anomaly::NotAvailable)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn continuations_grow_to_half_of_a_batch_and_spare_its_first_places() {
        let places = |runs| (0..BATCH_RUNS).filter(|place| is_continuation(*place, runs)).collect::<Vec<_>>();
        assert_eq!([0, 127, 128, 512, 1024].map(|runs| places(runs).len()), [0, 0, 1, 4, 8]);
        assert_eq!(places(u64::MAX), [2, 3, 6, 7, 10, 11, 14, 15]);
    }
}
