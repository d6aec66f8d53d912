//! A search for runs that go wrong. Each seed gives a run with a configuration of its own, or continues an earlier run from a
//! rare situation. Runs are planned in batches and counted in order, so the same seeds find the same on any number of cores.

mod combinations;
mod frontier;
mod order;
mod shard;
mod volume;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use rayon::iter::{IntoParallelIterator, ParallelIterator};
use rustc_hash::FxHashSet;
use serde::{Deserialize, Serialize};

pub use self::combinations::Combination;
use self::frontier::Frontier;
use self::order::Order;
pub use self::shard::Shard;
use glomers_checker::checker::verdict::Finding;
use glomers_checker::checker::{Anomaly, Problem, Valid};
use glomers_simulator::Test;
use glomers_simulator::inspection::assertions::Assertions;
use glomers_simulator::inspection::visits::Visit;
use glomers_simulator::random::Seed;
use glomers_simulator::results::Verdict;
use glomers_simulator::strategies::{Branch, Strategy};

use self::volume::Volume;
use super::shrink::{Candidate, Size};
use super::{MAX_EVENTS, Outcome, Runner};

/// Runs that are tried before anything is learnt from them.
const ROUND: u64 = 16;

/// A hunt only continues runs once it has seen this many, and so knows what is rare.
const FRESH_RUNS: u64 = 32;

/// Runs that are kept because they may become smaller than the first: which of them does, only trying tells.
const MAX_OTHERS: usize = 4;

/// A function that sees each test and its outcome, on the thread that ran it.
pub type Observer<'a> = &'a (dyn Fn(&Test, &Outcome) + Sync);

/// A hunt in progress.
pub struct Hunt<'a> {
    runner: &'a dyn Runner,
    observer: Observer<'a>,
    shard: Shard,
    /// Once it is set, runs in progress stop and are not counted.
    pub cancelled: Arc<AtomicBool>,
    /// What has been done so far.
    pub tally: Tally,
    /// Of what a smaller run would be welcome.
    pub wanted: Vec<Wanted>,
    /// The combinations of faults that none of its runs has had. A resumed hunt does not know those of earlier ones.
    pub unreached: BTreeSet<Combination>,
    order: Order,
    frontier: Frontier,
    volume: Volume,
}

/// What determines a run of a hunt.
#[derive(Clone)]
struct Attempt {
    seed: Seed,
    branches: Vec<Branch>,
}

/// Something that is known to be wrong, and runs that have shown it since.
pub struct Wanted {
    /// What is wrong.
    pub problem: Problem,
    /// What the first run with it was made into.
    pub known: Size,
    /// The smallest of them, the smallest first.
    pub others: Vec<Candidate>,
}

impl Wanted {
    fn look_at(&mut self, wrong: &[Problem], candidate: &Candidate) {
        let size = candidate.size().entries();
        let place = self.others.partition_point(|other| other.size().entries() <= size);
        if place < MAX_OTHERS && wrong.contains(&self.problem) {
            self.others.insert(place, candidate.clone());
            self.others.truncate(MAX_OTHERS);
        }
    }
}

/// What a hunt has done, and what it has met.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub struct Tally {
    /// The next seed.
    pub next: u64,
    /// Runs.
    pub runs: u64,
    /// Events in all of them.
    pub events: u64,
    /// Operations of clients in all of them.
    pub operations: u64,
    /// Runs in which something is wrong.
    pub invalid: u64,
    /// Runs that say nothing, because they could not be judged.
    pub undecided: u64,
    /// The seed of the first of them, and the reason.
    pub example_undecided: Option<(u64, String)>,
    /// Runs that prove nothing, good or bad: too little succeeded, or they could not begin, or had no end.
    pub futile: u64,
    /// Why the first of those was one.
    pub why_futile: Option<String>,
    /// Runs that were ended because they would have had no end.
    pub endless: u64,
    /// The seed of the first of them.
    pub example_endless: Option<u64>,
    /// Runs by the faults that there were.
    pub faults: BTreeMap<String, u64>,
    /// Everything that has ever happened, by the numbers of [`Coverage`](glomers_simulator::inspection::coverage::Coverage).
    pub features: FxHashSet<u64>,
    /// The run in which something happened for the first time last.
    pub last_new: u64,
    /// What is wrong and known, as text, with the number of runs that show it: none, if only a run that was kept does.
    pub known: BTreeMap<String, u64>,
}

/// Something that was not wrong in any run before.
pub struct Found {
    /// The gravest of what is wrong.
    pub problem: Problem,
    /// What else is wrong in this run and was not before.
    pub others: Vec<Problem>,
    /// The run.
    pub candidate: Candidate,
    /// Which run of the hunt it is, from 1.
    pub run: u64,
    /// How many events there had been by the end of it.
    pub events: u64,
}

/// What is to be remembered of a run.
struct Lesson {
    events: u64,
    operations: u64,
    /// The situations from which it can be continued.
    visits: Vec<Visit>,
    /// Whether the workload's checker and the invariants have come to a verdict.
    is_judged: bool,
    faults: BTreeSet<String>,
    combinations: Vec<Combination>,
    features: FxHashSet<u64>,
    assertions: Assertions,
    /// Of a run in which nothing is wrong.
    warnings: Vec<Finding>,
    /// The gravest first.
    wrong: Vec<Problem>,
    /// Why the run proves nothing, if it does not.
    futile: Option<String>,
    candidate: Option<Candidate>,
}

impl<'a> Hunt<'a> {
    /// A hunt that goes on from there.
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
            unreached: combinations::possible(runner.test()),
            order,
            frontier,
            volume,
        }
    }

    /// The same hunt on the seeds of one shard.
    pub fn sharded(mut self, shard: Shard) -> Hunt<'a> {
        self.tally.next = shard.first_from(self.tally.next);
        Hunt { shard, ..self }
    }

    /// Moves these seeds behind the first batches, in the given order. `first` is the seed at which the hunt began, even if it has been
    /// resumed since. The seeds must lie within those batches, and the shard must already be set.
    pub fn postpone(&mut self, expensive: &[Seed], first: u64) {
        self.order = Order::postponing(expensive, first, self.shard);
    }

    /// Shows all further runs to `observer`.
    pub fn observe(&mut self, observer: Observer<'a>) {
        self.observer = observer;
    }

    /// Tries some more runs, `most` at the most, and returns what they show that is new. `each` hears of what every run
    /// asserted, and of what is suspicious in it if it is valid; `is_over` ends it early, and so does, if `is_first_enough`,
    /// something that is new.
    pub fn go_on(
        &mut self,
        most: u64,
        is_first_enough: bool,
        is_over: &(dyn Fn() -> bool + Sync),
        mut each: impl FnMut(Seed, &Assertions, &[Finding]),
    ) -> Vec<Found> {
        let attempts: Vec<Attempt> = (0..ROUND.min(most)).map(|place| self.plan(place)).collect();
        let (runner, known, wanted) = (self.runner, &self.tally.known, &self.wanted);
        let is_welcome = |problem: &Problem| {
            !known.contains_key(&problem.to_string())
                || wanted.iter().any(|wanted| wanted.problem == *problem)
        };
        let last_needed = AtomicU64::new(u64::MAX);
        let attempt = |place: u64| {
            if is_over() || place > last_needed.load(Relaxed) {
                return None;
            }
            let lesson =
                Lesson::of(runner, &attempts[place as usize], self.observer, &self.cancelled, &is_welcome)?;
            let is_new = |problem: &Problem| !known.contains_key(&problem.to_string());
            if is_first_enough && lesson.events < MAX_EVENTS && lesson.wrong.iter().any(is_new) {
                last_needed.fetch_min(place, Relaxed);
            }
            Some(lesson)
        };
        let lessons: Vec<_> = (0..ROUND.min(most)).into_par_iter().map(attempt).collect();
        let mut found = Vec::new();
        // What comes after a run that was not done is done again another time.
        for (lesson, attempt) in lessons.into_iter().map_while(|lesson| lesson).zip(&attempts) {
            // A warning names a seed, which does not repeat a continuation.
            let warnings = if attempt.branches.is_empty() { &lesson.warnings[..] } else { &[] };
            each(attempt.seed, &lesson.assertions, warnings);
            found.extend(self.learn(attempt, lesson));
            if is_first_enough && !found.is_empty() {
                break;
            }
        }
        found
    }

    /// Chooses the run at this place of the next batch. Every kind of run uses up one seed.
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
        // Half of the runs are continuations.
        let continues = self.runner.test().strategies.contain(Strategy::Continuations)
            && self.tally.runs >= FRESH_RUNS
            && place % 4 >= 2;
        continues.then(|| self.frontier.continuation(seed)).flatten().unwrap_or_else(|| fresh(seed))
    }

    fn learn(&mut self, attempt: &Attempt, lesson: Lesson) -> Option<Found> {
        let tally = &mut self.tally;
        let is_fresh = attempt.branches.is_empty();
        let seed = is_fresh.then_some(attempt.seed.0);
        let has_high_volume = is_fresh && attempt.seed != self.order.seed_at(tally.next);
        self.volume.add(has_high_volume, &lesson.assertions, lesson.events);
        if lesson.wrong.is_empty() && lesson.is_judged && lesson.events < MAX_EVENTS {
            self.frontier.add(attempt, &lesson.visits);
        }
        (tally.next, tally.runs) = (tally.next.wrapping_add(self.shard.count()), tally.runs + 1);
        tally.events += lesson.events;
        tally.operations += lesson.operations;
        lesson.faults.into_iter().for_each(|fault| *tally.faults.entry(fault).or_default() += 1);
        self.unreached.retain(|combination| !lesson.combinations.contains(combination));
        let before = tally.features.len();
        tally.features.extend(lesson.features);
        if tally.features.len() > before {
            tally.last_new = tally.runs;
        }
        if lesson.events >= MAX_EVENTS {
            (tally.endless, tally.futile) = (tally.endless + 1, tally.futile + 1);
            tally.example_endless = tally.example_endless.or(seed);
            tally.why_futile.get_or_insert_with(|| "nodes never stop sending messages".to_owned());
            return None;
        }
        tally.invalid += u64::from(!lesson.wrong.is_empty());
        if lesson.wrong.is_empty() && !lesson.is_judged {
            tally.undecided += 1;
            let reason = lesson.futile.clone().unwrap_or_default();
            tally.example_undecided = tally.example_undecided.take().or(seed.map(|seed| (seed, reason)));
        }
        if let Some(reason) = lesson.futile {
            tally.futile += 1;
            tally.why_futile.get_or_insert(reason);
        }
        if let Some(candidate) = &lesson.candidate {
            self.wanted.iter_mut().for_each(|wanted| wanted.look_at(&lesson.wrong, candidate));
        }
        let mut new = Vec::new();
        for problem in lesson.wrong {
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
        let candidate = lesson.candidate.expect("a run that shows something new is kept");
        Some(Found { problem, others: new, candidate, run: tally.runs, events: tally.events })
    }
}

impl Lesson {
    fn of(
        runner: &dyn Runner,
        Attempt { seed, branches }: &Attempt,
        observer: Observer<'_>,
        cancelled: &Arc<AtomicBool>,
        is_welcome: &(dyn Fn(&Problem) -> bool + Sync),
    ) -> Option<Lesson> {
        let original = || runner.continuation_of(*seed, branches);
        let mut test = original();
        (test.inspection.covers, test.max_events, test.given_up) = (true, MAX_EVENTS, cancelled.clone());
        let outcome = runner.outcome_of(&test);
        if cancelled.load(Relaxed) {
            return None;
        }
        observer(&test, &outcome);
        let wrong = wrong(&outcome);
        let candidate = wrong.iter().any(is_welcome).then(|| Candidate::of(&original(), &outcome));
        let Outcome { run, results, .. } = outcome;
        // Some of so many runs are too short for faults, and what was cut off is not over.
        let is_news = |doubt: &&Finding| doubt.kind != Anomaly::NothingJudged && run.events < MAX_EVENTS;
        // Under the sparse load of rounds, it means nothing that some operation did not succeed.
        let is_sparse =
            |doubt: &&Finding| test.variation.rounds.is_some() && doubt.kind.is_mere_unavailability();
        let doubts = results.doubts().filter(is_news).filter(|doubt| !is_sparse(doubt));
        let has_invariants_judged = run.breaches.iter().all(|breach| breach.undecided.is_none());
        let futile =
            (wrong.is_empty() && !(results.is_telling() && has_invariants_judged)).then(|| results.reason());
        Some(Lesson {
            events: run.events,
            operations: run.history.requests().count() as u64,
            visits: run.journal.visits,
            is_judged: results.aborted.is_none()
                && results.workload.valid != Valid::Unknown
                && has_invariants_judged,
            combinations: combinations::reached(&run.faults),
            faults: run.faults.into_iter().map(|fault| fault.family).collect(),
            features: run.coverage.features,
            assertions: run.assertions,
            warnings: doubts.cloned().collect(),
            wrong,
            futile,
            candidate,
        })
    }
}

/// What is wrong in a run, the gravest first. That nothing succeeded under too many faults is no bug, unless
/// `--availability` asks for more.
fn wrong(outcome: &Outcome) -> Vec<Problem> {
    if Verdict::of(&outcome.results) != Verdict::Invalid {
        return Vec::new();
    }
    let gravest = outcome.results.gravest().map(|finding| finding.problem());
    let others = outcome.results.problems().into_iter().filter(|problem| Some(problem) != gravest.as_ref());
    let all = gravest.iter().cloned().chain(others);
    all.filter(|problem| !problem.kind.is_mere_unavailability() || problem.kind == Anomaly::NotAvailable)
        .collect()
}
