//! Reconstructs how one broadcast value spread. The result is the tree of the messages that first delivered
//! the value to each node and to each key of a key-value service.

use std::cmp::Reverse;

use glomers_simulator::journal::MessageId;
use rustc_hash::{FxHashMap, FxHashSet};
use serde::{Deserialize, Serialize};

use super::routes::Routes;
use super::sightings::{Delivery, Log, Sighting};

/// The report shows the paths of at most this many lost broadcast values, and of at most this many slow ones.
const MAX_VALUES_PER_ROLE: usize = 3;

/// The reason why the report shows the path of a particular broadcast value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    /// The broadcast value is missing from the clients' final reads.
    Lost,
    /// The broadcast value that was missing from client reads for the longest time. If no read missed a
    /// value, this is the value that took longest to propagate through the cluster.
    Slowest,
    /// One of the broadcast values that were missing from client reads for the longest time, other than the
    /// [`Role::Slowest`] one.
    Slow,
    /// The broadcast value with the median propagation time, among the values that were not lost.
    Median,
}

/// The propagation of one broadcast value. Times are in milliseconds since a node first received it from a
/// client.
#[derive(Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Spread {
    /// The broadcast value.
    pub value: i64,
    /// The reason why this value was selected for display.
    pub role: Role,
    /// The value's stable latency, which is the time from its broadcast until all later reads include it.
    /// `None` if the checker does not report it.
    pub stable_ms: Option<u64>,
    /// The value's first arrival at each node and at each key of a key-value service, earliest first.
    pub arrivals: Vec<Arrival>,
    /// The index in `arrivals` of the last arrival at a node.
    pub last: usize,
    /// The nodes that never received the value.
    pub unreached: Vec<String>,
    /// The latest client read that omitted the value although the node had already received it. Set only if
    /// the read came after the value had finished spreading between nodes.
    pub late_read: Option<LateRead>,
}

/// The first arrival of a broadcast value at a node, or at one key of a key-value service.
#[derive(Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Arrival {
    /// Where the value arrived: the name of a node, or of a service and a key, such as `lin-kv[log]`.
    pub place: String,
    /// The previous hop: the index in [`Spread::arrivals`] of the entry for the sender of this message.
    /// `None` if the sender is a client.
    pub parent: Option<usize>,
    /// The message that delivered the value.
    pub message: MessageId,
    /// The type of the message that delivered the value.
    #[serde(rename = "type")]
    pub kind: String,
    /// The time for which the sender held the value before forwarding it.
    pub wait_ms: f64,
    /// How long the message was in flight.
    pub flight_ms: f64,
    /// The arrival time, in milliseconds since the first node received the value.
    pub at_ms: f64,
    /// The number of messages from this sender to this receiver that were lost between the sender receiving
    /// the broadcast value and forwarding it successfully.
    pub lost: usize,
}

/// A client read that omitted a broadcast value, although the node had already received that value.
#[derive(Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct LateRead {
    /// The node that was read.
    pub node: String,
    /// The time at which the node received the read request.
    pub at_ms: f64,
}

impl Spread {
    /// Returns the hops by which the broadcast value travelled from the first node that received it to the
    /// last. Each hop is a pair: the value's arrival at the sender, and its arrival at the receiver.
    pub fn path(&self) -> Vec<(&Arrival, &Arrival)> {
        let (mut hops, mut to) = (Vec::new(), &self.arrivals[self.last]);
        while let Some(from) = to.parent.map(|parent| &self.arrivals[parent]) {
            hops.push((from, to));
            to = from;
        }
        hops.reverse();
        hops
    }
}

/// The fields of the checker's JSON result that list broadcast values: the values that were lost, and the
/// values that reads missed for longest.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
struct CheckerResult {
    lost: Vec<i64>,
    worst_stale: Vec<Stale>,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct Stale {
    element: i64,
    stable_latency: Option<u64>,
}

/// Selects a few broadcast values and reconstructs how each spread. It selects the first values that the
/// checker reports as lost, the slowest values, and the value with the median propagation time.
pub(super) fn notable(log: &Log, arrivals: &[Sighting], routes: &Routes<'_>, checked: &str) -> Vec<Spread> {
    let CheckerResult { lost, worst_stale } = serde_json::from_str(checked).unwrap_or_default();
    let lost_set: FxHashSet<i64> = lost.iter().copied().collect();
    let mut ranked = slowest_first(log, arrivals);
    let traced: FxHashSet<i64> = ranked.iter().copied().collect();
    ranked.retain(|value| !lost_set.contains(value));
    let mut slow: Vec<i64> = worst_stale.iter().map(|stale| stale.element).collect();
    slow.retain(|value| traced.contains(value));
    if slow.is_empty() {
        slow.extend(ranked.first());
    }
    let lost = lost.into_iter().filter(|value| traced.contains(value)).take(MAX_VALUES_PER_ROLE);
    let roles = std::iter::once(Role::Slowest).chain([Role::Slow; MAX_VALUES_PER_ROLE - 1]);
    let median = ranked.get(ranked.len() / 2).map(|value| (*value, Role::Median));
    let chosen = lost.map(|value| (value, Role::Lost)).chain(slow.into_iter().zip(roles)).chain(median);
    let spread = |(value, role)| {
        let sightings = arrivals.iter().filter(|arrival| log.values[arrival.value as usize] == value);
        let sightings = without_dead_ends(log, sightings.copied().collect());
        let stale = worst_stale.iter().find(|stale| stale.element == value);
        Spread {
            stable_ms: stale.and_then(|stale| stale.stable_latency),
            ..assemble(log, &sightings, routes, role)
        }
    };
    chosen.map(spread).collect()
}

/// Returns the broadcast values in `arrivals`, sorted by propagation time, slowest first. The propagation
/// time runs from the first node's receipt of a value to the last node's.
fn slowest_first(log: &Log, arrivals: &[Sighting]) -> Vec<i64> {
    let mut spans: Vec<Option<(u64, u64)>> = vec![None; log.values.len()];
    for arrival in arrivals.iter().filter(|arrival| (arrival.place as usize) < log.node_count()) {
        let arrived_ns = log.delivery(*arrival).arrived_ns;
        spans[arrival.value as usize].get_or_insert((arrived_ns, 0)).1 = arrived_ns;
    }
    let spans = spans.into_iter().zip(&log.values).filter_map(|(span, value)| Some((span?, *value)));
    let mut spans: Vec<_> = spans.collect();
    spans.sort_by_key(|((first_ns, last_ns), _)| Reverse(last_ns.saturating_sub(*first_ns)));
    spans.into_iter().map(|(_, value)| value).collect()
}

/// Removes the entries of `arrivals` in which a broadcast value was written to a key-value service, unless
/// some node first learned the value by reading the written key.
fn without_dead_ends(log: &Log, mut arrivals: Vec<Sighting>) -> Vec<Sighting> {
    let senders: FxHashSet<_> = arrivals.iter().filter_map(|arrival| log.delivery(*arrival).from).collect();
    arrivals
        .retain(|arrival| (arrival.place as usize) < log.node_count() || senders.contains(&arrival.place));
    arrivals
}

/// Builds the [`Spread`] of one value. `sightings` lists its arrivals, starting with the client's request.
fn assemble(log: &Log, sightings: &[Sighting], routes: &Routes<'_>, role: Role) -> Spread {
    let name = |place: u32| log.places.all()[place as usize].clone();
    let between = |from_ns: u64, to_ns: u64| to_ns.saturating_sub(from_ns) as f64 / 1e6;
    let began_ns = log.delivery(sightings[0]).arrived_ns;
    let index_of: FxHashMap<_, _> =
        sightings.iter().enumerate().map(|(at, arrival)| (arrival.place, at)).collect();
    let mut losses: FxHashMap<_, Vec<u64>> = FxHashMap::default();
    for (message, sent_ns) in &log.lost {
        let envelope = routes.envelope(*message);
        losses.entry((envelope.src, envelope.dest)).or_default().push(*sent_ns);
    }
    let arrival = |sighting: &Sighting| {
        let Delivery { message, from, sent_ns, arrived_ns } = log.delivery(*sighting);
        let (parent, envelope) =
            (from.and_then(|from| index_of.get(&from).copied()), routes.envelope(message));
        let held_ns = parent.map_or(sent_ns, |parent| log.delivery(sightings[parent]).arrived_ns);
        let losses = losses.get(&(envelope.src, envelope.dest)).into_iter().flatten();
        Arrival {
            place: name(sighting.place),
            parent,
            message,
            kind: envelope.kind.to_owned(),
            wait_ms: between(held_ns, sent_ns),
            flight_ms: between(sent_ns, arrived_ns),
            at_ms: between(began_ns, arrived_ns),
            lost: losses.filter(|lost_ns| (held_ns..sent_ns).contains(lost_ns)).count(),
        }
    };
    let nodes = 0..log.node_count() as u32;
    let last = sightings.iter().rposition(|arrival| nodes.contains(&arrival.place)).unwrap_or_default();
    let late_reads =
        sightings.iter().filter_map(|arrival| Some((log.late_read_ns(*arrival)?, arrival.place)));
    let late_read =
        late_reads.max().filter(|(requested_ns, _)| *requested_ns > log.delivery(sightings[last]).arrived_ns);
    Spread {
        value: log.values[sightings[0].value as usize],
        role,
        stable_ms: None,
        arrivals: sightings.iter().map(arrival).collect(),
        last,
        unreached: nodes.filter(|node| !index_of.contains_key(node)).map(name).collect(),
        late_read: late_read.map(|(requested_ns, node)| LateRead {
            node: name(node),
            at_ms: between(began_ns, requested_ns),
        }),
    }
}
