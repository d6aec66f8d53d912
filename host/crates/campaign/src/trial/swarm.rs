//! Swarm testing: gives each run its own random configuration (Groce et al., "Swarm Testing", 2012).
//!
//! If all faults are enabled at once, one fault can hide a bug that another would expose. Likewise, a bug
//! that appears with three nodes on a fast network may never appear with five nodes on a slow network.

mod expensive;
mod fixed;
mod rare;
mod settings;
mod strategies;
mod volume;

use std::fmt;
use std::str::FromStr;

use glomers_simulator::Test;
use glomers_simulator::nemesis::{Fault, Faults, describe};
use glomers_simulator::network::Distribution;
use glomers_simulator::random::{Probability, Seed, Stream};
use rand::seq::IndexedRandom;
use rand::{Rng, RngExt};

use self::fixed::Dimension;
pub use self::settings::randomized_settings;
pub use self::strategies::DEFAULT_STRATEGIES;

const NS_PER_MS: u64 = 1_000_000;

/// The failover time for which the standard lengths of faults and runs are designed. A longer failover time
/// stretches those lengths in proportion.
const USUAL_FAILOVER_NS: u64 = 1_000 * NS_PER_MS;

/// Returns the factor by which the test's faults and runs are lengthened, and its request rate is reduced.
///
/// If crashes and partitions have different failover times, the seed picks one of the two factors. The larger
/// factor is picked less often, so that each factor gets about half of the total simulated time.
fn stretch(test: &Test) -> u64 {
    let (usual, long) = (usual_stretch(test), (test.variation.failover_ns / USUAL_FAILOVER_NS).max(1));
    let is_long = long > usual && test.seed.stream("swarm-stretch", 0).random_range(0..long + usual) < usual;
    if is_long { long } else { usual }
}

/// The stretch factor of most runs. It is based on the failover time after a crash, if that was measured
/// separately.
fn usual_stretch(test: &Test) -> u64 {
    (test.variation.crash_failover_ns.unwrap_or(test.variation.failover_ns) / USUAL_FAILOVER_NS).max(1)
}

/// The configuration of swarm testing: which aspects of a test vary between seeds, and which options the user
/// has fixed.
#[derive(Clone, Debug, PartialEq)]
pub struct Swarm {
    /// The aspects of the test that vary between seeds.
    pub parts: Parts,
    /// The names of the flags that the user has set, without dashes. These options are the same in every run.
    pub fixed: Vec<String>,
}

/// The aspects of a test that swarm testing varies. The text form is a comma-separated list of their names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Parts {
    /// Whether to vary the cluster size, the load, the network, and the kinds and frequency of faults.
    pub configurations: bool,
    /// Whether some runs make links temporarily slow.
    pub delays: bool,
    /// Whether some runs temporarily send all requests to one node, or pause the clients.
    pub bursts: bool,
    /// Whether some runs aim faults at important nodes and moments, such as a node that has just sent a rare
    /// message.
    pub ambushes: bool,
}

impl Parts {
    /// The names of the parts, as `--swarm` takes them.
    pub const NAMES: [&str; 4] = ["configurations", "delays", "bursts", "ambushes"];

    /// All parts enabled.
    pub const ALL: Parts = Parts { configurations: true, delays: true, bursts: true, ambushes: true };

    /// No part enabled.
    pub const NONE: Parts = Parts { configurations: false, delays: false, bursts: false, ambushes: false };
}

impl FromStr for Parts {
    type Err = String;

    fn from_str(text: &str) -> Result<Parts, String> {
        let named: Vec<&str> = text.split(',').filter(|name| *name != "none").collect();
        if let Some(unknown) = named.iter().find(|name| !Parts::NAMES.contains(name)) {
            return Err(format!("`{unknown}` is not one of {}, none", Parts::NAMES.join(", ")));
        }
        let [configurations, delays, bursts, ambushes] = Parts::NAMES.map(|name| named.contains(&name));
        Ok(Parts { configurations, delays, bursts, ambushes })
    }
}

impl fmt::Display for Parts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = [self.configurations, self.delays, self.bursts, self.ambushes];
        let named = Parts::NAMES.into_iter().zip(parts).filter_map(|(name, is_part)| is_part.then_some(name));
        let named: Vec<&str> = named.collect();
        f.write_str(if named.is_empty() { "none".to_owned() } else { named.join(",") }.as_str())
    }
}

impl Swarm {
    /// Returns the test for `seed`: a copy of `base` with randomly chosen options. The same seed always gives
    /// the same test.
    pub fn test(&self, base: &Test, seed: Seed) -> Test {
        let mut test = Test { seed, ..base.clone() };
        let rng = &mut seed.stream("swarm", 0);
        if self.has_high_volume(base, seed) {
            self.choose_high_volume(&mut test, rng);
        } else if self.has_rounds(base, seed) {
            self.choose_rounds(&mut test, rng);
        } else {
            self.choose_steady_load(&mut test, base, rng);
        }
        self.choose_variation(&mut test);
        self.choose_rare_conditions(&mut test);
        test
    }

    fn choose_steady_load(&self, test: &mut Test, base: &Test, rng: &mut Stream) {
        if self.parts.configurations {
            self.choose_configuration(test, rng);
            slow_disks(test, base, &mut test.seed.stream("swarm-disks", 0));
        }
        if self.parts.delays && rng.random_ratio(4, 5) {
            test.adversary.delays = Probability::percent(one_of(&[5, 20, 50], rng));
        }
        test.adversary.bursts = self.parts.bursts && rng.random_ratio(1, 2);
        if self.parts.ambushes && rng.random_ratio(4, 5) {
            lay_ambushes(test, rng);
        }
    }

    /// Applies the random choice `choose` to `test`, unless the user has fixed the dimension. In that case
    /// `choose` runs on a discarded copy, so that it still consumes its random numbers and the other
    /// dimensions do not change.
    fn vary(&self, dimension: Dimension, test: &mut Test, choose: impl FnOnce(&mut Test)) {
        if self.is_free(dimension) { choose(test) } else { choose(&mut test.clone()) }
    }

    /// Limits the test to at most `nodes` nodes, with `clients` clients per node. A number that the user has
    /// fixed is left unchanged.
    fn resize(&self, test: &mut Test, nodes: usize, clients: usize) {
        let all = test.options.nodes.len();
        let nodes = if self.is_free(Dimension::Nodes) { nodes.min(all) } else { all };
        let clients = if self.is_free(Dimension::Concurrency) {
            clients
        } else {
            test.options.concurrency.div_ceil(all)
        };
        // If the workload rejects this number of clients, try twice as many.
        for clients in [clients, 2 * clients] {
            let mut options = test.options.clone();
            options.nodes.truncate(nodes);
            options.concurrency = nodes * clients;
            if test.workload.begin(&options).is_ok() {
                test.options = options;
                return;
            }
        }
    }

    fn choose_configuration(&self, test: &mut Test, rng: &mut Stream) {
        self.resize(test, one_of(&[3, 3, 4, 5, 5], rng), one_of(&[1, 2, 2, 4], rng));
        self.vary(Dimension::Rate, test, |test| {
            test.rate = one_of(&[20.0, 50.0, 100.0, 200.0], rng) / stretch(test) as f64
        });
        self.vary(Dimension::TimeLimit, test, |test| {
            test.time_limit_ns = one_of(&[5_000, 10_000, 20_000], rng) * stretch(test) * NS_PER_MS;
        });
        self.vary(Dimension::Latency, test, |test| {
            test.network.latency.mean_ms = one_of(&[0, 1, 5, 10, 30, 100], rng);
            test.options.latency_ms = test.network.latency.mean_ms;
        });
        self.vary(Dimension::LatencyDistribution, test, |test| {
            test.network.latency.distribution = one_of(&Distribution::ALL, rng);
        });
        self.vary(Dimension::Loss, test, |test| test.network.loss = seldom(test, Fault::Loss, rng));
        self.vary(Dimension::Duplication, test, |test| {
            test.network.duplication = seldom(test, Fault::Duplicate, rng)
        });
        self.vary(Dimension::SchedulingJitter, test, |test| {
            test.scheduling_jitter_ns = one_of(&[0, 0, 0, 2, 20], rng) * NS_PER_MS;
        });
        self.vary(Dimension::NemesisInterval, test, |test| {
            test.nemesis_interval_ns =
                one_of(&[200, 500, 1_000, 2_000, 5_000], rng) * stretch(test) * NS_PER_MS;
        });
        // Each run gets a random subset of the faults in `--nemesis`. Slow disks are chosen separately, in
        // `slow_disks`.
        test.faults = some_of(&test.faults.only(|fault| fault != Fault::SlowDisk), rng);
        self.vary(Dimension::Values, test, |test| {
            test.options.flags.lin_kv.values = one_of(&[5, 5, 20], rng)
        });
        self.vary(Dimension::KeyCount, test, |test| {
            test.options.flags.txn.key_count = one_of(&[1, 2, 5, 10], rng)
        });
    }
}

fn one_of<T: Copy>(all: &[T], rng: &mut Stream) -> T {
    *all.choose(rng).expect("there is something to choose from")
}

/// Chooses the probability of a message fault: 0 in half of the runs, and 1% to 5% in the others. It is
/// always 0 if `fault` is not enabled.
///
/// Message faults continue after the other faults are healed. With a higher probability, five messages in a
/// row could be lost, and correct nodes could then fail the test.
fn seldom(base: &Test, fault: Fault, rng: &mut Stream) -> Probability {
    let percent = one_of(&[0, 0, 0, 1, 2, 5], rng);
    Probability::percent(if base.faults.has(fault) { percent } else { 0 })
}

/// Returns a random subset of `faults`. Each fault is equally likely to be included, and the subset is empty
/// only if `faults` is.
fn some_of(faults: &Faults, rng: &mut Stream) -> Faults {
    let one = faults.kinds().choose(rng).copied();
    faults.only(|fault| rng.random() || Some(fault) == one)
}

/// If `base` allows slow disks, enables them in half of the runs, or in every run if they are the only fault.
fn slow_disks(test: &mut Test, base: &Test, rng: &mut Stream) {
    let slow = base.faults.only(|fault| fault == Fault::SlowDisk);
    if slow == base.faults || rng.random() {
        test.faults = test.faults.and(&slow);
    }
}

/// Picks a random subset of the fault families, and makes the adversary inject them instead of the nemesis.
/// The nemesis injects faults at random, whereas the adversary aims them at specific nodes and moments.
fn lay_ambushes(test: &mut Test, rng: &mut Stream) {
    let lots = rng.next_u64();
    let is_laid = |fault: Fault| {
        // Group the faults by the action that ends them, because faults that end together must be scheduled
        // by the same planner.
        let family = describe(fault).stop.fault().unwrap_or(fault);
        lots >> (family as u32) & 1 == 0 && (family != Fault::Skew || test.is_search())
    };
    let (laid, left) = (test.faults.only(is_laid), test.faults.only(|fault| !is_laid(fault)));
    test.adversary.faults = laid;
    test.faults = left;
    test.adversary.ambushes = Probability::percent(one_of(&[10, 30, 100], rng));
}

#[cfg(test)]
mod tests {
    use glomers_simulator::workload::Definition;

    use super::*;
    use crate::trial::spec::TestSpec;

    #[test]
    fn a_quick_failover_after_crashes_leaves_a_few_long_runs() {
        let long_runs = |flags: &str| {
            let spec: TestSpec = format!("-w echo --failover-time 30s {flags}").parse().unwrap();
            let test = spec.test(Definition::named("echo").unwrap(), Seed(0)).unwrap();
            (0..620).filter(|seed| stretch(&Test { seed: Seed(*seed), ..test.clone() }) == 30).count()
        };
        assert_eq!(long_runs(""), 620);
        assert!((10..30).contains(&long_runs("--crash-failover 1")));
    }
}
