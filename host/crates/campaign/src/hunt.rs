//! A whole hunt: replays the corpus, searches, and stores and shrinks each finding.

mod evidence;

use std::mem;
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::Result;
use glomers_checker::checker::{Problem, Valid};
use glomers_search::MAX_EVENTS;
use glomers_search::hunt::{Combination, Found, Hunt, Shard, Tally, Wanted};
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

/// The number of findings that are shrunk. Later ones are only stored.
const MAX_SHRUNK: usize = 5;

/// A third of the mutants of the bug benchmark need more runs than this.
const FEW_RUNS: u64 = 100;

/// The limits of a hunt, and where it resumes.
#[derive(Clone, Debug)]
pub struct HuntOptions {
    /// The time limit for the plan's preparatory runs, replaying the corpus, searching and shrinking together.
    pub budget: Duration,
    /// The maximum number of runs.
    pub runs: Option<u64>,
    /// The number of simulated events after which the search stops.
    pub events: Option<u64>,
    /// Whether to stop at the first finding, without shrinking it.
    pub stops_at_first: bool,
    /// The directory for scenarios and progress.
    pub corpus: Option<PathBuf>,
    /// The share of the seeds to try.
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
#[non_exhaustive]
pub struct HuntSummary {
    /// The totals, including those of earlier hunts with the same corpus.
    pub tally: Tally,
    /// The runs of this hunt.
    pub runs: u64,
    /// The time spent searching.
    pub search_time: Duration,
    /// The new anomalies, in the order of their seeds.
    pub findings: Vec<Found>,
    /// Set if the hunt cannot pass even without a finding.
    pub inconclusive: Option<Inconclusive>,
    /// Why it proves little even if it passes, and the seed that shows this.
    pub doubt: Option<(u64, String)>,
    /// The combinations of its faults that no run of this hunt had.
    pub unreached: Vec<Combination>,
    /// Whether a node called a service in any run of this hunt.
    pub calls_services: bool,
}

/// Why a hunt has no verdict.
#[derive(Clone)]
#[non_exhaustive]
pub struct Inconclusive {
    /// The reason, in one line.
    pub reason: String,
    /// The causes that the first run shows.
    pub causes: Vec<String>,
}

impl HuntSummary {
    /// Whether it passes after so few runs that it would have missed many bugs.
    pub fn has_hardly_searched(&self) -> bool {
        self.verdict().is_pass() && self.tally.runs < FEW_RUNS
    }

    /// The verdict of the whole hunt.
    pub fn verdict(&self) -> Verdict {
        let unless_found = if self.inconclusive.is_some() { Valid::Unknown } else { Valid::True };
        Verdict::of_check(unless_found.max(self.tally.known.is_empty().into()), self.doubt.is_some())
    }
}

impl Campaign<'_> {
    /// Hunts until a limit is reached. `loader` loads what the scenarios of the corpus name.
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

    /// Records a finished run, on the thread that ran it.
    fn observe(&self, test: &Test, outcome: &Outcome, evidence: &Mutex<Evidence>) {
        let is_failure =
            outcome.results.gravest().is_some_and(|finding| !finding.kind.is_mere_unavailability());
        let needs_states = is_failure && self.plan.trial.has_states(&outcome.run) && !test.inspection.looks();
        let fingerprint = needs_states.then(|| fingerprint(outcome));
        lock(evidence).add(test, outcome, fingerprint);
        self.emit_from_callback(Event::RunFinished(test, outcome), evidence);
    }

    /// Emits an event where an error cannot be returned, and keeps the first error.
    fn emit_from_callback(&self, event: Event<'_>, evidence: &Mutex<Evidence>) {
        if let Err(error) = self.emit(event) {
            lock(evidence).listener_error.get_or_insert(error);
        }
    }

    /// Runs batches until a limit is reached, and handles their findings. The summary has only totals and findings.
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
            // Runs that wait to be shrunk need some of the time.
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
            // A batch ends at its first finding, so that the remaining runs do not delay it.
            let began = Instant::now();
            let found = hunt.go_on(runs_left, true, &is_over, |seed, assertions, warnings| {
                self.emit_from_callback(Event::RunCounted(seed, assertions, warnings), evidence);
            });
            search_time += began.elapsed();
            // A test that cannot start, or a subject for another workload: more runs will not help.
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
        let (tally, unreached) = (mem::take(&mut hunt.tally), hunt.unreached.iter().copied().collect());
        let runs = tally.runs - runs_before;
        Ok(HuntSummary { tally, runs, search_time, findings, unreached, ..HuntSummary::default() })
    }

    /// Why the hunt cannot pass. `without_verdict` describes a run or a scenario that had no verdict.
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

    /// Shrinks further runs of the findings whose first run stayed large.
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

    /// Reports and stores a finding, and only then shrinks it. Returns a request for more runs if the result is still large.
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
            // The seed reproduces the finding, and no later step needs the files.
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

    /// The causes that an inconclusive run shows, if there is time to repeat it.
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

/// Whether there were runs, and none of them proves anything.
fn is_futile(tally: &Tally) -> bool {
    tally.runs > 0 && tally.futile == tally.runs
}
