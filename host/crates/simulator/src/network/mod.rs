//! The simulated network between nodes, clients and services (spec §5). It decides whether and when each
//! message arrives, but stores none. The event loop holds the messages in flight, and consults the network
//! when each is sent and again when it is due.

mod connections;
mod head_of_line;
mod latency;
mod links;
mod partition;

use std::fmt;

use glomers_protocol::{Names, is_client};
use glomers_services as services;

use super::random::Probability;

pub(crate) use connections::{Connections, State};
pub use connections::{LinkMode, NETWORK};
pub use head_of_line::HeadOfLine;
pub(crate) use latency::CALM_MS;
pub use latency::{Distribution, Latency};
pub use links::Links;
pub use partition::{Partition, majority};

/// The minimum latency of a slow link, so that the fault has an effect even at zero base latency. It is
/// Jepsen's default for this fault.
const SLOW_MIN_MS: u64 = 50;

const NS_PER_MS: u64 = 1_000_000;

/// A fixed delay added to each TCP segment's latency, as on a very fast network. It makes virtual time
/// advance even if a program redials in a tight loop.
const SEGMENT_NS: u64 = 50_000;

/// The part of a node that a message is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Receiver {
    /// One incarnation of the node's process. Workload clients and services use this variant too.
    Process,
    /// The node's network stack, which is reachable whenever the machine has power.
    Machine,
    /// The node's client program, which is never down.
    Client,
}

impl Receiver {
    /// The fixed delay of a message to this receiver, in addition to the latency that a schedule records.
    pub(crate) fn overhead_ns(self) -> u64 {
        if self == Receiver::Machine { SEGMENT_NS } else { 0 }
    }
}

/// The network conditions that apply throughout a run. Faults affect only messages between two different
/// nodes. Apart from latency, clients and services have perfect links, even during partitions.
#[derive(Clone, Debug, PartialEq)]
pub struct Options {
    /// The one-way latency of messages between nodes and services.
    pub latency: Latency,
    /// The probability that a message is lost.
    pub loss: Probability,
    /// The probability that a message arrives twice. Each copy has its own latency.
    pub duplication: Probability,
    /// The probability that a directed link is slow.
    pub slow_links: Probability,
    /// The latency multiplier of a slow link.
    pub slow_factor: u64,
    /// The probability that a pair of nodes can communicate in only one direction.
    pub one_way_cuts: Probability,
    /// Whether to deliver messages as Maelstrom does ([`HeadOfLine`]), instead of exactly when they are due.
    /// A partition then drops a message only at the moment when it is dequeued.
    pub head_of_line: bool,
}

/// Maelstrom's default network, which has no latency and no faults.
impl Default for Options {
    fn default() -> Options {
        Options {
            latency: Latency::default(),
            loss: Probability::NEVER,
            duplication: Probability::NEVER,
            slow_links: Probability::NEVER,
            slow_factor: 10,
            one_way_cuts: Probability::NEVER,
            head_of_line: false,
        }
    }
}

/// The latency and fault probabilities that apply to one message between servers.
#[derive(Clone, Copy, Debug)]
pub struct Odds {
    /// The latency before any slowdown.
    pub latency: Latency,
    /// If the link is slow, its latency multiplier and its minimum latency in milliseconds.
    pub slow: Option<(u64, u64)>,
    /// The probability that the message is lost.
    pub loss: Probability,
    /// The probability that the message arrives twice.
    pub duplication: Probability,
}

impl Odds {
    /// Applies the link's slowdown, if any, to a latency of `usual_ms`.
    pub(crate) fn latency_ms(self, usual_ms: u64) -> u64 {
        self.slow.map_or(usual_ms, |(factor, least_ms)| usual_ms.saturating_mul(factor).max(least_ms))
    }
}

/// The network's decision about one message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Passage {
    /// The message is lost.
    Lost,
    /// The message arrives.
    Arrives {
        /// The latency in milliseconds.
        after_ms: u64,
        /// The latency of a duplicate, if there is one.
        again_after_ms: Option<u64>,
    },
}

/// The source of the network's random decisions. Servers (nodes and services) are identified by the indices
/// from [`Network::ends`].
pub trait Chance {
    /// Records that one server sent a message to another, even if the message is then dropped.
    fn sent(&mut self, ends: (u32, u32));

    /// Decides the loss, latency and duplication of the latest message between `ends`. `ends` is `None` if
    /// either endpoint is unknown.
    fn passage(&mut self, now_ns: u64, ends: Option<(u32, u32)>, odds: Odds) -> Passage;
}

/// Why a message does not arrive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DropReason {
    /// The link was cut when the message was sent or when it was due.
    Partition,
    /// The network lost the message.
    Loss,
    /// The receiver was down at some point between sending and delivery.
    Down,
    /// The receiver does not exist, or did not exist at that time.
    Unknown,
    /// The link is ordered, and its connection was closed.
    Disconnected,
}

impl DropReason {
    /// The reason's name in the journal.
    pub fn as_str(self) -> &'static str {
        match self {
            DropReason::Partition => "partition",
            DropReason::Loss => "loss",
            DropReason::Down => "down",
            DropReason::Unknown => "unknown",
            DropReason::Disconnected => "disconnected",
        }
    }
}

impl fmt::Display for DropReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// A message in flight. Messages that are due at the same time arrive in send order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Transit {
    /// The delivery time, in virtual nanoseconds.
    pub due_ns: u64,
    /// The delivery time of the duplicate, if there is one.
    pub duplicate_due_ns: Option<u64>,
    /// The incarnation of the receiver to which the message is addressed.
    pub incarnation: u32,
}

/// The state of the simulated network: its links, its active faults, and which nodes are up.
#[derive(Debug)]
pub struct Network {
    options: Options,
    /// Maps names to indices, with the nodes first and the services after them.
    places: Names,
    nodes: Vec<Node>,
    /// The links that the options cut for the whole run.
    permanent_cuts: Links,
    permanent_slow: Links,
    /// The links that the current partition cuts.
    cut: Links,
    loss: Probability,
    duplication: Probability,
    /// Whether a message to a node that is down stays in flight instead of being dropped at once.
    keeps_in_flight: bool,
    is_ordered: bool,
    /// The state of ordered links.
    pub(crate) connections: Connections,
    /// Connections that a lost message has closed since the last [`Network::take_broken`].
    broken: Vec<(usize, usize)>,
    /// Whether TCP segments use the reduced latency of startup and recovery. A server cannot be expected to
    /// start or recover on a network that is slower than its timeouts.
    pub(crate) is_calm: bool,
    /// Whether all other messages are fast too, because the latency was a fault that has ended.
    pub(crate) is_fast: bool,
}

#[derive(Clone, Debug, Default)]
struct Node {
    is_down: bool,
    is_powered_off: bool,
    /// The number of times that the node has gone down.
    incarnation: u32,
    has_slow_links: bool,
}

impl Network {
    /// Creates a network with the given permanently cut and permanently slow links. Other methods identify a
    /// node by its index in `nodes`.
    pub fn new(
        options: Options,
        nodes: &[String],
        (permanent_cuts, permanent_slow): (Links, Links),
    ) -> Network {
        let count = nodes.len();
        let mut places = Names::default();
        nodes.iter().map(String::as_str).chain(services::NAMES).for_each(|name| _ = places.number(name));
        Network {
            permanent_cuts,
            permanent_slow,
            cut: Links::none(count),
            loss: options.loss,
            duplication: options.duplication,
            places,
            nodes: vec![Node::default(); count],
            options,
            keeps_in_flight: false,
            is_ordered: false,
            connections: Connections::default(),
            broken: Vec::new(),
            is_calm: true,
            is_fast: false,
        }
    }

    /// Adds the services that a plugin plays.
    pub(crate) fn with_fakes(mut self, names: &[String]) -> Network {
        names.iter().for_each(|name| _ = self.places.number(name));
        self
    }

    /// Whether this is the name of a service, built in or not.
    pub(crate) fn is_service(&self, name: &str) -> bool {
        self.places.known(name).is_some_and(|place| place as usize >= self.nodes.len())
    }

    /// Sets whether messages between nodes stay in flight while their receiver is down. Such messages are
    /// addressed to its previous incarnation.
    pub(crate) fn keeping_in_flight(self, keeps_in_flight: bool) -> Network {
        Network { keeps_in_flight, ..self }
    }

    /// Sets the delivery guarantee of links between nodes. On ordered links, no message survives its
    /// receiver's restart.
    pub(crate) fn with_links(self, mode: LinkMode) -> Network {
        let is_ordered = mode != LinkMode::Unordered;
        Network { is_ordered, keeps_in_flight: self.keeps_in_flight && !is_ordered, ..self }
    }

    /// Whether a fault prevents a connection between two nodes. A connection needs both directions.
    pub(crate) fn is_blocked(&self, (one, other): (usize, usize)) -> bool {
        self.is_down(one) || self.is_down(other) || self.is_cut((one, other)) || self.is_cut((other, one))
    }

    /// The connections that lost messages have closed since the last call.
    pub(crate) fn take_broken(&mut self) -> Vec<(usize, usize)> {
        std::mem::take(&mut self.broken)
    }

    /// Like [`Network::arrive`], but on an ordered link a dropped message also drops those in flight behind
    /// it.
    pub(crate) fn arrive_in_order(
        &mut self,
        src: &str,
        dest: &str,
        incarnation: u32,
    ) -> Result<(), DropReason> {
        let arrival = self.arrive(src, dest, incarnation);
        let Some(link) = self.is_ordered.then(|| self.link(src, dest)).flatten() else { return arrival };
        match arrival {
            Err(_) => self.connections.truncate(link),
            Ok(()) if self.connections.is_truncated(link) => return Err(DropReason::Disconnected),
            Ok(()) => {}
        }
        arrival
    }

    /// The receiver's current incarnation, if a message between these nodes may survive the receiver's
    /// restart.
    pub(crate) fn surviving(&self, src: &str, dest: &str) -> Option<u32> {
        let (_, dest) = self.keeps_in_flight.then(|| self.link(src, dest))??;
        Some(self.nodes[dest].incarnation)
    }

    /// Removes the cuts, slow links and message loss that the options configured for the whole run.
    pub(crate) fn clear_permanent_faults(&mut self) {
        self.permanent_cuts = Links::none(self.nodes.len());
        self.permanent_slow = Links::none(self.nodes.len());
        (self.options.loss, self.loss) = (Probability::NEVER, Probability::NEVER);
    }

    /// Returns when a new message is due, or why it is dropped. Call [`Network::arrive`] when it is due.
    pub fn send(
        &mut self,
        now_ns: u64,
        src: &str,
        dest: &str,
        chance: &mut impl Chance,
    ) -> Result<Transit, DropReason> {
        self.send_to(Receiver::Process, now_ns, (src, dest), chance)
    }

    /// Like [`Network::send`], for any kind of receiver. Only a process has incarnations.
    pub(crate) fn send_to(
        &mut self,
        receiver: Receiver,
        mut now_ns: u64,
        (src, dest): (&str, &str),
        chance: &mut impl Chance,
    ) -> Result<Transit, DropReason> {
        let ends = self.ends(src, dest);
        if let Some(ends) = ends {
            chance.sent(ends);
        }
        let previous_incarnation = |reason| self.surviving(src, dest).map(|life| life - 1).ok_or(reason);
        let incarnation = match receiver {
            Receiver::Process => self.receiver(dest).or_else(previous_incarnation)?,
            Receiver::Machine if self.is_powered_off(dest) => return Err(DropReason::Down),
            Receiver::Machine | Receiver::Client => 0,
        };
        now_ns += receiver.overhead_ns();
        let link = ends.map(|(src, dest)| (src as usize, dest as usize));
        let link = link.filter(|(src, dest)| src != dest && *src.max(dest) < self.nodes.len());
        if !self.options.head_of_line && link.is_some_and(|link| self.is_cut(link)) {
            return Err(DropReason::Partition);
        }
        if is_client(src) || is_client(dest) {
            return Ok(Transit { due_ns: now_ns, duplicate_due_ns: None, incarnation });
        }
        let ordered = link.filter(|_| self.is_ordered);
        if ordered.is_some_and(|link| self.connections.state(link) != State::Open) {
            return Err(DropReason::Disconnected);
        }
        let odds = self.odds(link, self.latency(receiver));
        match chance.passage(now_ns, ends, odds) {
            Passage::Lost => {
                if let Some(link) = ordered {
                    self.connections.set_state(link, State::Closed);
                    self.broken.push(link);
                }
                Err(DropReason::Loss)
            }
            Passage::Arrives { after_ms, again_after_ms } => {
                let due_ns = |after_ms: u64| now_ns.saturating_add(after_ms.saturating_mul(NS_PER_MS));
                let (due_ns, duplicate_due_ns) = match ordered {
                    Some(link) => (self.connections.enqueue(link, due_ns(after_ms)), None),
                    None => (due_ns(after_ms), again_after_ms.map(due_ns)),
                };
                Ok(Transit { due_ns, duplicate_due_ns, incarnation })
            }
        }
    }

    /// The usual latency of a message to this part of a node.
    pub(crate) fn latency(&self, receiver: Receiver) -> Latency {
        let latency = self.options.latency;
        if self.is_fast || receiver == Receiver::Machine && self.is_calm { latency.calmed() } else { latency }
    }

    /// The latency and fault probabilities of a message. `link` is `None` for a message that faults do not
    /// affect, such as one to a service or to its own sender.
    fn odds(&self, link: Option<(usize, usize)>, latency: Latency) -> Odds {
        let Some(link) = link else {
            return Odds { latency, slow: None, loss: Probability::NEVER, duplication: Probability::NEVER };
        };
        let slow = self.is_slow(link).then_some((self.options.slow_factor, SLOW_MIN_MS));
        let duplication = if self.is_ordered { Probability::NEVER } else { self.duplication };
        Odds { latency, slow, loss: self.loss, duplication }
    }

    /// Whether a message that is due now arrives, or why not.
    pub fn arrive(&self, src: &str, dest: &str, incarnation: u32) -> Result<(), DropReason> {
        if self.receiver(dest)? != incarnation {
            return Err(DropReason::Down);
        }
        if self.options.head_of_line || self.may_pass(src, dest) {
            Ok(())
        } else {
            Err(DropReason::Partition)
        }
    }

    /// Like [`Network::arrive`], for a message to a network stack or a client program.
    pub(crate) fn arrive_at(&self, src: &str, dest: &str, receiver: Receiver) -> Result<(), DropReason> {
        if receiver == Receiver::Machine && self.is_powered_off(dest) {
            return Err(DropReason::Down);
        }
        if self.options.head_of_line || self.may_pass(src, dest) {
            Ok(())
        } else {
            Err(DropReason::Partition)
        }
    }

    fn is_powered_off(&self, name: &str) -> bool {
        self.node(name).is_some_and(|node| !self.has_power(node))
    }

    pub(crate) fn has_power(&self, node: usize) -> bool {
        !self.nodes[node].is_powered_off
    }

    /// Marks the machine of a stopped node as powered off, so that it receives no segments.
    pub(crate) fn power_off(&mut self, node: usize) {
        self.nodes[node].is_powered_off = true;
    }

    /// Whether the link from `src` to `dest` is not cut.
    pub fn may_pass(&self, src: &str, dest: &str) -> bool {
        !self.link(src, dest).is_some_and(|link| self.is_cut(link))
    }

    /// Cuts these links, replacing any earlier partition.
    pub fn partition(&mut self, cut: Links) {
        self.cut = cut;
    }

    /// Ends the current partition. Permanent cuts remain.
    pub fn heal(&mut self) {
        self.cut = Links::none(self.nodes.len());
    }

    /// Loses messages with this probability, or the one in the options if that is higher.
    pub fn start_loss(&mut self, loss: Probability) {
        self.loss = loss.max(self.options.loss);
    }

    /// Restores the configured loss probability.
    pub fn stop_loss(&mut self) {
        self.loss = self.options.loss;
    }

    /// Duplicates messages with this probability, or the one in the options if that is higher.
    pub fn start_duplication(&mut self, duplication: Probability) {
        self.duplication = duplication.max(self.options.duplication);
    }

    /// Restores the configured duplication probability.
    pub fn stop_duplication(&mut self) {
        self.duplication = self.options.duplication;
    }

    /// Makes all links from and to these nodes slow, for the messages sent from now on.
    pub fn start_slow(&mut self, nodes: &[usize]) {
        for &node in nodes {
            self.nodes[node].has_slow_links = true;
        }
    }

    /// Ends the `slow` fault. Permanently slow links remain slow.
    pub fn stop_slow(&mut self) {
        for node in &mut self.nodes {
            node.has_slow_links = false;
        }
    }

    /// Marks a node as killed. Messages in flight to it are lost, even if it restarts before they are due
    /// (spec §10.3).
    pub fn take_down(&mut self, node: usize) {
        let node = &mut self.nodes[node];
        node.incarnation += u32::from(!node.is_down);
        node.is_down = true;
    }

    /// Marks a node as running. It has no effect on a node that is already up.
    pub fn bring_up(&mut self, node: usize) {
        (self.nodes[node].is_down, self.nodes[node].is_powered_off) = (false, false);
    }

    /// Whether a node has been taken down.
    pub fn is_down(&self, node: usize) -> bool {
        self.nodes[node].is_down
    }

    /// The index of the node with this name.
    #[inline]
    pub fn node(&self, name: &str) -> Option<usize> {
        self.places.known(name).map(|place| place as usize).filter(|place| *place < self.nodes.len())
    }

    /// The indices of a message's sender and receiver, if both are nodes or services.
    pub fn ends(&self, src: &str, dest: &str) -> Option<(u32, u32)> {
        Some((self.places.known(src)?, self.places.known(dest)?))
    }

    /// The current incarnation of `dest`, or an error if it is down.
    pub(crate) fn receiver(&self, dest: &str) -> Result<u32, DropReason> {
        match self.node(dest).map(|node| &self.nodes[node]) {
            Some(node) if node.is_down => Err(DropReason::Down),
            Some(node) => Ok(node.incarnation),
            None => Ok(0),
        }
    }

    /// The nodes at both ends, if they are two different nodes.
    fn link(&self, src: &str, dest: &str) -> Option<(usize, usize)> {
        let (src, dest) = (self.node(src)?, self.node(dest)?);
        (src != dest).then_some((src, dest))
    }

    fn is_cut(&self, (src, dest): (usize, usize)) -> bool {
        self.cut.contains(src, dest) || self.permanent_cuts.contains(src, dest)
    }

    fn is_slow(&self, (src, dest): (usize, usize)) -> bool {
        self.nodes[src].has_slow_links
            || self.nodes[dest].has_slow_links
            || self.permanent_slow.contains(src, dest)
    }
}

#[cfg(test)]
mod tests;
