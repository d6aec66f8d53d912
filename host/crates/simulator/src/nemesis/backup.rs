//! The disk backups from which nodes restart after a `restore` fault.

use rand::RngExt;

use crate::random::Stream;

/// When the disks were copied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backup {
    /// How long before the fault the first victim's disk was copied.
    pub age_ms: u64,
    /// How much older each further victim's copy is, as when nodes are backed up one at a time.
    pub stagger_ms: u64,
}

impl Backup {
    /// Draws random ages. They span orders of magnitude, so that a restore can undo a few writes or several
    /// elections.
    pub(crate) fn draw(rng: &mut Stream) -> Backup {
        let least_ms = 32_u64 << rng.random_range(0..8_u32);
        let age_ms = rng.random_range(least_ms..2 * least_ms);
        let stagger_ms = if rng.random_ratio(1, 4) { 0 } else { rng.random_range(1..=age_ms) };
        Backup { age_ms, stagger_ms }
    }

    /// Pairs each victim with the age of its backup.
    pub(crate) fn ages_ms(self, victims: &[usize]) -> impl Iterator<Item = (usize, u64)> {
        let age_ms = move |place: u64| self.age_ms.saturating_add(self.stagger_ms.saturating_mul(place));
        victims.iter().copied().zip((0..).map(age_ms))
    }
}
