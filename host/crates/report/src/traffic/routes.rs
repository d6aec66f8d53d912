//! Counts messages by route: sender, receiver and type. The totals by type and by link are sums over routes.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use glomers_protocol::{Names, is_client, kind};
use glomers_simulator::journal::{Happening, Journal, Message, MessageId, Moment};
use rustc_hash::FxHashMap;
use serde::Serialize;

/// The maximum number of message types to report. A protocol that exceeds this limit probably encodes data in
/// its type names.
const MAX_TYPES: usize = 24;

/// The maximum number of links to report. It covers 40 servers, the largest cluster that the report draws as
/// a matrix.
const MAX_LINKS: usize = 40 * 40;

/// The message counts for one message type.
#[derive(Debug, Serialize)]
pub struct TypeCount {
    /// The name of the type, or an empty string for messages without one.
    pub name: String,
    /// The number of messages of this type that were sent.
    pub sent: usize,
    /// The number of messages of this type that were delivered to nodes. Messages to services such as
    /// `lin-kv` do not count.
    pub delivered: usize,
    /// The number of delivered messages that contained no broadcast value that was new to the receiver.
    /// `None` if the paths of broadcast values were not reconstructed.
    pub redundant: Option<usize>,
}

/// The message counts for the link from one server to another.
#[derive(Debug, Serialize)]
pub struct LinkCount {
    /// The name of the sending server.
    pub from: String,
    /// The name of the receiving server.
    pub to: String,
    /// The number of messages sent on this link.
    pub sent: usize,
    /// The number of messages lost on this link.
    pub lost: usize,
}

/// A message's sender, receiver and type. The sender and receiver are indices into the message journal's
/// table of names.
#[derive(Clone, Copy)]
pub(super) struct Envelope<'r> {
    pub src: u32,
    pub dest: u32,
    /// The message type, or an empty string for a message to a client.
    pub kind: &'r str,
}

#[derive(Default)]
struct Route {
    src: u32,
    dest: u32,
    kind: u32,
    is_between_servers: bool,
    /// Whether the receiver is a node and the sender is a node or a service, rather than a client.
    is_to_node: bool,
    sent: usize,
    lost: usize,
    /// The number of messages delivered on this route. Only deliveries from a node or service to a node are
    /// counted.
    delivered: usize,
    /// The number of deliveries that gave the receiver a broadcast value that it did not have yet.
    useful: usize,
}

pub(super) struct Routes<'j> {
    names: &'j [String],
    nodes: &'j [String],
    kinds: Names,
    routes: Vec<Route>,
    numbers: FxHashMap<(u32, u32, u32), u32>,
    /// For each message ID, the index in `routes` of the entry for the message's sender, receiver and type.
    of_message: Vec<u32>,
}

impl<'j> Routes<'j> {
    pub fn new(journal: &'j Journal, nodes: &'j [String]) -> Routes<'j> {
        Routes {
            names: journal.names(),
            nodes,
            kinds: Names::default(),
            routes: Vec::new(),
            numbers: FxHashMap::default(),
            of_message: Vec::with_capacity(journal.len()),
        }
    }

    /// Assigns the run's next message to its route, which is its combination of sender, receiver and type.
    pub fn add(&mut self, Message { src, dest, .. }: Message, body: &str) {
        let (from, to) = (&self.names[src as usize], &self.names[dest as usize]);
        // Do not determine the message type of a reply to a client. Such replies make up most of a large
        // journal, and finding the type requires a scan of the body.
        let name = if is_client(to) { None } else { kind(body) };
        let kind = self.kinds.number(&name.unwrap_or_default());
        let number = self.numbers.entry((src, dest, kind)).or_insert_with(|| {
            let is_between_servers = !is_client(from) && !is_client(to);
            let is_to_node = is_between_servers && self.nodes.contains(to);
            self.routes.push(Route { src, dest, kind, is_between_servers, is_to_node, ..Route::default() });
            self.routes.len() as u32 - 1
        });
        self.of_message.push(*number);
    }

    pub fn count(&mut self, moment: &Moment) {
        let route = self.route_mut(moment.message);
        match moment.happening {
            Happening::Sent => route.sent += 1,
            Happening::Received => route.delivered += usize::from(route.is_to_node),
            Happening::Lost(_) => route.lost += 1,
        }
    }

    /// Counts `message` as useful, because it gave its receiver a new broadcast value. Does nothing and
    /// returns `false` unless the message went from a node or service to a node.
    pub fn credit(&mut self, message: MessageId) -> bool {
        let route = self.route_mut(message);
        route.useful += usize::from(route.is_to_node);
        route.is_to_node
    }

    fn route_mut(&mut self, message: MessageId) -> &mut Route {
        &mut self.routes[self.of_message[message as usize] as usize]
    }

    pub fn envelope(&self, message: MessageId) -> Envelope<'_> {
        let Route { src, dest, kind, .. } = self.routes[self.of_message[message as usize] as usize];
        Envelope { src, dest, kind: &self.kinds.all()[kind as usize] }
    }

    fn between_servers(&self) -> impl Iterator<Item = &Route> {
        self.routes.iter().filter(|route| route.is_between_servers)
    }

    pub fn sent(&self) -> usize {
        self.between_servers().map(|route| route.sent).sum()
    }

    /// Returns the number of messages that nodes received from nodes or services, and how many of those
    /// messages contained no broadcast value that was new to the receiver.
    pub fn deliveries(&self) -> (usize, usize) {
        let delivered = self.routes.iter().map(|route| route.delivered).sum();
        (delivered, delivered - self.routes.iter().map(|route| route.useful).sum::<usize>())
    }

    pub fn types(&self, is_traced: bool) -> Vec<TypeCount> {
        let mut types = BTreeMap::new();
        for route in self.between_servers() {
            let name = &self.kinds.all()[route.kind as usize];
            let count = types.entry(name).or_insert_with(|| TypeCount {
                name: name.clone(),
                sent: 0,
                delivered: 0,
                redundant: is_traced.then_some(0),
            });
            count.sent += route.sent;
            count.delivered += route.delivered;
            count.redundant = count.redundant.map(|redundant| redundant + route.delivered - route.useful);
        }
        let mut types: Vec<_> = types.into_values().collect();
        types.sort_by_key(|count| Reverse(count.sent));
        types.truncate(MAX_TYPES);
        types
    }

    /// Returns the message counts of the busiest links between servers, and the total number of links that
    /// carried a message.
    pub fn links(&self) -> (Vec<LinkCount>, usize) {
        let mut links: BTreeMap<(u32, u32), (usize, usize)> = BTreeMap::new();
        for route in self.between_servers() {
            let (sent, lost) = links.entry((route.src, route.dest)).or_default();
            *sent += route.sent;
            *lost += route.lost;
        }
        let mut links: Vec<_> = links.into_iter().collect();
        links.sort_by_key(|(_, (sent, _))| Reverse(*sent));
        let name = |number: u32| self.names[number as usize].clone();
        let busiest = links.iter().take(MAX_LINKS);
        let busiest = busiest.map(|&((src, dest), (sent, lost))| LinkCount {
            from: name(src),
            to: name(dest),
            sent,
            lost,
        });
        (busiest.collect(), links.len())
    }
}
