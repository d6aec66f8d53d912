//! The seeded random numbers from which a workload generates operations.

use std::convert::Infallible;

/// The random source for generating operations, determined by the run's seed. It works with the whole API of
/// the [`rand`] crate:
///
/// ```
/// # use guest_sdk::workload::Draws;
/// use guest_sdk::workload::rand::RngExt;
/// # let mut draws = Draws::new(1);
/// let key = draws.random_range(0..5);
/// # assert!(key < 5);
/// ```
pub struct Draws(#[cfg(not(target_arch = "wasm32"))] crate::random::Random);

impl Draws {
    /// Creates a source that draws from the host's generator for this run.
    #[cfg(target_arch = "wasm32")]
    pub(super) fn of_run() -> Draws {
        Draws()
    }

    /// Creates a seeded source for a native unit test.
    #[cfg(not(target_arch = "wasm32"))]
    pub fn new(seed: u64) -> Draws {
        Draws(crate::random::Random::new(seed))
    }

    #[cfg(target_arch = "wasm32")]
    fn word(&mut self) -> u32 {
        crate::bindings::workload::glomers::workload::host::random()
    }

    #[cfg(not(target_arch = "wasm32"))]
    fn word(&mut self) -> u32 {
        (self.0.draw() >> 32) as u32
    }
}

/// A `u64` is two `u32` draws, low half first, so that a component draws the same numbers as a built-in
/// workload.
impl rand::TryRng for Draws {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        Ok(self.word())
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        let low = u64::from(self.word());
        Ok(u64::from(self.word()) << 32 | low)
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        for chunk in bytes.chunks_mut(4) {
            let word = self.word().to_le_bytes();
            chunk.copy_from_slice(&word[..chunk.len()]);
        }
        Ok(())
    }
}
