//! The replication state for one peer: the progress in each direction, and failure detection. All times are
//! in milliseconds of this node's clock.

use serde::{Deserialize, Serialize};

use super::limits::Limits;
use crate::progress::{Ack, Progress};

/// How long a sender waits for a piggybacked acknowledgement before it probes for one.
const ACK_WAIT_MS: u64 = 1000;

/// The backoff between probes grows to this limit, or to 1.5 round trips if that is longer.
const MAX_RETRY_MS: u64 = 800;

/// The minimum backoff between probes.
const MIN_RETRY_MS: u64 = 100;

/// The round trip assumed as long as none has been measured.
const UNKNOWN_RTT_MS: u64 = 250;

/// The cap on a round-trip sample. Without it, a forward clock jump during a probe could suspend retries for
/// hours.
const MAX_RTT_MS: u64 = 2000;

/// A range of the sender's change log, with an acknowledgement of the receiver's.
///
/// A plugin receives it as a message of type `batch`.
#[derive(Debug, Serialize, Deserialize)]
pub struct Batch<P> {
    /// A random ID that the sender chose at startup. A new value means that it has restarted and may have
    /// lost data.
    pub(crate) incarnation: u64,
    /// The batch covers positions `from..upto` of the sender's log. The receiver has acknowledged all earlier
    /// ones.
    pub(crate) from: u64,
    /// The exclusive end of the range that starts at [`from`](Self::from).
    pub(crate) upto: u64,
    /// The parts in `from..upto`, except those that came from the receiver.
    pub(crate) parts: Vec<P>,
    /// How much of the receiver's log the sender has received.
    pub(crate) ack: Option<Ack>,
    /// Whether the sender uses the receiver as its hub.
    pub(crate) child: bool,
    /// Whether the receiver must reply immediately.
    pub(crate) confirm: bool,
    /// The send time on the sender's clock.
    pub(crate) at: u64,
    /// The receiver's latest timestamp, echoed so that it can measure the round trip.
    pub(crate) echo: Option<Echo>,
    /// The time until the sender's next flush.
    pub(crate) next_flush_in: u64,
}

/// An echoed timestamp for measuring the round trip, as in NTP.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Echo {
    /// The send time of the batch whose timestamp is echoed.
    pub at: u64,
    /// The time between receiving the timestamp and echoing it.
    pub held: u64,
}

/// The replication state for one peer.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Link {
    #[serde(flatten)]
    pub progress: Progress,
    last_sent: u64,
    /// How much of the peer's log this node has received.
    pub heard: Option<Ack>,
    pub last_heard: u64,
    /// Whether the peer uses this node as its hub.
    pub is_child: bool,
    /// Whether the last batch to the peer declared this node as its child.
    #[serde(rename = "told_child")]
    is_registered: bool,
    /// The probe that the peer has not answered yet, if any.
    #[serde(rename = "question")]
    pub probe: Option<Probe>,
    /// The timestamp in the peer's last batch, and the local time of its arrival.
    peer_clock: Option<(u64, u64)>,
    /// Eight times the smoothed round-trip time (Jacobson, 1988).
    rtt_times_8: Option<u64>,
    /// The start position of the last batch, if the size limit truncated it. The next batch is sent when the
    /// peer acknowledges a later position.
    #[serde(skip)]
    pub partial_from: Option<u64>,
}

/// A request for an acknowledgement, retried with exponential backoff until the peer replies.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Probe {
    /// When the probe was first sent.
    since: u64,
    /// When to resend the probe.
    pub retry_at: u64,
    /// The current backoff between retries.
    pause: u64,
}

impl Link {
    /// Whether the peer is suspected to be down, because a probe had timed out when the last batch was sent.
    pub fn is_suspect(&self, limits: &Limits) -> bool {
        let timeout_ms = (limits.suspect_ms as u64).max(4 * self.rtt().unwrap_or(0));
        self.probe.is_some_and(|probe| self.last_sent.saturating_sub(probe.since) >= timeout_ms)
    }

    /// When to probe for a missing acknowledgement, or `u64::MAX` if none is missing.
    fn ack_probe_at(&self, limits: &Limits) -> u64 {
        let since = self.progress.unacked_since;
        since.map_or(u64::MAX, |since| {
            (since + limits.unconfirmed_ms as u64).min(self.last_sent + ACK_WAIT_MS)
        })
    }

    /// When to send a keepalive to a parent. It is due immediately if the parent does not know this child
    /// yet.
    fn keepalive_at(&self, limits: &Limits) -> u64 {
        if self.is_registered { self.last_heard + limits.keepalive_ms as u64 } else { 0 }
    }

    /// When to start the next probe, assuming that none is outstanding.
    pub fn next_probe_at(&self, is_upstream: bool, limits: &Limits) -> u64 {
        let keepalive_at = if is_upstream { self.keepalive_at(limits) } else { u64::MAX };
        self.ack_probe_at(limits).min(keepalive_at)
    }

    /// Records that the log up to `upto` has been sent to the peer.
    pub fn record_sent(&mut self, upto: u64, as_child: bool, now: u64) {
        self.progress.record_sent(upto, now);
        self.last_sent = now;
        self.is_registered = as_child;
    }

    /// The smoothed round-trip time, once there is one.
    pub fn rtt(&self) -> Option<u64> {
        self.rtt_times_8.map(|times_8| times_8 / 8)
    }

    /// Starts a probe, or doubles the backoff of the outstanding one.
    pub fn start_probe(&mut self, now: u64) {
        let shortest = MIN_RETRY_MS.max(self.rtt().unwrap_or(UNKNOWN_RTT_MS) * 3 / 2);
        let longest = MAX_RETRY_MS.max(shortest);
        let (since, pause) = match self.probe {
            Some(open) => (open.since, (2 * open.pause).min(longest)),
            None => (now, shortest),
        };
        self.probe = Some(Probe { since, retry_at: now + pause, pause });
    }

    /// Updates the round-trip estimate from a batch's timestamps, and clears the probe if the batch answers
    /// it.
    pub fn record_timestamps<P>(&mut self, batch: &Batch<P>, now: u64) {
        self.last_heard = now;
        self.peer_clock = Some((batch.at, now));
        let Some(echo) = batch.echo else { return };
        let sample = now.saturating_sub(echo.at).saturating_sub(echo.held).min(MAX_RTT_MS);
        self.rtt_times_8 =
            Some(self.rtt_times_8.map_or(8 * sample, |times_8| times_8 - times_8 / 8 + sample));
        self.probe = self.probe.filter(|probe| echo.at < probe.since);
    }

    /// The peer's latest timestamp, to echo in the next batch.
    pub fn echo(&self, now: u64) -> Option<Echo> {
        self.peer_clock.map(|(at, received)| Echo { at, held: now.saturating_sub(received) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_forward_clock_jump_barely_delays_the_next_probe() {
        let mut link = Link::default();
        let batch = Batch::<i64> {
            incarnation: 1,
            from: 0,
            upto: 0,
            parts: Vec::new(),
            ack: None,
            child: false,
            confirm: false,
            at: 0,
            echo: Some(Echo { at: 1000, held: 0 }),
            next_flush_in: 0,
        };
        let an_hour_later = 3_601_000;
        link.record_timestamps(&batch, an_hour_later);
        link.start_probe(an_hour_later);
        let retry_at = link.probe.map(|probe| probe.retry_at);
        assert_eq!(retry_at, Some(an_hour_later + MAX_RTT_MS * 3 / 2));
    }
}
