//! Test specifications, the subjects under test, campaigns and the debugger.
//!
//! All front ends run their tests through this crate. [`Plan::new`] validates a [`Request`] and loads its
//! subject. A [`Campaign`] then runs single tests, replays, seed sweeps and hunts, and shrinks failing runs.
//! The campaign decides each verdict and writes the store and the corpus. It reports progress through
//! [`Event`]s, and never prints.

mod checks;
pub mod code_coverage;
pub mod confirmation;
pub mod conversation;
mod corpus;
pub mod counterexample;
mod deadline;
pub mod debug;
mod event;
pub mod history_check;
mod hunt;
pub(crate) mod hunt_defaults;
mod load_limit;
mod loader;
mod plan;
pub mod polling;
mod preparation;
pub mod project_file;
pub mod shell;
mod shrink;
pub mod simulation;
mod start_check;
pub mod subject;
pub mod swap_traffic;
mod sweep;
pub mod sweep_coverage;
pub mod targets;
pub mod trial;
pub mod verdict;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use anyhow::Result;
use glomers_simulator::{Progress, Test};

use crate::verdict::RunResult;

pub use self::checks::reset_disk;
pub use self::event::Event;
pub use self::hunt::{HuntOptions, HuntSummary, Inconclusive, MAX_SHRUNK};
pub use self::loader::{Files, Loader};
pub use self::plan::{Goal, Plan, Request};
pub use self::preparation::default_budget;
pub use self::shrink::SHRINK_TIME;
pub use self::sweep::{FailedSeed, SweepOptions, SweepSummary};

/// The seed with which sweeps and hunts begin by default, so that repeating a command repeats its findings.
pub const FIRST_SEED: u64 = 1;

/// A callback that receives a campaign's events. It may be called from any thread. If it returns an error,
/// the campaign ends.
pub type Listener<'a> = &'a (dyn Fn(Event<'_>) -> Result<()> + Sync);

/// Executes a [`Plan`]: runs tests, sweeps and hunts, and shrinks failing runs.
pub struct Campaign<'a> {
    plan: &'a Plan,
    listener: Listener<'a>,
    interrupt: Arc<AtomicBool>,
}

impl<'a> Campaign<'a> {
    /// Creates a campaign that has no listener and cannot be interrupted.
    pub fn new(plan: &'a Plan) -> Campaign<'a> {
        Campaign { plan, listener: &|_| Ok(()), interrupt: Arc::default() }
    }

    /// Sends all events to `listener`.
    pub fn reporting_to(self, listener: Listener<'a>) -> Campaign<'a> {
        Campaign { listener, ..self }
    }

    /// Once `interrupt` is set, the campaign abandons the runs in progress, stores its best result and returns.
    pub fn interrupted_by(self, interrupt: Arc<AtomicBool>) -> Campaign<'a> {
        Campaign { interrupt, ..self }
    }

    /// Runs `test` and decides its verdict. `test` is the plan's test or a variant of it, such as the same
    /// test with another seed. If the plan is a replay, the test follows the scenario's schedule.
    pub fn run(&self, test: &Test, progress: &mut dyn FnMut(Progress)) -> RunResult {
        let outcome = self.plan.trial.run_as(test, progress);
        RunResult { verdict: self.plan.criteria.judge(test, &outcome), outcome }
    }

    fn emit(&self, event: Event<'_>) -> Result<()> {
        (self.listener)(event)
    }
}
