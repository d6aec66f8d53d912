//! The links between the nodes of a test cluster: latency, loss, duplication, cuts.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::random::Random;

/// The network's fault settings.
pub(super) struct Network {
    pub(super) latency: Duration,
    pub(super) jitter: Duration,
    /// The longest delay before a node handles a message or a timer.
    pub(super) scheduling_delay: Duration,
    pub(super) loss: f64,
    pub(super) duplication: f64,
    /// The links that are cut, as pairs of sender and receiver.
    pub(super) cut: BTreeSet<(String, String)>,
    random: Random,
}

impl Network {
    pub(super) fn new(latency: Duration, seed: u64) -> Self {
        let cut = BTreeSet::new();
        let (jitter, scheduling_delay) = (Duration::ZERO, Duration::ZERO);
        Network {
            latency,
            jitter,
            scheduling_delay,
            loss: 0.0,
            duplication: 0.0,
            cut,
            random: Random::new(seed),
        }
    }

    /// Draws a scheduling delay.
    pub(super) fn scheduling_delay(&mut self) -> Duration {
        if self.scheduling_delay.is_zero() {
            return Duration::ZERO;
        }
        self.scheduling_delay.mul_f64(self.random.fraction())
    }

    pub(super) fn is_cut(&self, src: &str, dest: &str) -> bool {
        !self.cut.is_empty() && self.cut.contains(&(src.to_owned(), dest.to_owned()))
    }

    /// Draws the latency of one message.
    pub(super) fn delay(&mut self) -> Duration {
        self.latency + self.jitter.mul_f64(self.random.fraction())
    }

    /// The latency of each delivery of a message between nodes: none if it is lost, and two if it is
    /// duplicated.
    pub(super) fn deliveries(&mut self, src: &str, dest: &str) -> Vec<Duration> {
        if self.is_cut(src, dest) || self.random.fraction() < self.loss {
            return Vec::new();
        }
        let copies = if self.random.fraction() < self.duplication { 2 } else { 1 };
        (0..copies).map(|_| self.delay()).collect()
    }
}

/// Derives the seed of one incarnation of a node, with FNV-1a and one round of SplitMix64.
pub(super) fn hash(name: &str, incarnation: u64) -> u64 {
    let bytes = name.bytes().chain(incarnation.to_le_bytes());
    let hash = bytes.fold(0xcbf2_9ce4_8422_2325, |hash: u64, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3)
    });
    Random::new(hash).draw()
}
