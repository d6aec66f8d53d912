//! One node's part of the algorithm, as a state machine: time and batches go in, batches come out.

use guest_sdk::assert;
use serde::{Deserialize, Serialize};

use super::limits::Limits;
use super::link::{Batch, Link};
use super::links::Links;
use super::log::Log;
use super::part::Part;
use crate::changes::Unconfirmed;
use crate::progress::Ack;

/// How long before its parent's flush a batch should arrive at least, so that the flush takes it along.
const MIN_MARGIN_MS: u64 = 10;

/// The most that is planned for this: enough for two nodes that are 50 ms late, the sender to send and the parent to look.
const MAX_MARGIN_MS: u64 = 100;

/// A phase that seems later than before is followed by only one part in this many.
const PHASE_SMOOTHING: u64 = 64;

/// The state of one node.
#[derive(Serialize, Deserialize)]
#[serde(bound = "")]
pub(crate) struct Replica<P: Part> {
    me: usize,
    incarnation: u64,
    log: Log<P>,
    links: Links,
    flush_every: u64,
    next_flush: u64,
    /// When, modulo `flush_every`, a flush arrives at the parent just before the parent's own.
    phase: Option<u64>,
    /// Which life of which parent that is the phase of.
    #[serde(default)]
    in_step_with: Option<(usize, u64)>,
    #[serde(skip)]
    pub limits: Limits,
}

/// Where a node stands in the exchange.
#[derive(Debug, Serialize)]
pub struct Standing<'n> {
    /// The node that this one relies on to pass parts on; none if it is a hub itself.
    pub hub: Option<&'n str>,
    /// How many changes the hub, or each leaf, has not confirmed.
    pub unconfirmed: Unconfirmed<'n>,
}

impl<P: Part> Replica<P> {
    /// A node without memory, the one at the place `me`, flushing every `flush_every` milliseconds.
    pub fn new(me: usize, flush_every: u64) -> Self {
        Replica {
            me,
            incarnation: 0,
            log: Log::default(),
            links: Links::default(),
            flush_every,
            next_flush: 0,
            phase: None,
            in_step_with: None,
            limits: Limits::default(),
        }
    }

    /// Starts the clock of a node in a new life.
    pub fn start(&mut self, incarnation: u64, now: u64) {
        self.incarnation = incarnation;
        self.next_flush = now;
    }

    /// The number of this life of the node.
    pub fn incarnation(&self) -> u64 {
        self.incarnation
    }

    /// All parts known.
    pub fn parts(&self) -> impl Iterator<Item = &P> {
        self.log.parts()
    }

    /// How many parts are known.
    pub fn len(&self) -> usize {
        self.log.len()
    }

    /// Whether a part with the same key is known.
    pub fn contains(&self, part: &P) -> bool {
        self.log.latest(&part.key()).is_some()
    }

    /// A mark between the changes so far and those to come.
    pub fn end(&self) -> u64 {
        self.log.end()
    }

    /// The parts that have changed since such a mark.
    pub fn changed_since(&self, end: u64) -> impl Iterator<Item = &P> {
        self.log.changed(end)
    }

    /// Where it stands, given the names of all nodes.
    pub fn standing<'n>(&self, names: &'n [String]) -> Standing<'n> {
        let parent = self.parent();
        let partners = self.links.iter().filter(|(peer, link)| Some(*peer) == parent || link.is_child);
        Standing {
            hub: parent.and_then(|parent| names.get(parent)).map(String::as_str),
            unconfirmed: self.log.unconfirmed(partners.map(|(peer, link)| (peer, &link.progress)), names),
        }
    }

    /// Joins a part that this node had before.
    pub fn join(&mut self, part: P) {
        self.log.join(part, None);
    }

    /// Joins a new part of this node's own.
    pub fn add(&mut self, part: P, now: u64) {
        self.join(part);
        self.resume_flushes(now);
    }

    /// Takes a batch. Returns the batch to send back at once, if one is.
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

    /// What is to be sent by now.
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
                link.question = None;
            } else if self.is_due(peer, flush, now) {
                due.push((peer, self.batch(peer, now)));
            }
            next = peer + 1;
        }
        due
    }

    /// The peers that this node has anything to do with.
    fn partners(&self) -> impl Iterator<Item = usize> {
        std::iter::successors(self.partner_from(0), |peer| self.partner_from(peer + 1))
    }

    /// The first of them from a place on.
    fn partner_from(&self, peer: usize) -> Option<usize> {
        if self.is_upstream(peer) { Some(peer) } else { self.links.first_from(peer) }
    }

    /// Passes over the flushes that would have nothing to send. Returns when [`due`](Self::due) is to be called next.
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

    /// When [`due`](Self::due) is to be called next, as far as that is planned.
    pub fn next_due(&self) -> u64 {
        let retries =
            self.links.iter().filter_map(|(_, link)| link.question).map(|question| question.retry_at);
        retries.fold(self.next_flush, u64::min)
    }

    /// There is news: no flush from now on is passed over.
    fn resume_flushes(&mut self, now: u64) {
        if self.next_flush > now + self.flush_every {
            self.schedule_flush(now, 0);
        }
    }

    /// From when on a flush has something for a peer.
    fn next_send_at(&self, peer: usize) -> u64 {
        let is_upstream = self.is_upstream(peer);
        match self.links.get(peer) {
            None => 0,
            Some(link) if !is_upstream && !link.is_child => u64::MAX,
            Some(link) if self.log.next_for(peer, link.progress.sent) < self.log.end() => 0,
            Some(link) => match link.question {
                Some(question) => question.retry_at,
                None => link.next_probe_at(is_upstream, &self.limits),
            },
        }
    }

    /// Whether something must go to an active peer now. Opens or repeats a question where one is due.
    fn is_due(&mut self, peer: usize, flush: bool, now: u64) -> bool {
        let upstream = self.is_upstream(peer);
        let link = self.links.get_or_insert(peer);
        link.progress.skip(|position| self.log.next_for(peer, position));
        let fresh = flush && link.progress.sent < self.log.end();
        let should_probe = match link.question {
            Some(question) => now >= question.retry_at,
            None => flush && now >= link.next_probe_at(upstream, &self.limits),
        };
        if should_probe {
            link.start_probe(now);
        }
        fresh || should_probe
    }

    /// One batch of the parts that a peer has not confirmed, and all that it should know besides.
    fn batch(&mut self, peer: usize, now: u64) -> Batch<P> {
        let child = self.is_upstream(peer);
        let upto = self.log.end();
        let link = self.links.get_or_insert(peer);
        let (parts, cut) = self.log.unknown_to(peer, link.progress.acked, self.limits.batch_bytes);
        // Only the first copy of a partial batch asks for a reply, or two nodes with backlogs would multiply their traffic.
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
            confirm: link.question.is_some() || is_new_partial,
            at: now,
            echo: link.echo(now),
            next_flush_in: self.next_flush.saturating_sub(now),
        }
    }

    /// The node that passes parts on to this one: the first in the cluster's order that answers, if it comes before
    /// this one.
    fn parent(&self) -> Option<usize> {
        (0..self.me).find(|&peer| self.links.get(peer).is_none_or(|link| !link.is_suspect(&self.limits)))
    }

    /// Whether a peer is the parent, or one that would be if it answered: those are asked again and again.
    fn is_upstream(&self, peer: usize) -> bool {
        peer < self.me && self.parent().is_none_or(|parent| peer <= parent)
    }

    fn is_active(&self, peer: usize, now: u64) -> bool {
        let is_child =
            |link: &Link| link.is_child && now.saturating_sub(link.last_heard) < self.limits.lease_ms();
        self.is_upstream(peer) || self.links.get(peer).is_some_and(is_child)
    }

    /// Takes the parent's rhythm: half a round trip ago it was to flush in `next_flush_in`, and half a round trip before
    /// that flush is when this node should.
    fn align(&mut self, parent: (usize, u64), next_flush_in: u64, now: u64) {
        let Some(rtt) = self.links.get(parent.0).and_then(Link::rtt) else { return };
        let late = (rtt + margin_ms(self.flush_every)) % self.flush_every;
        let phase = (now + next_flush_in % self.flush_every + self.flush_every - late) % self.flush_every;
        let is_in_step = self.in_step_with.replace(parent) == Some(parent);
        match self.phase.filter(|_| is_in_step) {
            Some(known) => self.phase = Some(self.smooth_phase(known, phase)),
            None => {
                self.phase = Some(phase);
                self.schedule_flush(now, 0);
            }
        }
    }

    /// Of two phases the one that comes first. A batch may have been looked at late, so a later one counts for little: as
    /// much as it takes to follow a parent whose rhythm shifts.
    fn smooth_phase(&self, known: u64, new: u64) -> u64 {
        let period = self.flush_every;
        let later_by = (new + period - known) % period;
        if later_by > period / 2 { new } else { (known + later_by.div_ceil(PHASE_SMOOTHING)) % period }
    }

    /// The next flush is the first moment in phase that is not too close to the present one.
    fn schedule_flush(&mut self, now: u64, shortest_gap: u64) {
        let period = self.flush_every;
        let earliest = now + shortest_gap;
        // Without a parent the rhythm is this node's own, and being late once does not shift it.
        let phase = self.phase.unwrap_or(self.next_flush % period);
        self.next_flush = earliest + (phase + period - earliest % period) % period;
    }
}

/// What misses the parent's flush waits for another interval: the longer that is, the more a margin is worth.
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
        // With nothing to send, the next thing is to ask whether the hub is still there.
        assert!(replica.plan() < 8000);
    }
}
