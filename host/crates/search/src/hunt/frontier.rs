//! Remembers how to reach each situation that a hunt has seen, and chooses rare ones to continue from
//! (Ecoffet et al., "First return, then explore", 2021). A run is reached again by its seed and its branches,
//! so no state is stored.

use std::collections::BTreeMap;
use std::sync::Arc;

use glomers_simulator::inspection::visits::{Class, Visit};
use glomers_simulator::random::Seed;
use glomers_simulator::strategies::Branch;
use rand::distr::Distribution;
use rand::distr::weighted::WeightedIndex;
use rand::seq::IndexedRandom;
use rustc_hash::FxHashMap;

use super::Attempt;

/// The most situations to remember per class. Without a limit, a plugin whose messages have random keys would
/// fill the memory.
const MAX_SITUATIONS: usize = 50_000;

/// The most branches in one run. Each branch makes the run longer.
const MAX_BRANCHES: usize = 6;

/// The approximate number of events that a run takes after its last branch.
const CONTINUATION_EVENTS: u64 = 600;

/// The situations (assertions and message patterns) that runs have reached, each with a run from which the
/// hunt can continue.
#[derive(Default)]
pub(super) struct Frontier {
    classes: BTreeMap<Class, Situations>,
}

#[derive(Default)]
struct Situations {
    all: Vec<Situation>,
    places: FxHashMap<u64, usize>,
}

struct Situation {
    /// The number of runs that have reached this situation, or were continued from it.
    runs: u32,
    example: Example,
    /// The lowest cost of any example so far.
    least_cost: u64,
}

/// A run that reaches a situation, and that a continuation replays up to that point.
struct Example {
    attempt: Arc<Attempt>,
    time_ns: u64,
    /// The estimated events of a continuation, including the replay up to the situation.
    cost: u64,
}

impl Frontier {
    /// Records the situations that a run reached after its last change of seed, as starting points for later
    /// runs.
    pub fn add(&mut self, attempt: &Attempt, visits: &[Visit]) {
        if attempt.branches.len() >= MAX_BRANCHES {
            return;
        }
        let from_ns = attempt.branches.last().map_or(0, |branch| branch.at_ns);
        let attempt = Arc::new(attempt.clone());
        for visit in visits.iter().filter(|visit| visit.time_ns >= from_ns) {
            let Situations { all, places } = self.classes.entry(visit.class).or_default();
            let cost = visit.events + CONTINUATION_EVENTS;
            let example = Example { attempt: attempt.clone(), time_ns: visit.time_ns, cost };
            if let Some(known) = places.get(&visit.situation).map(|place| &mut all[*place]) {
                (known.runs, known.least_cost) = (known.runs + 1, known.least_cost.min(cost));
                // Prefer the newer example, so that continuations start from varied states, unless it costs
                // over 1.5 times the cheapest one.
                if 2 * cost <= 3 * known.least_cost {
                    known.example = example;
                }
            } else if all.len() < MAX_SITUATIONS {
                places.insert(visit.situation, all.len());
                all.push(Situation { runs: 1, example, least_cost: cost });
            }
        }
    }

    /// Plans a run that replays an earlier one up to a recorded situation, and continues with `seed`. Rare
    /// and cheap situations are chosen more often.
    pub fn continuation(&mut self, seed: Seed) -> Option<Attempt> {
        let rng = &mut seed.stream("continuation", 0);
        let class = *self.classes.keys().copied().collect::<Vec<_>>().choose(rng)?;
        let all = &mut self.classes.get_mut(&class)?.all;
        let weight =
            |situation: &Situation| 1 + (1 << 46) / u64::from(situation.runs).pow(2) / situation.example.cost;
        let place = WeightedIndex::new(all.iter().map(weight)).ok()?.sample(rng);
        let chosen = &mut all[place];
        chosen.runs += 1;
        let Example { attempt, time_ns, .. } = &chosen.example;
        let branch = Branch { at_ns: time_ns + 1, seed };
        Some(Attempt { seed: attempt.seed, branches: [&attempt.branches[..], &[branch]].concat() })
    }
}
