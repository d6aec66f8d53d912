//! Finds out whether a failure needs clock skew, and how much.

use std::sync::Arc;

use glomers_checker::checker::Problem;
use glomers_simulator::Test;
use glomers_simulator::nemesis::{FaultAction, Skew};
use glomers_simulator::schedule::Entry;

use crate::shrink::Candidate;
use crate::{MAX_EVENTS, Runner};

/// The most replays of the search for the smallest skew. Each one halves a range of orders of magnitude.
const MAX_REPLAYS: usize = 7;

/// The largest difference between two wall clocks that one of these entries causes, in milliseconds. A lone node
/// is compared with the true time.
pub(crate) fn largest_ms(entries: &[Entry], nodes: usize) -> u64 {
    let difference = |entry: &Entry| {
        let skews = skews(entry)?;
        let has_true_clock = skews.len() < nodes.max(2);
        let offsets = || skews.iter().map(|(_, skew)| skew.offset_ms).chain(has_true_clock.then_some(0));
        Some(offsets().max()?.abs_diff(offsets().min()?))
    };
    entries.iter().filter_map(difference).max().unwrap_or(0)
}

fn skews(entry: &Entry) -> Option<&[(usize, Skew)]> {
    let Entry::Fault(fault) = entry else { return None };
    if let FaultAction::StartSkew(skews) = &fault.action { Some(skews) } else { None }
}

/// Returns the smallest difference between wall clocks with which the candidate was seen to show `problem`, in
/// milliseconds. Returns `None` if it also does so with equal clocks. The clocks keep their drift.
pub fn needed_ms(runner: &dyn Runner, candidate: &Candidate, problem: &Problem) -> Option<u64> {
    let largest = largest_ms(&candidate.entries, candidate.test.options.nodes.len());
    let fails_with = |difference_ms: u64| {
        let mut scaled = candidate.clone();
        for entry in &mut scaled.entries {
            if let Entry::Fault(fault) = entry
                && let FaultAction::StartSkew(skews) = &mut fault.action
            {
                for (_, Skew { offset_ms, .. }) in skews {
                    *offset_ms =
                        (i128::from(*offset_ms) * i128::from(difference_ms) / i128::from(largest)) as i64;
                }
            }
        }
        // The hunt that found the candidate may have ended, which cancels its runs.
        let test = Test { max_events: MAX_EVENTS, given_up: Arc::default(), ..scaled.scripted() };
        runner.outcome_of(&test).results.problems().contains(problem)
    };
    if largest == 0 || fails_with(0) {
        return None;
    }
    let (mut passing, mut failing) = (1, largest);
    for _ in 0..MAX_REPLAYS {
        let middle = (passing * failing).isqrt();
        if middle > passing {
            *(if fails_with(middle) { &mut failing } else { &mut passing }) = middle;
        }
    }
    Some(failing)
}
