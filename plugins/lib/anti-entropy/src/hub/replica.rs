//! The hub protocol for one node, as a sans-I/O state machine. It takes the time and received batches, and
//! returns batches to send.

use guest_sdk::assert;
use serde::{Deserialize, Serialize};

use super::limits::Limits;
use super::link::{Batch, Link};
use super::links::Links;
use super::log::Log;
use super::part::Part;
use crate::changes::Unconfirmed;
use crate::progress::Ack;

/// The minimum time by which a batch should precede the parent's flush, so that the flush includes it.
const MIN_MARGIN_MS: u64 = 10;

/// The maximum margin before the parent's flush. It allows the sender and the parent to each run 50 ms late.
const MAX_MARGIN_MS: u64 = 100;

/// The smoothing divisor for the estimate of when the parent flushes. A late sample moves the estimate by
/// only this fraction of the difference.
const PHASE_SMOOTHING: u64 = 64;

/// One node's change log, peer links and flush schedule.
#[derive(Serialize, Deserialize)]
#[serde(bound = "")]
pub(crate) struct Replica<P: Part> {
    me: usize,
    incarnation: u64,
    log: Log<P>,
    links: Links,
    flush_every: u64,
    next_flush: u64,
    /// When to flush, modulo `flush_every`, so that the batch arrives just before the parent's flush.
    phase: Option<u64>,
    /// The index and incarnation of the parent for which `phase` was measured.
    #[serde(default, rename = "in_step_with")]
    aligned_with: Option<(usize, u64)>,
    #[serde(skip)]
    pub limits: Limits,
}

/// A node's replication status, for state inspection.
#[derive(Debug, Serialize)]
pub struct Standing<'n> {
    /// This node's current hub, or `None` if it is a hub itself.
    pub hub: Option<&'n str>,
    /// How many changes the hub, or each leaf, has not confirmed.
    pub unconfirmed: Unconfirmed<'n>,
}

impl<P: Part> Replica<P> {
    /// Creates an empty replica for the node with index `me`, which flushes every `flush_every` milliseconds.
    pub fn new(me: usize, flush_every: u64) -> Self {
        Replica {
            me,
            incarnation: 0,
            log: Log::default(),
            links: Links::default(),
            flush_every,
            next_flush: 0,
            phase: None,
            aligned_with: None,
            limits: Limits::default(),
        }
    }

    /// Starts a new incarnation, with its first flush due immediately.
    pub fn start(&mut self, incarnation: u64, now: u64) {
        self.incarnation = incarnation;
        self.next_flush = now;
    }

    /// The random ID that this node chose at startup.
    pub fn incarnation(&self) -> u64 {
        self.incarnation
    }

    /// All parts in this replica.
    pub fn parts(&self) -> impl Iterator<Item = &P> {
        self.log.parts()
    }

    /// The number of parts in this replica.
    pub fn len(&self) -> usize {
        self.log.len()
    }

    /// Whether a part with the same key is known.
    pub fn contains(&self, part: &P) -> bool {
        self.log.latest(&part.key()).is_some()
    }

    /// The log position of the next change.
    pub fn end(&self) -> u64 {
        self.log.end()
    }

    /// The parts that changed at or after log position `end`.
    pub fn changed_since(&self, end: u64) -> impl Iterator<Item = &P> {
        self.log.changed(end)
    }

    /// This node's replication status. `names` is the cluster's node list.
    pub fn standing<'n>(&self, names: &'n [String]) -> Standing<'n> {
        let parent = self.parent();
        let partners = self.links.iter().filter(|(peer, link)| Some(*peer) == parent || link.is_child);
        Standing {
            hub: parent.and_then(|parent| names.get(parent)).map(String::as_str),
            unconfirmed: self.log.unconfirmed(partners.map(|(peer, link)| (peer, &link.progress)), names),
        }
    }

    /// Merges a recovered or migrated part, without scheduling a flush.
    pub fn join(&mut self, part: P) {
        self.log.join(part, None);
    }

    /// Merges a locally written part, and schedules a flush.
    pub fn add(&mut self, part: P, now: u64) {
        self.join(part);
        self.resume_flushes(now);
    }

    /// Merges a peer's batch. Returns a reply if one must be sent immediately.
    pub fn receive(&mut self, peer: usize, batch: &Batch<P>, now: u64) -> Option<Batch<P>> {
        let known = self.log.end();
        let link = self.links.get_or_insert(peer);
        let position = match link.heard {
            Some(heard) if heard.incarnation == batch.incarnation => heard.upto,
            _ => {
                self.log.forget_source(peer);
                (link.progress.settled, link.progress.sent) = (0, 0);
                0
            }
        };
        for part in &batch.parts {
            self.log.join(part.clone(), Some(peer));
        }
        let gap = batch.from > position;
        let upto = if gap { position } else { position.max(batch.upto) };
        link.heard = Some(Ack { incarnation: batch.incarnation, upto });
        link.is_child = batch.child;
        assert::sometimes!(batch.child && self.me > 0, "a silent peer is suspected");
        link.record_timestamps(batch, now);
        let acked = batch.ack.filter(|ack| ack.incarnation == self.incarnation).map_or(0, |ack| ack.upto);
        link.progress.record_ack(acked.min(self.log.end()), now);
        let can_continue = link.partial_from.is_some_and(|from| link.progress.acked > from);
        if self.parent() == Some(peer) {
            self.align((peer, batch.incarnation), batch.next_flush_in, now);
        }
        let answer = (batch.confirm || gap || can_continue).then(|| self.batch(peer, now));
        let is_for_others = || self.partners().any(|peer| self.next_send_at(peer) == 0);
        if self.next_send_at(peer) <= now || self.log.end() > known && is_for_others() {
            self.resume_flushes(now);
        }
        answer
    }

    /// Returns the batches that are due, each with its destination.
    pub fn due(&mut self, now: u64) -> Vec<(usize, Batch<P>)> {
        let flush = now >= self.next_flush;
        if flush {
            self.schedule_flush(now, self.flush_every / 2);
        }
        let mut due = Vec::new();
        let mut next = 0;
        while let Some(peer) = self.partner_from(next) {
            if !self.is_active(peer, now) {
                let link = self.links.get_or_insert(peer);
                assert::sometimes!(link.is_child, "a silent peer gets fewer batches");
                link.probe = None;
            } else if self.is_due(peer, flush, now) {
                due.push((peer, self.batch(peer, now)));
            }
            next = peer + 1;
        }
        due
    }

    /// The peers that this node may send to: its hub, the suspected nodes before that hub, and all peers with
    /// a link.
    fn partners(&self) -> impl Iterator<Item = usize> {
        std::iter::successors(self.partner_from(0), |peer| self.partner_from(peer + 1))
    }

    /// The first of this node's [`partners`](Self::partners) whose index is at least `peer`.
    fn partner_from(&self, peer: usize) -> Option<usize> {
        if self.is_upstream(peer) { Some(peer) } else { self.links.first_from(peer) }
    }

    /// Skips the flushes that would send nothing. Returns when to call [`due`](Self::due) next.
    pub fn plan(&mut self) -> u64 {
        let next_send_at = self.partners().map(|peer| self.next_send_at(peer)).min().unwrap_or(u64::MAX);
        let idle = next_send_at.saturating_sub(self.next_flush).div_ceil(self.flush_every);
        self.next_flush = self.next_flush.saturating_add(idle.saturating_mul(self.flush_every));
        self.next_due()
    }

    /// When the next flush is planned.
    pub fn next_flush(&self) -> u64 {
        self.next_flush
    }

    /// The time of the next scheduled flush or probe retry.
    pub fn next_due(&self) -> u64 {
        let retries = self.links.iter().filter_map(|(_, link)| link.probe).map(|probe| probe.retry_at);
        retries.fold(self.next_flush, u64::min)
    }

    /// Reinstates the flushes that [`plan`](Self::plan) skipped, because there is now data to send.
    fn resume_flushes(&mut self, now: u64) {
        if self.next_flush > now + self.flush_every {
            self.schedule_flush(now, 0);
        }
    }

    /// The earliest time at which a flush would send changes or a probe to `peer`.
    fn next_send_at(&self, peer: usize) -> u64 {
        let is_upstream = self.is_upstream(peer);
        match self.links.get(peer) {
            None => 0,
            Some(link) if !is_upstream && !link.is_child => u64::MAX,
            Some(link) if self.log.next_for(peer, link.progress.sent) < self.log.end() => 0,
            Some(link) => match link.probe {
                Some(probe) => probe.retry_at,
                None => link.next_probe_at(is_upstream, &self.limits),
            },
        }
    }

    /// Whether a batch must be sent to an active peer now. Also starts or retries a probe if one is due.
    fn is_due(&mut self, peer: usize, flush: bool, now: u64) -> bool {
        let upstream = self.is_upstream(peer);
        let link = self.links.get_or_insert(peer);
        link.progress.skip(|position| self.log.next_for(peer, position));
        let fresh = flush && link.progress.sent < self.log.end();
        let should_probe = match link.probe {
            Some(probe) => now >= probe.retry_at,
            None => flush && now >= link.next_probe_at(upstream, &self.limits),
        };
        if should_probe {
            link.start_probe(now);
        }
        fresh || should_probe
    }

    /// Builds the next batch of unacknowledged parts for `peer`, and records it as sent.
    fn batch(&mut self, peer: usize, now: u64) -> Batch<P> {
        let child = self.is_upstream(peer);
        let upto = self.log.end();
        let link = self.links.get_or_insert(peer);
        let (parts, cut) = self.log.unknown_to(peer, link.progress.acked, self.limits.batch_bytes);
        // Request an immediate reply to a truncated batch only when it is first sent. Otherwise two nodes
        // with backlogs would keep triggering each other's retransmissions.
        let is_new_partial = cut.is_some() && link.partial_from != Some(link.progress.acked);
        link.partial_from = cut.map(|_| link.progress.acked);
        link.record_sent(upto, child, now);
        Batch {
            incarnation: self.incarnation,
            from: link.progress.acked,
            upto: cut.unwrap_or(upto),
            parts,
            ack: link.heard,
            child,
            confirm: link.probe.is_some() || is_new_partial,
            at: now,
            echo: link.echo(now),
            next_flush_in: self.next_flush.saturating_sub(now),
        }
    }

    /// This node's hub: the first unsuspected node before it in the node list, if any.
    fn parent(&self) -> Option<usize> {
        (0..self.me).find(|&peer| self.links.get(peer).is_none_or(|link| !link.is_suspect(&self.limits)))
    }

    /// Whether `peer` is the parent, or a suspected node that would be the parent if it replied. This node
    /// keeps probing both kinds.
    fn is_upstream(&self, peer: usize) -> bool {
        peer < self.me && self.parent().is_none_or(|parent| peer <= parent)
    }

    fn is_active(&self, peer: usize, now: u64) -> bool {
        let is_child =
            |link: &Link| link.is_child && now.saturating_sub(link.last_heard) < self.limits.lease_ms();
        self.is_upstream(peer) || self.links.get(peer).is_some_and(is_child)
    }

    /// Aligns this node's flushes with the parent's. It subtracts a whole round trip, because `next_flush_in`
    /// is half a round trip old and this node's batch needs another half to arrive.
    fn align(&mut self, parent: (usize, u64), next_flush_in: u64, now: u64) {
        let Some(rtt) = self.links.get(parent.0).and_then(Link::rtt) else { return };
        let late = (rtt + margin_ms(self.flush_every)) % self.flush_every;
        let phase = (now + next_flush_in % self.flush_every + self.flush_every - late) % self.flush_every;
        let is_aligned = self.aligned_with.replace(parent) == Some(parent);
        match self.phase.filter(|_| is_aligned) {
            Some(known) => self.phase = Some(self.smooth_phase(known, phase)),
            None => {
                self.phase = Some(phase);
                self.schedule_flush(now, 0);
            }
        }
    }

    /// Updates the estimate of when to flush. A sample that is earlier than the estimate replaces it. A later
    /// sample may only reflect a delayed batch, so it moves the estimate just enough to follow the parent's
    /// drift.
    fn smooth_phase(&self, known: u64, new: u64) -> u64 {
        let period = self.flush_every;
        let later_by = (new + period - known) % period;
        if later_by > period / 2 { new } else { (known + later_by.div_ceil(PHASE_SMOOTHING)) % period }
    }

    /// Schedules the next flush at least `shortest_gap` from now, aligned with the parent's flushes.
    fn schedule_flush(&mut self, now: u64, shortest_gap: u64) {
        let period = self.flush_every;
        let earliest = now + shortest_gap;
        // A node without a parent keeps its previous phase, so that one late flush does not shift its
        // schedule.
        let phase = self.phase.unwrap_or(self.next_flush % period);
        self.next_flush = earliest + (phase + period - earliest % period) % period;
    }
}

/// How long before the parent's flush a batch should arrive. A late batch waits a whole interval, so the
/// margin grows with the interval.
fn margin_ms(interval_ms: u64) -> u64 {
    (interval_ms / 10).clamp(MIN_MARGIN_MS, MAX_MARGIN_MS)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hub::link::Echo;

    #[test]
    fn a_malformed_batch_does_no_harm() {
        const MAX: u64 = u64::MAX;
        let mut replica = Replica::new(1, 320);
        replica.start(7, 1000);
        replica.join(1);
        replica.due(1000);
        for (from, upto) in [(0, MAX), (MAX, 0), (MAX, MAX)] {
            let ack = Some(Ack { incarnation: 7, upto: MAX });
            let echo = Some(Echo { at: MAX, held: MAX });
            let batch = Batch {
                incarnation: 3,
                from,
                upto,
                parts: vec![2],
                ack,
                child: true,
                confirm: true,
                at: MAX,
                echo,
                next_flush_in: MAX,
            };
            assert!(replica.receive(0, &batch, 1100).is_some());
            replica.due(replica.next_due());
        }
        assert!(replica.parts().eq(&[1, 2]));
        assert!(replica.next_due() < 5000);
        // With nothing to send, the next deadline is the keepalive to the hub.
        assert!(replica.plan() < 8000);
    }
}
