//! Explains a missed performance target in lines for a terminal: which messages were sent, and where the time
//! was spent.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use glomers_checker::checker::verdict::seconds;
use glomers_checker::history::Kind;
use glomers_protocol::{excerpt, is_client};
use glomers_report::findings::counted;
use glomers_simulator::journal::Happening;
use glomers_simulator::results::{Hop, late_replies, slowest_path};
use glomers_simulator::{Run, Test};

use super::{Figure, Target};
use crate::trial::Outcome;

/// The maximum number of lines for message types. If there are more types, the rarest share the last line.
const MAX_TYPE_LINES: usize = 4;

/// The maximum number of nodes to print in a route. The middle of a longer route is replaced with "...".
const MAX_ROUTE: usize = 12;

pub(super) fn lines(missed: &[Target], test: &Test, Outcome { run, results, .. }: &Outcome) -> Vec<String> {
    let misses = |figure| missed.iter().any(|target| target.figure == figure);
    let mut lines = counts(run);
    let unadjusted = results.net.servers.msgs_per_op;
    if misses(Figure::MsgsPerOp) && unadjusted.is_some_and(|raw| Figure::MsgsPerOp.of(results) > raw) {
        lines.push("msgs-per-op is higher than that because failed operations do not count".to_owned());
    }
    let about_messages = lines.len();
    for target in missed {
        lines.extend(match target.figure {
            Figure::LatencyMaxMs(f) => slowest_operation(run, Some(f)),
            Figure::SlowestMs => slowest_operation(run, None),
            _ => None,
        });
    }
    lines.extend(slowest_value(test, run, results.workload.result.get()).into_iter().flatten());
    // The first line is shown as the cause.
    lines.rotate_left(if misses(Figure::MsgsPerOp) { 0 } else { about_messages });
    [late_replies(run).map(|cause| cause.lines).unwrap_or_default(), lines].concat()
}

/// Describes the number of messages between servers, in total and by type.
fn counts(run: &Run) -> Vec<String> {
    let (names, mut types) = (run.journal.names(), BTreeMap::<String, usize>::new());
    for page in run.journal.pages() {
        for ((message, _), kind) in page.messages().zip(page.kinds()) {
            if [message.src, message.dest].iter().all(|it| !is_client(&names[*it as usize])) {
                *types.entry(kind.into_owned()).or_default() += 1;
            }
        }
    }
    let mut types = Vec::from_iter(types);
    types.sort_by_key(|(_, count)| Reverse(*count));
    let sum = |types: &[(String, usize)]| types.iter().map(|(_, count)| count).sum();
    let (sent, operations): (usize, _) = (sum(&types), run.history.requests().count());
    if sent == 0 {
        return vec!["no messages between servers were recorded".to_owned()];
    }
    if types.len() > MAX_TYPE_LINES {
        let rare = types.split_off(MAX_TYPE_LINES - 1);
        types.push((counted(rare.len(), "other type"), sum(&rare)));
    }
    let per_op = |sent: usize| sent as f64 / operations.max(1) as f64;
    let (all, operations) = (counted(sent, "message"), counted(operations, "operation"));
    let total = format!("servers sent each other {all} for {operations}, {:.2} per operation:", per_op(sent));
    let line =
        |(kind, sent): (String, _)| format!("- {}: {sent} ({:.2} per operation)", name(&kind), per_op(sent));
    [total].into_iter().chain(types.into_iter().map(line)).collect()
}

/// Describes the path of the value that reads have missed for the longest time. `checked` is the JSON result
/// of the workload's checker.
fn slowest_value(test: &Test, run: &Run, checked: &str) -> Option<Vec<String>> {
    let checked: serde_json::Value = serde_json::from_str(checked).ok()?;
    let value = checked.pointer("/worst-stale/0/element")?.to_string();
    let add = &run.history.invocations().find(|op| op.value.to_string() == value)?.f;
    let Some(path) = slowest_path(run, &test.options.nodes, add, &value) else {
        return Some(vec![format!(
            "the slowest value, {}, cannot be traced to every node, as in a range or a bitmap",
            name(&value)
        )]);
    };
    let total = |time: fn(&Hop<'_>) -> u64| milliseconds(path.iter().map(time).sum::<u64>() as f64 / 1e6);
    let summary = format!(
        "the slowest value, {}, took {} and {} to reach the last node: {} waiting, {} in flight",
        name(&value),
        total(|hop| hop.wait_ns + hop.flight_ns),
        counted(path.len(), "hop"),
        total(|hop| hop.wait_ns),
        total(|hop| hop.flight_ns)
    );
    let mut route = Vec::from_iter([path.first()?.from].into_iter().chain(path.iter().map(|hop| hop.to)));
    if route.len() > MAX_ROUTE {
        route.splice(MAX_ROUTE / 2..=route.len() - MAX_ROUTE / 2, ["..."]);
    }
    Some(vec![summary, format!("- route: {}", route.join(" -> "))])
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
    sent.sort_by_key(|(_, count)| Reverse(*count));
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
    if (0.05..9.95).contains(&time) { format!("{time:.1} ms") } else { format!("{time:.0} ms") }
}
