//! Configures runs with a high volume of operations. A seed that ends in 999999 selects such a run, so
//! `--seed` reproduces it like any other run.

use glomers_simulator::Test;
use glomers_simulator::nemesis::Fault;
use glomers_simulator::random::{Seed, Stream, heavy_tail};
use rand::RngExt;

use super::fixed::Dimension;
use super::{NS_PER_MS, Swarm, one_of, stretch};

const PERIOD: u64 = 1_000_000;

/// A high-volume seed is a prefix followed by the digits 999999. This limit on the prefix keeps seeds below
/// 2^53, so that every JSON parser reads them exactly.
const MAX_PREFIX: u64 = 1 << 33;

impl Swarm {
    /// Derives a high-volume seed from `seed`. Returns `None` if the user's flags rule out high-volume runs.
    pub(in crate::trial) fn high_volume_seed(&self, test: &Test, seed: Seed) -> Option<Seed> {
        let high = Seed(seed.0 % MAX_PREFIX * PERIOD + PERIOD - 1);
        self.has_high_volume(test, high).then_some(high)
    }

    pub(super) fn has_high_volume(&self, test: &Test, seed: Seed) -> bool {
        seed.0 % PERIOD == PERIOD - 1
            && test.is_search()
            && self.parts.configurations
            && self.is_free(Dimension::Rate)
    }

    /// Configures a run with many clients on a fast network. Its faults last long enough for a node to fall
    /// far behind. If nodes may crash, all of them restart when they hold the most data.
    pub(super) fn choose_high_volume(&self, test: &mut Test, rng: &mut Stream) {
        let factor = heavy_tail(rng, 8);
        self.resize(test, one_of(&[3, 3, 5], rng), 10 * factor as usize);
        test.rate = 400.0 * f64::from(factor) / stretch(test) as f64;
        self.vary(Dimension::TimeLimit, test, |test| test.time_limit_ns = 10_000 * stretch(test) * NS_PER_MS);
        self.vary(Dimension::Latency, test, |test| {
            test.network.latency.mean_ms = one_of(&[0, 1, 5], rng);
            test.options.latency_ms = test.network.latency.mean_ms;
        });
        self.vary(Dimension::NemesisInterval, test, |test| {
            test.nemesis_interval_ns = one_of(&[1_000, 2_000, 3_000], rng) * stretch(test) * NS_PER_MS;
        });
        let crash = [Fault::Kill, Fault::KillProcess].into_iter().find(|fault| test.faults.has(*fault));
        test.variation.final_crash = crash;
        // Use only one kind of fault, because several kinds together would block the load for most of the
        // run.
        let outages =
            test.faults.only(|fault| matches!(fault, Fault::Partition | Fault::Kill | Fault::Pause));
        let kinds = if outages.kinds().is_empty() { test.faults.kinds() } else { outages.kinds() };
        if !kinds.is_empty() {
            let kind = one_of(kinds, rng);
            // Without any, the nodes have more data to recover.
            let is_calm = crash.is_some() && rng.random();
            test.faults = test.faults.only(|fault| fault == kind && !is_calm);
        }
    }
}
