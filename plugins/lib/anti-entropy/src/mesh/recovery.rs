//! Detects that a node has started on an older copy of its disk, and tracks how far it has caught up.
//!
//! A restarted node exchanges no changes with a peer until that peer has reported how many of this node's
//! changes it has. If it has more than the disk, positions would repeat. The node then takes a new
//! incarnation, as if its disk were empty, and both sides send everything again.
//!
//! An empty disk looks like a first start, until a peer shows that it has known another incarnation.

use guest_sdk::Random;
use serde::Serialize;

use super::exchange::Exchange;
use super::handshake::{Handshake, Phase};
use super::link::Header;
use crate::progress::Ack;

impl<T: Ord + Clone + Serialize> Exchange<T> {
    /// A random ID of this start of the node. Unlike the incarnation, a restored disk cannot repeat it.
    pub fn start_id(&self) -> u64 {
        // A state migrated from an older version has no start ID.
        if self.recovery.start == 0 { self.incarnation } else { self.recovery.start }
    }

    /// Whether the node started with an empty disk, and is not known to have lost data.
    fn is_new(&self) -> bool {
        self.start_id() == self.incarnation && !self.recovery.has_lost_data
    }

    /// Whether the node has just started, and should still wait for its peers before it writes.
    pub fn is_starting(&self) -> bool {
        self.timeouts.is_grace_period(self.now) && self.missing_peer().is_some()
    }

    /// Whether the disk is known to have lost data that the peers have not all returned yet.
    pub fn has_lost_data(&self) -> bool {
        self.recovery.has_lost_data
    }

    /// Records that a peer has shown that this node has lost data, of which other peers may have more.
    pub fn note_lost_data(&mut self) {
        self.recovery.has_lost_data = self.missing_peer().is_some();
        self.save();
    }

    /// A peer with which this node has not caught up since it started.
    pub fn missing_peer(&self) -> Option<usize> {
        self.peers().find(|&peer| self.links[peer].recovery.phase != Phase::CaughtUp)
    }

    /// A peer whose backlog has arrived only in part since this node started.
    pub fn loading_peer(&self) -> Option<usize> {
        self.peers().find(|&peer| self.links[peer].recovery.phase == Phase::Loading)
    }

    /// A peer from which this node must still recover lost data. Once one peer has returned its data, those
    /// that have been silent since the start do not count.
    pub fn recovery_source(&self) -> Option<usize> {
        let missing = self.missing_peer().filter(|_| self.has_lost_data())?;
        let is_caught_up = |peer: usize| self.links[peer].recovery.phase == Phase::CaughtUp;
        let heard =
            self.peers().find(|&peer| !is_caught_up(peer) && self.links[peer].recovery.start.is_some());
        heard.or((!self.peers().any(is_caught_up)).then_some(missing))
    }

    /// Detects an emptied disk: this node seems to be new, but the peer has known it before.
    pub(super) fn check_for_predecessor(&mut self, header: &Header) {
        let had_predecessor = header.ack.is_some_and(|ack| ack.incarnation != self.incarnation)
            || header.handshake.is_some_and(|handshake| handshake.knew_predecessor);
        if had_predecessor && self.is_new() && self.missing_peer().is_some() {
            self.note_lost_data();
        }
    }

    pub(super) fn handshake(&self, peer: usize) -> Handshake {
        let link = &self.links[peer];
        Handshake {
            start: self.start_id(),
            echo: link.recovery.start,
            is_probe: link.is_unverified(),
            is_partial: link.cut.is_some(),
            retired: self.recovery.retired,
            knew_predecessor: link.recovery.knew_predecessor,
        }
    }

    /// Detects a restored disk: the peer acknowledges changes that this node no longer has. The node then
    /// starts a new incarnation, and this returns true.
    pub(super) fn verify(&mut self, peer: usize, header: &Header) -> bool {
        let unverified_end = self.links[peer].recovery.phase.unverified_end();
        let is_behind = header.ack.is_some_and(|ack| match unverified_end {
            Some(end) => ack.incarnation != self.incarnation || ack.upto > end,
            None => ack.incarnation == self.incarnation && ack.upto > self.changes.end(),
        });
        if unverified_end.is_some() {
            if !self.is_fresh(header) {
                return false;
            }
            self.links[peer].recovery.phase = Phase::Waiting;
            // Persist the verification before sending newer changes. Otherwise, after a crash, the peer's
            // acknowledgement of them would look like proof of a restored disk.
            self.save();
        }
        if is_behind {
            self.reincarnate();
        }
        is_behind
    }

    /// Records the handshake fields of a received header, and returns whether its log positions can be
    /// trusted. If not, the node replies but does not apply the batch.
    pub(super) fn admit(&mut self, peer: usize, header: &Header) -> bool {
        let link = &mut self.links[peer];
        let mut is_trusted = !link.is_unverified();
        if let Some(handshake) = header.handshake {
            link.recovery.start = Some(handshake.start);
            is_trusted &= !handshake.is_probe && link.recovery.retired != Some(header.incarnation);
            if is_trusted {
                link.recovery.retired = handshake.retired;
            }
        }
        if !is_trusted {
            link.owes_ack = true;
            self.wakeup.notify();
        }
        is_trusted
    }

    /// Updates how far this node has caught up with a peer, after accepting its batch.
    pub(super) fn record_backlog(&mut self, peer: usize, header: &Header) {
        let is_current = header.ack.is_none() || self.is_fresh(header);
        let phase = &mut self.links[peer].recovery.phase;
        if *phase == Phase::CaughtUp || !is_current {
            return;
        }
        let is_partial = header.handshake.is_some_and(|handshake| handshake.is_partial);
        *phase = if is_partial { Phase::Loading } else { Phase::CaughtUp };
        if self.missing_peer().is_none() {
            self.recovery.has_lost_data = false;
            self.recovery.progress.notify();
        }
    }

    /// Whether a header was sent after this node started. This is assumed for older versions, which send no
    /// handshake.
    fn is_fresh(&self, header: &Header) -> bool {
        header.handshake.is_none_or(|handshake| handshake.echo == Some(self.start_id()))
    }

    fn reincarnate(&mut self) {
        self.recovery.start = self.start_id();
        self.recovery.retired = Some(self.incarnation);
        self.recovery.has_lost_data = true;
        // An ID is not zero, and has 53 bits so that every JSON parser preserves it.
        self.incarnation = (Random::new(self.incarnation.wrapping_add(self.recovery.start)).draw() >> 11) | 1;
        for peer in self.peers() {
            let link = &mut self.links[peer];
            // Keep the peer's incarnation, to notice if it changes too.
            let heard = link.heard.map(|heard| Ack { upto: 0, ..heard });
            link.reset();
            (link.heard, link.recovery.phase) = (heard, Phase::Waiting);
            self.forget(peer);
        }
        self.save();
        self.wakeup.notify();
    }
}
