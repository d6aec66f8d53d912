//! How one value spread: the tree of the messages that first brought it to each place.

use std::cmp::Reverse;

use glomers_simulator::journal::MessageId;
use rustc_hash::{FxHashMap, FxHashSet};
use serde::{Deserialize, Serialize};

use super::routes::Routes;
use super::sightings::{Delivery, Log, Sighting};

/// How many lost values, and how many slow ones, are traced.
const MAX_EACH: usize = 3;

/// Why a value was chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Role {
    /// The final reads lack it.
    Lost,
    /// It has the highest stable latency. If no read was stale, it took longest to reach its last node.
    Slowest,
    /// It is among the next slowest.
    Slow,
    /// Half of the values reached their last node sooner.
    Median,
}

/// The way of one value. Times are milliseconds since a node first received it from a client.
#[derive(Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Spread {
    /// The value itself.
    pub value: i64,
    /// Why it was chosen.
    pub role: Role,
    /// Its stable latency, if the checker lists it.
    pub stable_ms: Option<u64>,
    /// Its first arrival at each place, earliest first.
    pub arrivals: Vec<Arrival>,
    /// The index of the last arrival at a node.
    pub last: usize,
    /// The nodes that no message brought it to.
    pub unreached: Vec<String>,
    /// The latest read that lacked the value although it had arrived, if that was after the last arrival.
    pub late_read: Option<LateRead>,
}

/// The first arrival of a value at a node, or at a key of a service.
#[derive(Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Arrival {
    /// A node, or a service with a key, such as `lin-kv[log]`.
    pub place: String,
    /// The index of the arrival at the sender. `None` if the sender is a client.
    pub parent: Option<usize>,
    /// The message that brought it.
    pub message: MessageId,
    /// That message's type.
    #[serde(rename = "type")]
    pub kind: String,
    /// How long the sender held the value before it sent that message.
    pub wait_ms: f64,
    /// How long the message was in flight.
    pub flight_ms: f64,
    /// When it arrived.
    pub at_ms: f64,
    /// How many messages on the same link were lost during the wait.
    pub lost: usize,
}

/// A read that lacked a value which its node had already received.
#[derive(Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct LateRead {
    /// The node that was read.
    pub node: String,
    /// When it received the read.
    pub at_ms: f64,
}

impl Spread {
    /// The hops from the first node to the last, each as the arrivals at its sender and its receiver.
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

/// The parts of the set checker's result that name values.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
struct Checked {
    lost: Vec<i64>,
    worst_stale: Vec<Stale>,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct Stale {
    element: i64,
    stable_latency: Option<u64>,
}

/// The spreads of the first lost values, the slowest values and the median value.
pub(super) fn notable(log: &Log, arrivals: &[Sighting], routes: &Routes<'_>, checked: &str) -> Vec<Spread> {
    let Checked { lost, worst_stale } = serde_json::from_str(checked).unwrap_or_default();
    let lost_set: FxHashSet<i64> = lost.iter().copied().collect();
    let mut ranked = slowest_first(log, arrivals);
    let traced: FxHashSet<i64> = ranked.iter().copied().collect();
    ranked.retain(|value| !lost_set.contains(value));
    let mut slow: Vec<i64> = worst_stale.iter().map(|stale| stale.element).collect();
    slow.retain(|value| traced.contains(value));
    if slow.is_empty() {
        slow.extend(ranked.first());
    }
    let lost = lost.into_iter().filter(|value| traced.contains(value)).take(MAX_EACH);
    let roles = std::iter::once(Role::Slowest).chain([Role::Slow; MAX_EACH - 1]);
    let median = ranked.get(ranked.len() / 2).map(|value| (*value, Role::Median));
    let chosen = lost.map(|value| (value, Role::Lost)).chain(slow.into_iter().zip(roles)).chain(median);
    let spread = |(value, role)| {
        let own = arrivals.iter().filter(|arrival| log.values[arrival.value as usize] == value);
        let own = without_dead_ends(log, own.copied().collect());
        let stale = worst_stale.iter().find(|stale| stale.element == value);
        Spread {
            stable_ms: stale.and_then(|stale| stale.stable_latency),
            ..assemble(log, &own, routes, role)
        }
    };
    chosen.map(spread).collect()
}

/// The traced values, by the time from their first node to their last.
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

/// Removes the keys of services from which no node first got the value.
fn without_dead_ends(log: &Log, mut arrivals: Vec<Sighting>) -> Vec<Sighting> {
    let senders: FxHashSet<_> = arrivals.iter().filter_map(|arrival| log.delivery(*arrival).from).collect();
    arrivals
        .retain(|arrival| (arrival.place as usize) < log.node_count() || senders.contains(&arrival.place));
    arrivals
}

/// `own` holds the arrivals of one value, starting with the one from a client.
fn assemble(log: &Log, own: &[Sighting], routes: &Routes<'_>, role: Role) -> Spread {
    let name = |place: u32| log.places.all()[place as usize].clone();
    let between = |from_ns: u64, to_ns: u64| to_ns.saturating_sub(from_ns) as f64 / 1e6;
    let began_ns = log.delivery(own[0]).arrived_ns;
    let index_of: FxHashMap<_, _> = own.iter().enumerate().map(|(at, arrival)| (arrival.place, at)).collect();
    let mut losses: FxHashMap<_, Vec<u64>> = FxHashMap::default();
    for (message, sent_ns) in &log.lost {
        let envelope = routes.envelope(*message);
        losses.entry((envelope.src, envelope.dest)).or_default().push(*sent_ns);
    }
    let arrival = |sighting: &Sighting| {
        let Delivery { message, from, sent_ns, arrived_ns } = log.delivery(*sighting);
        let (parent, envelope) =
            (from.and_then(|from| index_of.get(&from).copied()), routes.envelope(message));
        let held_ns = parent.map_or(sent_ns, |parent| log.delivery(own[parent]).arrived_ns);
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
    let last = own.iter().rposition(|arrival| nodes.contains(&arrival.place)).unwrap_or_default();
    let late_reads = own.iter().filter_map(|arrival| Some((log.late_read_ns(*arrival)?, arrival.place)));
    let late_read = late_reads.max().filter(|(asked_ns, _)| *asked_ns > log.delivery(own[last]).arrived_ns);
    Spread {
        value: log.values[own[0].value as usize],
        role,
        stable_ms: None,
        arrivals: own.iter().map(arrival).collect(),
        last,
        unreached: nodes.filter(|node| !index_of.contains_key(node)).map(name).collect(),
        late_read: late_read
            .map(|(asked_ns, node)| LateRead { node: name(node), at_ms: between(began_ns, asked_ns) }),
    }
}
