//! The mesh protocol for one node, as a sans-I/O state machine. It takes ticks, changes and received headers,
//! and returns headers to send.

use std::time::Duration;

use guest_sdk::{Context, Notify};
use serde::{Deserialize, Serialize};

use super::handshake::{Phase, Recovery};
use super::items::{Audience, Item, ItemLog};
use super::limits::Limits;
use super::link::{Header, Link, Timeouts};
use super::saved;
use crate::changes::Unconfirmed;
use crate::progress::Ack;
use crate::storage::Storage;

/// One node's change log, and its replication progress with each peer.
#[derive(Serialize, Deserialize)]
pub struct Exchange<T: Ord + Clone> {
    pub(super) me: usize,
    pub(super) incarnation: u64,
    pub(super) changes: ItemLog<T>,
    /// One link per node, indexed like the node list. This node's own link is unused.
    pub(super) links: Vec<Link>,
    #[serde(rename = "patience")]
    pub(super) timeouts: Timeouts,
    #[serde(skip)]
    limits: Limits,
    /// The number of intervals that have passed, excluding idle time.
    pub(super) now: u64,
    /// The state of the startup handshake. The `~` lets a swap to an older version drop this field.
    #[serde(rename = "~recovery", default)]
    pub(super) recovery: Recovery,
    #[serde(skip)]
    pub(crate) wakeup: Notify,
    /// The pending disk writes. The plugin adds its own here, so that they are atomic with the change log.
    #[serde(skip)]
    pub storage: Storage,
}

/// The result of checking a received batch's header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Receipt {
    /// Whether the peer has a new incarnation, which means that it has lost data.
    pub is_new_incarnation: bool,
    /// Whether this node has every change that precedes the batch. Only then may the batch be applied.
    pub is_next: bool,
}

impl<T: Ord + Clone + Serialize> Exchange<T> {
    /// Creates an exchange that sends each peer at most one batch per `interval`, which must be at least a
    /// millisecond.
    pub fn new(context: &Context, interval: Duration) -> Self {
        Exchange::of(context.index(), context.node_ids.len(), interval)
    }

    fn of(me: usize, nodes: usize, interval: Duration) -> Self {
        Exchange {
            me,
            incarnation: 0,
            changes: ItemLog::default(),
            links: (0..nodes).map(|_| Link::default()).collect(),
            timeouts: Timeouts::of(interval, &Limits::default()),
            limits: Limits::default(),
            now: 0,
            recovery: Recovery::default(),
            wakeup: Notify::default(),
            storage: Storage::default(),
        }
    }

    pub(super) fn set_limits(&mut self, limits: Limits, interval: Duration) {
        (self.timeouts, self.limits) = (Timeouts::of(interval, &limits), limits);
    }

    /// Starts a new incarnation, for a node with an empty disk.
    pub(crate) fn start(&mut self, incarnation: u64) {
        self.incarnation = incarnation;
        self.links.iter_mut().for_each(|link| link.recovery.phase = Phase::Waiting);
        self.save();
    }

    /// A random ID that this node keeps until its disk loses data.
    pub fn incarnation(&self) -> u64 {
        self.incarnation
    }

    /// The indexes of all other nodes.
    pub fn peers(&self) -> impl Iterator<Item = usize> + use<T> {
        let me = self.me;
        (0..self.links.len()).filter(move |peer| *peer != me)
    }

    /// How many changes each peer has not confirmed, given the names of all nodes.
    pub fn unconfirmed<'n>(&self, names: &'n [String]) -> Unconfirmed<'n> {
        let peers = self.links.iter().map(|link| &link.progress).enumerate();
        self.changes.unconfirmed(peers.filter(|(peer, _)| *peer != self.me), names)
    }

    /// Records that an item has changed. A change for a single peer is dropped once that peer acknowledges
    /// it.
    pub fn push(&mut self, item: T, audience: Audience) {
        self.extend([item], audience);
    }

    /// Records that several items have changed, like [`push`](Self::push).
    pub fn extend(&mut self, items: impl IntoIterator<Item = T>, audience: Audience) {
        for item in items {
            let change = Item(item, audience);
            self.save_change(self.changes.end(), &change);
            self.changes.push(change);
        }
        self.save();
        self.wakeup.notify();
    }

    /// Advances time by one interval, and returns the peers that are due a batch.
    pub(crate) fn due(&mut self) -> Vec<usize> {
        if self.is_starting() {
            self.recovery.progress.notify();
        }
        self.now += 1;
        let Exchange { me, changes, links, timeouts, now, .. } = self;
        let peers = links.iter_mut().enumerate().filter(|(peer, _)| peer != me);
        let due = peers.filter_map(|(peer, link)| {
            link.progress.skip(|position| changes.next_for(peer, position));
            link.is_due(changes.end(), *now, *timeouts).then_some(peer)
        });
        due.collect()
    }

    /// Whether there is nothing to send until a local change occurs or a batch arrives.
    pub(crate) fn is_idle(&self) -> bool {
        self.peers().all(|peer| self.has_nothing_for(peer))
    }

    fn has_nothing_for(&self, peer: usize) -> bool {
        let link = &self.links[peer];
        let nothing_new = self.changes.next_for(peer, link.progress.settled) == self.changes.end();
        nothing_new && !link.owes_ack && link.heard.is_some() && !link.needs_reply()
    }

    /// The items that a batch to a peer must contain.
    pub fn content(&self, peer: usize) -> impl Iterator<Item = &T> {
        let link = &self.links[peer];
        self.changes.batch(link.progress.acked, link.cut, peer).map(|Item(item, _)| item)
    }

    /// All items that a peer has not confirmed.
    pub fn backlog(&self, peer: usize) -> impl Iterator<Item = &T> {
        self.changes.since(self.links[peer].progress.settled, peer).map(|Item(item, _)| item)
    }

    /// Where a batch to a peer must end to stay within the byte limit, given each item's size. `None` if all
    /// items fit.
    pub fn cut(&self, peer: usize, bytes: impl Fn(&T) -> usize) -> Option<u64> {
        self.changes.cut(self.batch_start(peer), peer, self.limits.batch_bytes, |Item(item, _)| bytes(item))
    }

    /// The log position at which the next batch to a peer starts. Truncating the batch there leaves it empty,
    /// so that it only requests a reply.
    pub fn batch_start(&self, peer: usize) -> u64 {
        self.links[peer].progress.acked
    }

    /// Whether the size limit truncated the current batch to a peer.
    pub fn is_partial(&self, peer: usize) -> bool {
        self.links[peer].cut.is_some()
    }

    /// Whether a received batch ends at the highest log position seen from that peer. A delayed batch may
    /// not.
    pub fn is_latest(&self, peer: usize, header: &Header) -> bool {
        self.links[peer].heard.is_some_and(|heard| heard.upto == header.upto)
    }

    /// Builds the header of the next batch to a peer, and records the batch as sent.
    pub(crate) fn header(&mut self, peer: usize) -> Header {
        let end = self.changes.end();
        let link = &mut self.links[peer];
        if link.is_unverified() {
            link.cut = Some(link.progress.acked);
        }
        let confirm = link.progress.settled < end || link.needs_reply();
        link.record_sent(end, self.now);
        Header {
            incarnation: self.incarnation,
            from: link.progress.acked,
            upto: link.cut.unwrap_or(end),
            ack: link.heard,
            confirm,
            handshake: Some(self.handshake(peer)),
        }
    }

    /// Updates the replication progress from a peer's batch header, and decides whether the batch may be
    /// applied.
    pub(crate) fn receive(&mut self, peer: usize, header: &Header) -> Receipt {
        if !self.admit(peer, header) {
            return Receipt { is_new_incarnation: false, is_next: false };
        }
        let link = &mut self.links[peer];
        let known = link.heard.filter(|heard| heard.incarnation == header.incarnation);
        let is_new_incarnation = known.is_none() && link.heard.is_some();
        if is_new_incarnation {
            link.reset();
            link.recovery.knew_predecessor = true;
            self.forget(peer);
        }
        let link = &mut self.links[peer];
        let own = header.ack.filter(|ack| ack.incarnation == self.incarnation);
        // A batch for an earlier incarnation of this node omits changes that only that incarnation had.
        let is_for_this_incarnation = own.is_some() || header.ack.is_none();
        let position = known.map_or(0, |heard| heard.upto);
        let is_next = is_for_this_incarnation && header.from <= position;
        let upto = if is_next { position.max(header.upto) } else { position };
        link.heard = Some(Ack { incarnation: header.incarnation, upto });
        let confirmed = own.map_or(0, |ack| ack.upto.min(self.changes.end()));
        if confirmed > link.progress.acked {
            for change in self.changes.drop_confirmed(peer, link.progress.acked..confirmed) {
                self.storage.remove(saved::key_of(&change));
            }
        }
        link.progress.record_ack(confirmed, self.now);
        if link.cut.take_if(|cut| confirmed >= *cut).is_some() {
            // The peer has acknowledged a partial batch, so send the rest of the backlog in the next
            // interval.
            link.progress.sent = link.progress.settled;
        }
        if header.confirm || own.is_none() {
            link.owes_ack = true;
        }
        if is_next {
            self.record_backlog(peer, header);
        }
        self.save();
        if !self.has_nothing_for(peer) {
            self.wakeup.notify();
        }
        Receipt { is_new_incarnation, is_next }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const INTERVAL_MS: u64 = 50;
    const SECOND: u64 = 1000 / INTERVAL_MS;

    /// Two nodes that replicate letters, with the letters that each has received.
    struct Pair {
        nodes: [Exchange<char>; 2],
        heard: [String; 2],
        batches: u64,
    }

    impl Pair {
        fn new() -> Self {
            let nodes = [node(0, 100), node(1, 101)];
            Pair { nodes, heard: Default::default(), batches: 0 }
        }

        /// Runs for `intervals`. A batch is delivered only if `arrives` returns true for its sender.
        fn run(&mut self, intervals: u64, arrives: impl Fn(usize) -> bool) {
            for _ in 0..intervals {
                for (from, to) in [(0, 1), (1, 0)] {
                    if self.nodes[from].due() != [to] {
                        continue;
                    }
                    self.batches += 1;
                    let content: String = self.nodes[from].content(to).collect();
                    let header = self.nodes[from].header(to);
                    if arrives(from) && self.nodes[to].receive(from, &header).is_next {
                        let heard = &mut self.heard[to];
                        content.chars().for_each(|item| {
                            if !heard.contains(item) {
                                heard.push(item)
                            }
                        });
                    }
                }
            }
        }

        fn submit(&mut self, from: usize, items: &str) {
            items.chars().for_each(|item| self.nodes[from].push(item, Audience::All));
        }

        /// Runs for `intervals`, and returns the number of batches sent.
        fn batches_in(&mut self, intervals: u64, arrives: impl Fn(usize) -> bool) -> u64 {
            let before = self.batches;
            self.run(intervals, arrives);
            self.batches - before
        }
    }

    fn node(me: usize, incarnation: u64) -> Exchange<char> {
        let mut exchange = Exchange::of(me, 2, Duration::from_millis(INTERVAL_MS));
        exchange.start(incarnation);
        exchange
    }

    #[test]
    fn changes_arrive_in_order_within_an_interval() {
        let mut pair = Pair::new();
        pair.run(3, |_| true);
        pair.submit(0, "abc");
        pair.submit(1, "xy");
        pair.run(1, |_| true);
        assert_eq!(pair.heard, ["xy", "abc"]);
    }

    #[test]
    fn idle_nodes_send_nothing() {
        let mut pair = Pair::new();
        pair.submit(0, "abc");
        pair.run(10, |_| true);
        assert!(pair.nodes.iter().all(Exchange::is_idle));
        assert_eq!(pair.batches_in(60 * SECOND, |_| true), 0);
        pair.submit(0, "d");
        assert!(!pair.nodes[0].is_idle());
        assert_eq!(pair.batches_in(60 * SECOND, |_| true), 2, "one batch and its acknowledgement");
    }

    #[test]
    fn acknowledgements_are_piggybacked_on_batches() {
        let mut pair = Pair::new();
        pair.run(3, |_| true);
        let before = pair.batches;
        for item in 'a'..='z' {
            pair.submit(0, &item.to_string());
            pair.submit(1, &item.to_string());
            pair.run(1, |_| true);
        }
        assert_eq!(pair.batches - before, 2 * 26);
    }

    #[test]
    fn the_next_batch_covers_a_lost_one() {
        let mut pair = Pair::new();
        pair.run(3, |_| true);
        pair.submit(0, "abc");
        pair.run(1, |_| false);
        pair.submit(0, "d");
        pair.run(1, |_| true);
        assert_eq!(pair.heard[1], "abcd");
    }

    #[test]
    fn a_peer_that_confirms_nothing_gets_one_batch_a_second() {
        for deaf in [0, 1] {
            let mut pair = Pair::new();
            pair.submit(0, "a");
            pair.submit(1, "b");
            pair.run(5 * SECOND, |from| from == deaf);
            pair.submit(0, "c");
            pair.submit(1, "d");
            let batches = pair.batches_in(60 * SECOND, |from| from == deaf);
            assert!(batches <= 3 * 60, "{batches}: one each, and answers from the one that hears");
            pair.run(2 * SECOND, |_| true);
            assert_eq!(pair.heard, ["bd", "ac"]);
        }
    }

    #[test]
    fn a_batch_after_a_gap_is_rejected() {
        let mut pair = Pair::new();
        pair.submit(0, "ab");
        pair.run(5, |_| true);
        pair.nodes[1] = node(1, 102);
        pair.heard[1].clear();
        pair.submit(0, "c");
        let header = pair.nodes[0].header(1);
        assert_eq!(pair.nodes[1].receive(0, &header), Receipt { is_new_incarnation: false, is_next: false });
        pair.run(5, |_| true);
        assert_eq!(pair.heard[1], "abc");
    }

    #[test]
    fn a_wiped_peer_is_detected_and_sent_everything() {
        let mut pair = Pair::new();
        pair.submit(0, "ab");
        pair.nodes[0].push('x', Audience::Only(1));
        pair.nodes[0].push('y', Audience::AllBut(1));
        pair.run(5, |_| true);
        assert_eq!(pair.heard[1], "abx");
        pair.nodes[1] = node(1, 102);
        pair.heard[1].clear();
        pair.nodes[1].due();
        let hello = pair.nodes[1].header(0);
        assert_eq!(pair.nodes[0].receive(1, &hello), Receipt { is_new_incarnation: true, is_next: true });
        pair.run(5, |_| true);
        assert_eq!(pair.heard[1], "aby");
    }

    #[test]
    fn a_batch_for_an_earlier_incarnation_is_rejected() {
        let mut pair = Pair::new();
        pair.run(1, |from| from == 1);
        pair.nodes[0].push('y', Audience::AllBut(1));
        pair.nodes[0].push('z', Audience::All);
        let header = pair.nodes[0].header(1);
        assert_eq!((header.from, header.ack.map(|ack| ack.incarnation)), (0, Some(101)));
        pair.nodes[1] = node(1, 102);
        assert!(
            !pair.nodes[1].receive(0, &header).is_next,
            "it lacks `y`, which the previous incarnation had"
        );
        pair.run(5, |_| true);
        assert_eq!(pair.heard[1], "yz");
    }

    #[test]
    fn a_malformed_header_does_no_harm() {
        const MAX: u64 = u64::MAX;
        for (from, upto) in [(0, MAX), (MAX, 0), (MAX, MAX)] {
            let mut pair = Pair::new();
            pair.submit(0, "ab");
            let ack = Some(Ack { incarnation: 100, upto: MAX });
            let nonsense = Header { incarnation: 7, from, upto, ack, confirm: true, handshake: None };
            pair.nodes[0].receive(1, &nonsense);
            pair.run(5 * SECOND, |_| true);
            pair.submit(0, "c");
            pair.run(1, |_| true);
            assert!(pair.heard[1].ends_with('c'), "{:?}", pair.heard);
        }
    }
}
