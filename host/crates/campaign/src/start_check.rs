//! Checks that a server's cluster starts and serves requests at all, with a short fault-free run before the
//! hunt searches.

use anyhow::Result;
use glomers_checker::checker::Valid;
use glomers_checker::checker::verdict::Finding;
use glomers_protocol::HOST;
use glomers_search::MAX_EVENTS;
use glomers_simulator::Test;
use glomers_simulator::operator::Declaration;
use glomers_simulator::random::Seed;

use crate::deadline::Deadline;
use crate::trial::spec::{TestOptions, TestSpec};
use crate::trial::{Outcome, Trial};
use crate::{FIRST_SEED, Inconclusive, Request};

/// The load of each attempt, as its duration in seconds and its operations per second.
///
/// If the first attempt fails, a second attempt uses another seed, because a start may fail by chance, and a
/// client program may report too early that its server is ready.
const ATTEMPTS: [(f64, f64); 2] = [(1.0, 10.0), (60.0, 1.0)];

/// If the cluster has failed to start after this many events, a second attempt would take too long and is
/// skipped.
const COSTLY_START_EVENTS: u64 = 100_000;

/// The result of the start check.
pub(crate) enum StartCheck {
    /// The cluster started, an operation succeeded, and the server supports every operation that the workload
    /// needs.
    Passed,
    /// The run shows an anomaly. The hunt still searches, so that it can find the anomaly again and shrink
    /// it. If the search finds nothing, the hunt is inconclusive.
    Doubtful(Inconclusive),
    /// The cluster does not start or does not serve the workload, so a search would be pointless.
    Failed(Inconclusive),
}

/// One run of the start check.
struct Attempt {
    spec: TestSpec,
    test: Test,
    outcome: Outcome,
    is_cancelled: bool,
}

/// Runs the start check. If the check does not pass, stores the run for the user to examine.
pub(crate) fn run(
    request: &Request,
    spec: &TestSpec,
    trial: &Trial,
    deadline: &Deadline,
) -> Result<StartCheck> {
    let mut failed = None::<Attempt>;
    for (seed, load) in (FIRST_SEED..).zip(ATTEMPTS) {
        let attempt = Attempt::new(without_faults(spec, load), trial, Seed(seed), deadline)?;
        let Outcome { run, results, .. } = &attempt.outcome;
        let is_cut_short = attempt.is_cancelled || attempt.is_endless();
        let is_anomaly = results.gravest().is_some_and(|finding| !finding.kind.is_mere_unavailability());
        if !is_cut_short && results.valid == Valid::False && is_anomaly {
            return Ok(StartCheck::Doubtful(attempt.report(request, trial)));
        }
        // Also accept a workload that generates no operations. The search will then report that nothing was
        // checked.
        let has_served = results.stats.total.ok_count > 0 || !attempt.has_load();
        if !is_cut_short && run.aborted.is_none() && has_served && attempt.missing_operation().is_none() {
            return Ok(StartCheck::Passed);
        }
        let is_last = is_cut_short || !attempt.has_load() && run.events >= COSTLY_START_EVENTS;
        // Choose the attempt to report. If the cluster did not start in the first attempt, report that
        // attempt, because the second may have been cut short. Otherwise report the second attempt, whose
        // longer load gives more evidence.
        failed = failed.filter(|earlier| !earlier.has_load()).or(Some(attempt));
        if is_last {
            break;
        }
    }
    Ok(failed.map_or(StartCheck::Passed, |attempt| StartCheck::Failed(attempt.report(request, trial))))
}

/// Returns `spec` with the same cluster and workload, but with no faults, a reliable network and the given
/// light load.
fn without_faults(spec: &TestSpec, (time_limit, rate): (f64, f64)) -> TestSpec {
    let (mut spec, default) = (spec.clone(), TestOptions::default());
    (spec.time_limit, spec.rate) = (time_limit, rate);
    (spec.nemesis, spec.actions, spec.swarm, spec.strategies, spec.slow_timers) = Default::default();
    (spec.loss, spec.duplicate) = (default.loss, default.duplicate);
    (spec.slow_links, spec.one_way_cuts) = (default.slow_links, default.one_way_cuts);
    (spec.liveness, spec.availability) = Default::default();
    (spec.invariant, spec.invariants, spec.final_invariant) = Default::default();
    spec
}

impl Attempt {
    fn new(spec: TestSpec, hunted: &Trial, seed: Seed, deadline: &Deadline) -> Result<Attempt> {
        let test = spec.test(hunted.test.workload.clone(), seed)?;
        // Assume that the nodes expose their state. The hunt's own trial checks that later, if the workload
        // needs the state.
        let declaration = Declaration { has_state: true, ..Declaration::default() };
        let trial = spec.trial_with_declaration(test, hunted.subject.clone(), Some(declaration))?;
        let test = deadline.bound(Test { max_events: MAX_EVENTS, ..trial.test_of(seed) });
        let outcome = trial.run_as(&test, &mut |_| {});
        Ok(Attempt { spec, test, outcome, is_cancelled: deadline.has_cancelled() })
    }

    fn has_load(&self) -> bool {
        self.outcome.run.history.requests().next().is_some()
    }

    /// If the workload needs an operation that the server does not support, returns the finding that reports
    /// this.
    fn missing_operation(&self) -> Option<&Finding> {
        let mut unjudged = self.outcome.results.unjudged.iter();
        unjudged.find(|finding| finding.says_that_nothing_was_judged() && finding.which.is_some())
    }

    fn is_endless(&self) -> bool {
        self.outcome.run.events >= self.test.max_events
    }

    /// Stores the run, and returns the reason why it failed the check.
    fn report(self, request: &Request, trial: &Trial) -> Inconclusive {
        let results = &self.outcome.results;
        let explanation = results.explanation().into_iter().map(str::to_owned).collect();
        let (reason, mut causes): (_, Vec<_>) = match &results.aborted {
            Some(aborted) if self.is_cancelled => {
                let advice =
                    "the hunt ended before its first run; if the cluster only needs longer, raise --for";
                (aborted.sentence(), [vec![advice.to_owned()], explanation].concat())
            }
            Some(aborted) => {
                (aborted.sentence(), [aborted.failure.advice(), aborted.details.clone()].concat())
            }
            // Do not store a run that was cut short, because its results are meaningless.
            None if self.is_cancelled || self.is_endless() => {
                let reason = match self.is_cancelled {
                    true => "the hunt ended before its first run, during the run without faults; raise --for"
                        .to_owned(),
                    false => format!("even a short run without faults takes more than {MAX_EVENTS} events"),
                };
                return Inconclusive { reason, causes: Vec::new() };
            }
            None => {
                let reason =
                    self.missing_operation().map_or_else(|| results.reason(), |lack| lack.text.clone());
                (format!("the run without faults failed: {reason}"), explanation)
            }
        };
        let Attempt { spec, test, outcome, .. } = self;
        let mut keeping = trial.subject.keeping(request, &spec);
        keeping.has_report = request.has_report;
        match keeping.keep(&test, test.seed, format!("{HOST} test --schedule schedule.json"), outcome) {
            Ok(kept) => {
                causes.push(format!("files: {}", kept.folder.display()));
                causes.extend(kept.page.map(|page| format!("report: {}", page.display())));
            }
            Err(error) => causes.push(format!("cannot save the files of this run: {error:#}")),
        }
        Inconclusive { reason, causes }
    }
}
