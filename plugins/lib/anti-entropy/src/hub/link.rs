//! What a node knows about one peer: how far the peer has its log, how far it has the peer's, and whether the peer still
//! answers. All times are milliseconds of this node's clock.

use serde::{Deserialize, Serialize};

use super::limits::Limits;
use crate::progress::{Ack, Progress};

/// How long a sender waits for an acknowledgement to come with the next batch before it asks for one.
const ACK_WAIT_MS: u64 = 1000;

/// The pause before a question for confirmation is repeated grows up to this, or to one and a half round trips.
const MAX_RETRY_MS: u64 = 800;

/// The shortest such pause.
const MIN_RETRY_MS: u64 = 100;

/// The round trip assumed as long as none has been measured.
const UNKNOWN_RTT_MS: u64 = 250;

/// The longest round trip that is believed. A clock that is set forward between a question and its answer would make it
/// hours, and for hours nothing would be asked again.
const MAX_RTT_MS: u64 = 2000;

/// A part of the sender's log, and the sender's knowledge of the receiver's.
///
/// A plugin has a message of this content, of the type `batch`.
#[derive(Debug, Serialize, Deserialize)]
pub struct Batch<P> {
    /// Drawn when the sender started: another number means that it has lost its memory since.
    pub(crate) incarnation: u64,
    /// Positions `from..upto` of the sender's log are in here; those before `from` the receiver has confirmed.
    pub(crate) from: u64,
    /// See [`from`](Self::from).
    pub(crate) upto: u64,
    /// The parts at these positions, without those that came from the receiver.
    pub(crate) parts: Vec<P>,
    /// How far the sender has the receiver's log.
    pub(crate) ack: Option<Ack>,
    /// Whether the sender relies on the receiver to pass values on to it.
    pub(crate) child: bool,
    /// Whether the sender wants a batch in return at once.
    pub(crate) confirm: bool,
    /// The sender's clock.
    pub(crate) at: u64,
    /// The receiver's clock, as the sender saw it last, and for how long the sender has held it.
    pub(crate) echo: Option<Echo>,
    /// After how long the sender will send its next batches.
    pub(crate) next_flush_in: u64,
}

/// A clock reading on its way back, as in NTP.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Echo {
    /// What the clock said.
    pub at: u64,
    /// How long ago its batch arrived.
    pub held: u64,
}

/// One peer.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Link {
    #[serde(flatten)]
    pub progress: Progress,
    last_sent: u64,
    /// How far this node has the peer's log.
    pub heard: Option<Ack>,
    pub last_heard: u64,
    /// Whether the peer relies on this node.
    pub is_child: bool,
    /// Whether the peer has been told that this node relies on it.
    told_child: bool,
    /// The question for confirmation that is open.
    pub question: Option<Probe>,
    /// The peer's clock in its last batch, and when that came.
    peer_clock: Option<(u64, u64)>,
    /// Eight times the smoothed round-trip time (Jacobson, 1988).
    rtt_times_8: Option<u64>,
    /// Where the last batch started, if it was cut short. The next follows once the peer confirms more than that.
    #[serde(skip)]
    pub partial_from: Option<u64>,
}

/// A question for confirmation, repeated until it is answered.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Probe {
    /// When it was asked first.
    since: u64,
    /// When it is to be asked again.
    pub retry_at: u64,
    /// How long it has been from the last time to then.
    pause: u64,
}

impl Link {
    /// Whether the peer has left a question unanswered for too long to be relied on, as of the last time it was asked.
    pub fn is_suspect(&self, limits: &Limits) -> bool {
        let timeout_ms = (limits.suspect_ms as u64).max(4 * self.rtt().unwrap_or(0));
        self.question.is_some_and(|question| self.last_sent.saturating_sub(question.since) >= timeout_ms)
    }

    /// From when on to ask what has become of what was sent.
    fn ack_probe_at(&self, limits: &Limits) -> u64 {
        let since = self.progress.unacked_since;
        since.map_or(u64::MAX, |since| {
            (since + limits.unconfirmed_ms as u64).min(self.last_sent + ACK_WAIT_MS)
        })
    }

    /// From when on to ask a parent for a sign of life, or to tell it that it is one.
    fn keepalive_at(&self, limits: &Limits) -> u64 {
        if self.told_child { self.last_heard + limits.keepalive_ms as u64 } else { 0 }
    }

    /// From when on there is something to ask the peer, if no question is open.
    pub fn next_probe_at(&self, is_upstream: bool, limits: &Limits) -> u64 {
        let keepalive_at = if is_upstream { self.keepalive_at(limits) } else { u64::MAX };
        self.ack_probe_at(limits).min(keepalive_at)
    }

    /// Takes note that the log up to a position goes to the peer now.
    pub fn record_sent(&mut self, upto: u64, as_child: bool, now: u64) {
        self.progress.record_sent(upto, now);
        self.last_sent = now;
        self.told_child = as_child;
    }

    /// The smoothed round-trip time, once there is one.
    pub fn rtt(&self) -> Option<u64> {
        self.rtt_times_8.map(|times_8| times_8 / 8)
    }

    /// Opens a question for confirmation, or repeats the open one.
    pub fn start_probe(&mut self, now: u64) {
        let shortest = MIN_RETRY_MS.max(self.rtt().unwrap_or(UNKNOWN_RTT_MS) * 3 / 2);
        let longest = MAX_RETRY_MS.max(shortest);
        let (since, pause) = match self.question {
            Some(open) => (open.since, (2 * open.pause).min(longest)),
            None => (now, shortest),
        };
        self.question = Some(Probe { since, retry_at: now + pause, pause });
    }

    /// Takes note of the clocks in a batch: the round trip, and whether the peer has heard this node's question.
    pub fn record_timestamps<P>(&mut self, batch: &Batch<P>, now: u64) {
        self.last_heard = now;
        self.peer_clock = Some((batch.at, now));
        let Some(echo) = batch.echo else { return };
        let sample = now.saturating_sub(echo.at).saturating_sub(echo.held).min(MAX_RTT_MS);
        self.rtt_times_8 =
            Some(self.rtt_times_8.map_or(8 * sample, |times_8| times_8 - times_8 / 8 + sample));
        self.question = self.question.filter(|question| echo.at < question.since);
    }

    /// The peer's clock, to be sent back.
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
        let retry_at = link.question.map(|question| question.retry_at);
        assert_eq!(retry_at, Some(an_hour_later + MAX_RTT_MS * 3 / 2));
    }
}
