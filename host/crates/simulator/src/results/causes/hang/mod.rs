//! Explains a request that never got a reply: the [`chain`] of unanswered calls behind it, the reason why the
//! chain ends, and where the last node's tasks wait. It says nothing if the node may only be slow, or may
//! recover when a fault ends.

mod chain;
#[cfg(test)]
mod tests;

use glomers_checker::checker::Anomaly;
use glomers_checker::checker::verdict::{Finding, seconds};
use glomers_protocol::{excerpt, is_client, json};
use glomers_services as services;

use self::chain::{Chain, Progress};
use super::service_errors::{FailingCall, error_in};
use super::{Cause, CauseKind, Found, MAX_TYPE, could_always_reply, node_faults};
use crate::Run;
use crate::journal::calls::{self, Call};
use crate::network::DropReason;
use crate::offence::{Kind, Offence};
use crate::results::doubt::is_disturbed;
use crate::workload::RPC_TIMEOUT_NS;

/// The [`Finding::which`] that marks the warning about a hang. The report selects it when it opens.
pub(super) const HANG: &str = "hang";

/// The most calls of a chain that are listed. The next constants limit the blocked tasks and their frames.
const MAX_LINKS: usize = 8;
const MAX_PLACES: usize = 5;
const MAX_FRAMES: usize = 3;

/// A message this soon after a request is very unlikely to come from a periodic timer.
const PROMPT_NS: u64 = 1_000_000;

/// The first hang of a run. The finding's messages are the chain.
pub(super) fn first(calls: &[Call<'_>], run: &Run) -> Option<Found> {
    let max_delay_ns = run.observed.waiting.values().map(|waiting| waiting.max_delay_ns).max()?;
    // Start at the request after which a node stopped answering, because the nodes have recovered from any
    // earlier one.
    let unanswered =
        || calls.iter().filter(|call| is_client(call.src) && call.delivery.is_some() && call.reply.is_none());
    let root = unanswered().find(|call| has_stopped(call, run)).or_else(|| unanswered().next())?;
    let chain = Chain::behind(root, calls, max_delay_ns);
    let is_hang = is_blocked_by_dropped_call(&chain, calls, run)
        || !may_be_slow(&chain, calls, run) && !may_be_disturbed(&chain, calls, run);
    if !is_hang || has_bad_output(&chain, run) {
        return None;
    }
    let (root, links) = chain.links.split_first()?;
    let text = format!(
        "{} never replied to the `{}` that {} sent {}",
        root.dest,
        kind(root),
        root.src,
        when(root.sent_ns, run)
    );
    let describe = |call: &&Call<'_>| {
        format!(
            "  {} got no reply to the `{}` that it sent to {} {}",
            call.src,
            kind(call),
            excerpt(call.dest, MAX_TYPE),
            when(call.sent_ns, run)
        )
    };
    let mut details: Vec<String> = links.iter().map(describe).collect();
    if links.len() > MAX_LINKS {
        let omitted = MAX_LINKS - 2..links.len() - 1;
        details.splice(omitted.clone(), [format!("  … {} more calls", omitted.len())]);
    }
    let mut cause = ending(&chain, run);
    cause.lines.splice(..0, [text].into_iter().chain(details));
    let rest = alternative(&chain).into_iter().chain(waiting_tasks(&chain, run).unwrap_or_default());
    let warning = Finding {
        which: Some(HANG.to_owned()),
        time_ns: Some(root.sent_ns.saturating_sub(run.load_began_ns)),
        messages: chain.links.iter().map(|call| call.message).collect(),
        ..Finding::overall(Anomaly::Mute, String::new())
    };
    Some(Found::new(vec![cause, Cause::evident(CauseKind::Observation).with_evidence(rest)], warning))
}

/// Describes a type of request that no node ever answered, not even between partitions. Use it if [`first`]
/// cannot rule out a lost message.
pub(super) fn never_answered(calls: &[Call<'_>], run: &Run) -> Option<Cause> {
    let requests = || calls.iter().filter(|call| is_client(call.src) && call.delivery.is_some());
    // A request that causes no message may only wait in a queue, behind a call that a partition has dropped.
    let is_handled = |call: &Call<'_>| is_calm(call, run) && has_effect(call, PROMPT_NS, run);
    let first = requests().find(|call| call.reply.is_none() && is_handled(call))?;
    let alike = || requests().filter(|call| call.kind == first.kind);
    let is_certain = could_always_reply(run) && run.offences.is_empty() && !run.faults.is_empty();
    (is_certain && alike().all(|call| call.reply.is_none())).then(|| {
        let (request, time) = (kind(first), when(first.sent_ns, run));
        let text = format!(
            "no node replied to any `{request}`, not even {} {time}, when no fault was active",
            first.dest
        );
        Cause::new(CauseKind::NeverAnswered, text)
            .about(&request)
            .advising("check that every path of that handler replies")
    })
}

/// Whether the chain of a node that has stopped ends at a dropped call, and no repetition of that call
/// succeeded, or was ignored by its receiver.
fn is_blocked_by_dropped_call(chain: &Chain<'_>, calls: &[Call<'_>], run: &Run) -> bool {
    let last = chain.last();
    let is_delivered_retry = |call: &Call<'_>| {
        (call.src, call.dest, &call.kind) == (last.src, last.dest, &last.kind)
            && call.message > last.message
            && (call.reply_delivery.is_some() || call.delivery.is_some() && call.reply.is_none())
    };
    last.is_dropped
        && could_always_reply(run)
        && has_stopped(chain.links[0], run)
        && !calls.iter().any(is_delivered_retry)
}

/// Whether no fault was active while the caller waited for its reply.
fn is_calm(call: &Call<'_>, run: &Run) -> bool {
    let from_ns = call.sent_ns.saturating_sub(run.load_began_ns);
    !is_disturbed(run, from_ns, from_ns + RPC_TIMEOUT_NS)
}

/// Whether the node may only be slow, so that its reply could have arrived after the run ended.
fn may_be_slow(chain: &Chain<'_>, calls: &[Call<'_>], run: &Run) -> bool {
    let last = chain.last();
    if last.delivery.is_none() && !last.is_misaddressed {
        return true;
    }
    if run.observed.waiting.values().all(|waiting| waiting.is_idle) {
        return false;
    }
    let waited_ns = run.ended_ns.saturating_sub(chain.links[0].sent_ns);
    !has_stopped(chain.links[0], run) && waited_ns < 2 * calls::longest_latency_ns(calls).max(RPC_TIMEOUT_NS)
}

/// Whether the node never served the type of this request again, even for the liveness probe.
fn has_stopped(request: &Call<'_>, run: &Run) -> bool {
    let mut stalls = run.observed.stalls.iter().filter(|stall| stall.has_stopped);
    stalls.any(|it| it.node == request.dest && it.kind == request.kind && it.since_ns <= request.sent_ns)
}

/// Whether a lost message, a fault or a crash occurred early enough to explain the chain. A node can wait
/// indirectly for any message that was lost earlier, so every loss counts.
fn may_be_disturbed(chain: &Chain<'_>, calls: &[Call<'_>], run: &Run) -> bool {
    let formed_ns =
        chain.links.iter().map(|call| call.delivery.map_or(call.sent_ns, |arrival| arrival.time_ns));
    let settled_ns = formed_ns.max().unwrap_or(0) + if is_deadlock(chain) { 0 } else { RPC_TIMEOUT_NS };
    let faults = node_faults(run).map(|fault| run.load_began_ns + fault.from_ns);
    let mut stops = faults.chain(run.crashes.iter().map(|crash| crash.time_ns));
    stops.any(|time_ns| time_ns <= settled_ns + RPC_TIMEOUT_NS)
        || calls::first_loss_ns(&run.journal).is_some_and(|time_ns| time_ns <= settled_ns)
            && !is_always_ignored(chain, calls, run)
}

/// Whether the request caused no message, and no node ever answered one of its type, even between partitions.
/// The partitions are then not the reason.
fn is_always_ignored(chain: &Chain<'_>, calls: &[Call<'_>], run: &Run) -> bool {
    let ([root], journal) = (&chain.links[..], &run.journal) else { return false };
    let alike = || calls.iter().filter(|call| is_client(call.src) && call.kind == root.kind);
    journal.reasons().iter().all(|reason| reason == DropReason::Partition.as_str())
        && alike().all(|call| call.reply.is_none())
        && alike().any(|call| is_calm(call, run))
        && !has_effect(root, chain.reaction_ns, run)
}

/// Whether the receiver of a request sent a message to a node or a service within `reaction_ns` of its arrival.
fn has_effect(request: &Call<'_>, reaction_ns: u64, Run { journal, .. }: &Run) -> bool {
    let Some(arrival) = request.delivery else { return false };
    let mut soon = journal.moments().take_while(|moment| moment.time_ns <= arrival.time_ns + reaction_ns);
    soon.any(|moment| {
        let (src, dest) = journal.ends(moment.message);
        moment.message >= arrival.next && src == request.dest && !is_client(dest)
    })
}

/// Whether a node may have replied with malformed or unflushed output, which another finding reports.
fn has_bad_output(chain: &Chain<'_>, run: &Run) -> bool {
    let is_bad = |offence: &Offence| match offence.kind {
        Kind::NotAMessage | Kind::UnknownSource | Kind::FalseSource | Kind::AnswersNothing => true,
        Kind::UnknownDestination => !chain.last().is_misaddressed,
        Kind::Mute => offence.quote.is_some(),
        _ => false,
    };
    // Only one node is tested for unflushed output, so a protocol violation by any node counts.
    run.offences.iter().any(is_bad)
}

fn is_deadlock(chain: &Chain<'_>) -> bool {
    chain.start_of_cycle().is_some() && chain.progress == Progress::Stopped && chain.is_caused_by_requests
}

/// Suggests the client request's own handler as another cause, unless the run shows that the senders wait for
/// their calls.
fn alternative(chain: &Chain<'_>) -> Option<String> {
    let [root, call, ..] = chain.links[..] else { return None };
    let is_awaited = is_deadlock(chain) || chain.is_caused_by_requests && chain.expects_replies;
    (!is_awaited).then(|| {
        format!(
            "if {} does not wait for that `{}`, its `{}` handler forgot to reply, or needs a lock that was never \
             released",
            call.src,
            kind(call),
            kind(root)
        )
    })
}

/// Explains why the chain's last call got no reply.
fn ending(chain: &Chain<'_>, run: &Run) -> Cause {
    let (last, journal) = (chain.last(), &run.journal);
    let (node, request) = (excerpt(last.dest, MAX_TYPE), kind(last));
    if last.is_misaddressed {
        return Cause::observation(format!("no node or service had the name {node} at that time"));
    }
    if last.is_dropped {
        let text = format!("the network dropped that `{request}`, and {} did not recover", last.src);
        return Cause::new(CauseKind::DroppedCall, text).advising(
            "check that the call has a timeout, that the node releases its locks and slots when the call fails, \
             and that it keeps reading its input",
        );
    }
    if services::NAMES.contains(&last.dest) {
        return Cause::observation(format!("{node} does not reply to a request that it does not understand"));
    }
    if let Some(text) = stray_reply(last, run) {
        return Cause::new(CauseKind::NoReply, text);
    }
    if let Some(start) = chain.start_of_cycle() {
        let callers: Vec<&str> = chain.links[start..].iter().map(|link| link.src).collect();
        let cycle = format!("{} → {node}", callers.join(" → "));
        let text = if is_deadlock(chain) {
            format!(
                "the calls form a cycle, {cycle}: probably a deadlock, as when a node holds a lock or stops reading its input while it waits for a reply"
            )
        } else if chain.progress == Progress::Stopped {
            format!(
                "the nodes may wait for each other, {cycle}: a deadlock, if each holds a lock during its call"
            )
        } else {
            let text =
                format!("nodes call each other in a cycle, {cycle}, and none of these calls gets a reply");
            return Cause::new(CauseKind::Cycle, text).advising(&format!(
                "check that the `{request}` handler replies on every path, and needs no lock that is held during a call"
            ));
        };
        return Cause::new(CauseKind::Cycle, text);
    }
    let error = chain.last_answered.and_then(|call| error_in(journal, call.reply?));
    if let Some(failed) = chain.last_answered.filter(|_| error.is_some())
        && let Some(call) = FailingCall::find(journal, &run.observed, |call| {
            (call.src, call.dest, &call.kind) == (failed.src, failed.dest, &failed.kind)
        })
    {
        return call.describe(journal);
    }
    let answered = chain.last_answered.and_then(|call| {
        let (time, error) =
            (when(call.reply_delivery?.time_ns, run), error.map(|error| format!(", with {error}")));
        Some(format!(
            "  {} did reply to the `{}` from {node} {time}{}",
            call.dest,
            kind(call),
            error.unwrap_or_default()
        ))
    });
    let (cause, reason) = match chain.progress {
        Progress::Continues => (
            Cause::evident(CauseKind::SkippedReply)
                .advising("check that every path of that handler replies, and that none blocks"),
            "it handled later requests",
        ),
        Progress::Stopped | Progress::Unknown => (
            Cause::evident(CauseKind::NoReply),
            "its handler returned without a reply, or still waits, for example for a lock",
        ),
    };
    cause.with_evidence(
        answered.into_iter().chain([format!("the `{request}` got no further than {node}: {reason}")]),
    )
}

/// Describes an attempt to answer a call, which had no `in_reply_to` or went to its own sender.
fn stray_reply(call: &Call<'_>, run: &Run) -> Option<String> {
    /// How many messages after the call's delivery are examined.
    const WINDOW: usize = 64;

    let (journal, expected) = (&run.journal, format!("{}_ok", call.kind));
    let mut later = (call.delivery?.next..journal.messages().end).take(WINDOW);
    let reply =
        later.find(|message| journal.src(*message) == call.dest && journal.kind(*message) == expected)?;
    let has_id = json::field(&journal.body(reply), "in_reply_to").is_some_and(|id| id != "null");
    let mistake = match journal.dest(reply) {
        dest if dest == call.src && !has_id => "without `in_reply_to`",
        dest if dest != call.src && dest == call.dest => "to itself",
        _ => return None,
    };
    Some(format!("{} sent its `{}_ok` {mistake}", call.dest, kind(call)))
}

/// Lists where the tasks of the chain's last node were blocked.
fn waiting_tasks(chain: &Chain<'_>, run: &Run) -> Option<Vec<String>> {
    let mut delivered = chain.links.iter().rev().filter(|call| !call.is_dropped);
    let (node, waiting) = delivered.find_map(|call| run.observed.waiting.get_key_value(call.dest))?;
    let mut lines = vec![format!("in {node}, at the end of the run:")];
    for (clause, frames) in waiting.tasks.iter().take(MAX_PLACES) {
        let (innermost, callers) = frames.split_first()?;
        lines.push(format!("  {clause} at {innermost}"));
        lines.extend(callers.iter().take(MAX_FRAMES - 1).map(|frame| format!("    called from {frame}")));
    }
    (lines.len() > 1).then_some(lines)
}

fn kind(call: &Call<'_>) -> String {
    excerpt(&call.kind, MAX_TYPE)
}

fn when(time_ns: u64, run: &Run) -> String {
    let since_load = time_ns.checked_sub(run.load_began_ns);
    since_load
        .map_or_else(|| "before the load began".to_owned(), |time_ns| format!("at {}", seconds(time_ns)))
}
