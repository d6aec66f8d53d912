//! Runs a hunt: replays the scenarios in the corpus, searches for new failures, and stores and shrinks each
//! finding.

mod evidence;

use std::mem;
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::Result;
use glomers_checker::checker::{Problem, Valid};
use glomers_search::MAX_EVENTS;
use glomers_search::hunt::{Found, Hunt, Reach, Shard, Tally, Wanted};
use glomers_simulator::Test;
use glomers_simulator::random::Seed;

use self::evidence::Evidence;
use super::corpus::Corpus;
use super::deadline::Deadline;
use super::shrink::unshrunk;
use super::{Campaign, Event, FIRST_SEED, Loader, Plan};
use crate::counterexample::{Counterexample, Replay};
use crate::preparation::Preparation;
use crate::trial::Outcome;
use crate::trial::rerun::fingerprint;
use crate::verdict::Verdict;

/// The time limit for shrinking one finding.
const SHRINK_TIME_PER_FINDING: Duration = Duration::from_secs(20);

/// The maximum number of findings that a hunt shrinks. Further findings are stored without shrinking.
pub const MAX_SHRUNK: usize = 5;

/// A passing hunt with fewer runs than this is weak evidence. A third of the deliberately injected bugs in
/// the bug benchmark take more runs to find.
const FEW_RUNS: u64 = 100;

/// The options of a hunt: its limits, its corpus and its shard.
#[derive(Clone, Debug)]
pub struct HuntOptions {
    /// The total time limit. It covers the plan's preparatory runs, the replay of the corpus, the search and
    /// shrinking.
    pub budget: Duration,
    /// The maximum number of runs.
    pub runs: Option<u64>,
    /// The number of simulated events after which the search stops.
    pub events: Option<u64>,
    /// Whether to stop at the first finding, without shrinking it.
    pub stops_at_first: bool,
    /// The corpus directory, in which the hunt saves failing scenarios and its progress.
    pub corpus: Option<PathBuf>,
    /// The subset of the seeds that this hunt tries, when the search is split between several hunts.
    pub shard: Shard,
}

impl Default for HuntOptions {
    fn default() -> HuntOptions {
        HuntOptions {
            budget: Duration::MAX,
            runs: None,
            events: None,
            stops_at_first: false,
            corpus: None,
            shard: Shard::WHOLE,
        }
    }
}

/// The result of a hunt.
#[derive(Default)]
pub struct HuntSummary {
    /// The totals, including those of earlier hunts with the same corpus.
    pub tally: Tally,
    /// The number of runs in this hunt, excluding earlier hunts.
    pub runs: u64,
    /// The time spent searching.
    pub search_time: Duration,
    /// The new anomalies, in the order of their seeds.
    pub findings: Vec<Found>,
    /// The reason why the hunt cannot pass even if it finds nothing, if there is such a reason.
    pub inconclusive: Option<Inconclusive>,
    /// If a run found no violation but is weak evidence of correctness, its seed and the reason for the
    /// doubt.
    pub doubt: Option<(u64, String)>,
    /// The extremes of the outages, delays and clocks in this hunt's runs.
    pub reach: Reach,
    /// Whether a node called a service in any run of this hunt.
    pub calls_services: bool,
}

/// Why a hunt has no verdict.
#[derive(Clone)]
pub struct Inconclusive {
    /// The reason, in one line.
    pub reason: String,
    /// Lines that explain the reason, taken from the first run.
    pub causes: Vec<String>,
}

impl HuntSummary {
    /// Whether the hunt found nothing, but with so few runs that it would have missed many bugs.
    pub fn has_hardly_searched(&self) -> bool {
        self.verdict() <= Verdict::Unproven && self.tally.runs < FEW_RUNS
    }

    /// The verdict of the whole hunt.
    pub fn verdict(&self) -> Verdict {
        let unless_found = if self.inconclusive.is_some() { Valid::Unknown } else { Valid::True };
        Verdict::of_check(unless_found.max(self.tally.known.is_empty().into()), self.doubt.is_some())
    }
}

impl Campaign<'_> {
    /// Runs a hunt until it reaches one of its limits. `loader` loads the plugins and workloads that the
    /// corpus's scenarios need.
    pub fn hunt(&self, options: &HuntOptions, loader: &dyn Loader) -> Result<HuntSummary> {
        let Preparation { elapsed, obstacle, .. } = &self.plan.preparation;
        if obstacle.is_some() {
            return Ok(HuntSummary { inconclusive: obstacle.clone(), ..HuntSummary::default() });
        }
        let deadline = Deadline::new(options.budget.saturating_sub(*elapsed), &self.interrupt);
        let _limit = self.plan.trial.subject.limit_optimization(deadline.remaining());
        let first = self.plan.request.seed.map_or(FIRST_SEED, |seed| seed.0);
        let (mut corpus, mut tally) = (None, Tally { next: first, ..Tally::default() });
        let mut without_verdict = None;
        if let Some(folder) = &options.corpus {
            let opened;
            (opened, tally) = Corpus::open(self, folder, options.shard, tally)?;
            let replays = opened.replay(self, loader, &deadline)?;
            for failure in replays.failures {
                tally.known.entry(failure).or_default();
            }
            without_verdict = replays.without_verdict;
            corpus = Some(opened);
        }
        self.emit(Event::SearchStarted)?;
        let evidence = Mutex::default();
        let observer = |test: &Test, outcome: &Outcome| self.observe(test, outcome, &evidence);
        let mut hunt = Hunt::new(&self.plan.trial, tally).sharded(options.shard);
        hunt.postpone(&self.plan.trial.expensive_seeds(first), first);
        hunt.observe(&observer);
        hunt.cancelled = deadline.cancelled.clone();
        let mut summary = self.search(&mut hunt, options, &mut corpus, &deadline, &evidence)?;
        if let Some(corpus) = &corpus {
            corpus.save(&summary.tally)?;
        }
        let Evidence { limitation, doubts, calls_services, listener_error, .. } =
            mem::take(&mut *lock(&evidence));
        listener_error.map_or(Ok(()), Err)?;
        let limitation = limitation.map(|(seed, reason)| format!("seed {seed} has no verdict: {reason}"));
        summary.inconclusive =
            self.why_inconclusive(&summary, without_verdict.or(limitation), Seed(first), &deadline);
        self.shrink_others(mem::take(&mut hunt.wanted), &mut corpus, &deadline)?;
        Ok(HuntSummary { doubt: doubts.of_hunt(), calls_services, ..summary })
    }

    /// Adds a finished run to `evidence` and notifies the listener. Called on the thread that executed the
    /// run.
    fn observe(&self, test: &Test, outcome: &Outcome, evidence: &Mutex<Evidence>) {
        let is_failure =
            outcome.results.gravest().is_some_and(|finding| !finding.kind.is_mere_unavailability());
        let needs_states = is_failure && self.plan.trial.has_states(&outcome.run) && !test.inspection.looks();
        let fingerprint = needs_states.then(|| fingerprint(outcome));
        lock(evidence).add(test, outcome, fingerprint);
        self.emit_from_callback(Event::RunFinished(test, outcome), evidence);
    }

    /// Emits an event from a callback that cannot return an error. The listener's first error is saved in
    /// `evidence` instead.
    fn emit_from_callback(&self, event: Event<'_>, evidence: &Mutex<Evidence>) {
        if let Err(error) = self.emit(event) {
            lock(evidence).listener_error.get_or_insert(error);
        }
    }

    /// Runs batches of seeds until a limit is reached, and stores and shrinks their findings. The caller
    /// fills in the summary's `inconclusive`, `doubt` and `calls_services` fields.
    fn search(
        &self,
        hunt: &mut Hunt<'_>,
        options: &HuntOptions,
        corpus: &mut Option<Corpus>,
        deadline: &Deadline,
        evidence: &Mutex<Evidence>,
    ) -> Result<HuntSummary> {
        let (runs_before, events_before) = (hunt.tally.runs, hunt.tally.events);
        let (mut findings, mut search_time) = (Vec::new(), Duration::ZERO);
        while lock(evidence).listener_error.is_none() {
            // If failing runs are waiting to be shrunk, end the search early enough to leave time for them.
            let has_waiting_runs = hunt.wanted.iter().any(|wanted| !wanted.others.is_empty());
            let reserve = if has_waiting_runs {
                self.time_per_finding().min(options.budget / 4)
            } else {
                Duration::ZERO
            };
            let is_over = || deadline.remaining() <= reserve;
            let runs_left = options.runs.map_or(u64::MAX, |runs| runs - (hunt.tally.runs - runs_before));
            let has_enough_events =
                options.events.is_some_and(|events| hunt.tally.events - events_before >= events);
            let has_enough_findings = options.stops_at_first && !findings.is_empty();
            if is_over() || runs_left == 0 || has_enough_events || has_enough_findings {
                break;
            }
            // A batch stops at its first finding, so that the finding is reported without waiting for the
            // remaining runs.
            let began = Instant::now();
            let found = hunt.go_on(runs_left, true, &is_over, |seed, assertions, warnings| {
                self.emit_from_callback(Event::RunCounted(seed, assertions, warnings), evidence);
            });
            search_time += began.elapsed();
            // If every run so far was inconclusive, more runs will not help. For example, the nodes cannot
            // start, or they implement a different workload.
            if is_futile(&hunt.tally) {
                break;
            }
            let failures = mem::take(&mut lock(evidence).failures);
            for found in found {
                let shrinks = !options.stops_at_first && findings.len() < MAX_SHRUNK;
                hunt.wanted.extend(self.handle_finding(&found, &failures, shrinks, corpus, deadline)?);
                findings.push(found);
            }
            self.emit(Event::HuntProgress(&hunt.tally, findings.len()))?;
        }
        let tally = mem::take(&mut hunt.tally);
        let (runs, reach) = (tally.runs - runs_before, mem::take(&mut hunt.reach));
        Ok(HuntSummary { tally, runs, search_time, findings, reach, ..HuntSummary::default() })
    }

    /// Returns the reason why the hunt cannot pass, if there is one. `without_verdict` describes a run or a
    /// scenario that had no verdict.
    fn why_inconclusive(
        &self,
        HuntSummary { tally, runs, .. }: &HuntSummary,
        without_verdict: Option<String>,
        first: Seed,
        deadline: &Deadline,
    ) -> Option<Inconclusive> {
        if is_futile(tally) {
            let reason =
                format!("every run was inconclusive: {}", tally.why_futile.clone().unwrap_or_default());
            return Some(Inconclusive { reason, causes: self.causes(first, deadline) });
        }
        (*runs == 0 && deadline.is_over())
            .then(|| "the hunt ended before its first run did; raise --for".to_owned())
            .or(without_verdict)
            .map(|reason| Inconclusive { reason, causes: Vec::new() })
            .or_else(|| self.plan.preparation.doubt.clone().filter(|_| tally.known.is_empty()))
    }

    /// For each finding whose counterexample is still large, shrinks other runs with the same problem to look
    /// for a smaller counterexample.
    fn shrink_others(
        &self,
        wanted: Vec<Wanted>,
        corpus: &mut Option<Corpus>,
        deadline: &Deadline,
    ) -> Result<()> {
        for Wanted { problem, known, others } in wanted {
            if others.is_empty() || deadline.is_over() {
                continue;
            }
            self.emit(Event::ShrinkingOthers(&problem))?;
            match self.shrink_best(others, &problem, self.shrink_time(deadline), known.entries())? {
                Some(smaller) => keep(corpus, &problem, &smaller)?,
                None => self.emit(Event::NoneSmaller)?,
            }
        }
        Ok(())
    }

    /// Reports and stores a finding, and then shrinks it. If the shrunk run is still large, returns a request
    /// to collect more runs with the same problem.
    fn handle_finding(
        &self,
        found: &Found,
        known: &[blake3::Hash],
        shrinks: bool,
        corpus: &mut Option<Corpus>,
        deadline: &Deadline,
    ) -> Result<Option<Wanted>> {
        let (Plan { spec, trial, keeping, .. }, Found { problem, candidate, .. }) = (self.plan, found);
        let replay = Replay::of(spec, trial, candidate, known)?;
        self.emit(Event::Found(found, &replay.outcome))?;
        let stored = match replay.store(keeping.clone(), unshrunk(candidate.clone()), problem) {
            Ok(stored) => stored,
            // Continue without the stored files: no later step needs them, and the seed is enough to
            // reproduce the finding.
            Err(error) if !shrinks && corpus.is_none() => {
                return self.emit(Event::NotStored(candidate.test.seed, &error)).map(|()| None);
            }
            Err(error) => return Err(error),
        };
        keep(corpus, problem, &stored)?;
        self.emit(Event::Stored(&stored.kept.folder))?;
        if !shrinks {
            return Ok(None);
        }
        if deadline.is_over() {
            return self.emit(Event::NoTimeToShrink(&stored.kept.folder)).map(|()| None);
        }
        drop(stored);
        let small = self.shrink(candidate.clone(), problem, self.shrink_time(deadline))?;
        keep(corpus, problem, &small)?;
        let known = small.shrunk.candidate.size();
        Ok((!known.is_small()).then(|| Wanted { problem: problem.clone(), known, others: Vec::new() }))
    }

    /// Repeats the run of `seed`, and returns the lines that explain why it was inconclusive. Returns no
    /// lines if the deadline cuts the run short.
    fn causes(&self, seed: Seed, deadline: &Deadline) -> Vec<String> {
        let trial = &self.plan.trial;
        let test = deadline.bound(Test { max_events: MAX_EVENTS, ..trial.test_of(seed) });
        let results = trial.run_as(&test, &mut |_| {}).results;
        results.explanation().into_iter().filter(|_| !deadline.has_cancelled()).map(str::to_owned).collect()
    }

    fn time_per_finding(&self) -> Duration {
        SHRINK_TIME_PER_FINDING * self.plan.trial.subject.time_factor()
    }

    fn shrink_time(&self, deadline: &Deadline) -> Duration {
        deadline.remaining().min(self.time_per_finding())
    }
}

fn lock(evidence: &Mutex<Evidence>) -> MutexGuard<'_, Evidence> {
    evidence.lock().unwrap_or_else(PoisonError::into_inner)
}

fn keep(corpus: &mut Option<Corpus>, problem: &Problem, run: &Counterexample) -> Result<()> {
    corpus.as_mut().map_or(Ok(()), |corpus| corpus.keep(problem, &run.schedule()))
}

/// Whether the hunt has at least one run, and every run was inconclusive.
fn is_futile(tally: &Tally) -> bool {
    tally.runs > 0 && tally.futile == tally.runs
}
