//! The runs before a hunt: a server's [`start_check`](crate::start_check), and those that choose the hunt's defaults. They count
//! towards its time limit. If the limit cuts one short, the hunt does not search, so that the speed of the machine never decides
//! which runs it tries.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Result;
use glomers_simulator::Test;

use crate::deadline::Deadline;
use crate::start_check::{self, StartCheck};
use crate::subject::Subject;
use crate::trial::Trial;
use crate::trial::spec::TestSpec;
use crate::{Inconclusive, Loader, Request, hunt_defaults};

/// The default time limit of a hunt, before the subject's factor.
const DEFAULT_BUDGET: Duration = Duration::from_secs(60);

/// What a hunt has done before its search.
#[derive(Default)]
pub(crate) struct Preparation {
    /// The time that it took.
    pub elapsed: Duration,
    /// Why there can be no search.
    pub obstacle: Option<Inconclusive>,
    /// Why the hunt cannot pass, even if the search finds nothing.
    pub doubt: Option<Inconclusive>,
}

/// The time limit of a hunt or a shrink for which none is given.
pub fn default_budget(subject: &dyn Subject) -> Duration {
    DEFAULT_BUDGET * subject.time_factor()
}

/// Adds the defaults of a hunt to `spec`, and returns the trial of the search.
pub(crate) fn prepare(
    request: &Request,
    spec: &mut TestSpec,
    (test, subject): (Test, Arc<dyn Subject>),
    loader: &dyn Loader,
) -> Result<(Trial, Preparation)> {
    let unprepared = Trial::new(test, subject.clone())?;
    let (began, budget) =
        (Instant::now(), request.hunt_budget.unwrap_or_else(|| default_budget(&*unprepared.subject)));
    let deadline = Deadline::new(budget, &Arc::default());
    let _limit = subject.limit_optimization(budget);
    let stopped = |obstacle| Preparation { elapsed: began.elapsed(), obstacle: Some(obstacle), doubt: None };
    let mut doubt = None;
    if unprepared.subject.has_clients() {
        let check = || start_check::run(request, spec, &unprepared, &deadline);
        match loader.during("starting the cluster without faults", check)? {
            StartCheck::Passed => {}
            StartCheck::Doubtful(reason) => doubt = Some(reason),
            StartCheck::Failed(obstacle) => return Ok((unprepared, stopped(obstacle))),
        }
    }
    let trial = loader.during("preparing the hunt", || {
        let trial = spec.trial_on(deadline.bound(unprepared.test.clone()), unprepared.subject.clone())?;
        let trial = hunt_defaults::choose(spec, trial, loader)?;
        trial.check_declared_invariants(&request.spec).map(|()| trial)
    });
    // After a run was cut short, an error means as little as a result.
    if deadline.has_cancelled() {
        let reason =
            "the hunt ended before its first run, during the runs that choose its faults; raise --for";
        return Ok((unprepared, stopped(Inconclusive { reason: reason.to_owned(), causes: Vec::new() })));
    }
    let mut trial = trial?;
    trial.test.given_up = unprepared.test.given_up;
    Ok((trial, Preparation { elapsed: began.elapsed(), obstacle: None, doubt }))
}
