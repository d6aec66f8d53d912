//! Warns when the faults of a valid run could not have exposed a bug.

use glomers_checker::checker::Anomaly;
use glomers_checker::checker::verdict::Finding;
use glomers_checker::history::Kind;

use crate::nemesis::{Description, Span, describe, describe_named};
use crate::{Run, Test};

/// Whether faults were requested but none affected a node, so that the run did not test fault tolerance.
pub fn is_harmless(test: &Test, run: &Run) -> bool {
    let is_planned = test.script.is_none() && test.variation.plot.is_none();
    are_faults_wanted(test, run) && is_planned && run.faults.iter().all(Span::hits_nobody)
}

fn are_faults_wanted(test: &Test, run: &Run) -> bool {
    !test.faults.is_empty() && run.aborted.is_none() && run.observed.crash_loop.is_none()
}

pub(super) fn warning(test: &Test, run: &Run) -> Option<Finding> {
    let text = if is_harmless(test, run) {
        let why = match test.options.nodes.len() {
            1 => "a single node has no links to cut, and a random choice of targets can be empty",
            _ => {
                "a random choice of targets can be empty, as in Maelstrom; try another --seed or a longer \
             --time-limit"
            }
        };
        format!("no fault affected any node, although --nemesis is set: {why}")
    } else {
        // Do not warn about a hunt's rounds, which omit most faults on purpose.
        let is_steady = are_faults_wanted(test, run) && test.variation.rounds.is_none();
        let gap = is_steady.then(|| missed_state(test, run)).flatten()?;
        format!("{gap}; try a longer --time-limit, a shorter --nemesis-interval or another --seed")
    };
    Some(Finding::overall(Anomaly::NothingJudged, text))
}

/// Explains why the faults did not test the nodes' state, if they did not.
fn missed_state(test: &Test, run: &Run) -> Option<&'static str> {
    run.faults.iter().find(|fault| !fault.hits_nobody())?;
    let history = &run.history;
    let successes = || history.completed().filter(|(_, end)| end.kind == Kind::Ok);
    // Any node may have state after the cluster's first success, through replication.
    let first_ns = successes().map(|(_, end)| end.time_ns).min()?;
    let is_crash = |fault: &&Span| describe_named(&fault.family).is_some_and(Description::is_crash);
    let is_tested = |crash: &Span| {
        let Some(restart_ns) = crash.to_ns.filter(|_| first_ns <= crash.from_ns) else { return false };
        let is_victim = |node: &str| crash.nodes.iter().any(|victim| victim == node);
        successes()
            .any(|(_, end)| end.time_ns >= restart_ns && history.node_of(end.process).is_some_and(is_victim))
    };
    if test.faults.kinds().iter().any(|fault| describe(*fault).is_crash())
        && !run.faults.iter().filter(is_crash).any(is_tested)
    {
        return Some(
            "recovery from crashes is untested: no node crashed with state and then served a request",
        );
    }
    let load_ns = history.requests().next()?.time_ns;
    let is_too_early = |fault: &Span| fault.hits_nobody() || fault.to_ns.is_some_and(|to_ns| to_ns < load_ns);
    run.faults.iter().all(is_too_early).then_some("all faults ended before any node had state")
}
