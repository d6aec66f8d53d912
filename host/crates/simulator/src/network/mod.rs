//! The network between nodes, clients and services (spec §5): what becomes of a message, and when. It holds
//! no message: the run loop keeps those on their way, asks at the send when they are due, and at that time
//! whether they may arrive.

mod connections;
mod head_of_line;
mod latency;
mod links;
mod partition;

use std::fmt;

use glomers_protocol::{Names, is_client, services};

use super::random::Probability;

pub(crate) use connections::{Connections, State};
pub use connections::{LinkMode, NETWORK};
pub use head_of_line::HeadOfLine;
pub(crate) use latency::CALM_MS;
pub use latency::{Distribution, Latency};
pub use links::Links;
pub use partition::{Partition, majority};

/// A slow link takes at least as long, so that it is slow in a network without latency too. Jepsen's default
/// for the same fault.
const SLOW_MIN_MS: u64 = 50;

const NS_PER_MS: u64 = 1_000_000;

/// A segment takes this long besides its latency, as on the fastest network. A program that redials without a pause thus lets time pass.
const SEGMENT_NS: u64 = 50_000;

/// The part of a node that a message is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Receiver {
    /// Its process, in one life. Clients and services count as such too.
    Process,
    /// Its network stack, whenever the machine has power.
    Machine,
    /// Its client program, which is always there.
    Client,
}

impl Receiver {
    /// The time that a message to it takes besides the latency that a schedule records.
    pub(crate) fn overhead_ns(self) -> u64 {
        if self == Receiver::Machine { SEGMENT_NS } else { 0 }
    }
}

/// All that is wrong with a network for as long as it exists. Except latency, it concerns only messages
/// between two different nodes: clients and services have perfect links, through partitions too.
#[derive(Clone, Debug, PartialEq)]
pub struct Options {
    /// How long messages between servers travel.
    pub latency: Latency,
    /// How likely a message is lost.
    pub loss: Probability,
    /// How likely a message arrives twice, each time with a latency of its own.
    pub duplication: Probability,
    /// How likely a link in one direction is slow.
    pub slow_links: Probability,
    /// By how much the latency of a slow link is multiplied.
    pub slow_factor: u64,
    /// How likely a pair of nodes can talk in one direction only.
    pub one_way_cuts: Probability,
    /// Messages are delivered as Maelstrom does it ([`HeadOfLine`]) instead of strictly when they are due. Then a cut
    /// stops a message when it is taken out of its queue, and neither before nor after.
    pub head_of_line: bool,
}

/// Maelstrom's network with its default options: nothing is wrong.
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

/// What may become of a message between servers.
#[derive(Clone, Copy, Debug)]
pub struct Odds {
    /// How long it travels on a link that is not slow.
    pub latency: Latency,
    /// On a slow link: by how much that is multiplied, and the least it becomes, in milliseconds.
    pub slow: Option<(u64, u64)>,
    /// How likely it is lost.
    pub loss: Probability,
    /// How likely it arrives twice.
    pub duplication: Probability,
}

impl Odds {
    /// How long it takes a message to get there if it would usually take that.
    pub(crate) fn latency_ms(self, usual_ms: u64) -> u64 {
        self.slow.map_or(usual_ms, |(factor, least_ms)| usual_ms.saturating_mul(factor).max(least_ms))
    }
}

/// What becomes of a message that is on its way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Passage {
    /// It is lost.
    Lost,
    /// It arrives.
    Arrives {
        /// After so many milliseconds.
        after_ms: u64,
        /// And a second time, after so many.
        again_after_ms: Option<u64>,
    },
}

/// Who decides what the network leaves to chance. Servers (nodes and services) are named by their places: see
/// [`Network::ends`].
pub trait Chance {
    /// A message has been sent from one server to another, whatever becomes of it.
    fn sent(&mut self, ends: (u32, u32));

    /// What becomes of the message that was sent last between these ends, or of one whose ends are not both known.
    fn passage(&mut self, now_ns: u64, ends: Option<(u32, u32)>, odds: Odds) -> Passage;
}

/// Why a message does not arrive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DropReason {
    /// Its link was cut when it was sent or when it was due.
    Partition,
    /// The network lost it.
    Loss,
    /// The receiver was down at some time between.
    Down,
    /// The receiver is not there yet, not there any more, or never was.
    Unknown,
    /// Its link is ordered, and the connection was closed.
    Disconnected,
}

impl DropReason {
    /// As in the journal.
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

/// A message on its way. Messages that are due at the same time arrive in the order in which they were sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Transit {
    /// When it is due, in virtual nanoseconds.
    pub due_ns: u64,
    /// When it is due for a second time, if the network has duplicated it.
    pub duplicate_due_ns: Option<u64>,
    /// For which life of the receiver it is meant.
    pub incarnation: u32,
}

/// The network.
#[derive(Debug)]
pub struct Network {
    options: Options,
    /// Of nodes, and of services behind them.
    places: Names,
    nodes: Vec<Node>,
    /// What the options cut and slow down for good.
    cut_for_good: Links,
    slow_for_good: Links,
    /// What the current partition cuts.
    cut: Links,
    loss: Probability,
    duplication: Probability,
    /// Whether a message to a node that is down travels all the same.
    keeps_in_flight: bool,
    is_ordered: bool,
    /// The state of ordered links.
    pub(crate) connections: Connections,
    /// Connections that a lost message has closed since the last [`Network::take_broken`].
    broken: Vec<(usize, usize)>,
    /// Whether segments are fast, whatever the latency. A server need not start or recover on a network slower than its timeouts.
    pub(crate) is_calm: bool,
}

#[derive(Clone, Debug, Default)]
struct Node {
    is_down: bool,
    is_powered_off: bool,
    /// How often it has gone down.
    incarnation: u32,
    has_slow_links: bool,
}

impl Network {
    /// A network for these nodes, of which some links are cut and some slow for good. Wherever else a node is named by a number, it is the index in this list.
    pub fn new(options: Options, nodes: &[String], (cut_for_good, slow_for_good): (Links, Links)) -> Network {
        let count = nodes.len();
        let mut places = Names::default();
        nodes.iter().map(String::as_str).chain(services::NAMES).for_each(|name| _ = places.number(name));
        Network {
            cut_for_good,
            slow_for_good,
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
        }
    }

    /// Lets messages between nodes travel while their receiver is down. They are meant for its previous life.
    pub(crate) fn keeping_in_flight(self, keeps_in_flight: bool) -> Network {
        Network { keeps_in_flight, ..self }
    }

    /// Sets what the links between nodes guarantee. A connection does not outlast a restart.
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

    /// [`Network::arrive`] for any link. On an ordered link, a dropped message takes the ones behind it along.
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

    /// The current life of the receiver of a message between nodes, if the message may outlast a restart.
    pub(crate) fn surviving(&self, src: &str, dest: &str) -> Option<u32> {
        let (_, dest) = self.keeps_in_flight.then(|| self.link(src, dest))??;
        Some(self.nodes[dest].incarnation)
    }

    /// Removes the flaws that the options give the network for the whole run.
    pub(crate) fn clear_permanent_faults(&mut self) {
        self.cut_for_good = Links::none(self.nodes.len());
        self.slow_for_good = Links::none(self.nodes.len());
        (self.options.loss, self.loss) = (Probability::NEVER, Probability::NEVER);
    }

    /// Sends a message: when it will arrive, or why it will not. Ask [`Network::arrive`] again when it is
    /// due.
    pub fn send(
        &mut self,
        now_ns: u64,
        src: &str,
        dest: &str,
        chance: &mut impl Chance,
    ) -> Result<Transit, DropReason> {
        self.send_to(Receiver::Process, now_ns, (src, dest), chance)
    }

    /// [`Network::send`] for any part of a node. Only a process has lives.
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
        let previous_life = |reason| self.surviving(src, dest).map(|life| life - 1).ok_or(reason);
        let incarnation = match receiver {
            Receiver::Process => self.receiver(dest).or_else(previous_life)?,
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
        if receiver == Receiver::Machine && self.is_calm { latency.calmed() } else { latency }
    }

    /// What may become of a message on a link, or of one that crosses none: to a service, or to its own sender.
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

    /// The same for a message to a machine or a client program.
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

    /// The machine of a node that is down loses power.
    pub(crate) fn power_off(&mut self, node: usize) {
        self.nodes[node].is_powered_off = true;
    }

    /// Whether the link from `src` to `dest` is not cut.
    pub fn may_pass(&self, src: &str, dest: &str) -> bool {
        !self.link(src, dest).is_some_and(|link| self.is_cut(link))
    }

    /// Cuts these links, and mends those that an earlier partition cut.
    pub fn partition(&mut self, cut: Links) {
        self.cut = cut;
    }

    /// Mends what [`Network::partition`] cut. What the options cut stays so.
    pub fn heal(&mut self) {
        self.cut = Links::none(self.nodes.len());
    }

    /// Loses messages with this probability, or the one in the options if that is higher.
    pub fn start_loss(&mut self, loss: Probability) {
        self.loss = loss.max(self.options.loss);
    }

    /// Loses messages as the options say.
    pub fn stop_loss(&mut self) {
        self.loss = self.options.loss;
    }

    /// Duplicates messages with this probability, or the one in the options if that is higher.
    pub fn start_duplication(&mut self, duplication: Probability) {
        self.duplication = duplication.max(self.options.duplication);
    }

    /// Duplicates messages as the options say.
    pub fn stop_duplication(&mut self) {
        self.duplication = self.options.duplication;
    }

    /// Makes all links from and to these nodes slow, for the messages sent from now on.
    pub fn start_slow(&mut self, nodes: &[usize]) {
        for &node in nodes {
            self.nodes[node].has_slow_links = true;
        }
    }

    /// Leaves slow only what the options make slow.
    pub fn stop_slow(&mut self) {
        for node in &mut self.nodes {
            node.has_slow_links = false;
        }
    }

    /// A node is killed. What is on its way to it is lost, even if it comes back before that arrives (spec
    /// §10.3).
    pub fn take_down(&mut self, node: usize) {
        let node = &mut self.nodes[node];
        node.incarnation += u32::from(!node.is_down);
        node.is_down = true;
    }

    /// A node runs again. Nothing happens if it did not stop.
    pub fn bring_up(&mut self, node: usize) {
        (self.nodes[node].is_down, self.nodes[node].is_powered_off) = (false, false);
    }

    /// Whether a node has been taken down.
    pub fn is_down(&self, node: usize) -> bool {
        self.nodes[node].is_down
    }

    /// The node of that name.
    #[inline]
    pub fn node(&self, name: &str) -> Option<usize> {
        self.places.known(name).map(|place| place as usize).filter(|place| *place < self.nodes.len())
    }

    /// The places of two servers, by which their messages are named.
    pub fn ends(&self, src: &str, dest: &str) -> Option<(u32, u32)> {
        Some((self.places.known(src)?, self.places.known(dest)?))
    }

    /// Which life of its receiver a message sent now is meant for.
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
        self.cut.contains(src, dest) || self.cut_for_good.contains(src, dest)
    }

    fn is_slow(&self, (src, dest): (usize, usize)) -> bool {
        self.nodes[src].has_slow_links
            || self.nodes[dest].has_slow_links
            || self.slow_for_good.contains(src, dest)
    }
}

#[cfg(test)]
mod tests;
