//! The short form of a failure, for the last screen: what happened, its cause, and one remedy. The operations
//! come last, so a screen that is too small drops them first.

use glomers_checker::checker::Anomaly;
use glomers_checker::history::History;
use glomers_simulator::results::Results;

use super::findings::{line, operations};

/// The words with which a cause introduces its own advice.
const ADVICE: [&str; 5] = ["; check that ", ", so check that ", "; send ", "; use ", "; retry "];

/// The words of the cause that explains all others.
const UNHANDLED: &str = " did not handle the `";

/// The words with which a cause describes a cycle of calls.
const CYCLE: [&str; 3] =
    ["the calls form a cycle", "the nodes may wait for each other", "the calls lead back to"];

/// Formats the reason for a failure, its causes, and the operations involved.
pub fn brief(results: &Results, history: &History) -> String {
    let (mut text, mut causes) = (line("  ", &results.reason()), results.explanation());
    causes.sort_by_key(|cause| !cause.contains(UNHANDLED));
    // The details of a crash are its stack.
    let is_crash = results.gravest().is_some_and(|finding| finding.kind == Anomaly::NodeDied);
    for (at, cause) in causes.iter().enumerate() {
        text += &line(if at == 0 && !is_crash { "  cause: " } else { "    " }, cause);
    }
    // A cycle of calls is only a warning beside a wrong result, but it is worth more than the operations.
    let mut details = results.warnings.iter().flat_map(|warning| &warning.details);
    let cycle =
        details.find(|it| CYCLE.iter().any(|words| it.starts_with(words)) && !causes.contains(&&***it));
    text.extend(cycle.map(|it| line("  also: ", it)));
    text + &results.gravest().map(|finding| operations(&finding.involved, history)).unwrap_or_default()
}

/// The line with a remedy. It is empty if none is known, or if a cause has its own advice.
pub fn help(results: &Results) -> String {
    let causes = results.explanation();
    let has_advice = causes.iter().any(|cause| ADVICE.iter().any(|words| cause.contains(words)));
    remedy(results, &causes).filter(|_| !has_advice).map(|it| line("  help: ", it)).unwrap_or_default()
}

/// The usual remedy for the first cause that has one, or else for the kind of failure.
fn remedy(results: &Results, causes: &[&str]) -> Option<&'static str> {
    let has = |words: &str| causes.iter().any(|cause| cause.contains(words));
    Some(match results.gravest()?.kind {
        _ if has(UNHANDLED) => "register a handler for that type of message",
        _ if CYCLE.into_iter().any(has) => "release every lock before you call another node",
        Anomaly::LostElement if has(" was dropped ") => {
            "send each value again until its receiver acknowledges it"
        }
        Anomaly::NodeDied if results.reason().contains("no answer from") => {
            "catch the error of that call, and call again after a timeout"
        }
        Anomaly::NodeDied if causes.iter().any(|it| it.starts_with("at ")) => {
            "correct the code at the first line of that stack, or catch the error there"
        }
        _ if results.reason().contains("Malformed RPC response") => {
            "reply with the type and the fields that the request expects"
        }
        Anomaly::DuplicateId => "make each ID from the node's name and a counter",
        _ if has(" never replied to the ") => "reply on every path of that handler",
        _ => return None,
    })
}

/// The line with a remedy for a test that cannot start for this reason. It is empty if none is known.
pub fn help_with_start(reason: &str) -> &'static str {
    match reason.contains("got error 10 (not-supported)") {
        true => "  help: register a handler for that type of message\n",
        false => "",
    }
}
