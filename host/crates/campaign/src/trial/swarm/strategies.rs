//! Chooses the search strategies of a run, and configures runs that use the `rounds` strategy. In such a run,
//! one fault follows another without healing, under a sparse load.

use glomers_simulator::Test;
use glomers_simulator::nemesis::Fault;
use glomers_simulator::network::{Distribution, LinkMode};
use glomers_simulator::operator::{ADD_NODE, REMOVE_NODE};
use glomers_simulator::random::{Seed, Stream, heavy_tail};
use glomers_simulator::strategies::{Branch, Strategy, has_timed_requests};
use rand::RngExt;
use rand::seq::IndexedRandom;

use super::fixed::Dimension;
use super::{NS_PER_MS, Swarm, one_of, seldom, stretch};

/// The strategies of a hunt, unless the user lists others.
pub const DEFAULT_STRATEGIES: &str =
    "rounds,triggers,restarts,holds,continuations,overlaps,requests,clients,outages,messages";

/// The candidate lengths of a long round, in milliseconds. A round should outlast the nodes' timeouts. Those
/// are unknown, so each run picks a length at random.
const SCALES_MS: [u64; 16] =
    [300, 300, 700, 700, 700, 1_000, 1_000, 1_000, 1_000, 1_000, 1_000, 1_000, 1_000, 2_000, 2_000, 5_000];

/// Seeds up to this value use steady load instead of rounds more often, so that even a short hunt includes
/// steady-load runs.
pub(super) const LAST_EARLY_SEED: u64 = 64;

impl Swarm {
    /// Whether any run may use rounds. Rounds are disabled if the user set `--rate` or `--nemesis-interval`,
    /// because rounds would ignore those flags.
    pub(super) fn allows_rounds(&self, test: &Test) -> bool {
        test.strategies.contain(Strategy::Rounds)
            && self.is_free(Dimension::Rate)
            && self.is_free(Dimension::NemesisInterval)
    }

    /// Whether the run of `seed` uses rounds. Most runs do, because rounds are much cheaper to simulate than
    /// steady load.
    pub(super) fn has_rounds(&self, test: &Test, seed: Seed) -> bool {
        let is_early = seed.0 <= LAST_EARLY_SEED;
        let steady_one_in = if is_early { 4 } else { 32 };
        let is_steady = seed.stream("swarm-rounds", 0).random_range(0..steady_one_in) == 0;
        // After the early seeds, a seed with the `requests` strategy uses rounds even if the random choice
        // was steady load. Skipping those expensive steady-load runs offsets the cost of the strategy's extra
        // requests.
        self.allows_rounds(test) && (!is_steady || !is_early && has_timed_requests(&test.strategies, seed))
    }

    /// Configures a run with rounds: a small cluster, enough clients for bursts of requests, few keys, and
    /// values that are almost always unique.
    pub(super) fn choose_rounds(&self, test: &mut Test, rng: &mut Stream) {
        let scale_ms = one_of(&SCALES_MS, rng) * stretch(test);
        test.variation.rounds = Some(scale_ms);
        // Use few clients if the workload has a final phase, because that phase costs one operation per
        // client.
        let has_final_phase =
            test.workload.begin(&test.options).is_ok_and(|workload| workload.has_final_phase());
        // The `requests` strategy needs an extra client, because a request that is interrupted by a crash
        // blocks its client until the request times out.
        let times_requests = has_timed_requests(&test.strategies, test.seed);
        let clients = match (has_final_phase, times_requests) {
            (true, false) => 2,
            (true, true) => 3,
            (false, _) => 8,
        };
        self.resize(test, one_of(&[3, 3, 3, 3, 3, 3, 3, 3, 4, 5], rng), clients);
        self.vary(Dimension::TimeLimit, test, |test| {
            // Shorten a run with the `requests` strategy. Such a run is more expensive, and the bugs that the
            // strategy targets appear in short runs too.
            let saved_ms = if times_requests { scale_ms } else { 0 };
            let first = (0, test.seed, rng.random_range(3 * scale_ms..6 * scale_ms) - saved_ms);
            let (from_ns, seed, length_ms) =
                test.variation.branches.last().map_or(first, |&Branch { at_ns, seed }| {
                    (at_ns, seed, seed.stream("swarm-length", 0).random_range(scale_ms / 2..3 * scale_ms))
                });
            let max_factor = if has_timed_requests(&test.strategies, seed) { 1 } else { 16 };
            let factor = heavy_tail(&mut seed.stream("swarm-tail", 0), max_factor);
            test.time_limit_ns = from_ns + length_ms * u64::from(factor) * NS_PER_MS;
        });
        self.vary(Dimension::Latency, test, |test| {
            test.network.latency.mean_ms = one_of(&[0, 1, 2, 5, 5, 10, 10, 25], rng);
            test.options.latency_ms = test.network.latency.mean_ms;
        });
        self.vary(Dimension::LatencyDistribution, test, |test| {
            let varied = one_of(&Distribution::ALL, rng);
            test.network.latency.distribution = if rng.random() { Distribution::Constant } else { varied };
        });
        let has_disk = test.faults.has(Fault::SlowDisk) || test.faults.has(Fault::Kill);
        self.vary(Dimension::SyncLatency, test, |test| {
            test.sync_latency.mean_ms = one_of(if has_disk { &[1, 2, 2, 10, 40] } else { &[2] }, rng);
        });
        self.vary(Dimension::Loss, test, |test| {
            if rng.random_ratio(1, 3) {
                test.network.loss = seldom(test, Fault::Loss, rng);
            }
        });
        self.vary(Dimension::Values, test, |test| test.options.flags.lin_kv.values = 1_000);
        self.vary(Dimension::KeyCount, test, |test| {
            test.options.flags.txn.key_count = one_of(&[1, 1, 2, 3], rng)
        });
        // Rounds use neither the rate nor the nemesis interval. Both apply only if the run is forked and
        // continues with another seed.
        (test.rate, test.nemesis_interval_ns) = (10.0, scale_ms * NS_PER_MS);
    }

    /// Makes the random choices that apply to every kind of run, such as varied settings and operator
    /// actions. They use a separate random stream, so they do not affect the other choices.
    pub(super) fn choose_variation(&self, test: &mut Test) {
        let rng = &mut test.seed.stream("swarm-variation", 0);
        // Some code runs only when several thresholds are all low. In a third of the runs, bias every numeric
        // setting towards small values by taking the minimum of three draws.
        let draws = one_of(&[1, 1, 3], &mut test.seed.stream("swarm-thresholds", 0));
        let mut choose = |(key, values): &(String, Vec<String>)| {
            let is_numeric = values.iter().all(|value| value.parse::<u64>().is_ok());
            let drawn = (0..if is_numeric { draws } else { 1 }).filter_map(|_| values.choose(rng));
            Some((key.clone(), drawn.min_by_key(|value| value.parse::<u64>().ok())?.clone()))
        };
        test.variation.settings.extend(test.strategies.settings.iter().filter_map(&mut choose));
        test.variation.environment.extend(test.strategies.environment.iter().filter_map(&mut choose));
        let can_restart = test.strategies.contain(Strategy::Restarts)
            && test.all_faults().has(Fault::Kill)
            && test.variation.links == LinkMode::Unordered;
        test.variation.keeps_in_flight |= rng.random_ratio(3, 4) && can_restart;
        // The progress of a stored corpus counts seeds. Without this draw, they would choose other actions.
        _ = rng.random_ratio(1, 5);
        choose_actions(&mut test.variation.actions, rng);
    }
}

/// Keeps a random subset of the operator actions, so that frequent actions do not mask the others. One run in
/// five has no actions at all.
fn choose_actions(actions: &mut Vec<String>, rng: &mut Stream) {
    let (has_any, has_membership) = (rng.random_ratio(4, 5), rng.random_ratio(2, 3));
    let is_membership = |name: &str| name == ADD_NODE || name == REMOVE_NODE;
    actions
        .retain(|name| has_any && if is_membership(name) { has_membership } else { rng.random_ratio(2, 3) });
}
