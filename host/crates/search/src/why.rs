//! Finds the moment from which a run's failure was inevitable. A continuation replays the run up to some
//! moment, and lets another seed decide the rest. The share of continuations with the same anomaly estimates
//! its probability at that moment, and a jump in that probability marks a decisive event. The search samples
//! a few moments first, and then subdivides the intervals whose ends differ.
//!
//! [`necessity`] finds the faults that the failure needs, and [`order`] explains a failure that needs none.

pub mod necessity;
pub mod order;
pub mod replays;
mod steps;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use glomers_checker::checker::{Anomaly, Problem};
use glomers_report::why::{Jump, Point, Why};
use glomers_simulator::nemesis::Faults;
use glomers_simulator::random::Seed;
use glomers_simulator::schedule::{self, Entry, Schedule, Scripted};
use glomers_simulator::{Run, Test};
use rand::Rng;
use rayon::iter::{IntoParallelIterator, ParallelIterator};

use self::steps::{Tally, segments};
use super::shrink::Candidate;
use super::{Outcome, Runner};

const NS_PER_S: u64 = 1_000_000_000;

/// The number of intervals into which the first samples divide the run.
const INITIAL_INTERVALS: usize = 16;

/// How many continuations one batch runs from one point of the failing run. The start of the run is the
/// baseline, and gets `BASELINE_TRIALS`.
const BATCH: usize = 8;
const BASELINE_TRIALS: usize = 32;

/// How many points of the failing run are sampled in parallel. It affects the result, so it must not depend
/// on the number of cores.
const PARALLEL_MOMENTS: usize = 9;

/// The smallest change in failure probability between two neighbouring samples that gets further sampling.
const LEAST_STEP: f64 = 0.15;

/// The most continuations to run on each side of a change in failure probability, to decide whether it is
/// significant.
const MAX_STEP_TRIALS: usize = 128;

/// The z-scores of the reported confidence interval (95%), and of the intervals that must be disjoint at a
/// jump (99%).
const REPORTED_Z: f64 = 1.96;
const JUMP_Z: f64 = 2.576;

/// The longest interval that may remain unsampled, as a share of the time until the anomaly.
const MAX_GAP: f64 = 1.0 / 32.0;

/// A continuation's load outlasts the original anomaly by at least this many operations and `MORE_NS`, so
/// that the anomaly has time to recur.
const MORE_OPERATIONS: f64 = 50.0;
const MORE_NS: u64 = 2 * NS_PER_S;

/// A failing run, and the results of its continuations so far.
pub struct Prospects<'a> {
    runner: &'a dyn Runner,
    /// The test that configures the load and the faults of continuations.
    test: Test,
    entries: Vec<Entry>,
    problem: Problem,
    shown_ns: u64,
    /// The times of the run's events, in nanoseconds since the load began. The first stands for the start,
    /// before any event.
    moments: Vec<u64>,
    /// The results of continuations, by index into `moments`.
    tallies: BTreeMap<usize, Tally>,
}

/// A point in the failing run, with the results of the continuations that started there.
#[derive(Clone, Copy)]
struct Sample {
    place: usize,
    tally: Tally,
    /// The pooled results of the neighbouring moments that appear to have the same probability.
    segment: Tally,
}

/// The schedule's kinds of faults, if the test itself configures none. Continuations need them, or they would
/// fail less often than the original run.
pub fn faults_of(test: &Test, entries: &[Entry]) -> Option<Faults> {
    let faults = schedule::faults(entries);
    (test.faults.is_empty() && !faults.is_empty()).then_some(faults)
}

impl<'a> Prospects<'a> {
    /// Prepares the analysis of `outcome`, a run that shows `problem` and has recorded its nodes' turns.
    pub fn new(runner: &'a dyn Runner, outcome: &Outcome, problem: Problem) -> Prospects<'a> {
        let run = Candidate::of(runner.test(), outcome);
        let load_ns = runner.test().time_limit_ns;
        let shown_ns = shown_ns(outcome, &problem);
        let more_ns = (MORE_OPERATIONS / runner.test().rate.max(0.1) * NS_PER_S as f64) as u64;
        let in_load_ns = shown_ns.filter(|shown_ns| *shown_ns <= outcome.run.load_ended_ns);
        let until_ns = in_load_ns.map_or(load_ns, |shown_ns| shown_ns + more_ns.max(MORE_NS));
        let shown_ns = shown_ns.unwrap_or(outcome.run.ended_ns.saturating_sub(outcome.run.load_began_ns));
        let mut test = Test { time_limit_ns: until_ns, ..runner.test().clone() };
        test.inspection.remembers = false;
        if let Some(faults) = faults_of(&test, &run.entries) {
            test.nemesis_interval_ns = interval_ns(&run.entries, load_ns);
            test.faults = faults;
        }
        let moments = moments(&outcome.run, shown_ns);
        Prospects { runner, test, entries: run.entries, problem, shown_ns, moments, tallies: BTreeMap::new() }
    }

    /// Runs about `futures` continuations. Stops early if the curve is resolved, or if `is_over` returns
    /// true. Calls `progress` with the number so far.
    pub fn explore(&mut self, futures: usize, is_over: &(dyn Fn() -> bool + Sync), progress: &dyn Fn(usize)) {
        // Sample the start first. If every continuation from there fails, no later event can be the cause.
        while self.tallies.get(&0).is_none_or(|tally| tally.trials < BASELINE_TRIALS)
            && self.futures() < futures
            && !is_over()
        {
            self.run_batches(&[0], is_over);
            progress(self.futures());
        }
        if self.tallies.get(&0).is_none_or(|tally| tally.hits == tally.trials) {
            return;
        }
        let last = self.moments.len() - 1;
        let mut next: Vec<usize> =
            (1..=INITIAL_INTERVALS).map(|nth| last * nth / INITIAL_INTERVALS).collect();
        next.dedup();
        while !next.is_empty() && self.futures() < futures && !is_over() {
            next.truncate((futures - self.futures()).div_ceil(BATCH));
            self.run_batches(&next, is_over);
            progress(self.futures());
            next = self.next();
        }
    }

    /// The number of continuations that have been run.
    pub fn futures(&self) -> usize {
        self.tallies.values().map(|tally| tally.trials).sum()
    }

    /// Runs a batch of continuations from each of `places`, which are indices into `moments`.
    fn run_batches(&mut self, places: &[usize], is_over: &(dyn Fn() -> bool + Sync)) {
        let done = |place: &usize| self.tallies.get(place).map_or(0, |tally| tally.trials);
        let all: Vec<_> = places
            .iter()
            .flat_map(|place| (0..BATCH).map(move |nth| (*place, nth)))
            .map(|(place, nth)| (place, done(&place) + nth))
            .collect();
        let is_wrong = |(place, nth)| (!is_over()).then(|| (place, self.reproduces(place, nth)));
        let outcomes: Vec<_> = all.into_par_iter().filter_map(is_wrong).collect();
        for (place, is_wrong) in outcomes {
            let tally = self.tallies.entry(place).or_default();
            tally.trials += 1;
            tally.hits += usize::from(is_wrong);
        }
    }

    /// Whether the `nth` continuation from the moment at `place` shows the problem.
    fn reproduces(&self, place: usize, nth: usize) -> bool {
        let seed = Seed(self.test.seed.stream(&format!("future/{place}"), nth as u64).next_u64());
        // Fork right after the moment's events, except at the start, which precedes all events.
        let from_ns = self.moments[place] + u64::from(place > 0);
        let schedule = Schedule { entries: self.entries.clone() };
        let script = Some(Arc::new(Scripted { schedule, fork: Some((from_ns, seed)) }));
        let outcome = self.runner.outcome_of(&Test { script, ..self.test.clone() });
        outcome.results.problems().contains(&self.problem)
    }

    /// The sampled moments with their results, in order of time.
    fn samples(&self) -> Vec<Sample> {
        let tallies: Vec<Tally> = self.tallies.values().copied().collect();
        let mut begins = segments(&tallies);
        begins.push(tallies.len());
        let segment = |pair: &[usize]| {
            let together = tallies[pair[0]..pair[1]].iter().fold(Tally::default(), |all, one| all.and(*one));
            std::iter::repeat_n(together, pair[1] - pair[0])
        };
        let segments: Vec<Tally> = begins.windows(2).flat_map(segment).collect();
        let samples = self.tallies.iter().zip(segments);
        samples.map(|((place, tally), segment)| Sample { place: *place, tally: *tally, segment }).collect()
    }

    /// The indices of the event times to sample next, starting where the failure probability changes most.
    fn next(&self) -> Vec<usize> {
        let samples = self.samples();
        let mut steps: Vec<_> =
            (1..samples.len()).filter(|step| height(&samples, *step) > LEAST_STEP).collect();
        steps.sort_by(|one, other| height(&samples, *other).total_cmp(&height(&samples, *one)));
        let is_first_vague = self.tallies.get(&0).is_some_and(|tally| tally.trials < BASELINE_TRIALS);
        let mut next: Vec<usize> = is_first_vague.then_some(0).into_iter().collect();
        next.extend(steps.into_iter().flat_map(|step| self.within_step(&samples, step)));
        if next.is_empty() {
            next = self.gaps(&samples);
        }
        let mut seen = BTreeSet::new();
        next.retain(|place| seen.insert(*place));
        next.truncate(PARALLEL_MOMENTS);
        next
    }

    /// The indices of the event times that locate a change in failure probability more precisely: some
    /// between its two samples, or those two if they are adjacent.
    fn within_step(&self, samples: &[Sample], step: usize) -> Vec<usize> {
        let [left, right] = [samples[step - 1], samples[step]];
        let length = right.place - left.place;
        if length > 1 {
            let quarters = (1..4).map(|nth| left.place + (length * nth).div_ceil(4));
            return quarters.filter(|place| *place < right.place).collect();
        }
        let vague = [left, right].into_iter().filter(|one| one.tally.trials < MAX_STEP_TRIALS);
        let is_known = is_jump(samples, step);
        vague.filter(|_| !is_known).map(|one| one.place).collect()
    }

    /// The midpoints of long unsampled intervals, the longest first.
    fn gaps(&self, samples: &[Sample]) -> Vec<usize> {
        let gap = |pair: &[Sample]| {
            let [from, to] = [pair[0].place, pair[1].place];
            let length_ns = self.moments[to] - self.moments[from];
            let is_long = length_ns as f64 > self.shown_ns as f64 * MAX_GAP && to > from + 1;
            is_long.then_some((length_ns, from + (to - from) / 2))
        };
        let mut gaps: Vec<_> = samples.windows(2).filter_map(gap).collect();
        gaps.sort_by_key(|(length_ns, _)| std::cmp::Reverse(*length_ns));
        gaps.into_iter().map(|(_, middle)| middle).collect()
    }

    /// Reports the probability curve and its jumps. `run` is the original failing run.
    pub fn told(&self, run: &Run) -> Why {
        let samples = self.samples();
        let time_ns = |one: &Sample| self.moments[one.place];
        let point = |one: &Sample| Point {
            time_ns: time_ns(one),
            futures: one.tally.trials,
            wrong: one.tally.hits,
            share: one.segment.share(),
            between: one.segment.confidence_interval(REPORTED_Z),
        };
        let turn_after = |one: &Sample| {
            let end_ns = run.load_began_ns + time_ns(one) + u64::from(one.place > 0);
            run.turns.partition_point(|turn| turn.time_ns < end_ns)
        };
        let jump = |step: usize| {
            let neighbours = [samples[step - 1], samples[step]];
            let [after_ns, time_ns] = [0, 1].map(|side| time_ns(&neighbours[side]));
            Jump {
                time_ns,
                after_ns,
                shares: neighbours.map(|one| one.segment.share()),
                turns: [0, 1].map(|side| turn_after(&neighbours[side])),
            }
        };
        Why {
            problem: self.problem.to_string(),
            shown_ns: self.shown_ns,
            until_ns: self.test.time_limit_ns,
            futures: self.futures(),
            complete: self.next().is_empty(),
            points: samples.iter().map(point).collect(),
            jumps: (1..samples.len()).filter(|step| is_jump(&samples, *step)).map(jump).collect(),
        }
    }
}

/// The absolute change in probability between the sample at `step` and the one before it.
fn height(samples: &[Sample], step: usize) -> f64 {
    (samples[step].segment.share() - samples[step - 1].segment.share()).abs()
}

/// Whether the probability changes abruptly at `step`: the confidence intervals of the two samples are
/// disjoint even without pooling.
fn is_jump(samples: &[Sample], step: usize) -> bool {
    let sides = [samples[step - 1], samples[step]].map(|one| one.tally.confidence_interval(JUMP_Z));
    let [[low, high], [next_low, next_high]] = sides;
    height(samples, step) > LEAST_STEP && (next_low > high || next_high < low)
}

/// The time at which a problem first shows, or `None` if only the final operations show it.
fn shown_ns(outcome: &Outcome, problem: &Problem) -> Option<u64> {
    let Outcome { run, results, .. } = outcome;
    let found = results.violations.iter().filter(|finding| finding.problem() == *problem);
    let shown = found.filter_map(|finding| match finding.shown_by(&run.history) {
        // An early read may merely be stale. Only the final reads prove that an element is lost.
        Some(_) if finding.kind == Anomaly::LostElement => None,
        Some(end) => (!end.is_final).then_some(end.time_ns),
        None => finding.time_ns,
    });
    shown.min()
}

/// The distinct times at which a node ran, a message moved or a fault began or ended, from the start of the
/// load up to `until_ns`.
fn moments(run: &Run, until_ns: u64) -> Vec<u64> {
    let turns = run.turns.iter().map(|turn| turn.time_ns);
    let messages = run.journal.moments().map(|moment| moment.time_ns);
    let faults = run.faults.iter().flat_map(|fault| [Some(fault.from_ns), fault.to_ns]).flatten();
    let since_load = turns.chain(messages).filter_map(|time_ns| time_ns.checked_sub(run.load_began_ns));
    let mut moments: Vec<u64> = since_load.chain(faults).filter(|time_ns| *time_ns <= until_ns).collect();
    moments.sort_unstable();
    moments.dedup();
    // Add a moment for the start, which precedes even the events at time 0.
    moments.insert(0, 0);
    moments
}

/// The nemesis interval that gives about as many fault actions as the schedule has.
fn interval_ns(entries: &[Entry], load_ns: u64) -> u64 {
    let actions = entries.iter().map(|entry| match entry {
        Entry::Fault(fault) => 1 + usize::from(fault.until_ns.is_some()),
        _ => 0,
    });
    load_ns / (1 + actions.sum::<usize>() as u64)
}
