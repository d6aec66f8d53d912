//! The ways a [`Simulation`](super::Simulation) can fail.

use std::fmt;
use std::path::PathBuf;

use glomers_checker::checker::Problem;

use crate::trial::spec::SpecError;

/// Why a simulation did not pass. `Debug` prints the same text as `Display`, so that a `#[test]` that returns
/// or unwraps the error shows a readable counterexample.
#[non_exhaustive]
pub enum SimulationError {
    /// A run was invalid, or a scenario missed a target or did not have its expected result.
    Failed(Box<Failure>),
    /// No violation was found, but the runs are not evidence of correctness. The string gives the reason.
    Inconclusive(String),
    /// The flags could not be parsed.
    Spec(SpecError),
    /// The test could not run: for example, the plugin is missing or does not answer `init`.
    Setup(Box<dyn std::error::Error + Send + Sync>),
}

/// A failing run.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Failure {
    /// The anomaly that the run shows. `None` if a scenario failed for another reason, such as a missed
    /// target.
    pub problem: Option<Problem>,
    /// The seed of the run, before shrinking.
    pub seed: u64,
    /// A description of the anomaly. For a shrunk run, it also lists the events that lead to the anomaly.
    pub description: String,
    /// The schedule file that reproduces the failure.
    pub schedule: PathBuf,
    /// The command that replays the schedule.
    pub replay: String,
}

impl fmt::Display for SimulationError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SimulationError::Failed(failure) => {
                let Failure { seed, description, replay, .. } = &**failure;
                write!(f, "seed {seed} failed: {description}\n  replay: {replay}")
            }
            SimulationError::Inconclusive(reason) => write!(f, "the simulation is inconclusive: {reason}"),
            SimulationError::Spec(error) => write!(f, "invalid flags: {error}"),
            SimulationError::Setup(error) => write!(f, "cannot run the simulation: {error:#}"),
        }
    }
}

impl fmt::Debug for SimulationError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl std::error::Error for SimulationError {}

impl From<SpecError> for SimulationError {
    fn from(error: SpecError) -> Self {
        SimulationError::Spec(error)
    }
}

impl From<anyhow::Error> for SimulationError {
    fn from(error: anyhow::Error) -> Self {
        SimulationError::Setup(error.into())
    }
}
