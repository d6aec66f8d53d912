//! Chooses one remedy for the targets that a run has missed.

use glomers_report::diagnosis::labelled;
use glomers_simulator::Test;
use glomers_simulator::results::late_replies;

use super::{Figure, Target, in_force};
use crate::trial::Outcome;

/// The line with a remedy. It is empty if no missed target was measured.
pub fn help(targets: &[Target], test: &Test, Outcome { run, results, .. }: &Outcome) -> String {
    let is_missed = |it: &&Target| it.is_missed(results) && it.figure.of(results).is_finite();
    let missed = Vec::from_iter(in_force(targets).filter(is_missed).map(|it| it.figure));
    let usual = remedy(&missed, test.workload.descriptor().is_some_and(|it| it.spread_request.is_some()));
    labelled(usual.map(|usual| late_replies(run).and_then(|it| it.remedy()).unwrap_or(usual.to_owned())))
}

fn remedy(missed: &[Figure], spreads_values: bool) -> Option<&'static str> {
    let spreads_slowly = missed.iter().any(|it| matches!(it, Figure::StableMedianMs | Figure::StableMaxMs));
    Some(match (missed.contains(&Figure::MsgsPerOp), spreads_slowly) {
        _ if missed.is_empty() => return None,
        (true, true) => {
            "send batches of new values along a shallow tree, which needs few messages and few hops"
        }
        (true, false) if spreads_values => {
            "send several values in one message, and only to nodes that may lack them"
        }
        (true, false) => "combine the messages of several operations, or send them to fewer nodes",
        (false, true) => "forward new values sooner, or over fewer hops",
        (false, false) => "wait for fewer round trips before you reply",
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_remedy_is_that_of_the_missed_metrics() {
        let (messages, delay) = (Figure::MsgsPerOp, Figure::StableMaxMs);
        for (missed, spreads_values, words) in [
            (&[messages][..], true, "several values in one message"),
            (&[messages], false, "several operations"),
            (&[delay], true, "fewer hops"),
            (&[messages, delay], true, "shallow tree"),
        ] {
            assert!(remedy(missed, spreads_values).unwrap().contains(words), "{missed:?}");
        }
        assert_eq!(remedy(&[], true), None);
    }
}
