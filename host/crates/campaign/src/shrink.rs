//! Shrinks failing runs within a time limit, and stores the smallest as a scenario.

use std::time::{Duration, Instant};

use anyhow::Result;
use glomers_checker::checker::Problem;
use glomers_search::shrink::{Candidate, Shrinker, Shrunk};

use super::deadline::Deadline;
use super::{Campaign, Event, Plan};
use crate::counterexample::{Counterexample, Replay, why_large};

/// The default time limit for shrinking.
pub const SHRINK_TIME: Duration = Duration::from_secs(60);

impl Campaign<'_> {
    /// Shrinks a run that shows `problem`, and stores the best result. A run that must not be shrunk is stored as it is.
    pub fn shrink(&self, run: Candidate, problem: &Problem, budget: Duration) -> Result<Counterexample> {
        let best = self.shrink_best(vec![run], problem, budget, usize::MAX)?;
        Ok(best.expect("every run is below this size"))
    }

    /// Divides the budget among several runs. Stores the smallest result, if it has fewer than `least` entries.
    pub(super) fn shrink_best(
        &self,
        runs: Vec<Candidate>,
        problem: &Problem,
        budget: Duration,
        mut least: usize,
    ) -> Result<Option<Counterexample>> {
        let (began, share, mut best) = (Instant::now(), budget / runs.len().max(1) as u32, None);
        for run in runs {
            let (from, shrunk) = (run.size(), self.reduce(run, problem, share));
            let size = shrunk.candidate.size();
            if size.entries() < least {
                (best, least) = (Some((from, shrunk)), size.entries());
            }
            if size.is_small() {
                break;
            }
        }
        let Some((from, shrunk)) = best else { return Ok(None) };
        let Plan { spec, trial, keeping, .. } = self.plan;
        let counterexample =
            Replay::of(spec, trial, &shrunk.candidate, &[])?.store(keeping.clone(), shrunk, problem)?;
        self.emit(Event::Shrunk { problem, counterexample: &counterexample, from, wall: began.elapsed() })?;
        Ok(Some(counterexample))
    }

    fn reduce(&self, run: Candidate, problem: &Problem, budget: Duration) -> Shrunk {
        if why_large(problem).is_some() {
            return unshrunk(run);
        }
        let (trial, deadline) = (&self.plan.trial, Deadline::new(budget, &self.interrupt));
        let run = Candidate { test: deadline.bound(run.test), ..run };
        // Shrinking continues even if its progress cannot be shown.
        let progress = |size| drop(self.emit(Event::Shrinking(size)));
        let mut shrunk =
            Shrinker::new(trial, run, problem.clone(), &|| deadline.is_over(), &progress).shrink();
        // The result is stored after the deadline too.
        shrunk.candidate.test.given_up = trial.test.given_up.clone();
        shrunk
    }
}

pub(super) fn unshrunk(candidate: Candidate) -> Shrunk {
    Shrunk { candidate, runs: 0, is_minimal: false }
}
