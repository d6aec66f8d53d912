//! Random numbers from a seed.

use serde::{Deserialize, Serialize};

/// A seeded, deterministic random number generator, for tests and for algorithms that take their randomness
/// as an input so that a run can be repeated. It is not cryptographically secure.
/// [`Node::random`](crate::Node::random) is a good seed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Random(u64);

impl Random {
    /// Creates a generator. Every seed is valid, including 0.
    pub fn new(seed: u64) -> Self {
        Random(seed)
    }

    /// 64 uniformly distributed bits, by SplitMix64 (Steele, Lea, Flood, 2014).
    pub fn draw(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// A number from 0 up to, but not including, 1.
    pub fn fraction(&mut self) -> f64 {
        (self.draw() >> 11) as f64 / (1u64 << 53) as f64
    }

    /// A number below `bound`, which must not be 0. Uniform enough for bounds far below 2⁶⁴.
    pub fn below(&mut self, bound: u64) -> u64 {
        self.draw() % bound
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected values are the output of the reference implementation for seed 0.
    #[test]
    fn the_numbers_are_those_of_splitmix64() {
        let mut random = Random::new(0);
        let first = [0xe220_a839_7b1d_cdaf, 0x6e78_9e6a_a1b9_65f4, 0x06c4_5d18_8009_454f];
        assert_eq!([(); 3].map(|()| random.draw()), first);
    }
}
