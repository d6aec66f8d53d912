//! Shrinks a failing run to a minimal one with the same anomaly. The shrinker only edits the schedule, so it
//! serves every workload and language. It removes entries, replays the rest, and keeps the result if the
//! anomaly remains. It removes large chunks first, then single entries (Zeller and Hildebrandt, "Simplifying
//! and Isolating Failure-Inducing Input", 2002).

pub(crate) mod aim;
mod drops;
mod simpler;

use std::mem;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use glomers_checker::checker::{Anomaly, Problem};
use glomers_simulator::Test;
use glomers_simulator::livelock;
use glomers_simulator::liveness::may_be_late;
use glomers_simulator::random::Seed;
use glomers_simulator::schedule::{Entry, Schedule, Scripted};
use rayon::iter::{IndexedParallelIterator, IntoParallelIterator, ParallelIterator};

use self::aim::{Fingerprint, Numbering};
use super::{MAX_EVENTS, Outcome, Runner};

/// The resolution of the binary search for the shortest load: 1 ms.
const RESOLUTION_NS: u64 = 1_000_000;

/// The number of loads at which a run is cut. Each is a quarter of the next.
const CUTS: u32 = 5;

/// The number of other seeds to try, in case different random numbers let a run fail with fewer operations.
const OTHER_SEEDS: u64 = 32;

/// The most times that a candidate's message faults are retargeted. One pass may not suffice, because each
/// fault changes the messages that follow it.
const MAX_AIMS: usize = 4;

/// A candidate is abandoned as a livelock after this many times the events of the best run, plus
/// `SPARE_EVENTS`.
const EVENT_FACTOR: u64 = 3;
const SPARE_EVENTS: u64 = 10_000;

/// The recovery time while a liveness failure is shrunk, since each attempt has to wait it out.
const SHORT_RECOVERY_NS: u64 = 20_000_000_000;

/// A shrunk run with a longer load keeps its liveness check. A correct back-off may then outlast the pause before
/// the final reads, so the scenario would fail even after a fix.
const LONG_LOAD_NS: u64 = 10_000_000_000;

/// A replayable run: a test and its schedule.
#[derive(Clone, Debug)]
pub struct Candidate {
    /// The test's configuration. The schedule overrides the choices of its seed.
    pub test: Test,
    /// The entries of the schedule.
    pub entries: Vec<Entry>,
}

/// The measures of a run that shrinking reduces.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Size {
    /// The number of client operations in the load.
    pub operations: usize,
    /// The number of injected faults.
    pub faults: usize,
    /// The number of other schedule entries, such as message faults, late starts, flawed links and slow
    /// syncs.
    pub disturbances: usize,
    /// The number of nodes.
    pub nodes: usize,
    /// Length of the load in nanoseconds.
    pub load_ns: u64,
}

impl Size {
    /// The total number of schedule entries.
    pub fn entries(&self) -> usize {
        self.operations + self.faults + self.disturbances
    }

    /// Whether the run is short enough to read at a glance, so that expensive reductions are not worthwhile.
    pub fn is_small(&self) -> bool {
        self.entries() <= 5
    }
}

/// The result of shrinking.
pub struct Shrunk {
    /// The smallest run found.
    pub candidate: Candidate,
    /// The number of runs that shrinking took.
    pub runs: usize,
    /// Whether no single entry can be removed. False if shrinking was interrupted.
    pub is_minimal: bool,
}

/// A search for the smallest run that shows an anomaly.
pub struct Shrinker<'a> {
    runner: &'a dyn Runner,
    problem: Problem,
    /// Whether to end the search.
    is_over: &'a (dyn Fn() -> bool + Sync),
    /// Called with the size of each new best candidate.
    progress: &'a (dyn Fn(Size) + Sync),
    runs: AtomicUsize,
    attempts: Attempts,
    best: Candidate,
    /// The messages, scheduling delays, syncs and crashes that the schedule of `best` refers to by number.
    numbering: Numbering,
}

/// How often a candidate is run. A program that runs in real time is not deterministic, so it needs several
/// attempts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Attempts {
    /// The number of attempts in which the anomaly must appear.
    pub needed: usize,
    /// The maximum number of attempts.
    pub of: usize,
}

impl Attempts {
    /// One attempt for deterministic runs, and two out of three for others.
    pub fn new(is_deterministic: bool) -> Attempts {
        if is_deterministic { Attempts { needed: 1, of: 1 } } else { Attempts { needed: 2, of: 3 } }
    }

    /// Whether candidates may run in parallel. Real-time runs would compete for the CPU, which changes their
    /// timing.
    fn are_parallel(self) -> bool {
        self.of == 1
    }
}

impl Candidate {
    /// Extracts the schedule from a finished run of `test`.
    pub fn of(test: &Test, outcome: &Outcome) -> Candidate {
        let workload = test.workload.begin(&test.options).expect("it has just been run");
        let entries = outcome.run.decisions(&test.options, &*workload).collect();
        Candidate { test: livelock::for_replay(test, &outcome.run), entries }
    }

    /// A test that replays this candidate's schedule.
    pub fn scripted(&self) -> Test {
        let schedule = Schedule { entries: self.entries.clone() };
        Test { script: Some(Arc::new(Scripted { schedule, fork: None })), ..self.test.clone() }
    }

    /// Whether two candidates have the same schedule, size, concurrency, network and variation.
    fn is(&self, other: &Candidate) -> bool {
        let (ours, theirs) = (&self.test, &other.test);
        self.entries == other.entries
            && self.size() == other.size()
            && ours.options.concurrency == theirs.options.concurrency
            && ours.network == theirs.network
            && ours.variation == theirs.variation
    }

    /// Counts the candidate's nodes and its entries of each kind.
    pub fn size(&self) -> Size {
        let mut size = Size {
            nodes: self.test.options.nodes.len(),
            load_ns: self.test.time_limit_ns,
            ..Size::default()
        };
        for entry in &self.entries {
            match entry {
                Entry::Operation(_) => size.operations += 1,
                Entry::Fault(_) => size.faults += 1,
                Entry::Start { .. }
                | Entry::Link { .. }
                | Entry::Message(_)
                | Entry::Turn { .. }
                | Entry::Sync { .. }
                | Entry::Crash { .. } => size.disturbances += 1,
            }
        }
        size
    }

    fn without(&self, places: std::ops::Range<usize>) -> Candidate {
        let mut less = self.clone();
        less.entries.drain(places);
        less
    }

    pub(crate) fn keeping(&self, is_kept: impl Fn(&Entry) -> bool) -> Candidate {
        let entries = self.entries.iter().filter(|entry| is_kept(entry)).cloned().collect();
        Candidate { entries, test: self.test.clone() }
    }
}

impl<'a> Shrinker<'a> {
    /// Creates a shrinker for the run `first`, which must show `problem`.
    pub fn new(
        runner: &'a dyn Runner,
        first: Candidate,
        problem: Problem,
        is_over: &'a (dyn Fn() -> bool + Sync),
        progress: &'a (dyn Fn(Size) + Sync),
    ) -> Shrinker<'a> {
        let (attempts, runs) = (Attempts::new(runner.is_deterministic()), AtomicUsize::new(0));
        Shrinker {
            runner,
            problem,
            is_over,
            progress,
            runs,
            attempts,
            best: first,
            numbering: Numbering::default(),
        }
    }

    /// Shrinks until no entry can be removed, or until `is_over` returns true.
    pub fn shrink(mut self) -> Shrunk {
        let first = self.best.clone();
        // Skip the invariants unless one of them is the problem, because they slow every run down.
        let skips_invariants =
            first.test.variation.samples_states && self.problem.kind != Anomaly::BrokenInvariant;
        if skips_invariants {
            self.best.test.inspection.invariants = Arc::default();
        }
        if self.attempts.are_parallel() {
            self.cut();
            self.take_first(self.best.on_one_link());
        }
        if matches!(self.problem.kind, Anomaly::NoProgress | Anomaly::NotConverged) {
            self.reduce_with_short_recovery();
        }
        let mut is_minimal = self.reduce_without_liveness();
        self.best.test.inspection = first.test.inspection.clone();
        // Check again with the invariants, because they call `inspect`, which may have a side effect.
        if skips_invariants && !self.is_shown_by_best() {
            (self.best, is_minimal) = (first, false);
        }
        Shrunk { candidate: self.best, runs: self.runs.into_inner(), is_minimal }
    }

    /// Ends the load soon after the first anomaly. It tries the shortest loads first, so an early anomaly costs no
    /// long run.
    fn cut(&mut self) {
        let ends_ns = (1..=CUTS).rev().map(|cut| self.best.test.time_limit_ns >> (2 * cut));
        for end_ns in Vec::from_iter(ends_ns) {
            let shorter = self.best.ending_at(end_ns);
            if shorter.size().operations > 0 && self.take(shorter) {
                return;
            }
        }
    }

    /// Shrinks with a short recovery time, which is faster. The result is kept only if it also fails with the
    /// full time, because the cluster may be merely slow.
    fn reduce_with_short_recovery(&mut self) {
        let first = self.best.clone();
        let recovery_time_ns = first.test.liveness.recovery_time_ns;
        if recovery_time_ns <= SHORT_RECOVERY_NS {
            return;
        }
        self.best.test.liveness.recovery_time_ns = SHORT_RECOVERY_NS;
        self.reduce_without_liveness();
        self.best.test.liveness.recovery_time_ns = recovery_time_ns;
        self.numbering = Numbering::default();
        if self.best.is(&first) || !self.is_shown_by_best() {
            self.best = first;
        }
    }

    /// Shrinks without the liveness check if the anomaly does not need it, because runs are then much
    /// shorter.
    fn reduce_without_liveness(&mut self) -> bool {
        if self.attempts.are_parallel() {
            self.take(self.best.clone());
        }
        let first = self.best.clone();
        self.take_if_possible(self.best.without_liveness());
        let is_minimal = self.reduce();
        let scope = first.test.liveness.scope;
        if !may_be_late(self.problem.kind) || self.best.test.liveness.scope == scope {
            return is_minimal;
        }
        // Only the liveness check shows whether the smaller run still loses a value, or merely delays one.
        self.best.test.liveness.scope = scope;
        if self.best.is(&first) || self.is_shown_by_best() {
            self.best.test.liveness.scope.take_if(|_| self.best.test.time_limit_ns <= LONG_LOAD_NS);
            return is_minimal;
        }
        (self.best, self.numbering) = (first.clone(), Numbering::default());
        self.take(first);
        self.reduce()
    }

    /// Runs the best candidate once more. That run is not cancelled, because the result so far depends on it.
    fn is_shown_by_best(&self) -> bool {
        let mut best = self.best.clone();
        best.test.given_up = Arc::default();
        self.run(&best, MAX_EVENTS).results.problems().contains(&self.problem)
    }

    /// Applies every reduction until none helps. Returns whether no single entry can be taken out.
    fn reduce(&mut self) -> bool {
        self.shorten();
        self.remove_whole_kinds();
        loop {
            let before = self.best.clone();
            self.remove_entries();
            // Merely listing the simpler forms of a long run takes a long time.
            if (self.is_over)() {
                return false;
            }
            self.simplify();
            self.shorten();
            while self.take_first(self.best.with_shorter_pause()).is_some() {}
            self.round_times();
            let is_stuck = self.best.is(&before) && !self.replace_faults() && !self.try_other_seeds();
            if is_stuck || (self.is_over)() {
                break;
            }
        }
        // Rounding the times may have made more entries unnecessary.
        self.remove_single_entries()
    }

    /// Returns the candidate if it reproduces the anomaly, either unchanged or after its entries are
    /// retargeted at the messages and writes that they affected in the best run.
    fn reproduce(&self, candidate: Candidate) -> Option<(Candidate, Numbering)> {
        let fingerprints = self.numbering.fingerprints(&candidate);
        self.reproduce_with_targets(&candidate, &fingerprints)
    }

    /// Like [`Self::reproduce`], but `fingerprints` identifies the message that each entry should affect.
    fn reproduce_with_targets(
        &self,
        candidate: &Candidate,
        fingerprints: &[Option<Fingerprint>],
    ) -> Option<(Candidate, Numbering)> {
        let aims = match fingerprints.iter().flatten().count() {
            _ if !self.attempts.are_parallel() => 0,
            // Retarget only once if there are many message faults, because further passes are unlikely to
            // match them all.
            count if count > 2 * MAX_AIMS => 1,
            count => count.clamp(1, MAX_AIMS),
        };
        let mut aimed = candidate.clone();
        for _ in 0..=aims {
            let (is_shown, numbering) = self.evaluate(&aimed)?;
            if is_shown {
                return Some((aimed, numbering));
            }
            let next = self.numbering.aim(candidate, fingerprints, &numbering);
            aimed = (next.entries != aimed.entries).then_some(next)?;
        }
        None
    }

    fn run(&self, candidate: &Candidate, max_events: u64) -> Outcome {
        self.runs.fetch_add(1, Ordering::Relaxed);
        self.runner.outcome_of(&Test { max_events, ..candidate.scripted() })
    }

    /// Runs a candidate. Returns whether it shows the anomaly, and the numbering of its messages, or `None`
    /// if shrinking was interrupted.
    fn evaluate(&self, candidate: &Candidate) -> Option<(bool, Numbering)> {
        if (self.is_over)() {
            return None;
        }
        let Attempts { needed, of } = self.attempts;
        let max_events = match self.numbering.events {
            0 => MAX_EVENTS,
            events => MAX_EVENTS.min(EVENT_FACTOR * events + SPARE_EVENTS),
        };
        let (mut shown, mut missed, mut numbering) = (0, 0, Numbering::default());
        while shown < needed && missed <= of - needed {
            let outcome = self.run(candidate, max_events);
            if candidate.test.given_up.load(Ordering::Relaxed) {
                return None;
            }
            let is_whole = outcome.run.events < max_events;
            let is_shown = is_whole && outcome.results.problems().contains(&self.problem);
            shown += usize::from(is_shown);
            missed += usize::from(!is_shown);
            numbering = Numbering::of(candidate, &outcome.run);
        }
        Some((shown == needed, numbering))
    }

    /// Makes the first candidate that reproduces the anomaly the best one, and returns its index.
    fn take_first(&mut self, candidates: Vec<Candidate>) -> Option<usize> {
        let shown = |(place, candidate)| Some((place, self.reproduce(candidate)?));
        let (place, (best, numbering)) = match self.attempts.are_parallel() {
            true => candidates.into_par_iter().enumerate().find_map_first(shown)?,
            false => candidates.into_iter().enumerate().find_map(shown)?,
        };
        (self.best, self.numbering) = (best, numbering);
        (self.progress)(self.best.size());
        Some(place)
    }

    fn take(&mut self, candidate: Candidate) -> bool {
        self.take_first(vec![candidate]).is_some()
    }

    /// Finds the shortest load that still shows the anomaly, by binary search.
    fn shorten(&mut self) {
        let (mut least_ns, mut most_ns) = (0, self.best.test.time_limit_ns);
        while most_ns - least_ns > (most_ns / 16).max(RESOLUTION_NS) && !(self.is_over)() {
            let middle_ns = least_ns + (most_ns - least_ns) / 2;
            let shorter = self.best.ending_at(middle_ns);
            if self.take(shorter) { most_ns = middle_ns } else { least_ns = middle_ns }
        }
    }

    /// Tries to remove all entries of a kind at once, because a run may have thousands.
    fn remove_whole_kinds(&mut self) {
        self.take(self.best.keeping(|entry| matches!(entry, Entry::Operation(_) | Entry::Fault(_))));
        for is_needless in [
            (|entry| matches!(entry, Entry::Turn { .. })) as fn(&Entry) -> bool,
            |entry| matches!(entry, Entry::Start { .. }),
            |entry| matches!(entry, Entry::Message(_)),
            |entry| matches!(entry, Entry::Link { .. }),
            |entry| matches!(entry, Entry::Sync { .. }),
            |entry| matches!(entry, Entry::Crash { .. }),
            |entry| matches!(entry, Entry::Fault(_)),
        ] {
            if self.best.entries.iter().any(is_needless) {
                self.take(self.best.keeping(|entry| !is_needless(entry)));
            }
        }
        self.take(self.best.without_latency());
        self.take(self.best.without_jitter());
    }

    /// Removes chunks of entries, and halves the chunk length after each pass.
    fn remove_entries(&mut self) {
        let mut length = self.best.entries.len().div_ceil(2);
        while length > 1 && !(self.is_over)() {
            self.remove_chunks(length);
            length = length.div_ceil(2);
        }
        self.remove_single_entries();
    }

    /// Removes single entries until all the others are needed. Returns false if it was interrupted.
    fn remove_single_entries(&mut self) -> bool {
        while self.remove_chunks(1) {}
        !(self.is_over)()
    }

    /// Removes chunks of `length` entries, starting at the end, where most are unnecessary. Returns whether
    /// any was removed.
    fn remove_chunks(&mut self, length: usize) -> bool {
        let (mut end, mut is_smaller) = (self.best.entries.len(), false);
        while end > 0 && !(self.is_over)() {
            // Try one chunk per core, and remove the first that is not needed. The chunks tried before it
            // stay.
            let at_once = if self.attempts.are_parallel() { rayon::current_num_threads() } else { 1 };
            let count = at_once.min(end.div_ceil(length));
            let start_of = |nth: usize| end.saturating_sub(nth * length);
            let pieces = (0..count).map(|nth| self.best.without(start_of(nth + 1)..start_of(nth)));
            let gone = self.take_first(pieces.collect());
            is_smaller |= gone.is_some();
            // Clamp the index, because retargeting the message faults can remove further entries.
            end = start_of(gone.map_or(count, |place| place + 1)).min(self.best.entries.len());
        }
        is_smaller
    }

    /// Tries to drop early operations under other seeds, and returns whether that worked. A node's random
    /// numbers, such as its retry delays, depend on its earlier draws, so an operation may be needed only to
    /// advance its generator.
    fn try_other_seeds(&mut self) -> bool {
        if self.best.size().is_small() || !self.attempts.are_parallel() {
            return false;
        }
        (0..OTHER_SEEDS).take_while(|_| !(self.is_over)()).any(|seed| {
            let less = self.best.with_later_operations();
            let drawn = |mut less: Candidate| {
                less.test.seed = Seed(seed);
                less
            };
            self.take_first(less.into_iter().map(drawn).collect()).is_some()
        })
    }

    /// Replaces a fault with the message losses that it caused, if the schedule then shrinks to no more
    /// entries than before. Returns whether it did.
    fn replace_faults(&mut self) -> bool {
        if self.best.size().is_small() || !self.attempts.are_parallel() {
            return false;
        }
        let before = self.best.clone();
        let run = self.run(&before, MAX_EVENTS).run;
        let places = (0..before.entries.len()).rev().take_while(|_| !(self.is_over)());
        for replaced in places.filter_map(|place| before.with_drops_for(place, &run)) {
            // Do not retarget: the current numbering lacks the messages that the new entries name.
            let Some((true, numbering)) = self.evaluate(&replaced) else { continue };
            let known = mem::replace(&mut self.numbering, numbering);
            self.best = replaced;
            self.remove_entries();
            if self.best.entries.len() <= before.entries.len() {
                return true;
            }
            (self.best, self.numbering) = (before.clone(), known);
        }
        false
    }

    /// Tries fewer nodes, workers, fault targets and transaction steps.
    fn simplify(&mut self) {
        self.take_first(self.best.on_one_link());
        for node in (0..self.best.test.options.nodes.len()).rev() {
            self.take_if_possible(self.best.without_node(node));
        }
        while self.take_first(self.best.with_less_variation()).is_some() {}
        self.take_if_possible(self.best.with_one_worker_a_node());
        self.take_if_possible(self.best.without_idle_workers());
        for place in (0..self.best.entries.len()).rev().take_while(|_| !(self.is_over)()) {
            self.take_first(self.best.with_longer_fault(place));
            self.take_first(self.best.with_simpler_fate(place));
            // Repeat each reduction until it no longer helps.
            while self.take_first(self.best.with_smaller_fault(place)).is_some() {}
            while self.take_first(self.best.with_shorter_transaction(place)).is_some() {}
            while self.take_first(self.best.with_less_kept(place)).is_some() {}
        }
        // A fault that now starts with the run needs no message in flight, so latency may have become
        // unnecessary.
        let plain = self.best.without_latency();
        for simpler in [plain.keeping(|entry| !matches!(entry, Entry::Message(_))), plain] {
            if !simpler.is(&self.best) {
                self.take(simpler);
            }
        }
    }

    /// Moves operations and faults to round times, which are easier to read.
    fn round_times(&mut self) {
        self.take_if_possible(self.best.starting_at_once());
        let in_steps = [100, 500, 1_000, 2_000].map(|step_ms| self.best.in_steps(step_ms));
        if self.take_first(in_steps.into()).is_none() {
            self.take_first([100, 10, 1].map(|unit_ms| self.best.rounded_to(unit_ms)).into());
        }
    }

    fn take_if_possible(&mut self, candidate: Option<Candidate>) {
        if let Some(candidate) = candidate {
            self.take(candidate);
        }
    }
}
