//! The short form of a failure, for the last screen: what happened, its cause, and one remedy. The
//! operations come last, so a screen that is too small drops them first.

mod remedy;
#[cfg(test)]
mod tests;

use glomers_checker::checker::Anomaly;
use glomers_checker::history::History;
use glomers_simulator::results::Results;

use super::findings::{line, operations};

pub use self::remedy::{help, help_with_build, help_with_start};

/// The words with which a cause introduces its own advice, and how many of their bytes precede that advice.
const ADVICE: [(&str, usize); 6] = [
    ("; check that ", 2),
    ("; check the ", 2),
    (", so check that ", 5),
    ("; send ", 2),
    ("; use ", 2),
    ("; retry ", 2),
];

/// The words of the cause that explains all others.
const UNHANDLED: &str = " did not handle the `";

/// The words of the warning about a `Map` or `Set` that JSON has emptied.
const EMPTIED: &str = ", which JSON writes as {}";

/// The words of the cause that blames the network for a lost value.
const DROPPED: &str = " was dropped ";

/// The words with which a cause describes a cycle of calls.
const CYCLE: [&str; 3] =
    ["the calls form a cycle", "the nodes may wait for each other", "nodes call each other in a cycle"];

/// Formats the reason for a failure, its causes, and the operations involved. The advice of a cause is left to
/// [`help`].
pub fn brief(results: &Results, history: &History) -> String {
    describe(&results.reason(), results, history)
}

/// Like [`brief`], in the words of the challenges, which know nodes and values, but no processes or elements.
pub fn brief_for_challenge(results: &Results, history: &History) -> String {
    let mut reason = results.reason().replace("Lost element: element ", "value ");
    let Some(finding) = results.gravest() else { return describe(&reason, results, history) };
    // The challenges name the anomalies of transactions, such as G1b, but no others.
    if finding.kind.name().starts_with(char::is_lowercase) {
        reason = reason.replacen(&format!(" ({}):", finding.kind.name()), ":", 1);
    }
    if finding.kind == Anomaly::ImpossibleSum {
        reason = reason
            .replace("Impossible counter value: ", "")
            .replace("; the additions allow only ", ", but after all additions the counter must be ");
    }
    let ops = finding.op_index.into_iter().chain(finding.involved.iter().map(|part| part.op_index));
    for process in ops.filter_map(|index| Some(history.op(index)?.process)) {
        let Some(node) = history.node_of(process) else { continue };
        reason = reason.replace(&format!("(process {process}, "), &format!("({node}, "));
        for (old, new) in [("read by", "read of"), ("to", "by"), ("` of", "` to")] {
            reason = reason.replace(&format!("{old} process {process} "), &format!("{new} {node} "));
        }
    }
    describe(&reason, results, history)
}

fn describe(reason: &str, results: &Results, history: &History) -> String {
    let (mut text, causes) = (line("  ", reason), causes(results));
    // The details of a crash are its stack.
    let is_crash = results.gravest().is_some_and(|finding| finding.kind == Anomaly::NodeDied);
    for (at, cause) in causes.iter().enumerate() {
        text += &line(if at == 0 && !is_crash { "  cause: " } else { "    " }, split_advice(cause).0);
    }
    // A cycle that does not explain the failure is still worth more than the operations.
    let cycle = cycle_of_warning(results).into_iter().next().filter(|cycle| !causes.contains(cycle));
    text.extend(cycle.map(|it| line("  also: ", it)));
    text + &results.gravest().map(|finding| operations(&finding.involved, history)).unwrap_or_default()
}

/// The causes of a failure, the deepest first.
fn causes(results: &Results) -> Vec<&str> {
    let mut causes = results.explanation();
    // A cycle of calls is only a warning beside a wrong result. It explains a lost value that the network has
    // not dropped, because a node that waits does not store or forward it.
    let is_lost = results.gravest().is_some_and(|finding| finding.kind == Anomaly::LostElement);
    let is_dropped = causes.iter().any(|cause| cause.contains(DROPPED));
    if is_lost && !is_dropped {
        causes.splice(0..0, cycle_of_warning(results));
    }
    // A value that a dropped message carried was not in an emptied collection.
    causes.sort_by_key(|cause| (!cause.contains(UNHANDLED), cause.contains(EMPTIED) == is_dropped));
    causes
}

/// The cycle of calls that a warning describes, followed by the unanswered calls that lead to it.
fn cycle_of_warning(results: &Results) -> Vec<&str> {
    let lines = results.warnings.iter().find_map(|warning| {
        let at = warning.details.iter().position(|it| CYCLE.iter().any(|words| it.starts_with(words)))?;
        Some([&warning.details[at]].into_iter().chain(&warning.details[..at]))
    });
    lines.into_iter().flatten().map(|it| it.trim_start()).collect()
}

/// Separates what a cause has seen from its advice. Words in a quotation, such as a line of a log, are no advice.
fn split_advice(cause: &str) -> (&str, Option<&str>) {
    let own = &cause[..["logged", "it replied"].iter().find_map(|it| cause.find(it)).unwrap_or(cause.len())];
    match ADVICE.iter().filter_map(|(words, skipped)| Some((own.find(words)?, skipped))).min() {
        Some((at, skipped)) => (&cause[..at], Some(&cause[at + skipped..])),
        None => (cause, None),
    }
}
