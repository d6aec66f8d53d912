//! Chooses the exception and the warning that a failed run quotes from the nodes' logs.

use glomers_checker::checker::Anomaly;
use glomers_checker::checker::verdict::{Finding, seconds};
use glomers_protocol::{excerpt, without_numbers};

use super::{likewise, listed};
use crate::Run;
use crate::log::exceptions::{self, Exception, Severity};
use crate::log::warnings;
use crate::results::nodes::involved;

/// How many of the innermost stack frames are quoted.
const MAX_FRAMES: usize = 3;

/// How many characters of a warning are quoted.
const MAX_WARNING: usize = 300;

/// The resolution of log timestamps.
const NS_PER_MS: i64 = 1_000_000;

/// The first of the most severe exceptions, with its innermost frames as details.
pub(super) fn first_exception(nodes: &[String], run: &Run) -> Option<Finding> {
    let rank = |exception: &Exception| (exception.severity, exception.time_ns);
    let mut firsts: Vec<(&str, Exception)> = Vec::new();
    for (node, log) in nodes.iter().zip(&run.logs) {
        let survived = exceptions::find(log, node).filter(|exception| !is_fatal(exception, node, run));
        firsts.extend(survived.min_by_key(rank).map(|exception| (node.as_str(), exception)));
    }
    let (node, first) = firsts.iter().min_by_key(|(_, exception)| rank(exception))?;
    // Compare the innermost frames, because one bug gives different keys and values in each node's message.
    let is_alike = |other: &Exception| match first.frames.first() {
        Some(frame) => other.frames.first() == Some(frame),
        None => without_numbers(&other.reason) == without_numbers(&first.reason),
    };
    let others: Vec<&str> = firsts
        .iter()
        .filter(|(name, other)| name != node && is_alike(other))
        .map(|(node, _)| *node)
        .collect();
    let also = if others.is_empty() { String::new() } else { format!(" (also {})", listed(&others)) };
    let what = if first.severity == Severity::Logged { "an exception" } else { "an uncaught exception" };
    let when = match first.time_ns {
        Some(time_ns @ 0..) => format!(" at {}", seconds(time_ns.unsigned_abs())),
        Some(time_ns) => format!(" {} before the load began", seconds(time_ns.unsigned_abs())),
        None => String::new(),
    };
    let text = format!("{node} logged {what}{when}{also}: {}", first.reason);
    let place = Vec::from_iter(first.time_ns.map(|time_ns| involved(node, time_ns)));
    let details = quoted_frames(&first.frames).map(|frame| format!("  at {frame}")).collect();
    Some(Finding { details, ..Finding::of_nodes(Anomaly::UnhandledException, place, text) })
}

/// The first warning of a language runtime, at the first node that logged one.
pub(super) fn first_runtime_warning(nodes: &[String], run: &Run) -> Option<Finding> {
    let mut all =
        nodes.iter().zip(&run.logs).filter_map(|(node, log)| Some((node, warnings::first(log, node)?)));
    let (node, first) = all.next()?;
    let also = likewise(all.filter(|(_, other)| *other == first).map(|(node, _)| node.as_str()));
    let text = format!("{node} logged a warning{also}: {}", excerpt(&first, MAX_WARNING));
    Some(Finding::overall(Anomaly::UnhandledException, text))
}

/// The innermost frames. If they are all in one file, which is often a protocol library, the first caller in
/// another file follows.
fn quoted_frames(frames: &[String]) -> impl Iterator<Item = &String> {
    fn file(frame: &str) -> Option<&str> {
        Some(frame.rsplit('(').next()?.split_once(':')?.0)
    }
    let innermost = frames.first().and_then(|frame| file(frame));
    let caller = frames.iter().position(|frame| file(frame).is_some_and(|file| Some(file) != innermost));
    frames.iter().take(MAX_FRAMES).chain(caller.filter(|at| *at >= MAX_FRAMES).map(|at| &frames[at]))
}

/// Whether the exception may have crashed the node. The crash's own finding then quotes it.
fn is_fatal(exception: &Exception, node: &str, run: &Run) -> bool {
    run.crashes.iter().filter(|crash| crash.node == node).any(|crash| {
        let died_ns = crash.time_ns as i64 - run.load_began_ns as i64;
        exception.time_ns.is_none_or(|time_ns| (died_ns - time_ns).abs() <= NS_PER_MS)
    })
}
