//! Recovers the whole record of a failing run, so that the run can be stored.

use std::sync::{Arc, PoisonError};
use std::time::Duration;

use anyhow::{Result, ensure};
use glomers_campaign::trial::Outcome;
use glomers_campaign::verdict::RunResult;
use glomers_campaign::{Campaign, Plan};
use glomers_simulator::results::Results;
use glomers_simulator::strategies::Budget;

use crate::Invocation;
use crate::run::Run;

/// How many times the messages of a run that was stopped at its budget may be sent to complete that run.
const COMPLETION_FACTOR: usize = 4;

const TOO_LARGE: &str =
    "it sends too many messages; to store a shorter one, run its `replay:` command with --time-limit 1";

/// The run that a failing row shows.
pub struct FailedRun {
    /// The run's test, with the targets that it must meet.
    pub test: Invocation,
    pub(crate) run: Arc<Run>,
}

impl FailedRun {
    /// The run's record and verdict. `plan` must be the plan of [`Self::test`].
    ///
    /// A simulated run is repeated, because its record can be too large to keep for every seed. A run that
    /// was stopped at its message budget is completed, because the values in flight would look lost. That fails
    /// if it takes too many more messages.
    pub fn result(&self, plan: &Plan) -> Result<RunResult> {
        let test = &plan.trial.test;
        if let Some(run) = self.run.record.lock().unwrap_or_else(PoisonError::into_inner).take() {
            let workload = test.workload.begin(&test.options).map_err(anyhow::Error::msg)?;
            let wall = Duration::from_secs_f64(self.run.wall_seconds);
            let outcome = Outcome { results: Results::of(test, &*workload, &run), run, wall };
            return Ok(RunResult { verdict: plan.criteria.judge(test, &outcome), outcome });
        }
        let (results, is_partial) = (&self.run.results, self.run.is_over_budget);
        let (operations, messages) =
            (test.rate * test.time_limit_ns as f64 / 1e9, COMPLETION_FACTOR * results.net.servers.msg_count);
        ensure!(
            !is_partial || (COMPLETION_FACTOR * results.stats.total.count) as f64 >= operations,
            TOO_LARGE
        );
        let mut limited = test.clone();
        limited.variation.budget = is_partial.then_some(Budget { events: 0, messages });
        let mut result = Campaign::new(plan).run(&limited, &mut |_| {});
        ensure!(!is_partial || result.outcome.results.net.servers.msg_count <= messages, TOO_LARGE);
        plan.trial.look_inside(test, &mut result.outcome);
        Ok(result)
    }
}
