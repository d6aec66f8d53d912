//! The smallest run that shows the same anomaly. It works by the schedule alone, so it serves every workload, plugin and
//! language: take something out, run it, and keep what is left if the anomaly is still there. First large pieces, then
//! small ones (Zeller and Hildebrandt, "Simplifying and Isolating Failure-Inducing Input", 2002), until no single entry can
//! go.

mod aim;
mod drops;
mod simpler;
mod variants;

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

use self::aim::{Counted, Letter};
use super::{MAX_EVENTS, Outcome, Runner};

/// A load is not cut more finely than this: 1 ms.
const LEAST_NS: u64 = 1_000_000;

/// Seeds with which nodes may do with less.
const OTHER_SEEDS: u64 = 32;

/// How often a candidate's messages are aimed before it is given up. Each hit changes the messages that follow it.
const MAX_AIMS: usize = 4;

/// A run with more entries than this is tried in random variants, so many per entry.
const LONG_RUN: usize = 12;
const VARIANTS_PER_ENTRY: usize = 100;

/// A smaller run is abandoned after this many times the events of the best one, and some more. Its nodes are in a livelock.
const EVENT_FACTOR: u64 = 3;
const SPARE_EVENTS: u64 = 10_000;

/// The recovery time while a liveness failure is shrunk, since each attempt has to wait it out.
const SHORT_RECOVERY_NS: u64 = 20_000_000_000;

/// A run that can be done again: a test, and what is decided in it.
#[derive(Clone, Debug)]
pub struct Candidate {
    /// The test. What a schedule says is not drawn in it.
    pub test: Test,
    /// The decisions.
    pub entries: Vec<Entry>,
}

/// How large a run is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Size {
    /// Operations of the load.
    pub operations: usize,
    /// Faults.
    pub faults: usize,
    /// Messages that are lost, late, sent twice or answered with something old, nodes that are late, links that are flawed.
    pub disturbances: usize,
    /// Nodes.
    pub nodes: usize,
    /// Length of the load in nanoseconds.
    pub load_ns: u64,
}

impl Size {
    /// How much there is to read.
    pub fn entries(&self) -> usize {
        self.operations + self.faults + self.disturbances
    }

    /// Whether a person sees at a glance what happens, so that nobody needs a smaller one.
    pub fn is_small(&self) -> bool {
        self.entries() <= 5
    }
}

/// What has come of shrinking.
pub struct Shrunk {
    /// The smallest run found.
    pub candidate: Candidate,
    /// How many runs it took.
    pub runs: usize,
    /// Whether no single entry can be taken out any more. Not so if the search was ended before.
    pub is_minimal: bool,
}

/// A search for the smallest run that shows an anomaly.
pub struct Shrinker<'a> {
    runner: &'a dyn Runner,
    problem: Problem,
    /// Whether to end the search.
    is_over: &'a (dyn Fn() -> bool + Sync),
    /// Is told of every smaller run.
    progress: &'a (dyn Fn(Size) + Sync),
    runs: AtomicUsize,
    attempts: Attempts,
    best: Candidate,
    /// What its schedule names by counting.
    counted: Counted,
}

/// How often a run is tried: a program in real time does not do the same twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Attempts {
    /// In how many of them the anomaly must appear.
    pub needed: usize,
    /// How many there are.
    pub of: usize,
}

impl Attempts {
    /// What a subject needs, depending on whether its runs repeat exactly.
    pub fn new(is_deterministic: bool) -> Attempts {
        if is_deterministic { Attempts { needed: 1, of: 1 } } else { Attempts { needed: 2, of: 3 } }
    }

    /// Whether runs may be tried side by side. In real time they would take the processor from each other.
    fn are_parallel(self) -> bool {
        self.of == 1
    }
}

impl Candidate {
    /// The run of this test that an outcome tells of.
    pub fn of(test: &Test, outcome: &Outcome) -> Candidate {
        let workload = test.workload.begin(&test.options).expect("it has just been run");
        let entries = outcome.run.decisions(&test.options, &*workload).collect();
        Candidate { test: livelock::for_replay(test, &outcome.run), entries }
    }

    /// The same as a test that can be run.
    pub fn scripted(&self) -> Test {
        let schedule = Schedule { entries: self.entries.clone() };
        Test { script: Some(Arc::new(Scripted { schedule, fork: None })), ..self.test.clone() }
    }

    /// Whether both are the same run.
    fn is(&self, other: &Candidate) -> bool {
        let (ours, theirs) = (&self.test, &other.test);
        self.entries == other.entries
            && self.size() == other.size()
            && ours.options.concurrency == theirs.options.concurrency
            && ours.network == theirs.network
            && ours.variation == theirs.variation
    }

    /// How large it is.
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

    fn keeping(&self, is_kept: impl Fn(&Entry) -> bool) -> Candidate {
        let entries = self.entries.iter().filter(|entry| is_kept(entry)).cloned().collect();
        Candidate { entries, test: self.test.clone() }
    }
}

impl<'a> Shrinker<'a> {
    /// A search that begins with a run that shows the anomaly.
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
            counted: Counted::default(),
        }
    }

    /// Shrinks until nothing can be taken out, or until the search is ended.
    pub fn shrink(mut self) -> Shrunk {
        let first = self.best.clone();
        // Invariants slow every run down.
        let skips_invariants =
            first.test.variation.samples_states && self.problem.kind != Anomaly::BrokenInvariant;
        if skips_invariants {
            self.best.test.inspection.invariants = Arc::default();
        }
        if matches!(self.problem.kind, Anomaly::NoProgress | Anomaly::NotConverged) {
            self.reduce_impatiently();
        }
        let mut is_minimal = self.reduce_without_liveness();
        self.best.test.inspection = first.test.inspection.clone();
        // `inspect` may have a side effect.
        if skips_invariants && !self.is_shown_by_best() {
            (self.best, is_minimal) = (first, false);
        }
        Shrunk { candidate: self.best, runs: self.runs.into_inner(), is_minimal }
    }

    /// Shrinks with a short recovery time. The result only counts if it also fails with the full one: it may be merely slow.
    fn reduce_impatiently(&mut self) {
        let first = self.best.clone();
        let recovery_time_ns = first.test.liveness.recovery_time_ns;
        if recovery_time_ns <= SHORT_RECOVERY_NS {
            return;
        }
        self.best.test.liveness.recovery_time_ns = SHORT_RECOVERY_NS;
        self.reduce_without_liveness();
        self.best.test.liveness.recovery_time_ns = recovery_time_ns;
        self.counted = Counted::default();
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
        if !may_be_late(self.problem.kind) || self.best.test.liveness.scope == scope || self.best.is(&first) {
            return is_minimal;
        }
        // Only the liveness check shows whether the smaller run still loses a value, or merely delays one.
        self.best.test.liveness.scope = scope;
        if self.is_shown_by_best() {
            self.best.test.liveness.scope = None;
            return is_minimal;
        }
        (self.best, self.counted) = (first.clone(), Counted::default());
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
        self.plain_network();
        loop {
            let before = self.best.clone();
            self.take_out();
            // Merely listing the simpler forms of a long run takes a long time.
            if (self.is_over)() {
                return false;
            }
            self.simplify();
            self.shorten();
            self.neaten();
            let is_stuck = self.best.is(&before)
                && !self.try_variants()
                && !self.replace_faults()
                && !self.try_other_seeds();
            if is_stuck || (self.is_over)() {
                break;
            }
        }
        // What was made neat last may have made something needless.
        self.take_out_singly()
    }

    /// The run as it shows the anomaly, if it does: as it is, or aimed at the same messages and writes as before.
    fn shown(&self, candidate: Candidate) -> Option<(Candidate, Counted)> {
        let letters = self.counted.letters(&candidate);
        self.shown_aiming(&candidate, &letters)
    }

    /// The same, for entries that are meant to disturb the messages `letters`.
    fn shown_aiming(
        &self,
        candidate: &Candidate,
        letters: &[Option<Letter>],
    ) -> Option<(Candidate, Counted)> {
        let aims = match letters.iter().flatten().count() {
            _ if !self.attempts.are_parallel() => 0,
            // So many will not all be hit.
            count if count > 2 * MAX_AIMS => 1,
            count => count.clamp(1, MAX_AIMS),
        };
        let mut aimed = candidate.clone();
        for _ in 0..=aims {
            let (is_shown, counted) = self.try_out(&aimed)?;
            if is_shown {
                return Some((aimed, counted));
            }
            let next = self.counted.aim(candidate, letters, &counted);
            aimed = (next.entries != aimed.entries).then_some(next)?;
        }
        None
    }

    fn run(&self, candidate: &Candidate, max_events: u64) -> Outcome {
        self.runs.fetch_add(1, Ordering::Relaxed);
        self.runner.outcome_of(&Test { max_events, ..candidate.scripted() })
    }

    /// Whether a run shows the anomaly, and what its schedule names by counting. `None` if the search is over.
    fn try_out(&self, candidate: &Candidate) -> Option<(bool, Counted)> {
        if (self.is_over)() {
            return None;
        }
        let Attempts { needed, of } = self.attempts;
        let max_events = match self.counted.events {
            0 => MAX_EVENTS,
            events => MAX_EVENTS.min(EVENT_FACTOR * events + SPARE_EVENTS),
        };
        let (mut shown, mut missed, mut counted) = (0, 0, Counted::default());
        while shown < needed && missed <= of - needed {
            let outcome = self.run(candidate, max_events);
            if candidate.test.given_up.load(Ordering::Relaxed) {
                return None;
            }
            let is_whole = outcome.run.events < max_events;
            let is_shown = is_whole && outcome.results.problems().contains(&self.problem);
            shown += usize::from(is_shown);
            missed += usize::from(!is_shown);
            counted = Counted::of(candidate, &outcome.run);
        }
        Some((shown == needed, counted))
    }

    /// Takes the first of these runs that shows the anomaly, if one does: its place.
    fn take_first(&mut self, candidates: Vec<Candidate>) -> Option<usize> {
        let shown = |(place, candidate)| Some((place, self.shown(candidate)?));
        let (place, (best, counted)) = match self.attempts.are_parallel() {
            true => candidates.into_par_iter().enumerate().find_map_first(shown)?,
            false => candidates.into_iter().enumerate().find_map(shown)?,
        };
        (self.best, self.counted) = (best, counted);
        (self.progress)(self.best.size());
        Some(place)
    }

    fn take(&mut self, candidate: Candidate) -> bool {
        self.take_first(vec![candidate]).is_some()
    }

    /// Ends the load as early as the anomaly allows: what comes after it is needless.
    fn shorten(&mut self) {
        let (mut least_ns, mut most_ns) = (0, self.best.test.time_limit_ns);
        while most_ns - least_ns > (most_ns / 16).max(LEAST_NS) && !(self.is_over)() {
            let middle_ns = least_ns + (most_ns - least_ns) / 2;
            let shorter = self.best.ending_at(middle_ns);
            if self.take(shorter) { most_ns = middle_ns } else { least_ns = middle_ns }
        }
    }

    /// Leaves out whole kinds of disturbances, of which there may be thousands.
    fn plain_network(&mut self) {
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

    /// Takes out pieces, ever smaller ones.
    fn take_out(&mut self) {
        let mut length = self.best.entries.len().div_ceil(2);
        while length > 1 && !(self.is_over)() {
            self.take_out_pieces(length);
            length = length.div_ceil(2);
        }
        self.take_out_singly();
    }

    /// Takes out every entry that can be missed; says whether it came to an end.
    fn take_out_singly(&mut self) -> bool {
        while self.take_out_pieces(1) {}
        !(self.is_over)()
    }

    /// Takes out pieces of this length, from the end, where most is needless. Says whether one could go.
    fn take_out_pieces(&mut self, length: usize) -> bool {
        let (mut end, mut is_smaller) = (self.best.entries.len(), false);
        while end > 0 && !(self.is_over)() {
            // As many at a time as there are processors. The first that can go does; those behind it stay.
            let at_once = if self.attempts.are_parallel() { rayon::current_num_threads() } else { 1 };
            let count = at_once.min(end.div_ceil(length));
            let start_of = |nth: usize| end.saturating_sub(nth * length);
            let pieces = (0..count).map(|nth| self.best.without(start_of(nth + 1)..start_of(nth)));
            let gone = self.take_first(pieces.collect());
            is_smaller |= gone.is_some();
            // Aiming message faults at a changed run can drop further entries.
            end = start_of(gone.map_or(count, |place| place + 1)).min(self.best.entries.len());
        }
        is_smaller
    }

    /// What nodes draw, such as how long they wait before they try again, depends on what was before. So operations may stay only to
    /// hold that in place, and go with another seed. Says whether some could.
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

    /// Tries random smaller variants of a long run. Returns whether one shows the anomaly.
    fn try_variants(&mut self) -> bool {
        let entries = self.best.entries.len();
        if entries <= LONG_RUN || !self.attempts.are_parallel() {
            return false;
        }
        let letters = self.counted.letters(&self.best);
        let can_start_timers = self.runner.can_start_timers();
        // `Some(None)` ends the search without a result.
        let variant = |nth: usize| {
            if (self.is_over)() {
                return Some(None);
            }
            let rng = &mut Seed(entries as u64).stream("variant", nth as u64);
            let (variant, letters) = self.best.variant(&letters, can_start_timers, rng)?;
            self.shown_aiming(&variant, &letters).map(Some)
        };
        let variants = (0..entries * VARIANTS_PER_ENTRY).into_par_iter().by_uniform_blocks(64);
        let Some((best, counted)) = variants.find_map_first(variant).flatten() else { return false };
        (self.best, self.counted) = (best, counted);
        true
    }

    /// Replaces a fault with the losses that it caused, if the run then gets by with no more entries. Returns whether it did.
    fn replace_faults(&mut self) -> bool {
        if self.best.size().is_small() || !self.attempts.are_parallel() {
            return false;
        }
        let before = self.best.clone();
        let run = self.run(&before, MAX_EVENTS).run;
        let places = (0..before.entries.len()).rev().take_while(|_| !(self.is_over)());
        for replaced in places.filter_map(|place| before.with_drops_for(place, &run)) {
            // The new entries name messages that the current aim does not know.
            let Some((true, counted)) = self.try_out(&replaced) else { continue };
            let known = mem::replace(&mut self.counted, counted);
            self.best = replaced;
            self.take_out();
            if self.best.entries.len() <= before.entries.len() {
                return true;
            }
            (self.best, self.counted) = (before.clone(), known);
        }
        false
    }

    /// Fewer nodes, workers, targets of faults, steps of transactions.
    fn simplify(&mut self) {
        for node in (0..self.best.test.options.nodes.len()).rev() {
            self.take_if_possible(self.best.without_node(node));
        }
        while self.take_first(self.best.with_less_variation()).is_some() {}
        self.take_if_possible(self.best.with_one_worker_a_node());
        self.take_if_possible(self.best.without_idle_workers());
        for place in (0..self.best.entries.len()).rev().take_while(|_| !(self.is_over)()) {
            self.take_first(self.best.with_longer_fault(place));
            self.take_first(self.best.with_simpler_fate(place));
            // What has become smaller may become smaller still.
            while self.take_first(self.best.with_smaller_fault(place)).is_some() {}
            while self.take_first(self.best.with_shorter_transaction(place)).is_some() {}
            while self.take_first(self.best.with_less_kept(place)).is_some() {}
        }
        // A fault that is there all the time needs no message on its way when it begins.
        let plain = self.best.without_latency();
        for simpler in [plain.keeping(|entry| !matches!(entry, Entry::Message(_))), plain] {
            if !simpler.is(&self.best) {
                self.take(simpler);
            }
        }
    }

    /// Moments that a person likes to read.
    fn neaten(&mut self) {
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
