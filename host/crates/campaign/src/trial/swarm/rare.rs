//! Gives some runs a condition that is rare in production: a [`Plot`], clients that give up or retry, or wall
//! clocks that differ. These choices use a separate random stream, so they do not change the runs that get no
//! such condition.

use glomers_simulator::Test;
use glomers_simulator::nemesis::Fault;
use glomers_simulator::random::{Probability, Stream, heavy_tail, log_uniform};
use glomers_simulator::single_message::LONG_DELAY_MS;
use glomers_simulator::strategies::{Plot, Strategy};
use rand::RngExt;

use super::fixed::Dimension;
use super::{NS_PER_MS, Swarm, one_of};

/// Seeds up to and including this one get no rare condition, so that a hunt reports the common bugs first.
const LAST_PLAIN_SEED: u64 = 16;

/// Among the runs that would use rounds, the percentage that get each plot instead.
const OUTAGE_PERCENT: u32 = 9;
const SINGLE_MESSAGE_PERCENT: u32 = 13;
const CRASHES_PERCENT: u32 = 6;

/// The same for takeovers. Rounds already cut a node off its peers, but not off its services as well.
const TAKEOVERS_PERCENT: u32 = 3;
const SERVICE_TAKEOVERS_PERCENT: u32 = 12;

/// The clients of each node in a plot whose faults keep many of them waiting.
const MANY_CLIENTS: usize = 12;

/// The minimum lengths of an outage, in milliseconds. A run picks one value, and its outage lasts up to twice
/// that long. The two largest values are listed twice, because long outages also expose most of the bugs that
/// short outages expose.
const OUTAGES_MS: [u64; 9] = [4_000, 8_000, 16_000, 32_000, 64_000, 120_000, 120_000, 240_000, 240_000];

/// The longest delay of a single message.
const MAX_DELAY_MS: u64 = 300_000;

/// The extra recovery time after an outage, as a multiple of the load's duration. A node that triples its
/// pause after each failed retry may pause for twice as long as it has been failing.
const BACK_OFF_FACTOR: u64 = 2;

const OUTAGES: [Fault; 6] =
    [Fault::Partition, Fault::OneWay, Fault::Pause, Fault::Kill, Fault::KillProcess, Fault::Service];
const MESSAGE_FAULTS: [Fault; 3] = [Fault::Loss, Fault::Duplicate, Fault::Slow];

impl Swarm {
    pub(super) fn choose_rare_conditions(&self, test: &mut Test) {
        let rng = &mut test.seed.stream("swarm-rare", 0);
        let (has_skew, lot) = (rng.random_ratio(1, 3), rng.random_range(0..100));
        let is_plain = test.seed.0 <= LAST_PLAIN_SEED;
        let scale_ms = test.variation.rounds.filter(|_| !is_plain);
        let plot = scale_ms.and_then(|scale_ms| self.choose_plot(test, lot, scale_ms, rng));
        let keeps_skew = match plot {
            Some(Plot::Takeovers { .. }) => true,
            Some(Plot::SingleMessage { .. }) => false,
            _ => has_skew && !is_plain,
        };
        if test.is_search() && !keeps_skew {
            test.variation.max_skew_ms = 0;
        }
        let Some(scale_ms) = scale_ms else { return };
        if let Some(plot) = plot {
            self.adopt(plot, scale_ms, test);
        }
        self.choose_clients(test, rng);
    }

    /// Chooses the plot, if any, for a `lot` below 100.
    fn choose_plot(&self, test: &Test, lot: u32, scale_ms: u64, rng: &mut Stream) -> Option<Plot> {
        let mut percent = 0;
        let mut is_drawn = |share: u32| {
            percent += share;
            lot < percent
        };
        let has_services = test.faults.has(Fault::Service);
        if is_drawn(OUTAGE_PERCENT) {
            self.long_outage(test, rng)
        } else if is_drawn(SINGLE_MESSAGE_PERCENT) {
            self.single_message(test, rng)
        } else if is_drawn(CRASHES_PERCENT) {
            allows(test, Strategy::Restarts, &[Fault::Kill]).then_some(Plot::Crashes)
        } else if is_drawn(if has_services { SERVICE_TAKEOVERS_PERCENT } else { TAKEOVERS_PERCENT }) {
            self.takeovers(test, scale_ms, rng)
        } else {
            None
        }
    }

    fn takeovers(&self, test: &Test, scale_ms: u64, rng: &mut Stream) -> Option<Plot> {
        let least_ms = scale_ms.max(test.variation.failover_ns / NS_PER_MS);
        let is_possible = allows(test, Strategy::Outages, &[Fault::Partition, Fault::Service])
            && self.allows_long_runs(test)
            && test.options.nodes.len() > 1;
        is_possible.then(|| {
            let length_ms = rng.random_range(least_ms * 5 / 4..least_ms * 5 / 2);
            Plot::Takeovers { length_ms: length_ms * u64::from(heavy_tail(rng, 4)) }
        })
    }

    /// Whether a run may last for minutes. Such a run needs the liveness check, which waits for late values.
    /// Without that check, a correct node that is still backing off would seem to have lost values.
    fn allows_long_runs(&self, test: &Test) -> bool {
        self.is_free(Dimension::TimeLimit) && test.liveness.scope.is_some()
    }

    fn long_outage(&self, test: &Test, rng: &mut Stream) -> Option<Plot> {
        let least_ms = one_of(&OUTAGES_MS, rng);
        (allows(test, Strategy::Outages, &OUTAGES) && self.allows_long_runs(test))
            .then(|| Plot::Outage { length_ms: rng.random_range(least_ms..2 * least_ms) })
    }

    fn single_message(&self, test: &Test, rng: &mut Stream) -> Option<Plot> {
        let can_be_late = test.faults.has(Fault::Slow) || test.faults.has(Fault::Duplicate);
        let delay_ms = match rng.random_ratio(1, 8) && can_be_late && self.allows_long_runs(test) {
            true => log_uniform(rng, 2 * LONG_DELAY_MS, MAX_DELAY_MS),
            // Take the longer of two random delays, because a delay that outlasts a timeout exposes more
            // bugs.
            false => log_uniform(rng, 2, LONG_DELAY_MS).max(log_uniform(rng, 2, LONG_DELAY_MS)),
        };
        allows(test, Strategy::Messages, &MESSAGE_FAULTS).then_some(Plot::SingleMessage { delay_ms })
    }

    fn adopt(&self, plot: Plot, scale_ms: u64, test: &mut Test) {
        let load_ns = plot.load_ms(scale_ms) * NS_PER_MS;
        test.variation.plot = Some(plot);
        self.vary(Dimension::TimeLimit, test, |test| test.time_limit_ns = load_ns);
        self.vary(Dimension::Loss, test, |test| test.network.loss = Probability::NEVER);
        if matches!(plot, Plot::Outage { .. } | Plot::Takeovers { .. }) {
            self.vary(Dimension::RecoveryTime, test, |test| {
                test.liveness.recovery_time_ns +=
                    (BACK_OFF_FACTOR * load_ns).next_multiple_of(60_000 * NS_PER_MS)
            });
        }
        if matches!(plot, Plot::Takeovers { .. } | Plot::Crashes) {
            self.resize(test, usize::MAX, MANY_CLIENTS);
        }
    }

    fn choose_clients(&self, test: &mut Test, rng: &mut Stream) {
        let is_chosen = rng.random_ratio(1, if test.variation.plot.is_some() { 2 } else { 5 });
        if !is_chosen || !test.strategies.contain(Strategy::Clients) {
            return;
        }
        let is_quiet = matches!(test.variation.plot, Some(Plot::SingleMessage { .. }));
        // `--availability` would count a request that its client has abandoned as a failure.
        let may_give_up = !is_quiet && test.availability.is_none() && self.is_free(Dimension::RequestTimeout);
        test.variation.clients_give_up = may_give_up && rng.random_ratio(3, 4);
        test.variation.clients_retry = !test.variation.clients_give_up || rng.random();
    }
}

/// Whether the test enables `strategy` and at least one of `faults`. Returns false for a test with swaps:
/// such a test must keep using rounds, because swaps are scheduled as part of the rounds.
fn allows(test: &Test, strategy: Strategy, faults: &[Fault]) -> bool {
    test.strategies.contain(strategy)
        && faults.iter().any(|fault| test.faults.has(*fault))
        && test.faults.successor().is_none()
}
