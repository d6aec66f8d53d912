//! How long to wait for what, derived from the measured round trip. Wrong values cost time, never correctness.

use guest_sdk::Random;
use serde::{Deserialize, Serialize};

/// Milliseconds on a server's own time. It may run fast, slow or in jumps; nothing but the liveness depends on it.
pub type Millis = u64;

/// Assumed until measured: Maelstrom's usual latency of 100 ms, there and back.
const ASSUMED_RTT_MS: Millis = 200;
/// What an election timeout allows for besides messages: long against scheduling delays of an ordinary machine.
const ELECTION_MARGIN_MS: Millis = 300;
/// Longest election timeout: a bound against absurd measurements.
const MAX_ELECTION_MS: Millis = 10_000;
/// Longest pause between two batches: short against the patience of a client.
const MAX_BATCH_INTERVAL_MS: Millis = 50;

/// The time allowed for writing a snapshot: a disk that manages 50 MiB/s causes no election.
const SNAPSHOT_MS_PER_MIB: Millis = 20;

/// The round trip, and what follows from it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Timing {
    rtt_ms: Option<Millis>,
    random: Random,
    /// How long a server may be silent because it is writing a snapshot.
    #[serde(skip)]
    snapshot_ms: Millis,
}

impl Timing {
    /// Nothing is measured yet; `seed` decides all that is random.
    pub fn new(seed: u64) -> Self {
        Timing { rtt_ms: None, random: Random::new(seed), snapshot_ms: 0 }
    }

    /// The round trip to the nearest majority.
    pub fn rtt(&self) -> Millis {
        self.rtt_ms.unwrap_or(ASSUMED_RTT_MS)
    }

    /// Takes a round trip measured by the leader.
    pub fn set_rtt(&mut self, rtt_ms: Millis) {
        self.rtt_ms = Some(rtt_ms.min(MAX_ELECTION_MS));
    }

    /// The shortest time without a leader after which there may be an election. A ballot, which takes two round trips,
    /// is over by then too.
    pub fn election_timeout(&self) -> Millis {
        (2 * self.rtt() + ELECTION_MARGIN_MS).min(MAX_ELECTION_MS)
    }

    /// The same plus up to as much again, so that seldom two servers stand at once.
    pub fn random_election_timeout(&mut self) -> Millis {
        let shortest = self.election_timeout();
        self.snapshot_ms + shortest + self.random.below(shortest)
    }

    /// The round trip, if it has been measured.
    pub fn measured_rtt(&self) -> Option<Millis> {
        self.rtt_ms
    }

    /// Extends the timeouts by the time needed to write a snapshot of this size.
    pub fn allow_for_snapshot(&mut self, bytes: usize) {
        self.snapshot_ms = (bytes >> 20) as Millis * SNAPSHOT_MS_PER_MIB;
    }

    /// How long a leader stays in office without hearing from a majority.
    pub fn check_quorum_timeout(&self) -> Millis {
        2 * self.election_timeout() + self.snapshot_ms
    }

    /// The time between heartbeats: three fit into an election timeout.
    pub fn heartbeat_interval(&self) -> Millis {
        self.election_timeout() / 3
    }

    /// After how long an answer is overdue.
    pub fn retransmit_timeout(&self) -> Millis {
        self.rtt() * 3 / 2 + 20
    }

    /// After how long a forwarded request is sent again: when all is well it takes two round trips and waits for a batch.
    pub fn forward_timeout(&self) -> Millis {
        2 * self.rtt() + self.batch_interval() + 30
    }

    /// The least time between two batches in one direction.
    pub fn batch_interval(&self) -> Millis {
        (self.rtt() / 4).min(MAX_BATCH_INTERVAL_MS)
    }
}

/// A smoothed round trip: up at once, down slowly, because a timeout that is too short does more harm.
pub fn smoothed(previous: Option<Millis>, sample: Millis) -> Millis {
    previous.map_or(sample, |previous| sample.max((7 * previous + sample) / 8))
}
