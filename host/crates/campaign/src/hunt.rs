//! A whole hunt: replays the corpus, searches, and stores and shrinks each finding.

use std::mem;
use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use anyhow::Result;
use glomers_checker::checker::{Problem, Valid};
use glomers_search::MAX_EVENTS;
use glomers_search::hunt::{Combination, Found, Hunt, Shard, Tally, Wanted};
use glomers_simulator::random::Seed;
use glomers_simulator::{Test, livelock};

use super::corpus::Corpus;
use super::deadline::Deadline;
use super::shrink::unshrunk;
use super::{Campaign, Event, FIRST_SEED, Loader, Plan};
use crate::counterexample::{Counterexample, Replay};
use crate::hunt_defaults::has_service_calls;
use crate::preparation::Preparation;
use crate::trial::Outcome;
use crate::trial::rerun::fingerprint;
use crate::verdict::{Verdict, is_limitation};

/// The time limit for shrinking one finding.
const SHRINK_TIME_PER_FINDING: Duration = Duration::from_secs(20);

/// The number of findings that are shrunk. Later ones are only stored.
const MAX_SHRUNK: usize = 5;

/// A quarter of the mutants of the bug benchmark need more runs than this.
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
        let Preparation { elapsed, obstacle, doubt } = &self.plan.preparation;
        if obstacle.is_some() {
            let (tally, search_time, findings) = Default::default();
            return Ok(HuntSummary {
                tally,
                runs: 0,
                search_time,
                findings,
                inconclusive: obstacle.clone(),
                doubt: None,
                unreached: Vec::new(),
                calls_services: false,
            });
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
        let (runs_before, events_before) = (tally.runs, tally.events);
        let listener_error = OnceLock::new();
        let emit = |event: Event<'_>| drop(self.emit(event).map_err(|error| listener_error.set(error)));
        // The lowest seed that reached a limitation of the simulator, and the reason.
        let limitation = Mutex::new(None::<(u64, String)>);
        let doubts = Mutex::new(Doubts::default());
        // The fingerprints of the current batch's failing runs, if their nodes have states to capture.
        let failures = Mutex::new(Vec::new());
        let calls_services = AtomicBool::new(false);
        let observer = |test: &Test, outcome: &Outcome| {
            calls_services.fetch_or(has_service_calls(&outcome.run), Relaxed);
            let is_failure =
                outcome.results.gravest().is_some_and(|finding| !finding.kind.is_mere_unavailability());
            if is_failure && self.plan.trial.has_states(&outcome.run) && !test.inspection.looks() {
                let hash = fingerprint(outcome);
                failures.lock().unwrap_or_else(PoisonError::into_inner).push(hash);
            }
            doubts.lock().unwrap_or_else(PoisonError::into_inner).add(test, outcome);
            if is_limitation(&outcome.results) {
                let mut lowest = limitation.lock().unwrap_or_else(PoisonError::into_inner);
                keep_lowest(&mut lowest, test.seed, outcome.results.reason());
            }
            emit(Event::RunFinished(test, outcome));
        };
        let mut hunt = Hunt::new(&self.plan.trial, tally).sharded(options.shard);
        hunt.postpone(&self.plan.trial.expensive_seeds(first), first);
        hunt.observe(&observer);
        hunt.cancelled = deadline.cancelled.clone();
        let (mut findings, mut search_time) = (Vec::new(), Duration::ZERO);
        while listener_error.get().is_none() {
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
                emit(Event::RunCounted(seed, assertions, warnings));
            });
            search_time += began.elapsed();
            // A test that cannot start, or a subject for another workload: more runs will not help.
            if is_futile(&hunt.tally) {
                break;
            }
            let failures = mem::take(&mut *failures.lock().unwrap_or_else(PoisonError::into_inner));
            for found in found {
                let shrinks = !options.stops_at_first && findings.len() < MAX_SHRUNK;
                hunt.wanted.extend(self.handle_finding(
                    &found,
                    &failures,
                    shrinks,
                    &mut corpus,
                    &deadline,
                )?);
                findings.push(found);
            }
            self.emit(Event::HuntProgress(&hunt.tally, findings.len()))?;
        }
        let (tally, wanted) = (mem::take(&mut hunt.tally), mem::take(&mut hunt.wanted));
        let unreached = hunt.unreached.iter().copied().collect();
        if let Some(corpus) = &corpus {
            corpus.save(&tally)?;
        }
        listener_error.into_inner().map_or(Ok(()), Err)?;
        let runs = tally.runs - runs_before;
        let inconclusive = if is_futile(&tally) {
            let reason =
                format!("every run was inconclusive: {}", tally.why_futile.clone().unwrap_or_default());
            Some(Inconclusive { reason, causes: self.causes(Seed(first), &deadline) })
        } else {
            let no_run = (runs == 0 && deadline.is_over())
                .then(|| "the hunt ended before its first run did; raise --for".to_owned());
            let limitation = limitation.lock().unwrap_or_else(PoisonError::into_inner).take();
            let limitation = limitation.map(|(seed, reason)| format!("seed {seed} has no verdict: {reason}"));
            no_run
                .or(without_verdict)
                .or(limitation)
                .map(|reason| Inconclusive { reason, causes: Vec::new() })
                .or_else(|| doubt.clone().filter(|_| tally.known.is_empty()))
        };
        for Wanted { problem, known, others } in wanted {
            if others.is_empty() || deadline.is_over() {
                continue;
            }
            self.emit(Event::ShrinkingOthers(&problem))?;
            match self.shrink_best(others, &problem, self.shrink_time(&deadline), known.entries())? {
                Some(smaller) => keep(&mut corpus, &problem, &smaller)?,
                None => self.emit(Event::NoneSmaller)?,
            }
        }
        let doubt = doubts.lock().unwrap_or_else(PoisonError::into_inner).of_hunt();
        let calls_services = calls_services.load(Relaxed);
        Ok(HuntSummary { tally, runs, search_time, findings, inconclusive, doubt, unreached, calls_services })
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

/// The unproven runs of a hunt, each as its seed and its doubt. The lowest seed is kept.
#[derive(Default)]
struct Doubts {
    first: Option<(u64, String)>,
    /// The first that neither a short load nor heavy faults explain, which a hunt has in many runs.
    first_unexplained: Option<(u64, String)>,
    /// The first that a message loop or the limit on events has ended.
    first_unfinished: Option<(u64, String)>,
    has_valid_run: bool,
}

impl Doubts {
    /// Faults do not explain a doubt if this share of the operations succeeded.
    const MIN_AVAILABILITY: f64 = 0.9;

    fn add(&mut self, test: &Test, Outcome { run, results, .. }: &Outcome) {
        if let Some(reason) = livelock::why_unfinished(test, run) {
            let branches = test.variation.branches.iter();
            let flags: String =
                branches.map(|branch| format!(" --branch {}={}", branch.at_ns, branch.seed)).collect();
            let reason = if flags.is_empty() { reason } else { format!("continued by{flags}, {reason}") };
            return keep_lowest(&mut self.first_unfinished, test.seed, reason);
        }
        self.has_valid_run |= Verdict::of(results) == Verdict::Valid;
        // A seed does not repeat a continuation.
        let Some(doubt) = results.doubt.as_ref().filter(|_| test.variation.branches.is_empty()) else {
            return;
        };
        keep_lowest(&mut self.first, test.seed, doubt.clone());
        let is_checked = !results.warnings.iter().any(|warning| warning.says_that_nothing_was_judged());
        if is_checked && results.availability.ok_fraction >= Self::MIN_AVAILABILITY {
            keep_lowest(&mut self.first_unexplained, test.seed, doubt.clone());
        }
    }

    fn of_hunt(&self) -> Option<(u64, String)> {
        let of_all_runs = self.first.as_ref().filter(|_| !self.has_valid_run);
        self.first_unfinished.as_ref().or(self.first_unexplained.as_ref()).or(of_all_runs).cloned()
    }
}

/// Keeps the reason with the lowest seed, so that the order in which runs finish does not matter.
fn keep_lowest(lowest: &mut Option<(u64, String)>, seed: Seed, reason: String) {
    *lowest = lowest.take().into_iter().chain([(seed.0, reason)]).min();
}

fn keep(corpus: &mut Option<Corpus>, problem: &Problem, run: &Counterexample) -> Result<()> {
    corpus.as_mut().map_or(Ok(()), |corpus| corpus.keep(problem, &run.schedule()))
}

/// Whether there were runs, and none of them proves anything.
fn is_futile(tally: &Tally) -> bool {
    tally.runs > 0 && tally.futile == tally.runs
}
