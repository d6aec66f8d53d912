//! Traces the messages that carried a set's element. If it is lost, they were all dropped, or a node ignored
//! one. If it was slow, they show its path.
//!
//! Elements are small integers, and so are terms, sequence numbers and hop counts. A field therefore counts
//! as carrying elements only if, throughout the run, it held nothing but elements that its sender had
//! received before.

use std::collections::BTreeMap;

use glomers_checker::checker::verdict::{Finding, seconds};
use glomers_checker::history::{History, Op, Value};
use glomers_protocol::{excerpt, is_client, kind};
use rustc_hash::{FxHashMap, FxHashSet};

use super::scalars::{self, Field};
use super::{Cause, CauseKind, MAX_TYPE, add_of, elements_of, likewise, reads_with_nodes};
use crate::Run;
use crate::journal::{Happening, Journal, MessageId, Moment, describe_drop};

/// How many dropped or ignored messages a finding names, each to another receiver.
const MAX_MESSAGES: usize = 4;

/// The index of a value that a client added to the set.
type Element = usize;

/// A sender or receiver, as an index into [`Journal::names`].
type Participant = u32;

/// The dropped messages that carried one element in the same field to the same receiver.
#[derive(Clone, Copy)]
struct Drops {
    first: MessageId,
    /// When the first message was dropped, on the run's clock.
    time_ns: u64,
    /// Why the first message was dropped, as an index into [`Journal::reasons`].
    reason: u32,
    /// Whether more than one message was dropped.
    is_repeated: bool,
}

/// The attempts to deliver one lost element to one receiver.
#[derive(Default)]
struct Attempts {
    dropped: FxHashMap<Field, Drops>,
    /// The fields in which the element arrived, each with the first such delivery.
    received: FxHashMap<Field, Moment>,
    is_from_client: bool,
}

/// The deliveries and drops of the lost elements, collected from the journal.
struct Trace<'r> {
    journal: &'r Journal,
    elements: FxHashMap<String, Element>,
    /// The delivery attempts, by element and receiver. Only lost elements are tracked, and only for receivers
    /// that lack the element or missed a message with it.
    attempts: Vec<BTreeMap<Participant, Attempts>>,
    /// The fields that do not carry elements.
    unrelated: FxHashSet<Field>,
}

/// Adds to each lost-element finding the dropped or ignored messages that carried the element. Returns their
/// descriptions, each with the index of its finding.
pub(super) fn explain(findings: &mut [Finding], run: &Run) -> Vec<(usize, Cause)> {
    let (history, journal) = (&run.history, &run.journal);
    let lost = findings.iter_mut().enumerate().filter_map(|(place, finding)| {
        let add = add_of(finding, history)?;
        Some((scalars::only(&add.value.to_string())?, add, (place, finding)))
    });
    let lost: Vec<_> = lost.collect();
    let Some((_, add, _)) = lost.first() else { return Vec::new() };
    let mut trace = Trace::new(journal, history, &add.f);
    if !journal.reasons().is_empty() {
        trace.find_drops(lost.iter().map(|(scalar, ..)| scalar));
    }
    let reads = reads_by_node(history);
    let held = last_reads(&reads);
    for (scalar, add, _) in &lost {
        trace.watch(scalar, |node| held.get(node).is_some_and(|held| !held.contains(&add.value)));
    }
    if trace.attempts.iter().all(BTreeMap::is_empty) {
        return Vec::new();
    }
    trace.follow_deliveries();
    let mut causes = Vec::new();
    for (scalar, add, (place, finding)) in lost {
        let mut drops = trace.decisive_drops(&scalar);
        // Skip receivers that have the element. It may have arrived in an unrecognised form, such as a range.
        drops.retain(|drops| {
            held.get(journal.dest(drops.first)).is_none_or(|held| !held.contains(&add.value))
        });
        let reader = finding.op_index.and_then(|op| history.node_of(history.outline(op)?.process));
        drops.sort_by_key(|drops| (Some(journal.dest(drops.first)) != reader, drops.first));
        causes
            .extend(describe(&drops, &add.value, run).map(|it| (place, Cause::new(CauseKind::Dropped, it))));
        finding.messages.extend(drops.iter().take(MAX_MESSAGES).map(|drops| drops.first));

        // If every node lacks the element, the fault is not in the messages between them.
        if !held.values().any(|held| held.contains(&add.value)) {
            continue;
        }
        let mut ignored = trace.deliveries(&scalar);
        ignored.retain(|delivery| is_ignored(delivery, &add.value, &reads, run));
        ignored.sort_by_key(|delivery| (Some(journal.dest(delivery.message)) != reader, delivery.message));
        causes.extend(describe_ignored(&ignored, &add.value, run).map(|it| (place, Cause::observation(it))));
        finding.messages.extend(ignored.iter().take(MAX_MESSAGES).map(|delivery| delivery.message));
    }
    causes
}

/// A message that first brought an element to a server.
pub struct Hop<'r> {
    /// The sender.
    pub from: &'r str,
    /// The receiver.
    pub to: &'r str,
    /// How long the sender had held the element.
    pub wait_ns: u64,
    /// How long the message travelled.
    pub flight_ns: u64,
}

/// The path of an element to the last node that received it. `add` is the operation that adds elements.
/// Returns `None` unless the element is seen to reach every node, which it is not in a range or a bitmap.
pub fn slowest_path<'r>(run: &'r Run, nodes: &[String], add: &str, element: &str) -> Option<Vec<Hop<'r>>> {
    let (journal, scalar) = (&run.journal, scalars::only(element)?);
    let mut trace = Trace::new(journal, &run.history, add);
    trace.watch(&scalar, |name| !is_client(name));
    trace.follow_deliveries();
    let arrivals = trace.attempts_of(&scalar).filter_map(|attempts| trace.first_delivery(attempts));
    let arrivals: FxHashMap<_, _> = arrivals.map(|it| (journal.dest(it.message), it)).collect();
    let of_nodes: Vec<_> = nodes.iter().map(|node| arrivals.get(node.as_str())).collect::<Option<_>>()?;
    let mut arrival = of_nodes.into_iter().max_by_key(|it| (it.time_ns, it.message))?;
    let first_seen =
        |it: &Moment| arrivals.get(journal.dest(it.message)).is_some_and(|at| at.message == it.message);
    let sent = journal.moments().filter(|it| it.happening == Happening::Sent && first_seen(it));
    let sent_ns: FxHashMap<_, _> = sent.map(|it| (it.message, it.time_ns)).collect();
    let mut path = Vec::new();
    while !is_client(journal.src(arrival.message)) {
        let ((from, to), sent_ns) = (journal.ends(arrival.message), *sent_ns.get(&arrival.message)?);
        let earlier = arrivals.get(from).filter(|it| it.message < arrival.message)?;
        let wait_ns = sent_ns.checked_sub(earlier.time_ns)?;
        path.push(Hop { from, to, wait_ns, flight_ns: arrival.time_ns - sent_ns });
        arrival = earlier;
    }
    path.reverse();
    Some(path)
}

impl<'r> Trace<'r> {
    /// Indexes the elements of a history. `add` is the name of the operation that adds them.
    fn new(journal: &'r Journal, history: &History, add: &str) -> Trace<'r> {
        let mut elements = FxHashMap::default();
        for op in history.invocations().filter(|op| op.f == add) {
            scalars::each(&op.value.to_string(), 0, &mut |_, scalar| {
                let next = elements.len();
                elements.entry(scalar.to_owned()).or_insert(next);
            });
        }
        let attempts = std::iter::repeat_with(BTreeMap::new).take(elements.len()).collect();
        Trace { journal, elements, attempts, unrelated: FxHashSet::default() }
    }

    /// Notes the dropped messages between servers that contain one of these scalars.
    fn find_drops<'s>(&mut self, lost: impl Iterator<Item = &'s String>) {
        let Trace { journal, elements, attempts, .. } = self;
        let lost: FxHashMap<&str, Element> =
            lost.filter_map(|scalar| Some((scalar.as_str(), *elements.get(scalar)?))).collect();
        for moment in journal.moments() {
            let (Happening::Lost(reason), message) = (moment.happening, moment.message) else { continue };
            if is_client(journal.src(message)) || is_client(journal.dest(message)) {
                continue;
            }
            let dest = journal.message(message).dest;
            scan(journal, message, |field, scalar| {
                let Some(&element) = lost.get(scalar) else { return };
                let first = Drops { first: message, time_ns: moment.time_ns, reason, is_repeated: false };
                let drops = attempts[element].entry(dest).or_default().dropped.entry(field).or_insert(first);
                drops.is_repeated |= drops.first != message;
            });
        }
    }

    /// Starts tracking an element's deliveries to the nodes that lack it.
    fn watch(&mut self, scalar: &str, lacks: impl Fn(&str) -> bool) {
        let Some(&element) = self.elements.get(scalar) else { return };
        for (node, _) in (0..).zip(self.journal.names()).filter(|(_, name)| lacks(name)) {
            self.attempts[element].entry(node).or_default();
        }
    }

    /// Notes which lost elements arrived after all, and which fields hold something other than elements.
    fn follow_deliveries(&mut self) {
        let Trace { journal, elements, attempts, unrelated } = self;
        let clients: Vec<bool> = journal.names().iter().map(|name| is_client(name)).collect();
        // For each server, the elements that it has received in any field.
        let mut known: Vec<Vec<bool>> = clients
            .iter()
            .map(|is_client| vec![false; if *is_client { 0 } else { elements.len() }])
            .collect();
        for moment in journal.moments() {
            let message = journal.message(moment.message);
            let (src, dest) = (message.src as usize, message.dest as usize);
            match moment.happening {
                _ if clients[dest] => {}
                Happening::Sent if !clients[src] => scan(journal, moment.message, |field, scalar| {
                    if !elements.get(scalar).is_some_and(|element| known[src][*element]) {
                        unrelated.insert(field);
                    }
                }),
                Happening::Received => scan(journal, moment.message, |field, scalar| {
                    let Some(&element) = elements.get(scalar) else { return };
                    known[dest][element] = true;
                    if let Some(attempts) = attempts[element].get_mut(&message.dest) {
                        attempts.is_from_client |= clients[src];
                        attempts.received.entry(field).or_insert(moment);
                    }
                }),
                Happening::Sent | Happening::Lost(_) => {}
            }
        }
    }

    /// For each server that never received an element, the dropped messages that carried it there.
    fn decisive_drops(&self, scalar: &str) -> Vec<Drops> {
        let carries = |field: &Field| !self.unrelated.contains(field);
        let decisive = |attempts: &Attempts| {
            let drops =
                || attempts.dropped.iter().filter(|(field, _)| carries(field)).map(|(_, drops)| *drops);
            let is_received = attempts.is_from_client || attempts.received.keys().any(carries);
            let first = drops().min_by_key(|drops| drops.first).filter(|_| !is_received)?;
            let is_repeated = drops().any(|other| other.is_repeated || other.first != first.first);
            Some(Drops { is_repeated, ..first })
        };
        self.attempts_of(scalar).filter_map(decisive).collect()
    }

    /// For each server that received the element `scalar` from another server and not from a client, the
    /// first delivery that carried it.
    fn deliveries(&self, scalar: &str) -> Vec<Moment> {
        let from_servers = self.attempts_of(scalar).filter(|attempts| !attempts.is_from_client);
        from_servers.filter_map(|attempts| self.first_delivery(attempts)).collect()
    }

    fn first_delivery(&self, attempts: &Attempts) -> Option<Moment> {
        let carriers = attempts.received.iter().filter(|(field, _)| !self.unrelated.contains(field));
        carriers.map(|(_, delivery)| *delivery).min_by_key(|delivery| (delivery.time_ns, delivery.message))
    }

    fn attempts_of(&self, scalar: &str) -> impl Iterator<Item = &Attempts> {
        self.elements.get(scalar).into_iter().flat_map(|element| self.attempts[*element].values())
    }
}

fn scan(journal: &Journal, message: MessageId, mut visit: impl FnMut(Field, &str)) {
    let body = journal.body(message);
    scalars::each(&body, scalars::root(&kind(&body).unwrap_or_default()), &mut visit);
}

/// The successful reads of each node, in order.
type Reads<'h> = FxHashMap<&'h str, Vec<&'h Op>>;

fn reads_by_node(history: &History) -> Reads<'_> {
    let mut reads = Reads::default();
    for (node, read) in reads_with_nodes(history) {
        reads.entry(node).or_default().push(read);
    }
    reads
}

/// The elements in the last read of each node.
fn last_reads<'h>(reads: &Reads<'h>) -> FxHashMap<&'h str, FxHashSet<&'h Value>> {
    let last = reads.iter().filter_map(|(node, reads)| Some((*node, elements_of(reads.last()?).collect())));
    last.collect()
}

/// Whether the receiver was read after a delivery, and never returned the element. A node that has restarted
/// since may have handled the message and then lost its memory.
fn is_ignored(delivery: &Moment, element: &Value, reads: &Reads<'_>, run: &Run) -> bool {
    let (journal, node) = (&run.journal, run.journal.dest(delivery.message));
    let Some(reads) = reads.get(node) else { return false };
    let last = reads.last().and_then(|read| run.history.invocation_of(read.index));
    let is_restart = |later: MessageId| {
        journal.dest(later) == node && is_client(journal.src(later)) && journal.kind(later) == "init"
    };
    last.is_some_and(|read| read.time_ns + run.load_began_ns > delivery.time_ns)
        && !reads.iter().any(|read| elements_of(read).any(|other| other == element))
        && (run.faults.is_empty() || !(delivery.message..journal.messages().end).any(is_restart))
}

/// Describes the first ignored delivery, and names the receivers of the others.
fn describe_ignored(deliveries: &[Moment], element: &Value, run: &Run) -> Option<String> {
    let (first, others) = deliveries.split_first()?;
    let (journal, element) = (&run.journal, element.told());
    let (kind, (src, dest)) = (excerpt(&journal.kind(first.message), MAX_TYPE), journal.ends(first.message));
    let when = seconds(first.time_ns.saturating_sub(run.load_began_ns));
    let also = likewise(others.iter().map(|other| journal.dest(other.message)));
    Some(format!(
        "the `{kind}` that carried {element} from {src} to {dest} was delivered at {when}, but no read of {dest} has {element}{also}"
    ))
}

/// Describes the first drop, and names the receivers of the others.
fn describe(drops: &[Drops], element: &Value, run: &Run) -> Option<String> {
    let (Drops { first, time_ns, reason, is_repeated }, others) = drops.split_first()?;
    let (journal, element) = (&run.journal, element.told());
    let (kind, src, dest) =
        (excerpt(&journal.kind(*first), MAX_TYPE), journal.src(*first), journal.dest(*first));
    let how = describe_drop(&journal.reasons()[*reason as usize]);
    let when = seconds(time_ns.saturating_sub(run.load_began_ns));
    let afterwards = match is_repeated {
        false => format!("no other message brought {element} to {dest}"),
        true => format!("the other messages with {element} did not reach {dest} either"),
    };
    let also = likewise(others.iter().map(|other| journal.dest(other.first)));
    Some(format!(
        "the `{kind}` that carried {element} from {src} to {dest} was {how} at {when}; {afterwards}{also}"
    ))
}
