//! From when on a failing run was bound to go wrong. The run is done again up to a moment, and another seed decides what
//! follows: the share of such futures that go wrong in the same way is a probability, and over all moments a curve. Where it
//! jumps, something decisive happened. Futures are spent where the curve has steps: first on a few moments, then between
//! neighbours that differ, down to a single one.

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

use self::steps::{Tally, stretches};
use super::shrink::Candidate;
use super::{Outcome, Runner};

const NS_PER_S: u64 = 1_000_000_000;

/// Stretches between the moments that are looked at first.
const STRETCHES: usize = 16;

/// Futures of one moment that are tried at a time, and of the beginning, with which all is compared.
const BATCH: usize = 8;
const FIRST: usize = 32;

/// Moments that are looked at side by side. What is looked at next depends on it, so it is no number of processors.
const AT_ONCE: usize = 9;

/// The least difference in probability that is worth looking into.
const LEAST_STEP: f64 = 0.15;

/// Futures on each side of a step that tell whether it is one at this very moment, at most.
const BESIDE: usize = 128;

/// Standard deviations of the band that is told, 95 %; and of those that must not overlap where there is a jump, 99 %.
const TOLD: f64 = 1.96;
const APART: f64 = 2.576;

/// The longest stretch in which no moment is looked at, as a share of all.
const FINEST: f64 = 1.0 / 32.0;

/// What the load of a future does at least after the anomaly showed, so that the same has time to show.
const MORE_OPERATIONS: f64 = 50.0;
const MORE_NS: u64 = 2 * NS_PER_S;

/// A failing run, and its futures so far.
pub struct Prospects<'a> {
    runner: &'a dyn Runner,
    /// The load and the faults of the futures.
    test: Test,
    entries: Vec<Entry>,
    problem: Problem,
    shown_ns: u64,
    /// When something happened, in nanoseconds since the load began. The first is the beginning, with nothing behind it.
    moments: Vec<u64>,
    /// What came of futures, by the places of their moments.
    tallies: BTreeMap<usize, Tally>,
}

/// A moment that has been looked at.
#[derive(Clone, Copy)]
struct Looked {
    place: usize,
    tally: Tally,
    /// All futures of the stretch around it in which the probability is the same, as far as is known.
    stretch: Tally,
}

/// The faults that a schedule has and its test does not: without them the future would be better than the past.
pub fn faults_of(test: &Test, entries: &[Entry]) -> Option<Faults> {
    let faults = schedule::faults(entries);
    (test.faults == Faults::default() && faults != test.faults).then_some(faults)
}

impl<'a> Prospects<'a> {
    /// The prospects of a run that shows a problem. `outcome` is that run, with what its nodes did.
    pub fn new(runner: &'a dyn Runner, outcome: &Outcome, problem: Problem) -> Prospects<'a> {
        let run = Candidate::of(runner.test(), outcome);
        let load_ns = runner.test().time_limit_ns;
        let shown_ns = shown_ns(outcome, &problem);
        let more_ns = (MORE_OPERATIONS / runner.test().rate.max(0.1) * NS_PER_S as f64) as u64;
        let until_ns = shown_ns.map_or(load_ns, |shown_ns| shown_ns + more_ns.max(MORE_NS));
        let shown_ns = shown_ns.unwrap_or(load_ns);
        let mut test = Test { time_limit_ns: until_ns, ..runner.test().clone() };
        test.inspection.remembers = false;
        if let Some(faults) = faults_of(&test, &run.entries) {
            test.nemesis_interval_ns = interval_ns(&run.entries, load_ns);
            test.faults = faults;
        }
        let moments = moments(&outcome.run, shown_ns);
        Prospects { runner, test, entries: run.entries, problem, shown_ns, moments, tallies: BTreeMap::new() }
    }

    /// Tries as many futures as wanted, or fewer if nothing is left to be found out, or until it `is_over`. `progress` is
    /// told how many there have been.
    pub fn explore(&mut self, futures: usize, is_over: &(dyn Fn() -> bool + Sync), progress: &dyn Fn(usize)) {
        // If nothing could have saved the run from the beginning, there is no moment to look for.
        while self.tallies.get(&0).is_none_or(|tally| tally.trials < FIRST)
            && self.futures() < futures
            && !is_over()
        {
            self.try_out(&[0], is_over);
            progress(self.futures());
        }
        if self.tallies.get(&0).is_none_or(|tally| tally.hits == tally.trials) {
            return;
        }
        let last = self.moments.len() - 1;
        let mut next: Vec<usize> = (1..=STRETCHES).map(|nth| last * nth / STRETCHES).collect();
        next.dedup();
        while !next.is_empty() && self.futures() < futures && !is_over() {
            next.truncate((futures - self.futures()).div_ceil(BATCH));
            self.try_out(&next, is_over);
            progress(self.futures());
            next = self.next();
        }
    }

    /// How many futures there have been.
    pub fn futures(&self) -> usize {
        self.tallies.values().map(|tally| tally.trials).sum()
    }

    /// A batch of futures of each of these moments.
    fn try_out(&mut self, places: &[usize], is_over: &(dyn Fn() -> bool + Sync)) {
        let done = |place: &usize| self.tallies.get(place).map_or(0, |tally| tally.trials);
        let all: Vec<_> = places
            .iter()
            .flat_map(|place| (0..BATCH).map(move |nth| (*place, nth)))
            .map(|(place, nth)| (place, done(&place) + nth))
            .collect();
        let is_wrong = |(place, nth)| (!is_over()).then(|| (place, self.goes_wrong(place, nth)));
        let outcomes: Vec<_> = all.into_par_iter().filter_map(is_wrong).collect();
        for (place, is_wrong) in outcomes {
            let tally = self.tallies.entry(place).or_default();
            tally.trials += 1;
            tally.hits += usize::from(is_wrong);
        }
    }

    /// Whether the how manyth future of a moment shows the problem.
    fn goes_wrong(&self, place: usize, nth: usize) -> bool {
        let seed = Seed(self.test.seed.stream(&format!("future/{place}"), nth as u64).next_u64());
        // Right after what happened then; the load begins with nothing behind it.
        let from_ns = self.moments[place] + u64::from(place > 0);
        let schedule = Schedule { entries: self.entries.clone() };
        let script = Some(Arc::new(Scripted { schedule, fork: Some((from_ns, seed)) }));
        let outcome = self.runner.outcome_of(&Test { script, ..self.test.clone() });
        outcome.results.problems().contains(&self.problem)
    }

    /// What is known of the moments that have been looked at, in order of time.
    fn looked(&self) -> Vec<Looked> {
        let tallies: Vec<Tally> = self.tallies.values().copied().collect();
        let mut begins = stretches(&tallies);
        begins.push(tallies.len());
        let stretch = |pair: &[usize]| {
            let together = tallies[pair[0]..pair[1]].iter().fold(Tally::default(), |all, one| all.and(*one));
            std::iter::repeat_n(together, pair[1] - pair[0])
        };
        let stretches: Vec<Tally> = begins.windows(2).flat_map(stretch).collect();
        let looked = self.tallies.iter().zip(stretches);
        looked.map(|((place, tally), stretch)| Looked { place: *place, tally: *tally, stretch }).collect()
    }

    /// The moments to look at next, the most telling first.
    fn next(&self) -> Vec<usize> {
        let looked = self.looked();
        let mut steps: Vec<_> =
            (1..looked.len()).filter(|step| height(&looked, *step) > LEAST_STEP).collect();
        steps.sort_by(|one, other| height(&looked, *other).total_cmp(&height(&looked, *one)));
        let is_first_vague = self.tallies.get(&0).is_some_and(|tally| tally.trials < FIRST);
        let mut next: Vec<usize> = is_first_vague.then_some(0).into_iter().collect();
        next.extend(steps.into_iter().flat_map(|step| self.within_step(&looked, step)));
        if next.is_empty() {
            next = self.gaps(&looked);
        }
        let mut seen = BTreeSet::new();
        next.retain(|place| seen.insert(*place));
        next.truncate(AT_ONCE);
        next
    }

    /// Where to look for the moment of a step: between its neighbours, or at both if nothing is between them.
    fn within_step(&self, looked: &[Looked], step: usize) -> Vec<usize> {
        let [left, right] = [looked[step - 1], looked[step]];
        let length = right.place - left.place;
        if length > 1 {
            let quarters = (1..4).map(|nth| left.place + (length * nth).div_ceil(4));
            return quarters.filter(|place| *place < right.place).collect();
        }
        let vague = [left, right].into_iter().filter(|one| one.tally.trials < BESIDE);
        let is_known = is_jump(looked, step);
        vague.filter(|_| !is_known).map(|one| one.place).collect()
    }

    /// The middles of stretches in which nobody has looked, the longest first.
    fn gaps(&self, looked: &[Looked]) -> Vec<usize> {
        let gap = |pair: &[Looked]| {
            let [from, to] = [pair[0].place, pair[1].place];
            let length_ns = self.moments[to] - self.moments[from];
            let is_long = length_ns as f64 > self.shown_ns as f64 * FINEST && to > from + 1;
            is_long.then_some((length_ns, from + (to - from) / 2))
        };
        let mut gaps: Vec<_> = looked.windows(2).filter_map(gap).collect();
        gaps.sort_by_key(|(length_ns, _)| std::cmp::Reverse(*length_ns));
        gaps.into_iter().map(|(_, middle)| middle).collect()
    }

    /// What has been found. `run` is the run that went wrong.
    pub fn told(&self, run: &Run) -> Why {
        let looked = self.looked();
        let time_ns = |one: &Looked| self.moments[one.place];
        let point = |one: &Looked| Point {
            time_ns: time_ns(one),
            futures: one.tally.trials,
            wrong: one.tally.hits,
            share: one.stretch.share(),
            between: one.stretch.within(TOLD),
        };
        let turn_after = |one: &Looked| {
            let end_ns = run.load_began_ns + time_ns(one) + u64::from(one.place > 0);
            run.turns.partition_point(|turn| turn.time_ns < end_ns)
        };
        let jump = |step: usize| {
            let neighbours = [looked[step - 1], looked[step]];
            let [after_ns, time_ns] = [0, 1].map(|side| time_ns(&neighbours[side]));
            Jump {
                time_ns,
                after_ns,
                shares: neighbours.map(|one| one.stretch.share()),
                turns: [0, 1].map(|side| turn_after(&neighbours[side])),
            }
        };
        Why {
            problem: self.problem.to_string(),
            shown_ns: self.shown_ns,
            until_ns: self.test.time_limit_ns,
            futures: self.futures(),
            complete: self.next().is_empty(),
            points: looked.iter().map(point).collect(),
            jumps: (1..looked.len()).filter(|step| is_jump(&looked, *step)).map(jump).collect(),
        }
    }
}

/// How much the probability changes from one moment that was looked at to the next.
fn height(looked: &[Looked], step: usize) -> f64 {
    (looked[step].stretch.share() - looked[step - 1].stretch.share()).abs()
}

/// Whether the probability changes at this very moment and not bit by bit around it: so say the futures of both sides alone.
fn is_jump(looked: &[Looked], step: usize) -> bool {
    let sides = [looked[step - 1], looked[step]].map(|one| one.tally.within(APART));
    let [[low, high], [next_low, next_high]] = sides;
    height(looked, step) > LEAST_STEP && (next_low > high || next_high < low)
}

/// When a problem shows during the load, if it does not take the final operations to show it.
fn shown_ns(outcome: &Outcome, problem: &Problem) -> Option<u64> {
    let Outcome { run, results, .. } = outcome;
    let found = results.violations.iter().filter(|finding| finding.problem() == *problem);
    let shown = found.filter_map(|finding| match finding.shown_by(&run.history) {
        // The first read without it may only be too early. That it is lost for good the last ones show.
        Some(_) if finding.kind == Anomaly::LostElement => None,
        Some(end) => (!end.is_final).then_some(end.time_ns),
        None => finding.time_ns,
    });
    Some(shown.min()?.min(run.load_ended_ns))
}

/// When something happened during the load, up to a time.
fn moments(run: &Run, until_ns: u64) -> Vec<u64> {
    let turns = run.turns.iter().map(|turn| turn.time_ns);
    let messages = run.journal.moments().map(|moment| moment.time_ns);
    let faults = run.faults.iter().flat_map(|fault| [Some(fault.from_ns), fault.to_ns]).flatten();
    let since_load = turns.chain(messages).filter_map(|time_ns| time_ns.checked_sub(run.load_began_ns));
    let mut moments: Vec<u64> = since_load.chain(faults).filter(|time_ns| *time_ns <= until_ns).collect();
    moments.sort_unstable();
    moments.dedup();
    // Before anything happened. Some things happen at 0, too.
    moments.insert(0, 0);
    moments
}

/// The mean time between two actions of a nemesis that does about as much as there is in a schedule.
fn interval_ns(entries: &[Entry], load_ns: u64) -> u64 {
    let actions = entries.iter().map(|entry| match entry {
        Entry::Fault(fault) => 1 + usize::from(fault.until_ns.is_some()),
        _ => 0,
    });
    load_ns / (1 + actions.sum::<usize>() as u64)
}
