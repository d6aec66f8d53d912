//! Finds the stale read or the lost update in `seq-kv` behind a violation. The service may serve old
//! versions, so correct programs get stale reads all the time. One is blamed only if the node did not correct
//! it and it fits the violation.

use std::num::NonZeroUsize;
use std::ops::{Deref, RangeInclusive};

use glomers_checker::checker::Anomaly;
use glomers_checker::checker::verdict::{Finding, seconds};
use glomers_checker::history::{Op, Value};
use glomers_protocol::json;
use glomers_services::kv::{self, Operation};
use glomers_services::{Choices, Services};
use rustc_hash::{FxHashMap, FxHashSet};

use super::counts::{Counts, total};
use super::{Cause, CauseKind, add_of, scalars};
use crate::Run;
use crate::journal::{Happening, MessageId};
use crate::schedule::Entry;

const SERVICE: &str = "seq-kv";

/// How many findings are explained. Each takes a pass over the service's replies.
const MAX_FINDINGS: usize = 16;

/// A reply of the service that a node received.
struct Reply<'r> {
    node: &'r str,
    key: Value,
    request: MessageId,
    message: MessageId,
    /// The key's current value after the request.
    held: Option<Value>,
    /// How many messages had been sent when the reply arrived. It orders events that have the same time.
    arrival: MessageId,
    /// When the reply arrived, in nanoseconds since the load began.
    time_ns: u64,
    content: Content,
}

enum Content {
    Stale(Stale),
    /// The reply acknowledges a `write`, which replaced this value.
    Overwrote(Option<Value>),
    /// The reply has the current value.
    Current,
    /// The reply has the outcome of a `cas`.
    Cas,
}

/// A read that did not return the current value. A value is `None` if the key did not exist.
struct Stale {
    versions: u64,
    returned: Option<Value>,
    current: Option<Value>,
}

type StaleReply<'a> = (&'a Reply<'a>, &'a Stale);

/// A `write` that changed its key.
#[derive(Clone, Copy)]
struct Overwrite<'a> {
    write: &'a Reply<'a>,
    replaced: &'a Option<Value>,
    /// The node's preceding read of the key, if that missed the replaced value.
    read: Option<StaleReply<'a>>,
}

/// Adds to each finding the stale read that explains it. Returns the causes, each with the index of its finding.
pub(super) fn explain<'j>(
    findings: &mut [Finding],
    nodes: &[String],
    counts: &impl Deref<Target = Counts<'j>>,
    run: &Run,
) -> Vec<(usize, Cause)> {
    let is_open = |(_, finding): &(usize, &mut Finding)| {
        finding.op_index.is_some() && !finding.kind.is_mere_unavailability()
    };
    let mut findings = findings.iter_mut().enumerate().filter(is_open).take(MAX_FINDINGS).peekable();
    let replies = if findings.peek().is_some() { replay(nodes, run) } else { Vec::new() };
    if replies.is_empty() {
        return Vec::new();
    }
    let overwrites = overwrites(&replies);
    let mut causes = Vec::new();
    for (place, finding) in findings {
        let (read, overwrite) = match finding.kind {
            Anomaly::ImpossibleSum => {
                behind_sum(finding, counts, &replies, &overwrites, run).unwrap_or_default()
            }
            Anomaly::LostElement => {
                behind_lost_element(finding, &replies, &overwrites, run).unwrap_or_default()
            }
            _ => (during_operations(finding, &replies, run), None),
        };
        let found = [read.map(describe_read), overwrite.map(describe_overwrite)];
        causes.extend(found.into_iter().flatten().map(|cause| (place, cause)));
        finding.messages.extend(read.map(|(reply, _)| reply.message));
    }
    causes
}

/// The stale read that a node relied on, and the write that lost an update.
type Blamed<'a> = (Option<StaleReply<'a>>, Option<Overwrite<'a>>);

/// Finds the stale reads behind a counter's impossible sum. A read is blamed if the current value would have
/// brought the result closer to an acceptable sum.
fn behind_sum<'a>(
    finding: &Finding,
    counts: &Counts<'_>,
    replies: &'a [Reply<'a>],
    overwrites: &[Overwrite<'a>],
    run: &Run,
) -> Option<Blamed<'a>> {
    let read = run.history.op(finding.op_index?)?;
    let (node, result) = (run.history.node_of(read.process)?, i128::from(read.value.as_i64()?));
    let end = *messages_of(&read, run)?.end();
    let error = |sum: i128| counts.sums.iter().map(|(low, high)| sum.abs_diff(sum.clamp(*low, *high))).min();
    let behind = |(_, stale): &StaleReply<'_>| total(stale.current.as_ref()) - total(stale.returned.as_ref());
    let fits = |read: &StaleReply<'_>| error(result + behind(read)) < error(result);
    // The result may come from a cache or from another node, so a stale value that equals it counts wherever
    // it was read.
    let earlier = replies.iter().take_while(|reply| reply.arrival <= end).filter_map(stale);
    let same =
        earlier.filter(|(_, stale)| stale.returned.is_some() && total(stale.returned.as_ref()) == result);
    let own = Vec::from_iter(uncorrected(replies, end).into_iter().filter(|(reply, _)| reply.node == node));
    let blamed = (own.iter().copied().rfind(fits))
        .or_else(|| same.filter(fits).max_by_key(|(reply, _)| (reply.node == node, reply.arrival)));
    // If the read accounts for the whole error, no update is missing from the store.
    let is_complete = blamed.is_some_and(|read| error(result + behind(&read)) == Some(0));
    let lost = || lost_update(result, counts, replies, overwrites, run);
    let lost = (!is_complete).then(lost).flatten();
    // Stale reads that account for only a small part of the error hide its real cause.
    let of_node = own.iter().map(behind).sum();
    let halves_error = |gain: i128| error(result + gain).map(|it| it * 2) <= error(result);
    Some((blamed.filter(|it| lost.is_some() || halves_error(behind(it)) || halves_error(of_node)), lost))
}

/// Finds the write that explains a counter's wrong `result`. It prefers one that lowered a count.
fn lost_update<'a>(
    result: i128,
    counts: &Counts<'_>,
    replies: &[Reply<'_>],
    overwrites: &[Overwrite<'a>],
    run: &Run,
) -> Option<Overwrite<'a>> {
    let low = counts.sums.first()?.0;
    let follows_stale_read = |it: &&Overwrite<'_>| {
        it.read.is_some_and(|(_, stale)| {
            (total(stale.current.as_ref()) > total(stale.returned.as_ref())) == (result < low)
        })
    };
    let only_grows = run.history.invocations().all(|op| op.value.as_i64().is_none_or(|delta| delta >= 0));
    if result >= low || !only_grows {
        return overwrites.iter().find(follows_stale_read).copied();
    }
    let count = |key: &Value| counts.in_key(SERVICE, key);
    let lowers = |it: &&Overwrite<'_>| {
        total(it.write.held.as_ref()) < total(it.replaced.as_ref()) && count(&it.write.key).is_some()
    };
    let lowering = || overwrites.iter().filter(lowers);
    // A node that keeps its count in memory repairs the key with its next write. A lowered count that grew
    // again is a loss only if an update could build on it, which requires a read.
    let observed: FxHashSet<_> =
        replies.iter().filter_map(|reply| Some((&reply.key, returned(reply)?))).collect();
    let was_read = |it: &&Overwrite<'_>| observed.contains(&(&it.write.key, &it.write.held));
    let is_lasting = |it: &&Overwrite<'_>| count(&it.write.key) < Some(total(it.replaced.as_ref()));
    let blamed = lowering()
        .find(follows_stale_read)
        .or_else(|| lowering().rfind(is_lasting))
        .or_else(|| lowering().find(was_read))
        .or_else(|| overwrites.iter().find(follows_stale_read));
    blamed.copied().filter(|_| counts.lacks_updates(SERVICE))
}

/// Finds the stale reads behind a lost set element. A read is blamed if it lacks the element and the current
/// value has it.
fn behind_lost_element<'a>(
    finding: &Finding,
    replies: &'a [Reply<'a>],
    overwrites: &[Overwrite<'a>],
    run: &Run,
) -> Option<Blamed<'a>> {
    let element = scalars::only(&add_of(finding, &run.history)?.value.to_string())?;
    let has = |value: &Option<Value>| {
        let collection = value.as_ref().filter(|value| value.as_i64().is_none());
        collection.is_some_and(|value| scalars::contains(&value.to_string(), &element))
    };
    let hides = |(_, stale): &StaleReply<'_>| has(&stale.current) && !has(&stale.returned);
    let read = uncorrected(replies, MessageId::MAX).into_iter().rfind(hides);
    let removes = |it: &Overwrite<'_>| it.read.as_ref().is_some_and(hides) && !has(&it.write.held);
    Some((read, overwrites.iter().copied().rfind(removes).filter(|_| read.is_none())))
}

/// Finds an uncorrected stale read that a node made while it served one of the finding's operations.
fn during_operations<'a>(finding: &Finding, replies: &'a [Reply<'a>], run: &Run) -> Option<StaleReply<'a>> {
    let ops = finding.op_index.into_iter().chain(finding.involved.iter().map(|part| part.op_index));
    ops.take(MAX_FINDINGS).find_map(|op| {
        let op = run.history.op(op)?;
        let (node, messages) = (run.history.node_of(op.process)?, messages_of(&op, run)?);
        let during = &replies[replies.partition_point(|reply| reply.arrival <= *messages.start())..];
        // A `write` does not correct the read that it is based on.
        let during = during
            .iter()
            .filter(|reply| reply.node == node && !matches!(reply.content, Content::Overwrote(_)));
        uncorrected(during, *messages.end()).pop()
    })
}

/// The range of message IDs from an operation's first request to its last reply.
fn messages_of(op: &Op, run: &Run) -> Option<RangeInclusive<MessageId>> {
    let invocation = run.history.partner(op.index).map_or(op.index, |partner| partner.min(op.index));
    let mut messages =
        run.exchanges.iter().filter(|(_, of)| *of as usize == invocation).map(|(message, _)| *message);
    Some(messages.next()?..=messages.next_back()?)
}

/// The stale reads that were a node's latest information about a key when message `end` was sent, in order of
/// arrival.
fn uncorrected<'a>(replies: impl IntoIterator<Item = &'a Reply<'a>>, end: MessageId) -> Vec<StaleReply<'a>> {
    let earlier = replies.into_iter().take_while(|reply| reply.arrival <= end);
    let latest: FxHashMap<_, _> = earlier.map(|reply| ((reply.node, &reply.key), reply)).collect();
    let mut reads: Vec<_> = latest.into_values().filter_map(stale).collect();
    reads.sort_by_key(|(reply, _)| (reply.arrival, reply.message));
    reads
}

/// The writes that changed their keys.
fn overwrites<'a>(replies: &'a [Reply<'a>]) -> Vec<Overwrite<'a>> {
    let mut latest = FxHashMap::default();
    let overwrite = |write: &'a Reply<'a>| {
        let read = latest.insert((write.node, &write.key), write).and_then(stale);
        let Content::Overwrote(replaced) = &write.content else { return None };
        let read = read.filter(|(read, stale)| read.arrival <= write.request && stale.current == *replaced);
        (write.held != *replaced).then_some(Overwrite { write, replaced, read })
    };
    replies.iter().filter_map(overwrite).collect()
}

fn stale<'a>(reply: &'a Reply<'a>) -> Option<StaleReply<'a>> {
    match &reply.content {
        Content::Stale(stale) => Some((reply, stale)),
        Content::Overwrote(_) | Content::Current | Content::Cas => None,
    }
}

/// The result of a read, or `None` for an update.
fn returned<'a>(reply: &'a Reply<'_>) -> Option<&'a Option<Value>> {
    match &reply.content {
        Content::Stale(stale) => Some(&stale.returned),
        Content::Current => Some(&reply.held),
        Content::Overwrote(_) | Content::Cas => None,
    }
}

/// Makes `seq-kv` serve the state that is this many versions behind the newest.
struct Behind(u64);

impl Choices for Behind {
    fn version(&mut self, versions: RangeInclusive<u64>) -> u64 {
        versions.end().saturating_sub(self.0).max(*versions.start())
    }

    fn replica(&mut self, _replicas: usize) -> usize {
        0
    }
}

/// Sends the run's requests to a new `seq-kv`, to learn what each key held at the time.
fn replay<'r>(nodes: &'r [String], run: &'r Run) -> Vec<Reply<'r>> {
    let behind = run.decided.iter().filter_map(|entry| match entry {
        Entry::Message(message) if message.fate.versions_back > 0 => Some((
            (nodes.get(message.name.dest as usize)?.as_str(), message.name.nth),
            message.fate.versions_back,
        )),
        _ => None,
    });
    let behind: FxHashMap<(&str, u32), u64> = behind.collect();
    if !run.journal.names().iter().any(|name| name == SERVICE) {
        return Vec::new();
    }
    let (journal, mut services) = (&run.journal, Services::new(NonZeroUsize::MIN, false));
    let (mut counts, mut in_flight) = (FxHashMap::<&str, u32>::default(), FxHashMap::default());
    let (mut replies, mut request, mut sent) = (Vec::new(), None, 0);
    for moment in journal.moments() {
        let (message, node) = (moment.message, journal.dest(moment.message));
        sent += MessageId::from(moment.happening == Happening::Sent);
        match moment.happening {
            Happening::Received if node == SERVICE => request = Some(message),
            // The service replies immediately, so this message answers the last request that it received.
            Happening::Sent if journal.src(message) == SERVICE => {
                let nth = counts.entry(node).and_modify(|count| *count += 1).or_insert(1);
                let versions = behind.get(&(node, *nth)).copied().unwrap_or(0);
                let served = request.take().and_then(|request| {
                    Some((request, serve(&mut services, node, &journal.body(request), versions)?))
                });
                in_flight.extend(served.map(|served| (message, served)));
            }
            Happening::Received if let Some((request, (key, content, held))) = in_flight.remove(&message) => {
                let time_ns = moment.time_ns.saturating_sub(run.load_began_ns);
                replies.push(Reply { node, key, request, held, message, arrival: sent, time_ns, content });
            }
            _ => {}
        }
    }
    replies
}

/// Serves a request from the state that is `versions` versions old. Returns its key, the classified reply
/// and the key's value afterwards.
fn serve(
    services: &mut Services,
    node: &str,
    body: &str,
    versions: u64,
) -> Option<(Value, Content, Option<Value>)> {
    let kv::Request { key, operation } = kv::read(body).ok()?.1.ok()?;
    let mut value_in_reply = |src: &str, body: &str, versions| {
        let reply = services.handle(SERVICE, src, body, &mut Behind(versions))?.ok()?;
        Value::from_json(json::field(&reply, "value")?).ok()
    };
    // Read the current value under the service's own name, so that no node's view advances.
    let read = format!(r#"{{"type":"read","key":{key}}}"#);
    let current = value_in_reply(SERVICE, &read, 0);
    let returned = value_in_reply(node, body, versions);
    let held = value_in_reply(SERVICE, &read, 0);
    let content = match operation {
        Operation::Read if returned != current => Content::Stale(Stale { versions, returned, current }),
        Operation::Write(_) => Content::Overwrote(current),
        // A `cas` that changes nothing can succeed on an old version, so it says nothing about the current
        // one.
        Operation::Cas { from, to, .. } if from == to && current.as_ref() != Some(&from) => return None,
        Operation::Read => Content::Current,
        Operation::Cas { .. } => Content::Cas,
    };
    Some((key, content, held))
}

fn describe_read((reply, stale): StaleReply<'_>) -> Cause {
    let (node, when, versions) = (reply.node, seconds(reply.time_ns), stale.versions);
    let plural = if versions == 1 { "" } else { "s" };
    let text = format!(
        "{node} read a stale value from seq-kv at {when}, {versions} version{plural} old; sequential \
         consistency allows this, so write a new value to seq-kv before a read that must be current. A `cas` that changes nothing can also succeed on an old state"
    );
    Cause::new(CauseKind::StaleRead, text).with_evidence([format!("  {}", describe_values(reply, stale))])
}

fn describe_overwrite(Overwrite { write, replaced, read }: Overwrite<'_>) -> Cause {
    let (node, written) = (write.node, show(&write.held));
    let Some((reply, stale)) = read else {
        let (when, key, replaced) = (seconds(write.time_ns), write.key.told(), show(replaced));
        let text = format!(
            "{node} lowered a count in seq-kv at {when}: key {key} held {replaced}, and its `write` stored \
             {written}"
        );
        return Cause::new(CauseKind::LoweredCount, text).advising("check the key, or use `cas`");
    };
    let (when, values) = (seconds(reply.time_ns), describe_values(reply, stale));
    let text = format!(
        "{node} overwrote an update after a stale read from seq-kv at {when}: {values}, and its `write` then \
         stored {written}"
    );
    Cause::new(CauseKind::Overwrite, text).advising("use `cas` instead of `write`")
}

fn show(value: &Option<Value>) -> String {
    value.as_ref().map_or_else(|| "no value".to_owned(), |value| value.told().to_string())
}

fn describe_values(reply: &Reply<'_>, stale: &Stale) -> String {
    format!(
        "key {} held {}, but the read returned {}",
        reply.key.told(),
        show(&stale.current),
        show(&stale.returned)
    )
}
