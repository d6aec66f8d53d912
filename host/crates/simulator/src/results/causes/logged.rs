//! Chooses what a failed run quotes from the nodes' logs: an exception, a warning, or an error that keeps coming.

use std::collections::BTreeMap;

use glomers_checker::checker::Anomaly;
use glomers_checker::checker::verdict::{Finding, seconds};
use glomers_protocol::{excerpt, without_numbers};

use super::{Cause, CauseKind, Found, likewise, listed};
use crate::Run;
use crate::log::exceptions::{self, Exception, Severity};
use crate::log::warnings;
use crate::results::nodes::involved;

/// How many of the innermost stack frames are quoted.
const MAX_FRAMES: usize = 3;

/// How many characters of a warning are quoted.
const MAX_WARNING: usize = 300;

/// How often the nodes must log one error before it is quoted.
const MIN_REPEATS: usize = 10;

/// The resolution of log timestamps.
const NS_PER_MS: i64 = 1_000_000;

/// The first of the most severe exceptions, with its innermost frames as details.
pub(super) fn first_exception(nodes: &[String], run: &Run) -> Option<Found> {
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
    let is_located = first.severity != Severity::Logged && !first.frames.is_empty();
    let cause = Cause::new(if is_located { CauseKind::Uncaught } else { CauseKind::LoggedError }, text);
    let cause = cause.with_evidence(quoted_frames(&first.frames).map(|frame| format!("  at {frame}")));
    Some(Found::new(vec![cause], Finding::of_nodes(Anomaly::UnhandledException, place, String::new())))
}

/// The first warning of a language runtime, at the first node that logged one.
pub(super) fn first_runtime_warning(nodes: &[String], run: &Run) -> Option<Found> {
    let mut all =
        nodes.iter().zip(&run.logs).filter_map(|(node, log)| Some((node, warnings::first(log, node)?)));
    let (node, first) = all.next()?;
    let also = likewise(all.filter(|(_, other)| *other == first).map(|(node, _)| node.as_str()));
    let text = format!("{node} logged a warning{also}: {}", excerpt(&first, MAX_WARNING));
    Some(Found::of(Cause::new(CauseKind::RuntimeWarning, text), Vec::new()))
}

/// The error that the nodes logged most often, apart from its numbers, if they did so again and again.
pub(super) fn repeated_error(nodes: &[String], run: &Run) -> Option<Found> {
    let mut errors: BTreeMap<String, (usize, &str, String)> = BTreeMap::new();
    for (node, log) in nodes.iter().zip(&run.logs) {
        for text in exceptions::errors(log, node) {
            errors.entry(without_numbers(&text)).or_insert((0, node, text)).0 += 1;
        }
    }
    let (count, node, text) = errors.into_values().max().filter(|(count, ..)| *count >= MIN_REPEATS)?;
    let text = format!("the nodes logged this error {count} times, as on {node}: {text}");
    Some(Found::of(Cause::new(CauseKind::LoggedError, text), Vec::new()))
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
