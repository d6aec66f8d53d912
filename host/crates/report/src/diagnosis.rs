//! The short form of a failure, for the last screen: what happened, its cause, and one remedy. The operations
//! come last, so a screen that is too small drops them first.

use glomers_checker::checker::Anomaly;
use glomers_checker::history::History;
use glomers_simulator::results::Results;

use super::findings::{line, operations};

/// The words with which a cause introduces its own advice.
const ADVICE: [&str; 5] = ["; check that ", ", so check that ", "; send ", "; use ", "; retry "];

/// Formats the reason for a failure, its causes, a remedy if one is known, and the operations involved.
pub fn brief(results: &Results, history: &History) -> String {
    let explanation = results.explanation();
    let mut text = line("  ", &results.reason());
    let mut lines = explanation.iter();
    // A crash begins with its stack, which is indented or not a sentence.
    let is_crash = results.gravest().is_some_and(|finding| finding.kind == Anomaly::NodeDied);
    text.extend(lines.by_ref().take(usize::from(!is_crash)).map(|cause| line("  cause: ", cause)));
    text.extend(lines.map(|detail| line("    ", detail)));
    let has_advice = explanation.iter().any(|cause| ADVICE.iter().any(|words| cause.contains(words)));
    text.extend(remedy(results, &explanation).filter(|_| !has_advice).map(|remedy| line("  help: ", remedy)));
    text + &results.gravest().map(|finding| operations(&finding.involved, history)).unwrap_or_default()
}

/// The usual remedy for the first cause that has one, or else for the kind of failure.
fn remedy(results: &Results, causes: &[&str]) -> Option<&'static str> {
    let has = |words: &str| causes.iter().any(|cause| cause.contains(words));
    Some(match results.gravest()?.kind {
        _ if has(" did not handle the `") => "register a handler for that type of message",
        _ if has("the calls form a cycle") || has("may wait for each other") => {
            "release every lock before you call another node"
        }
        Anomaly::LostElement if has(" was dropped ") => {
            "send each value again until its receiver acknowledges it"
        }
        Anomaly::NodeDied if results.reason().contains("no answer from") => {
            "catch the error of that call, and call again after a timeout"
        }
        Anomaly::DuplicateId => "make each ID from the node's name and a counter",
        _ if has(" never replied to the ") => "reply on every path of that handler",
        _ => return None,
    })
}
