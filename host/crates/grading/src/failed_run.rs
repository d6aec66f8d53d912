//! Recovers the whole record of a failing run, so that the run can be stored.

use std::sync::{Arc, PoisonError};
use std::time::Duration;

use anyhow::Result;
use glomers_campaign::trial::Outcome;
use glomers_campaign::verdict::RunResult;
use glomers_campaign::{Campaign, Plan};
use glomers_simulator::results::Results;

use crate::Invocation;
use crate::run::Run;

/// The run that a failing row shows.
pub struct FailedRun {
    /// The run's test, with the targets that it must meet.
    pub test: Invocation,
    pub(crate) run: Arc<Run>,
}

impl FailedRun {
    /// The run's record and verdict. `plan` must be the plan of [`Self::test`].
    ///
    /// A simulated run is repeated, because its record can be too large to keep for every seed.
    pub fn result(&self, plan: &Plan) -> Result<RunResult> {
        let test = &plan.trial.test;
        if let Some(run) = self.run.record.lock().unwrap_or_else(PoisonError::into_inner).take() {
            let workload = test.workload.begin(&test.options).map_err(anyhow::Error::msg)?;
            let wall = Duration::from_secs_f64(self.run.wall_seconds);
            let outcome = Outcome { results: Results::of(test, &*workload, &run), run, wall };
            return Ok(RunResult { verdict: plan.criteria.judge(test, &outcome), outcome });
        }
        let mut result = Campaign::new(plan).run(test, &mut |_| {});
        plan.trial.look_inside(test, &mut result.outcome);
        Ok(result)
    }
}
