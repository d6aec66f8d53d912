//! Explains a missed performance target in lines for a terminal: which messages were sent, and where the time
//! was spent.

use std::collections::BTreeMap;

use glomers_checker::checker::verdict::seconds;
use glomers_checker::history::Kind;
use glomers_protocol::{excerpt, is_client};
use glomers_report::findings::counted;
use glomers_report::traffic::{Arrival, Role, Spread, Trace, Traffic, TypeCount};
use glomers_simulator::journal::Happening;
use glomers_simulator::results::late_replies;
use glomers_simulator::{Run, Test};

use super::{Figure, Target};
use crate::trial::Outcome;

/// The number of lines available for the whole explanation. The list of hops gets the lines that the other
/// parts leave unused, but always at least `MIN_HOP_LINES`.
const MAX_LINES: usize = 15;
const MIN_HOP_LINES: usize = 4;

/// The maximum number of lines for message types. If there are more types, the rarest share the last line.
const MAX_TYPE_LINES: usize = 4;

/// The maximum number of nodes to print in a route. The middle of a longer route is replaced with "...".
const MAX_ROUTE: usize = 12;

pub(super) fn lines(missed: &[Target], test: &Test, Outcome { run, results, .. }: &Outcome) -> Vec<String> {
    let checked = results.workload.result.get();
    let traffic = Traffic::of(&run.journal, test.workload.name(), &test.options.nodes, checked);
    let misses = |figure| missed.iter().any(|target| target.figure == figure);
    let mut lines = counts(&traffic, run.history.requests().count());
    let unadjusted = results.net.servers.msgs_per_op;
    if misses(Figure::MsgsPerOp) && unadjusted.is_some_and(|raw| Figure::MsgsPerOp.of(results) > raw) {
        lines.push("msgs-per-op is higher than that because failed operations do not count".to_owned());
    }
    let trace = traffic.trace.as_ref().filter(|trace| trace.delivered > 0);
    lines.extend(trace.map(redundancy));
    let about_messages = lines.len();
    for target in missed {
        lines.extend(match target.figure {
            Figure::LatencyMaxMs(f) => slowest_operation(run, Some(f)),
            Figure::SlowestMs => slowest_operation(run, None),
            _ => None,
        });
    }
    if let Some(reason) = traffic.untraced.filter(|_| traffic.sent > 0) {
        lines.push(format!("values cannot be traced: {reason}"));
    }

    let spread = |role| trace?.spreads.iter().find(|spread| spread.role == role);
    if let Some(median) = spread(Role::Median).filter(|_| misses(Figure::StableMedianMs)) {
        lines.push(summary("a typical value", median));
    }
    if let Some(slowest) = spread(Role::Slowest) {
        lines.push(summary("the slowest value", slowest));
        let late_read = slowest.late_read.as_ref().map(|read| {
            let (node, at) = (name(&read.node), milliseconds(read.at_ms));
            format!("{node} had received it by then, but a read after {at} still did not return it")
        });
        let room = MAX_LINES.saturating_sub(lines.len() + usize::from(late_read.is_some()));
        lines.extend(hops(slowest, room.max(MIN_HOP_LINES)).into_iter().chain(late_read));
    }
    // The first line is shown as the cause.
    lines.rotate_left(if misses(Figure::MsgsPerOp) { 0 } else { about_messages });
    [late_replies(run).map(|cause| cause.lines).unwrap_or_default(), lines].concat()
}

/// Describes the number of messages between servers, in total and by type.
fn counts(traffic: &Traffic, operations: usize) -> Vec<String> {
    if traffic.sent == 0 {
        return vec!["no messages between servers were recorded".to_owned()];
    }
    let per_op = |sent: usize| sent as f64 / operations.max(1) as f64;
    let mut lines = vec![format!(
        "servers sent each other {} for {}, {:.2} per operation:",
        counted(traffic.sent, "message"),
        counted(operations, "operation"),
        per_op(traffic.sent)
    )];
    let own_lines =
        if traffic.types.len() > MAX_TYPE_LINES { MAX_TYPE_LINES - 1 } else { traffic.types.len() };
    let (frequent, rare) = traffic.types.split_at(own_lines);
    for TypeCount { name: kind, sent, delivered, redundant, .. } in frequent {
        let redundant = redundant.filter(|_| *delivered > 0);
        let redundant =
            redundant.map(|count| format!("; {} told a node nothing new", percent(count, *delivered)));
        let (kind, redundant) = (name(kind), redundant.unwrap_or_default());
        lines.push(format!("- {kind}: {sent} ({:.2} per operation){redundant}", per_op(*sent)));
    }
    if !rare.is_empty() {
        let named = &rare[..rare.len().min(MAX_TYPE_LINES)];
        let others = traffic.sent - frequent.iter().chain(named).map(|count| count.sent).sum::<usize>();
        let named = named.iter().map(|count| format!("{}: {}", name(&count.name), count.sent));
        let all: Vec<_> = named.chain((others > 0).then(|| format!("other types: {others}"))).collect();
        lines.push(format!("- {}", all.join(", ")));
    }
    lines
}

fn redundancy(&Trace { delivered, redundant, new_values, .. }: &Trace) -> String {
    let share = format!(
        "{} of deliveries told a node nothing new ({redundant} of {delivered})",
        percent(redundant, delivered)
    );
    match delivered - redundant {
        0 => share,
        useful if useful == new_values => format!("{share}; the rest brought one new value each"),
        useful => format!(
            "{share}; the rest brought {:.1} new values on average",
            new_values as f64 / useful as f64
        ),
    }
}

/// Describes how long a value took to reach the last node that received it, split into time spent waiting and
/// time in flight.
fn summary(which: &str, spread: &Spread) -> String {
    let (path, last) = (spread.path(), &spread.arrivals[spread.last]);
    let arrivals: Vec<_> = path.iter().map(|(_, to)| *to).collect();
    let reached = match spread.unreached.len() {
        0 => "the last node".to_owned(),
        count => format!("all but {}", counted(count, "node")),
    };
    let (at, hops) = (milliseconds(last.at_ms), counted(path.len(), "hop"));
    format!("{which}, {}, took {at} and {hops} to reach {reached}: {}", spread.value, times(&arrivals))
}

fn times(arrivals: &[&Arrival]) -> String {
    let total = |time: fn(&&Arrival) -> f64| milliseconds(arrivals.iter().map(time).sum());
    format!("{} waiting, {} in flight", total(|arrival| arrival.wait_ms), total(|arrival| arrival.flight_ms))
}

/// Returns one line for each hop on a value's path to the last node that received it. If that needs more than
/// `room` lines, lists only the route and the slowest hops.
fn hops(spread: &Spread, room: usize) -> Vec<String> {
    let path = spread.path();
    let line = |at: usize| {
        let (from, to) = path[at];
        let lost = match to.lost {
            0 => String::new(),
            count => format!("; this link lost {} during the wait", counted(count, "message")),
        };
        let (wait, flight) = (milliseconds(to.wait_ms), milliseconds(to.flight_ms));
        let (from, kind, to) = (name(&from.place), name(&to.kind), name(&to.place));
        format!(
            "- hop {}, {from} -> {to} ({kind}): waited {wait} at {from}, then {flight} in flight{lost}",
            at + 1
        )
    };
    if path.len() <= room {
        return (0..path.len()).map(line).collect();
    }
    let mut order: Vec<_> = (0..path.len()).collect();
    let duration = |at: &usize| path[*at].1.wait_ms + path[*at].1.flight_ms;
    order.sort_by(|a, b| duration(b).total_cmp(&duration(a)));
    let (longest, others) = order.split_at_mut(room - 2);
    longest.sort_unstable();
    let others: Vec<_> = others.iter().map(|at| path[*at].1).collect();
    let mut route = vec![name(&path[0].0.place)];
    route.extend(path.iter().map(|(_, to)| name(&to.place)));
    if route.len() > MAX_ROUTE {
        route.splice(MAX_ROUTE / 2..=route.len() - MAX_ROUTE / 2, ["...".to_owned()]);
    }
    let mut lines = vec![format!("- route: {}", route.join(" -> "))];
    lines.extend(longest.iter().copied().map(line));
    lines.push(format!("- the other {} hops, none of them slower: {}", others.len(), times(&others)));
    lines
}

/// Describes the slowest successful operation, and the messages that its node sent to other servers during
/// it. If `f` is given, only operations with that name are considered.
fn slowest_operation(run: &Run, f: Option<&str>) -> Option<String> {
    let succeeded =
        run.history.completed().filter(|(op, end)| end.kind == Kind::Ok && f.is_none_or(|f| op.f == f));
    let (op, end) = succeeded.max_by_key(|(op, end)| end.time_ns.saturating_sub(op.time_ns))?;
    let took = milliseconds(end.time_ns.saturating_sub(op.time_ns) as f64 / 1e6);
    let line = format!(
        "the slowest {} began at {} and took {took}",
        name(f.unwrap_or("operation")),
        seconds(op.time_ns)
    );
    let Some(node) = run.history.node_of(op.process) else { return Some(line) };
    let (journal, mut sent) = (&run.journal, BTreeMap::<String, usize>::new());
    let moments = journal.moments().skip_while(|moment| moment.time_ns < run.load_began_ns + op.time_ns);
    for moment in moments.take_while(|moment| moment.time_ns <= run.load_began_ns + end.time_ns) {
        let message = moment.message;
        if moment.happening == Happening::Sent
            && journal.src(message) == node
            && !is_client(journal.dest(message))
        {
            *sent.entry(journal.kind(message)).or_default() += 1;
        }
    }
    let mut sent: Vec<_> = sent.into_iter().collect();
    sent.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    let sent: Vec<_> =
        sent.iter().take(MAX_TYPE_LINES).map(|(kind, count)| format!("{count} {}", name(kind))).collect();
    let sent = if sent.is_empty() { "nothing".to_owned() } else { sent.join(", ") };
    Some(format!("{line}; during that {}, {} sent other servers {sent}", name(op.f), name(node)))
}

/// Sanitizes and truncates a name that comes from a node, so that it is safe to print on a terminal.
fn name(text: &str) -> String {
    if text.is_empty() { "(no type)".to_owned() } else { excerpt(text, 40) }
}

fn milliseconds(time: f64) -> String {
    // The sum of an empty list of floats is -0.0, which would print as "-0".
    let time = time.abs();
    if (0.05..9.95).contains(&time) { format!("{time:.1} ms") } else { format!("{time:.0} ms") }
}

/// Formats `part` as a percentage of `whole`. Prints "under 1%" or "over 99%" if rounding would wrongly
/// suggest none or all.
fn percent(part: usize, whole: usize) -> String {
    match (100.0 * part as f64 / whole as f64).round() as usize {
        0 if part > 0 => "under 1%".to_owned(),
        100 if part < whole => "over 99%".to_owned(),
        share => format!("{share}%"),
    }
}
