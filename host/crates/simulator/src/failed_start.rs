//! Decides whether a failed start is a bug in the nodes. A program that starts in no run may only lack an
//! argument or a file, so its test "cannot start". If it starts in another run, its crash is a violation.

use glomers_protocol::interface::TrapCause;

use crate::cluster::Cluster;
use crate::random::Seed;
use crate::readiness::Failure;
use crate::run::Loop;
use crate::{Run, Test, workload};

/// How many nodes are started in search of a run that starts.
const MAX_STARTS: usize = 120;

/// The limits on the number of such runs.
const MIN_RUNS: usize = 8;
const MAX_RUNS: usize = 24;

/// Whether the run was aborted because a node crashed by itself before it was ready.
pub fn has_early_crash(run: &Run) -> bool {
    run.aborted.as_ref().is_some_and(|aborted| matches!(aborted.failure, Failure::Died { .. }))
        && !run.crashes.is_empty()
}

/// Whether the run's early crash is a violation.
pub(crate) fn is_crash(run: &Run) -> bool {
    run.observed.starts_in_other_run && has_early_crash(run)
}

/// Whether the nodes failed to start, and neither the network nor a delay of the test can explain that. In
/// real time only a crash counts, because a busy machine can make a start time out.
pub fn is_own_fault(test: &Test, run: &Run, is_simulated: bool) -> bool {
    match run.aborted.as_ref().filter(|_| is_simulated).map(|aborted| &aborted.failure) {
        Some(Failure::Unanswered { .. } | Failure::Refused { .. } | Failure::Answered { .. }) => {
            run.observed.server.is_none()
                && run.journal.server_messages() == 0
                && test.variation.slow_timers.is_empty()
        }
        _ => has_early_crash(run),
    }
}

/// After an early crash, asks `starts` about the same test with other seeds, and records the answer.
pub fn try_other_seeds(test: &Test, run: &mut Run, mut starts: impl FnMut(&Test) -> bool) {
    // A server's start, an endless loop and a full memory each take seconds.
    let is_slow = run.observed.server.is_some()
        || [TrapCause::EventTimeout, TrapCause::MemoryLimit].iter().any(|it| run.crash_by(*it).is_some());
    if has_early_crash(run) && !is_slow {
        let runs = (MAX_STARTS / test.options.nodes.len()).clamp(MIN_RUNS, MAX_RUNS) as u64;
        run.observed.starts_in_other_run =
            (1..=runs).any(|seed| starts(&Test { seed: Seed(seed), script: None, ..test.clone() }));
    }
}

/// Whether all nodes of a new cluster become ready.
pub fn starts(test: &Test, cluster: &mut dyn Cluster) -> bool {
    workload::of_test(test).is_ok_and(|mut it| Loop::new(test, &mut *it, cluster, &mut |_| true).starts())
}
