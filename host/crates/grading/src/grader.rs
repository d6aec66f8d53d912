//! Runs a solution on a challenge, and builds its row of the results table. All runs are ordinary tests that
//! `host test` can replay.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::sync::{Arc, Mutex, PoisonError, mpsc};
use std::thread;

use anyhow::{Result, ensure};
use glomers_campaign::Plan;
use glomers_campaign::trial::spec::TestSpec;
use glomers_simulator::nemesis::Fault;
use glomers_simulator::{Progress, Test};

use super::assignment::Claim;
use super::cache::Key;
use super::list::{BUSY, CHALLENGES, Challenge, MAIN, Series};
use super::partitions::Pattern;
use super::row::{Grade, Row};
use super::run::Run;
use super::slots::{Need, Priority, Slots};
use super::solution::Solution;
use crate::{Frontend, Invocation};

/// How many seeds are tried when a solution narrowly misses a target.
const NEAR_MISS_SEEDS: u64 = 4;

/// Further runs may start on idle cores once the main run has completed `1 / HEAD_START` of its load.
const HEAD_START: u64 = 4;

/// A short run, which shows whether a program that has failed on a single node works at all in a cluster.
const SCREENING: Series = Series { flags: "--time-limit 1 --rate 20", has_targets: false, ..MAIN };

/// Runs the tests of a challenge on a solution, and turns their results into a row.
pub(super) struct Grader<'a> {
    /// The number of seeds that the user requested with `--seeds`.
    pub seeds: u64,
    pub slots: &'a Slots,
    pub frontend: &'a dyn Frontend,
    /// Setting this flag cancels all runs. The resulting rows must then be discarded.
    pub interrupt: Arc<AtomicBool>,
    pub memory: Memory,
}

/// A test with its seed.
struct Job {
    series: Series,
    test: Invocation,
    /// The test plan, which all jobs of a series share.
    plan: Arc<Plan>,
}

/// Memoizes runs by replay command, because several parts of a workload need the same run. Each run's lock is
/// held while that run is in progress.
type Memory = Mutex<BTreeMap<String, Arc<Mutex<Option<Arc<Run>>>>>>;

/// Why a job is run.
#[derive(Clone, Copy)]
enum Role<'r> {
    /// A run whose metrics are reported. The callback signals that further runs may start.
    Main(&'r (dyn Fn() + Sync)),
    /// An additional run, which is cancelled as soon as the callback returns false.
    Further(&'r (dyn Fn() -> bool + Sync)),
}

impl Grader<'_> {
    /// Grades a solution on one challenge. If the claim is inferred, `earlier` holds the solution's verdicts
    /// on earlier parts, so that it is not failed for a part that it never attempted.
    pub fn grade(
        &self,
        challenge: &'static Challenge,
        solution: &Solution,
        claim: Claim,
        earlier: &[Grade],
    ) -> Result<Row> {
        let skipped = || Ok(Row::without_run(challenge, Some(solution), Grade::Skipped));
        let not_started = || Ok(Row::without_run(challenge, None, Grade::NotStarted));
        let mut since_pass = earlier.iter().copied().skip_while(|verdict| *verdict != Grade::Pass);
        let has_passed = since_pass.next().is_some();
        match since_pass.find(|verdict| ![Grade::Pass, Grade::Missed].contains(verdict)) {
            Some(Grade::NotStarted) => return not_started(),
            Some(_) => return skipped(),
            None => {}
        }
        let test = solution.test(challenge.spec());
        let purpose = format!("challenge {} with {} seeds", challenge.id, self.seeds);
        let key_now = || Key::of(&purpose, &test, self.frontend);
        // A challenge that the solution does not attempt is not a failure, so that outcome is cached too.
        let unclaimed = |key: &Key| key.with(&format!("unclaimed: {claim:?}, {has_passed}"));
        let key = key_now();
        if let Some(key) = key.as_ref().filter(|_| self.frontend.reads_cache()) {
            if let Some(row) = key.load().and_then(|pass| Row::of_pass(challenge, solution, &test, pass)) {
                return Ok(row);
            } else if unclaimed(key).load() == Some(true) {
                return not_started();
            }
        }
        // Skip a solution that failed the first part, which already shows the bug. The exception is a program
        // that needs a peer, so the second part gets a short screening run.
        let has_only_failed = !has_passed && !earlier.is_empty();
        if has_only_failed && (earlier.len() > 1 || !self.passes_screening(challenge, solution)?) {
            return skipped();
        }
        let row = self.run_challenge(challenge, solution)?;
        let row = if has_passed { row.with_known_start() } else { row };
        let is_unclaimed = row.verdict != Grade::Pass
            && match claim {
                Claim::Stated => false,
                Claim::Inferred => has_passed && row.shown.as_ref().is_some_and(|run| run.is_solitary),
                Claim::Borrowed => true,
            };
        // Do not cache after an interrupt, which truncates runs, or if the key has changed: a plugin's file
        // is read again for each series.
        if let Some(key) = key.filter(|key| !self.interrupt.load(Relaxed) && key_now().as_ref() == Some(key))
        {
            key.store(row.to_pass());
            unclaimed(&key).store((is_unclaimed && row.verdict != Grade::Unknown).then_some(true));
        }
        match row.verdict > Grade::Missed {
            true if has_only_failed => skipped(),
            _ if is_unclaimed => not_started(),
            _ => Ok(row),
        }
    }

    /// Whether a solution survives a short run of a challenge.
    fn passes_screening(&self, challenge: &Challenge, solution: &Solution) -> Result<bool> {
        let jobs = jobs(&[SCREENING], solution, &challenge.spec(), self.frontend)?;
        let mut runs = jobs.iter().filter_map(|job| self.run(challenge, job, solution, Role::Main(&|| {})));
        // Accept `Unproven`, because a correct program may complete too few operations in such a short run.
        Ok(runs.all(|run| run.verdict <= Grade::Unproven))
    }

    fn run_challenge(&self, challenge: &'static Challenge, solution: &Solution) -> Result<Row> {
        let spec = &if solution.is_native() { challenge.exact_spec() } else { challenge.spec() };
        let has_failed = &AtomicBool::new(false);
        let first = if solution.is_native() { &[] } else { challenge.first };
        let first = self.run_series(challenge, first, solution, spec, has_failed)?;
        // Report these short runs only for wrong results. Crashes and missing replies are easier to
        // understand in the main run, which has the challenge's own flags.
        if first.iter().any(|run| run.has_only_wrong_results()) {
            return Ok(
                Row::without_run(challenge, Some(solution), Grade::Pass).with_further(&first, self.frontend)
            );
        }
        let (start, may_start) = mpsc::channel();
        thread::scope(|scope| {
            let further = scope.spawn(move || match may_start.recv() {
                Ok(()) => self.run_further(challenge, solution, spec, has_failed),
                Err(_) => Ok(Vec::new()),
            });
            let start = move || _ = start.send(());
            let row = self.grade_main(challenge, solution, spec, &start);
            match row.as_ref().is_ok_and(|row| row.verdict == Grade::Pass) {
                true => start(),
                false => has_failed.store(true, Relaxed),
            }
            drop(start);
            let (row, further) = (row?, further.join().expect("a run does not panic"));
            Ok(if row.verdict == Grade::Pass { row.with_further(&further?, self.frontend) } else { row })
        })
    }

    /// Builds the row from the main runs alone, without the challenge's further series.
    fn grade_main(
        &self,
        challenge: &'static Challenge,
        solution: &Solution,
        spec: &TestSpec,
        on_head_start: &(dyn Fn() + Sync),
    ) -> Result<Row> {
        let (exact, role) = (challenge.exact_spec(), Role::Main(on_head_start));
        let runs = self.run_main(challenge, challenge.pattern, solution, spec, role)?;
        let mut row = Row::of(challenge, solution, &runs, self.frontend);
        let failures = || runs.iter().filter(|run| run.verdict > Grade::Missed);
        // Some failures come from conditions that only some runs of Maelstrom have.
        let milder = match row.verdict > Grade::Missed {
            true if *spec != exact && failures().all(|run| run.has_only_slow_polls()) => {
                Some((challenge.pattern, &exact, "with 1 ms of latency, polls time out"))
            }
            true if failures().all(|run| run.has_only_recovered_late()) => {
                Some((Pattern::None, spec, "it serves requests again only long after a partition"))
            }
            _ => None,
        };
        if let Some((pattern, spec, warning)) = milder {
            let runs = self.run_main(challenge, pattern, solution, spec, role)?;
            let again = Row::of(challenge, solution, &runs, self.frontend);
            row = if again.verdict == Grade::Pass { again.despite(warning, &row) } else { row };
        }
        if self.seeds == 1 && row.is_near_miss() {
            row = self.with_other_seeds(row, spec, solution, role)?;
        }
        Ok(row)
    }

    /// Runs the challenge's additional series, which must also be valid. Stops at the first failure.
    fn run_further(
        &self,
        challenge: &Challenge,
        solution: &Solution,
        spec: &TestSpec,
        has_failed: &AtomicBool,
    ) -> Result<Vec<Arc<Run>>> {
        // Only plugins get the busy-machine run. In a program, scheduling jitter delays every lock
        // acquisition, which limits a hub node's throughput more than a real busy machine would.
        let busy = (challenge.is_timed() && matches!(solution, Solution::Plugin { .. }))
            .then_some(Series { seeds: self.seeds, ..BUSY });
        let fitted = |series: &Series| if solution.is_native() { series.in_real_time() } else { *series };
        let (usual, mut conditional): (Vec<_>, Vec<_>) = challenge
            .further
            .iter()
            .map(fitted)
            .chain(busy)
            .chain(challenge.scattered())
            .partition(|series| series.suspicion.is_none());
        let mut runs = self.run_series(challenge, &usual, solution, spec, has_failed)?;
        let warnings = || runs.iter().flat_map(|run| &run.results.warnings);
        conditional.retain(|series| warnings().any(|warning| Some(warning.kind) == series.suspicion));
        if runs.iter().all(|run| run.verdict <= Grade::Missed) {
            runs.extend(self.run_series(challenge, &conditional, solution, spec, has_failed)?);
        }
        Ok(runs)
    }

    /// Runs these series up to the first failure. Omits runs whose failure their series tolerates.
    fn run_series(
        &self,
        challenge: &Challenge,
        series: &[Series],
        solution: &Solution,
        spec: &TestSpec,
        has_failed: &AtomicBool,
    ) -> Result<Vec<Arc<Run>>> {
        let jobs: Vec<_> = jobs(series, solution, spec, self.frontend)?.into_iter().enumerate().collect();
        // A failure cancels only later jobs, so the reported failure does not depend on thread timing.
        let first_failure = AtomicUsize::new(usize::MAX);
        let runs = self.slots.map(&jobs, |(at, job)| {
            let is_needed = || *at < first_failure.load(Relaxed) && !has_failed.load(Relaxed);
            let run = self.run(challenge, job, solution, Role::Further(&is_needed));
            let run = run.filter(|run| {
                run.verdict <= Grade::Missed
                    || run.has_unresponsive_node
                    || job.series.is_failed_by(&run.results)
            });
            if run.as_ref().is_some_and(|run| run.verdict > Grade::Missed) {
                first_failure.fetch_min(*at, Relaxed);
            }
            run
        });
        Ok(runs.into_iter().flatten().collect())
    }

    /// Retries a narrowly missed target with other seeds. fly.io's test is one random run too, and a solution
    /// at the limit passes some of the time.
    fn with_other_seeds(
        &self,
        missed: Row,
        spec: &TestSpec,
        solution: &Solution,
        role: Role<'_>,
    ) -> Result<Row> {
        for job in
            jobs(&[Series { seeds: NEAR_MISS_SEEDS, ..MAIN }], solution, spec, self.frontend)?.iter().skip(1)
        {
            let Some(run) = self.run(missed.of, job, solution, role) else { continue };
            match Row::of(missed.of, solution, &[run], self.frontend) {
                row if row.verdict == Grade::Pass => {
                    return Ok(row.despite("it is at the limit, and other seeds miss a target", &missed));
                }
                row if row.verdict > Grade::Missed => return Ok(row),
                _ => {}
            }
        }
        Ok(missed)
    }

    /// Runs the main series, whose metrics are compared with the targets.
    fn run_main(
        &self,
        challenge: &Challenge,
        pattern: Pattern,
        solution: &Solution,
        spec: &TestSpec,
        role: Role<'_>,
    ) -> Result<Vec<Arc<Run>>> {
        let main = Series { pattern, ..MAIN };
        let pattern = if main.pattern == Pattern::None { Pattern::None } else { Pattern::Any };
        let more = (self.seeds > 1).then_some(Series { pattern, seeds: self.seeds, ..MAIN });
        let mut jobs =
            jobs(&[main].into_iter().chain(more).collect::<Vec<_>>(), solution, spec, self.frontend)?;
        jobs.sort_by_key(|job| job.test.seed.map(|seed| seed.0));
        jobs.dedup_by_key(|job| job.test.seed);
        let runs = self.slots.map(&jobs, |job| self.run(challenge, job, solution, role));
        Ok(runs.into_iter().flatten().collect())
    }

    /// Runs a job, or reuses an identical earlier run. Returns `None` if the job was cancelled.
    fn run(&self, challenge: &Challenge, job: &Job, solution: &Solution, role: Role<'_>) -> Option<Arc<Run>> {
        let key = self.frontend.replay_command(&job.test);
        let known =
            self.memory.lock().unwrap_or_else(PoisonError::into_inner).entry(key).or_default().clone();
        let mut known = known.lock().unwrap_or_else(PoisonError::into_inner);
        if known.is_none() {
            let attempt = |need| self.attempt(challenge, job, solution, role, need);
            let run = match solution.is_native() {
                false => attempt(Need::Core),
                true if job.series.has_targets && challenge.is_timed() => attempt(Need::Machine),
                // Concurrent runs may have starved this one of CPU time. If so, repeat it alone.
                true => match attempt(Need::RealTime(&job.plan.trial.test))? {
                    run if run.may_be_overloaded() && self.slots.has_been_shared() => attempt(Need::Machine),
                    run => Some(run),
                },
            };
            *known = run.map(Arc::new);
        }
        known.clone()
    }

    /// Reserves CPU capacity and runs a job. Returns `None` if the job was cancelled.
    fn attempt(
        &self,
        challenge: &Challenge,
        job: &Job,
        solution: &Solution,
        role: Role<'_>,
        need: Need<'_>,
    ) -> Option<Run> {
        let (trial, is_main) = (&job.plan.trial, matches!(role, Role::Main(_)));
        let is_dropped = || matches!(role, Role::Further(is_needed) if !is_needed());
        (!is_dropped()).then_some(())?;
        let _slots = self.slots.reserve(need, Priority::of(challenge, &trial.test, is_main));
        (!is_dropped()).then_some(())?;
        // Native runs use the interrupt flag directly, because a process can be silent for seconds, during
        // which the progress callback cannot cancel it.
        let given_up = if is_main || solution.is_native() { self.interrupt.clone() } else { Arc::default() };
        let test = Test { given_up, ..trial.test_of(job.test.seed?) };
        let mut on_progress = |progress: Progress| {
            self.frontend.on_progress(challenge, solution, &progress);
            // Check the operation count too, because progress is also reported before the load begins.
            let is_under_way = progress.ops > 0 && progress.time_ns >= test.time_limit_ns / HEAD_START;
            match role {
                _ if solution.is_native() => {}
                Role::Main(on_head_start) if is_under_way => on_head_start(),
                _ if is_dropped() || self.interrupt.load(Relaxed) => test.given_up.store(true, Relaxed),
                _ => {}
            }
        };
        let has_targets = job.series.has_targets;
        let peers: Vec<_> =
            CHALLENGES.iter().filter(|other| has_targets && other.flags == challenge.flags).collect();
        let run = Run::of(job.series, &job.test, &job.plan, &test, &peers, &mut on_progress);
        (!is_dropped()).then_some(run)
    }
}

/// Creates one job for each seed of each series.
fn jobs(all: &[Series], solution: &Solution, spec: &TestSpec, frontend: &dyn Frontend) -> Result<Vec<Job>> {
    let mut jobs = Vec::new();
    for series in all {
        let mut test = solution.test(spec.overlay(&series.flags.parse()?)?);
        test.spec.nemesis =
            (series.pattern != Pattern::None).then(|| [Fault::Partition].into_iter().collect());
        let plan = Arc::new(test.plan(frontend)?);
        let seeds: Vec<_> = series.pattern.seeds(&plan.trial.test).take(series.seeds.try_into()?).collect();
        ensure!(
            seeds.len() as u64 == series.seeds,
            "cannot find {} seeds with suitable partitions; lower --seeds",
            series.seeds
        );
        for seed in seeds {
            test.seed = Some(seed);
            jobs.push(Job { series: *series, test: test.clone(), plan: plan.clone() });
        }
    }
    Ok(jobs)
}
