//! Timeouts derived from the measured round-trip time. They affect only liveness, never safety.

use guest_sdk::Random;
use serde::{Deserialize, Serialize};

/// Milliseconds of a server's local time. It may drift or jump, since only liveness depends on it.
pub type Millis = u64;

/// The round-trip time until one is measured: twice Maelstrom's usual latency of 100 ms.
const ASSUMED_RTT_MS: Millis = 200;
/// Added to the election timeout, so that ordinary scheduling delays cause no election.
const ELECTION_MARGIN_MS: Millis = 300;
/// The upper limit of the base election timeout, in case a measured round trip is far too long.
const MAX_ELECTION_MS: Millis = 10_000;
/// The maximum interval between batches, chosen to be well below a client's timeout.
const MAX_BATCH_INTERVAL_MS: Millis = 50;

/// The time allowed for writing a snapshot: a disk that manages 50 MiB/s causes no election.
const SNAPSHOT_MS_PER_MIB: Millis = 20;

/// The round-trip estimate, from which all timeouts are derived.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Timing {
    rtt_ms: Option<Millis>,
    random: Random,
    /// How long a server may be silent because it is writing a snapshot.
    #[serde(skip)]
    snapshot_ms: Millis,
}

impl Timing {
    /// Starts without a measured round trip. `seed` seeds the randomized election timeouts.
    pub fn new(seed: u64) -> Self {
        Timing { rtt_ms: None, random: Random::new(seed), snapshot_ms: 0 }
    }

    /// The round trip to the nearest majority.
    pub fn rtt(&self) -> Millis {
        self.rtt_ms.unwrap_or(ASSUMED_RTT_MS)
    }

    /// Updates the round-trip estimate.
    pub fn set_rtt(&mut self, rtt_ms: Millis) {
        self.rtt_ms = Some(rtt_ms.min(MAX_ELECTION_MS));
    }

    /// The minimum election timeout. It allows for the two round trips of a pre-vote and a vote.
    pub fn election_timeout(&self) -> Millis {
        (2 * self.rtt() + ELECTION_MARGIN_MS).min(MAX_ELECTION_MS)
    }

    /// A random timeout of one to two times the minimum, which makes split votes rare (§5.2 of the paper).
    /// The time for writing a snapshot is added.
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

    /// How long a leader may go without hearing from a majority before it steps down.
    pub fn check_quorum_timeout(&self) -> Millis {
        2 * self.election_timeout() + self.snapshot_ms
    }

    /// The time between heartbeats: three fit into an election timeout.
    pub fn heartbeat_interval(&self) -> Millis {
        self.election_timeout() / 3
    }

    /// How long to wait for a reply before retransmitting.
    pub fn retransmit_timeout(&self) -> Millis {
        self.rtt() * 3 / 2 + 20
    }

    /// How long to wait before forwarding a request again. A request normally takes two round trips and one
    /// batch interval.
    pub fn forward_timeout(&self) -> Millis {
        2 * self.rtt() + self.batch_interval() + 30
    }

    /// The minimum time between two batches from one server.
    pub fn batch_interval(&self) -> Millis {
        (self.rtt() / 4).min(MAX_BATCH_INTERVAL_MS)
    }
}

/// Smooths a round-trip estimate. It rises immediately and falls slowly, because a short timeout does more
/// harm than a long one.
pub fn smoothed(previous: Option<Millis>, sample: Millis) -> Millis {
    previous.map_or(sample, |previous| sample.max((7 * previous + sample) / 8))
}
