//! The short form of a failure: what is wrong, why, and what to do.

use glomers_checker::history::History;
use glomers_simulator::results::{Cause, CauseKind, Results};

use super::findings::{line, operations};

/// Formats the reason for a failure, its causes, and the operations involved. The advice of a cause is left to
/// [`help`]. The operations come last, because a screen that is too small drops them first.
pub fn brief(results: &Results, history: &History) -> String {
    let mut text = line("  ", &results.reason());
    let told = Vec::from_iter(results.causes.iter().flat_map(Cause::details));
    let others = results.explanation().into_iter().filter(|detail| !told.iter().any(|it| it == detail));
    let (mut causes, mut others) = (causes(results), String::from_iter(others.map(|it| line("    ", it))));
    // The details of a crash are its stack.
    if !results.nodes.crashes.is_empty() {
        std::mem::swap(&mut causes, &mut others);
    }
    text.extend([causes, others]);
    text + &results.gravest().map(|finding| operations(&finding.involved, history)).unwrap_or_default()
}

fn causes(results: &Results) -> String {
    let lines = results.causes.iter().flat_map(|cause| {
        // A chain of calls ends with its cycle, which a small screen must not drop.
        let (chain, cycle) =
            cause.lines.split_at(cause.lines.len() - usize::from(cause.kind == CauseKind::Cycle));
        cycle.iter().chain(chain)
    });
    lines.enumerate().map(|(at, text)| line(if at == 0 { "  cause: " } else { "    " }, text)).collect()
}

/// The line with a remedy for a run that has failed. It is empty if none is known.
pub fn help(results: &Results) -> String {
    labelled(results.remedy())
}

/// The line with this remedy, if there is one.
pub fn labelled(remedy: Option<impl AsRef<str>>) -> String {
    remedy.map(|it| line("  help: ", it.as_ref())).unwrap_or_default()
}
