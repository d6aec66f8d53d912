//! Performs the runs that precede a hunt's search: the [`start_check`](crate::start_check) of a server, and
//! the runs that choose the hunt's defaults.
//!
//! These runs count towards the hunt's time limit. If the limit cuts one of them short, the hunt does not
//! search at all. A search would use defaults chosen from an incomplete run, so its results would depend on
//! the speed of the machine.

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

/// The default time limit of a hunt, before it is multiplied by the subject's time factor.
const DEFAULT_BUDGET: Duration = Duration::from_secs(60);

/// The result of the runs that precede a hunt's search.
#[derive(Default)]
pub(crate) struct Preparation {
    /// The real time that the preparation took.
    pub elapsed: Duration,
    /// If the hunt cannot search at all, the reason.
    pub obstacle: Option<Inconclusive>,
    /// If set, the hunt still searches, but it is inconclusive for this reason if it finds nothing.
    pub doubt: Option<Inconclusive>,
}

/// The default time limit for a hunt or for shrinking on this subject.
pub fn default_budget(subject: &dyn Subject) -> Duration {
    DEFAULT_BUDGET * subject.time_factor()
}

/// Performs the preparatory runs and adds a hunt's defaults to `spec`. Returns the trial for the search, and
/// the result of the preparation.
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
    // Check the deadline before looking at `trial`. If a run was cut short, neither its result nor its error
    // is reliable.
    if deadline.has_cancelled() {
        let reason =
            "the hunt ended before its first run, during the runs that choose its faults; raise --for";
        return Ok((unprepared, stopped(Inconclusive { reason: reason.to_owned(), causes: Vec::new() })));
    }
    let mut trial = trial?;
    trial.test.given_up = unprepared.test.given_up;
    Ok((trial, Preparation { elapsed: began.elapsed(), obstacle: None, doubt }))
}
