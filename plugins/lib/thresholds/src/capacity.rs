//! The limit on stored data, which makes a full node refuse writes before it runs out of memory.

use guest_sdk::{Error, ErrorCode, Result, Settings};

/// How much data a node may store. A plugin counts each entry's text plus a fixed overhead, because the
/// memory of a small entry is mostly overhead. Its default must leave room for the copies that a read, a
/// restart and a swap make.
#[derive(Clone, Copy, Debug, Default)]
pub struct Capacity {
    mib: u64,
}

impl Capacity {
    /// The name of the setting. Unlike a threshold, it may exceed its default.
    pub const KEY: &str = "max-store-mib";

    /// Reads the setting. Call it in `Handler::init`, to refuse a bad value.
    pub fn read(settings: &Settings, default_mib: u64) -> Result<Self> {
        Ok(Capacity { mib: settings.get_or(Self::KEY, default_mib)? })
    }

    /// Reads the setting in `Handler::start`, which also runs after a swap.
    ///
    /// # Panics
    /// If the value is bad. [`read`](Self::read) reports that first, unless the node started with another
    /// plugin.
    pub fn expect(settings: &Settings, default_mib: u64) -> Self {
        Self::read(settings, default_mib).unwrap_or_else(|error| panic!("{}", error.text))
    }

    /// Refuses to enlarge a full store, with error 14. The write that fills it may exceed the limit by a
    /// sixteenth.
    pub fn check(self, stored_bytes: usize, added_bytes: usize) -> Result<()> {
        let (stored, added) = (stored_bytes as u64, added_bytes as u64);
        let limit = self.mib.saturating_mul(1 << 20);
        if added == 0 || (stored < limit && stored + added <= limit.saturating_add(limit / 16)) {
            return Ok(());
        }
        let (mib, key) = (self.mib, Self::KEY);
        let text = format!("the store is full at {mib} MiB; raise the setting {key} and --max-memory");
        Err(Error::new(ErrorCode::Abort, text))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_is_refused_if_the_store_is_full_or_would_be_far_over_its_limit() {
        const MIB: usize = 1 << 20;
        let fits = |(stored, added)| Capacity { mib: 16 }.check(stored, added).is_ok();
        assert_eq!([(16 * MIB - 1, 9), (0, 17 * MIB), (99 * MIB, 0)].map(fits), [true; 3]);
        assert_eq!([(16 * MIB, 1), (1, 17 * MIB)].map(fits), [false; 2]);
    }
}
