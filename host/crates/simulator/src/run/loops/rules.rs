//! The evidence that separates a loop from traffic that is only wasteful. No rule can prove that a loop never
//! ends, so each needs repetition that the load cannot explain. No rule applies to messages with a
//! [counter](super::counters).
//!
//! Each threshold is a product of the volume and the strength of the evidence. A cheap run must therefore be
//! very repetitive before it is stopped, and an expensive one less so.

use rustc_hash::{FxHashMap, FxHashSet};

use super::finding::{Evidence, Finding};
use super::trace::{Hop, Key, Trace};

/// The minimum number of messages before a loop is reported. The slowest guests handle that many in about two
/// seconds.
pub(super) const MIN_MESSAGES: usize = 12_000;

/// The most messages in one iteration of a loop.
const MAX_LAP: usize = 32;

/// The facts about a run that the loop rules need besides its trace.
pub(super) struct Context {
    /// The number of client requests so far.
    pub operations: u64,
    /// The number of nodes or of clients, whichever is larger. This many endless chains may be legitimate
    /// pollers.
    pub actors: usize,
    /// The messages per second at which the run would reach its limit on messages.
    pub endless_rate: f64,
    pub has_faults: bool,
    pub are_nodes_up: bool,
}

impl Context {
    /// A generous size for a body that contains the data of all client requests so far.
    pub fn explained_bytes(&self) -> u64 {
        4096 + 256 * self.operations
    }
}

/// Returns the finding of the first rule that detects a loop.
pub(super) fn find(trace: &Trace, context: &Context) -> Option<Finding> {
    flood(trace, context)
        .or_else(|| repetition(trace, context))
        .or_else(|| growing_bodies(trace, context))
        .or_else(|| multiplying_retries(trace))
}

/// Detects a flood: one root cause has led to many copies of a message at the same causal depth, and that
/// message has gone around a cycle.
fn flood(trace: &Trace, context: &Context) -> Option<Finding> {
    const MIN_COPIES: usize = 24;
    const MIN_IN_FLIGHT: usize = 1024;
    const THRESHOLD: usize = 1 << 19;

    let (hops, in_flight) = (&trace.hops, trace.pending().count());
    // Rule out a mere backlog, which has about one message in flight for each operation.
    if in_flight < MIN_IN_FLIGHT.max(2 * context.operations as usize) {
        return None;
    }
    let mut generations: FxHashMap<(usize, u32, Key), usize> = FxHashMap::default();
    for hop in hops {
        *generations.entry((hop.root, hop.depth, hop.key())).or_default() += 1;
    }
    let (mut roots, mut strongest) = (FxHashSet::default(), (0, 0, 0));
    for at in trace.pending().filter(|at| !hops[*at].has_counter) {
        let hop = &hops[at];
        let is_lap = |earlier: &&Hop| {
            earlier.content.outline == hop.content.outline
                && (earlier.src == hop.dest || (earlier.src, earlier.dest) == (hop.src, hop.dest))
        };
        let Some(earlier) = causes(trace, at).find(is_lap) else { continue };
        let copies = generations[&(hop.root, hop.depth, hop.key())];
        // A node that merges a batch of updates may rightly send its new state once for each.
        let strength = if earlier.content.whole == hop.content.whole { copies } else { copies / 3 };
        roots.insert(hop.root);
        strongest = strongest.max((strength, copies, at));
    }
    let (strength, copies, at) = strongest;
    let volume = hops.iter().filter(|hop| roots.contains(&hop.root)).count();
    let is_enough = strength >= MIN_COPIES && volume >= MIN_MESSAGES && strength * volume >= THRESHOLD;
    (is_enough && are_mostly_copies(hops.iter().filter(|hop| hop.root == hops[at].root)))
        .then(|| Finding::of_chain(trace, at, Evidence::Flood { copies, in_flight }))
}

/// Whether at least three quarters of these hops have several copies among them. Identical acknowledgements
/// of distinct messages make up only half, so they do not suffice.
fn are_mostly_copies<'h>(hops: impl Iterator<Item = &'h Hop>) -> bool {
    const MIN_COPIES: usize = 4;

    let mut copies: FxHashMap<Key, usize> = FxHashMap::default();
    hops.for_each(|hop| *copies.entry(hop.key()).or_default() += 1);
    let repeated: usize = copies.values().filter(|count| **count >= MIN_COPIES).sum();
    4 * repeated >= 3 * copies.values().sum::<usize>()
}

/// The causal ancestors of a message, nearest first, up to the longest cycle that is detected.
fn causes(trace: &Trace, at: usize) -> impl Iterator<Item = &Hop> {
    trace.ancestry(at).skip(1).take(MAX_LAP).map(|at| &trace.hops[at])
}

/// The suffix of a causal chain in which every message repeats an earlier one.
#[derive(Clone, Copy, Default)]
struct Streak {
    /// The index of the chain's last message with new content.
    since: usize,
    length: usize,
    /// The weighted length. A reply to a reply counts several times, because it is never a retry.
    strength: usize,
}

/// The trace indices of the first and the latest message that have the same link and content.
struct Copies {
    first: usize,
    last: usize,
    /// Whether two copies were ever in flight together. If not, all copies belong to one chain.
    have_overlapped: bool,
}

/// Finds servers whose answer to a retry has changed, as it does when a lock is granted. Callers that poll
/// such a server may still succeed.
#[derive(Default)]
struct Progress {
    answers: FxHashMap<Key, u64>,
    /// The index of each server's latest changed answer.
    latest: FxHashMap<u32, usize>,
}

impl Progress {
    /// Notes a reply, and returns whether its sender has made progress during the streak of its request.
    fn note(&mut self, request: &Hop, streak: Streak, reply: &Hop, at: usize) -> bool {
        let answer = reply.content.whole;
        if streak.length > 1 && self.answers.insert(request.key(), answer).is_some_and(|last| last != answer)
        {
            self.latest.insert(reply.src, at);
        }
        self.latest.get(&reply.src).is_some_and(|at| *at > streak.since)
    }
}

/// For each message of the trace, the chain of repeated messages that ends at it.
fn streaks(hops: &[Hop]) -> Vec<Streak> {
    const REPLY_TO_REPLY: usize = 16;
    const LONG: usize = 8;

    let (mut all_copies, mut progress) = (FxHashMap::<Key, Copies>::default(), Progress::default());
    let mut streaks: Vec<Streak> = Vec::with_capacity(hops.len());
    for (at, hop) in hops.iter().enumerate() {
        let copies =
            all_copies.entry(hop.key()).or_insert(Copies { first: at, last: at, have_overlapped: false });
        let previous = Some(std::mem::replace(&mut copies.last, at)).filter(|previous| *previous < at);
        copies.have_overlapped |= previous.is_some_and(|previous| hops[previous].ended_at > at);
        let next = |cause: usize| {
            let (streak, cause) = (streaks[cause], &hops[cause]);
            if hop.has_counter || hop.is_reply() && !cause.is_reply() && progress.note(cause, streak, hop, at)
            {
                return None;
            }
            // The inferred causes may have confused two long chains. The previous copy of this message then
            // shows which chain it belongs to.
            let own =
                previous.filter(|_| streak.length >= LONG && !copies.have_overlapped).map(|at| streaks[at]);
            let candidates = [streak].into_iter().chain(own).filter(|streak| copies.first <= streak.since);
            let Streak { since, length, strength } = candidates.min_by_key(|streak| streak.since)?;
            let weight = if hop.is_reply() && cause.is_reply() { REPLY_TO_REPLY } else { 1 };
            Some(Streak { since, length: length + 1, strength: strength + weight })
        };
        let streak = hop.cause.and_then(next);
        streaks.push(streak.unwrap_or(Streak { since: at, ..Streak::default() }));
    }
    streaks
}

/// Detects chains that repeat the same messages without a pause, if they would reach the run's message limit
/// or keep multiplying.
fn repetition(trace: &Trace, context: &Context) -> Option<Finding> {
    const MIN_STRENGTH: usize = 16;
    const THRESHOLD: usize = 1 << 20;
    const MIN_GROWTH: f64 = 1.5;

    let (hops, streaks) = (&trace.hops, streaks(&trace.hops));
    let mut chains: Vec<_> = trace.pending().filter(|at| streaks[*at].strength >= MIN_STRENGTH).collect();
    // Count only the traffic since an old chain began. Use the first quartile, because the very oldest chain
    // may be a poller among chains that do end.
    chains.sort_by_key(|at| streaks[*at].since);
    let at = *chains.get(chains.len() / 4)?;
    let Streak { since, length, strength } = streaks[at];
    let times: Vec<_> =
        (since..hops.len()).filter(|at| streaks[*at].length > 0).map(|at| hops[at].time_ns).collect();
    let volume = times.len();
    if volume < MIN_MESSAGES || strength * volume < THRESHOLD || !are_mostly_copies(hops[since..].iter()) {
        return None;
    }
    let seconds = |from: usize, count: usize| (times[from + count - 1] - times[from]) as f64 / 1e9;
    let finding = Finding::of_chain(trace, at, Evidence::Repetition { length, chains: chains.len() });
    if seconds(volume - MIN_MESSAGES, MIN_MESSAGES) * context.endless_rate <= MIN_MESSAGES as f64 {
        return Some(finding);
    }
    let quarter = volume / 4;
    let is_growing = chains.len() > context.actors
        && seconds(0, quarter) >= MIN_GROWTH * seconds(volume - quarter, quarter);
    // Retries may stop when a fault ends. For service calls only node faults matter, because partitions never
    // cut off a service.
    let is_retry = causes(trace, at).any(Hop::is_reply) && !causes(trace, at).all(Hop::is_reply);
    let may_recover = if hops[at].is_with_service { !context.are_nodes_up } else { context.has_faults };
    (is_growing && !(is_retry && may_recover)).then_some(finding)
}

/// Detects a message that grows on every trip around a cycle, and is larger than the clients' data explains.
fn growing_bodies(trace: &Trace, context: &Context) -> Option<Finding> {
    const MIN_BODY_BYTES: usize = 1024;
    const MIN_LAPS: usize = 4;
    const MIN_BYTES: usize = 12 << 20;

    let hops = &trace.hops;
    let (mut laps, mut bytes) = (vec![0; hops.len()], 0);
    for (at, hop) in hops.iter().enumerate().filter(|(_, hop)| hop.bytes >= MIN_BODY_BYTES) {
        let is_lap = |earlier: &usize| {
            let earlier = &hops[*earlier];
            (earlier.src, earlier.dest, earlier.content.head) == (hop.src, hop.dest, hop.content.head)
        };
        let earlier = trace.ancestry(at).skip(1).take(MAX_LAP).find(is_lap);
        if let Some(earlier) = earlier.filter(|earlier| hops[*earlier].bytes < hop.bytes) {
            laps[at] = laps[earlier] + 1;
            bytes += hop.bytes;
        }
    }
    // The pending message may be the short reply to a long request.
    let ends = trace.pending().flat_map(|at| trace.ancestry(at).take(4));
    let at = ends.filter(|at| laps[*at] >= MIN_LAPS).max_by_key(|at| hops[*at].bytes)?;
    (bytes >= MIN_BYTES && hops[at].bytes as u64 > context.explained_bytes())
        .then(|| Finding::of_chain(trace, at, Evidence::Growth { bytes: hops[at].bytes }))
}

/// Detects timers that send copies of several messages at an exponential rate. Retries at a fixed period, or
/// for a backlog, grow more slowly.
fn multiplying_retries(trace: &Trace) -> Option<Finding> {
    const MIN_COPIES: usize = 256;
    const MIN_KEYS: usize = 3;
    const THRESHOLD: usize = 1 << 22;

    let hops = &trace.hops;
    let now_ns = hops.last()?.time_ns;
    let mut copies: FxHashMap<Key, Vec<usize>> = FxHashMap::default();
    for (at, hop) in hops.iter().enumerate().filter(|(_, hop)| hop.cause.is_none() && !hop.is_reply()) {
        copies.entry(hop.key()).or_default().push(at);
    }
    let is_exponential = |copies: &&Vec<usize>| {
        let times = [64, 16, 4, 1].map(|share| hops[copies[copies.len() / share - 1]].time_ns);
        // Measure how long the number of copies took to quadruple, for the last three times that it did.
        let [first, second, third] = [0, 1, 2].map(|at| (times[at + 1] - times[at]) as f64);
        let (shortest, longest) = (first.min(second).min(third), first.max(second).max(third));
        let is_current = (now_ns - times[3]) as f64 <= shortest;
        shortest > 0.0 && longest <= 2.1 * shortest && third <= 1.3 * first.max(second) && is_current
    };
    let growing: Vec<_> =
        copies.values().filter(|copies| copies.len() >= 64).filter(is_exponential).collect();
    let most = growing.iter().max_by_key(|copies| (copies.len(), copies[0]))?;
    let is_enough =
        most.len() >= MIN_COPIES && hops.len() >= MIN_MESSAGES && most.len() * hops.len() >= THRESHOLD;
    let is_much = 8 * growing.iter().map(|copies| copies.len()).sum::<usize>() >= hops.len();
    (growing.len() >= MIN_KEYS && is_enough && is_much)
        .then(|| Finding::of_message(hops[most[0]].id, Evidence::Retries { copies: most.len() }))
}
