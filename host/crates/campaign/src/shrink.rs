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
    /// Shrinks a run that shows `problem`, and stores the smallest version found. If [`why_large`] rules out
    /// shrinking for the problem, stores the run unchanged.
    pub fn shrink(&self, run: Candidate, problem: &Problem, budget: Duration) -> Result<Counterexample> {
        let best = self.shrink_best(vec![run], problem, budget, usize::MAX)?;
        Ok(best.expect("every run is below this size"))
    }

    /// Shrinks several runs, each with an equal share of `budget`. Stores the smallest result if its schedule
    /// has fewer than `least` entries.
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
        // Ignore errors from the listener, so that shrinking continues even if its progress cannot be
        // displayed.
        let progress = |size| drop(self.emit(Event::Shrinking(size)));
        let mut shrunk =
            Shrinker::new(trial, run, problem.clone(), &|| deadline.is_over(), &progress).shrink();
        // Detach the test from the deadline, because storing the result runs it again, possibly after the
        // deadline.
        shrunk.candidate.test.given_up = trial.test.given_up.clone();
        shrunk
    }
}

pub(super) fn unshrunk(candidate: Candidate) -> Shrunk {
    Shrunk { candidate, runs: 0, is_minimal: false }
}
