//! Decides where the reads of a connection end. TCP keeps no message boundaries: a read can return a part of a write, or
//! several writes. Only the boundaries that Linux produces on Ethernet occur here, so a small write by itself arrives whole.
//!
//! Each choice depends on the seed and the payload, and not on the time or on earlier choices. A bug therefore survives when the
//! shrinker removes the operations before it.

use super::connection::Flow;
use super::{Hosts, is_loopback};
use crate::mix;

/// The payload of an Ethernet packet with TCP timestamps.
pub(super) const PACKET_BYTES: usize = 1448;

/// One in this many writes is cut, if it can be. Each cut costs a message.
const CUT_ONE_IN: u64 = 4;

/// One in this many segments finds its reader busy, for up to this long.
const BUSY_ONE_IN: u64 = 8;
const MAX_BUSY_NS: u64 = 200_000;

/// The choices of one machine.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Boundaries {
    pub seed: u64,
}

impl Boundaries {
    /// The position in a write at which a new segment begins, if one does. The write would otherwise join `queued` bytes that
    /// have not left yet. `may_leave` says whether those can leave without it.
    pub fn cut(self, flow: &Flow, queued: usize, may_leave: bool, bytes: &[u8]) -> Option<usize> {
        let packets = (PACKET_BYTES - queued % PACKET_BYTES..bytes.len()).step_by(PACKET_BYTES);
        let count = packets.len() + usize::from(may_leave);
        // A client program is not under test, and loopback has packets of 64 KiB.
        if count == 0 || is_loopback(flow) || Hosts::is_client(*flow.peer.ip()) {
            return None;
        }
        let choice = self.draw(CUT_ONE_IN, bytes)?;
        packets.chain([0]).nth((choice % count as u64) as usize)
    }

    /// How long a waiting reader takes to wake up for this payload, if it is busy. Data that arrives meanwhile shares the read.
    pub fn reader_delay_ns(self, flow: &Flow, bytes: &[u8]) -> Option<u64> {
        if is_loopback(flow) || Hosts::is_client(*flow.local.ip()) {
            return None;
        }
        self.draw(BUSY_ONE_IN, bytes).map(|choice| 1 + choice % MAX_BUSY_NS)
    }

    /// A random number for one in `one_in` payloads.
    fn draw(self, one_in: u64, bytes: &[u8]) -> Option<u64> {
        let word = |chunk: &[u8]| chunk.iter().fold(0, |word, byte| word << 8 | u64::from(*byte));
        let start = mix(self.seed ^ mix(one_in)) ^ bytes.len() as u64;
        let hash = bytes.chunks(8).fold(start, |hash, chunk| mix(hash ^ word(chunk)));
        hash.is_multiple_of(one_in).then(|| mix(hash))
    }
}
