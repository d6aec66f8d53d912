//! Plans clients that give up early, and clients that send a failed request again. The choices have a random
//! stream of their own, so they do not change the run's other faults.

use rand::RngExt;

use super::{MAX_JITTER_NS, NS_PER_MS, Rounds};
use crate::Test;
use crate::decisions::planner::Step;
use crate::nemesis::{FaultAction, Targets};
use crate::random::{Stream, log_uniform};

/// The longest time that an impatient client waits. The usual timeout is 5 s.
const MAX_PATIENCE_MS: u64 = 4_000;

/// The most periods of impatience in a run. Each one lengthens the schedule.
const MAX_PERIODS: usize = 12;

/// The percentage of failed requests that are sent again, in a run that has retries.
const RETRY_PERCENT: u32 = 70;

/// How the clients of one run behave.
#[derive(Debug)]
pub(super) struct Habits {
    rng: Stream,
    gives_up: bool,
    retries: bool,
}

impl Habits {
    pub fn of(test: &Test) -> Habits {
        // A schedule has the faults that its run needs to heal, so a fork must not add this one.
        let gives_up = test.variation.clients_give_up && test.script.is_none();
        Habits { rng: test.seed.stream("rounds/clients", 0), gives_up, retries: test.variation.clients_retry }
    }
}

impl Rounds {
    /// Plans periods from the start of the load, in which the clients of one node or of all give up early.
    pub(super) fn plan_impatience(&mut self) {
        let (rng, style) = (&mut self.habits.rng, &self.style);
        let mut at_ns = 0;
        for _ in 0..if self.habits.gives_up { MAX_PERIODS } else { 0 } {
            // Half of the timeouts end between two steps of a request that meets no fault.
            let timeout_ms = match rng.random() {
                true => rng.random_range(1..=MAX_PATIENCE_MS.min(6 * style.hop_ns / NS_PER_MS)),
                false => log_uniform(rng, 4, MAX_PATIENCE_MS),
            };
            let nodes =
                if rng.random() { (0..self.nodes).collect() } else { vec![rng.random_range(0..self.nodes)] };
            let fault = FaultAction::GiveUp(Targets { share: None, nodes }, timeout_ms);
            self.steps.push((at_ns, Step::Act(fault.clone())));
            at_ns += rng.random_range(style.scale_ns / 2..2 * style.scale_ns);
            self.steps.push((at_ns, Step::End(fault)));
            at_ns += rng.random_range(1..style.scale_ns / 2);
        }
    }

    /// May plan to send a request that has failed at `node` again, there or at another node.
    pub(super) fn plan_retry(&mut self, now_ns: u64, node: usize) {
        let rng = &mut self.habits.rng;
        if self.habits.retries && rng.random_ratio(RETRY_PERCENT, 100) {
            let node = if rng.random() { node } else { rng.random_range(0..self.nodes) };
            let pause_ns = if rng.random() { 0 } else { rng.random_range(0..self.style.scale_ns / 4) };
            self.steps.push((now_ns + pause_ns + rng.random_range(1..MAX_JITTER_NS), Step::Retry { node }));
        }
    }
}
