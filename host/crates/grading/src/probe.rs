//! Finds out which workloads a solution handles, with one short run of each.

use anyhow::Result;
use glomers_campaign::Campaign;
use glomers_campaign::trial::Outcome;
use glomers_protocol::ErrorCode;
use glomers_simulator::random::Seed;
use glomers_simulator::readiness::Failure;
use glomers_simulator::results::Results;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::cache::Key;
use super::list::{self, CHALLENGES, Challenge};
use super::slots::{Need, Priority, Slots};
use super::solution::Solution;
use crate::Frontend;

/// For each workload, the challenge that probes it and an operation that no other workload has.
const PROBES: [(&str, &str); 6] =
    [("1", "echo"), ("2", "generate"), ("3a", "broadcast"), ("4", "add"), ("5a", "send"), ("6a", "txn")];

const FLAGS: &str = "--time-limit 1 --rate 50";

/// The event limit of a probe, which stops a node that sends messages in a loop.
const MAX_EVENTS: u64 = 20_000;

/// How a solution responds to a workload.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum Response {
    /// The workload's characteristic operation succeeds at least once.
    Handles,
    /// The node does not refuse the operation, but it never succeeds.
    Fails,
    /// The run is aborted because the node dies, loops or uses an unsupported feature.
    Dies,
    Refuses,
}

/// How a solution responded to a short run of each workload.
#[derive(Serialize, Deserialize)]
pub(super) struct Probes {
    responses: Vec<(u8, Response)>,
    /// Why the first probe did not succeed.
    pub first_reason: String,
}

impl Response {
    fn of(results: &Results, operation: &str) -> Response {
        let has_begun = |failure: &Failure| {
            matches!(failure, Failure::Died { .. } | Failure::Storm { .. } | Failure::Unsupported { .. })
        };
        match &results.aborted {
            _ if results.stats.by_f.get(operation).is_some_and(|counts| counts.ok_count > 0) => {
                Response::Handles
            }
            Some(aborted) if !has_begun(&aborted.failure) => Response::Refuses,
            _ if results.errors.have_any(&[ErrorCode::NOT_SUPPORTED]) => Response::Refuses,
            Some(_) => Response::Dies,
            _ => Response::Fails,
        }
    }
}

impl Probes {
    /// Probes a built solution, or loads the cached result. A result is cached only if the solution handles
    /// at least one workload.
    pub fn of(solution: &Solution, slots: &Slots, frontend: &dyn Frontend) -> Result<Probes> {
        let run = || Probes::run(solution, slots, frontend);
        cached("probes", solution, frontend, run, |probes| !probes.handled().is_empty())
    }

    fn run(solution: &Solution, slots: &Slots, frontend: &dyn Frontend) -> Result<Probes> {
        let probe = |(id, operation): &(&str, &str)| -> Result<(u8, Response, String)> {
            let challenge: &Challenge = list::named(id).next().expect("it is a challenge");
            let results = run_briefly(challenge, FLAGS, solution, slots, frontend)?.results;
            Ok((challenge.number(), Response::of(&results, operation), results.reason()))
        };
        let probes = slots.map(&PROBES, probe).into_iter().collect::<Result<Vec<_>>>()?;
        let responses = probes.iter().map(|(number, response, _)| (*number, *response)).collect();
        Ok(Probes {
            responses,
            first_reason: probes.into_iter().next().map(|probe| probe.2).unwrap_or_default(),
        })
    }

    fn with(&self, wanted: Response) -> Vec<u8> {
        self.responses.iter().filter(|(_, response)| *response == wanted).map(|(number, _)| *number).collect()
    }

    /// The workloads for which an operation succeeded.
    pub fn handled(&self) -> Vec<u8> {
        self.with(Response::Handles)
    }

    /// The workloads for which the solution starts, and neither refuses nor completes an operation.
    pub fn failed(&self) -> Vec<u8> {
        self.with(Response::Fails)
    }

    fn failed_or_died(&self) -> Vec<u8> {
        [self.failed(), self.with(Response::Dies)].concat()
    }

    /// Whether the solution handles some workload, and neither handles nor refuses this one.
    pub fn works_except_on(&self, number: u8) -> bool {
        !self.handled().is_empty() && self.failed_or_died().contains(&number)
    }

    /// The workloads that the solution attempts, correctly or not. `mentioned` lists the workloads whose
    /// reply types appear in its source.
    pub fn attempted(&self, mentioned: &[u8]) -> Vec<u8> {
        let (handled, failed) = (self.handled(), self.failed_or_died());
        if !handled.is_empty() {
            // A node that refuses unknown requests has a handler for those that it does not refuse.
            let is_selective = self.with(Response::Refuses).len() > 1;
            let is_meant = |number: &u8| {
                mentioned.contains(number)
                    || is_selective && !handled.iter().any(|it| share_read(*it, *number))
            };
            return handled.iter().copied().chain(failed.into_iter().filter(is_meant)).collect();
        }
        match mentioned {
            // Failures identify the intended workloads only if the node refuses most of the others.
            [] if failed.len() * 2 < self.responses.len() => failed,
            [only] => vec![*only],
            // A program that mentions several workloads and handles none probably needs an argument to select
            // one.
            _ => Vec::new(),
        }
    }
}

/// Whether two workloads both send `read`, so that a solution of one can fail in the probe of the other.
pub(super) fn share_read(one: u8, other: u8) -> bool {
    matches!((one, other), (3, 4) | (4, 3))
}

/// Whether a solution exits before `init` without any output, like a module with only declarations.
pub(super) fn exits_silently(solution: &Solution, slots: &Slots, frontend: &dyn Frontend) -> Result<bool> {
    let probe = || {
        let run = run_briefly(&CHALLENGES[0], "--time-limit 0.01", solution, slots, frontend)?.run;
        let has_exited =
            run.aborted.is_some_and(|it| matches!(it.failure, Failure::Died { .. }) && it.details.is_empty());
        let has_logged = run.logs.iter().any(|log| log.entries("").next().is_some());
        Ok(has_exited && !has_logged && run.offences.is_empty() && run.journal.len() <= 1)
    };
    cached("exits silently", solution, frontend, probe, |_| true)
}

/// Loads the result of `probe` from the cache, or computes it. A new result is stored if `is_kept` accepts it
/// and the solution has not changed in the meantime.
fn cached<T: Serialize + DeserializeOwned>(
    purpose: &str,
    solution: &Solution,
    frontend: &dyn Frontend,
    probe: impl FnOnce() -> Result<T>,
    is_kept: impl FnOnce(&&T) -> bool,
) -> Result<T> {
    let test = solution.test(CHALLENGES[0].spec());
    let key = Key::of(purpose, &test, frontend);
    if let Some(result) = key.as_ref().filter(|_| frontend.reads_cache()).and_then(Key::load) {
        return Ok(result);
    }
    let result = probe()?;
    if let Some(key) = key.filter(|key| Key::of(purpose, &test, frontend).as_ref() == Some(key)) {
        key.store(Some(&result).filter(is_kept));
    }
    Ok(result)
}

fn run_briefly(
    challenge: &Challenge,
    flags: &str,
    solution: &Solution,
    slots: &Slots,
    frontend: &dyn Frontend,
) -> Result<Outcome> {
    let spec = challenge.exact_spec().overlay(&flags.parse()?)?;
    let mut plan = solution.test(spec).plan(frontend)?;
    plan.trial.test.max_events = MAX_EVENTS;
    let need = if solution.is_native() { Need::RealTime(&plan.trial.test) } else { Need::Core };
    let _slots = slots.reserve(need, Priority::Selection);
    Ok(Campaign::new(&plan).run(&plan.trial.test_of(Seed(1)), &mut |_| {}).outcome)
}
