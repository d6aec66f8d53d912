//! The short form of missed targets, for the last screen: the miss and its cause.

use glomers_campaign::targets::{Figure, Target};
use glomers_report::findings::line;

/// Formats the lines of [`glomers_campaign::targets::explain`]. The counts of messages come first there, and are
/// left out if only a latency is too high.
pub(super) fn brief(missed: &[Target], explanation: &[String]) -> String {
    let Some((headline, evidence)) = explanation.split_first() else { return String::new() };
    let is_of_latency = |it: &String| it.starts_with("the slowest ") || it.starts_with("a typical value");
    let counts_messages = missed.iter().any(|target| target.figure == Figure::MsgsPerOp);
    let start = evidence.iter().position(is_of_latency).filter(|_| !counts_messages).unwrap_or(0);
    let label = |(at, text): (usize, &String)| line(if at == 0 { "  cause: " } else { "    " }, text);
    line("  ", headline) + &String::from_iter(evidence[start..].iter().enumerate().map(label))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cause_is_that_of_the_missed_metric() {
        let explanation =
            ["missed", "servers sent 9 messages", "the slowest value took 9 ms"].map(str::to_owned);
        for (target, cause) in
            [("msgs-per-op=1", "cause: servers sent"), ("stable-max-ms=1", "cause: the slowest value")]
        {
            assert!(brief(&[target.parse().unwrap()], &explanation).contains(cause), "{target}");
        }
    }
}
