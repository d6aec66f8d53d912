//! The short form of missed targets, for the last screen: the miss, its cause, and one remedy.

use glomers_campaign::targets::{Figure, Target};
use glomers_report::findings::line;
use glomers_report::traffic::spreads_values;
use glomers_simulator::Test;
use glomers_simulator::results::Results;

/// Formats the lines of [`glomers_campaign::targets::explain`]. The counts of messages come first there, and are
/// left out if only a latency is too high.
pub(super) fn brief(missed: &[Target], explanation: &[String]) -> String {
    let Some((headline, evidence)) = explanation.split_first() else { return String::new() };
    let is_of_latency = |it: &String| it.starts_with("the slowest ") || it.starts_with("a typical value");
    let start = evidence.iter().position(is_of_latency).filter(|_| !counts_messages(missed)).unwrap_or(0);
    let label = |(at, text): (usize, &String)| line(if at == 0 { "  cause: " } else { "    " }, text);
    line("  ", headline) + &String::from_iter(evidence[start..].iter().enumerate().map(label))
}

/// The line with a remedy. It is empty if no missed target was measured.
pub(super) fn help(missed: &[Target], test: &Test, results: &Results) -> String {
    let measured = Vec::from_iter(missed.iter().copied().filter(|it| it.figure.of(results).is_finite()));
    remedy(&measured, spreads_values(test.workload.name())).map(|it| line("  help: ", it)).unwrap_or_default()
}

fn remedy(missed: &[Target], spreads_values: bool) -> Option<&'static str> {
    let spreads_slowly =
        missed.iter().any(|it| matches!(it.figure, Figure::StableMedianMs | Figure::StableMaxMs));
    Some(match (counts_messages(missed), spreads_slowly) {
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

fn counts_messages(missed: &[Target]) -> bool {
    missed.iter().any(|target| target.figure == Figure::MsgsPerOp)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cause_and_the_remedy_are_those_of_the_missed_metric() {
        let explanation =
            ["missed", "servers sent 9 messages", "the slowest value took 9 ms"].map(str::to_owned);
        for (target, cause, words) in [
            ("msgs-per-op=1", "cause: servers sent", "several values in one message"),
            ("stable-max-ms=1", "cause: the slowest value", "fewer hops"),
        ] {
            let missed = [target.parse().unwrap()];
            assert!(brief(&missed, &explanation).contains(cause), "{target}");
            assert!(remedy(&missed, true).unwrap().contains(words), "{target}");
        }
        assert_eq!(remedy(&[], true), None);
    }
}
