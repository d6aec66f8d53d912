//! Reports the endless message chains of a finished run. `run/loops` detects them.

use glomers_checker::checker::Anomaly;
use glomers_checker::checker::verdict::Finding;

use crate::readiness::Failure;
use crate::strategies::MessageLoops;
use crate::{Run, Test};

/// Whether long message chains were slowed down, so that the run's schedule needs `--message-loops slow`.
pub fn was_slowed(run: &Run) -> bool {
    run.observed.delayed > 0
}

/// The length of the load in nanoseconds, if a budget of events ended it before the time limit.
pub fn shortened_load_ns(test: &Test, run: &Run) -> Option<u64> {
    Some(run.load_ended_ns).filter(|load_ns| test.variation.plot.is_some() && *load_ns < test.time_limit_ns)
}

/// A copy of `test` with the time limit and the `--message-loops` setting that a replay of `run` needs.
pub fn for_replay(test: &Test, run: &Run) -> Test {
    let time_limit_ns = shortened_load_ns(test, run).unwrap_or(test.time_limit_ns);
    let mut test = Test { time_limit_ns, ..test.clone() };
    if was_slowed(run) {
        test.variation.message_loops = Some(MessageLoops::Slow);
    }
    test
}

/// Why the run has no verdict, if it was stopped in a message loop or at its limit on events.
pub fn why_unfinished(test: &Test, run: &Run) -> Option<String> {
    let (reason, detail) = match &run.aborted {
        Some(aborted) if matches!(aborted.failure, Failure::Storm { .. }) => {
            (aborted.sentence(), aborted.details.first())
        }
        _ if run.events >= test.max_events => {
            (format!("the run reached the limit of {} events", test.max_events), run.observed.cycle.as_ref())
        }
        _ => return None,
    };
    Some(detail.iter().fold(reason, |reason, detail| format!("{reason}; {detail}")))
}

/// A warning that the simulator slowed down long message chains, if it did.
pub(crate) fn warning(run: &Run) -> Option<Finding> {
    was_slowed(run).then(|| {
        let cycle = run.observed.cycle.as_ref().map(|cycle| format!("; {cycle}")).unwrap_or_default();
        let text = format!(
            "messages kept causing each other without a timer, as in a livelock{cycle}. The simulator delayed {} of them; \
             `--message-loops allow` turns that off",
            run.observed.delayed
        );
        Finding::overall(Anomaly::Flood, text)
    })
}
