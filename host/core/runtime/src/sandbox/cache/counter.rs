//! Accumulates a plugin's execution time across all processes that share the cache. The number is stored as
//! an ordinary entry, so it is verified and evicted like any other.

use wasmtime::Engine;

use super::{Cache, Entry, key};

/// A number in the cache. It is only a hint: one that is missing or damaged reads as zero, and a failed write
/// is ignored.
pub struct Counter(Entry);

impl Counter {
    /// The execution-time counter for `wasm`. `None` if the cache has no directory.
    pub fn of(cache: &Cache, engine: &Engine, wasm: &[u8]) -> Option<Counter> {
        Some(Counter(Entry { dir: cache.dir.as_ref()?.join(format!("time-{}", key(engine, wasm))) }))
    }

    /// The total so far.
    pub fn get(&self) -> u64 {
        self.0.load_bytes().and_then(|bytes| bytes.try_into().ok()).map_or(0, u64::from_le_bytes)
    }

    /// Adds to the total.
    pub fn add(&self, amount: u64) {
        let Ok(_lock) = self.0.lock() else { return };
        let sum = self.get().saturating_add(amount);
        self.0.clear();
        let _ = self.0.store(&sum.to_le_bytes());
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::super::super::Sandbox;
    use super::super::artefacts;
    use super::*;

    #[test]
    fn concurrent_additions_all_count_and_damage_resets_the_count() {
        let (dir, sandbox) = (tempfile::tempdir().unwrap(), Sandbox::new().unwrap());
        let cache = Cache::at(dir.path(), u64::MAX);
        let counter = |wasm: &[u8]| Counter::of(&cache, sandbox.engine(), wasm).unwrap();
        std::thread::scope(|scope| {
            for _ in 0..4 {
                scope.spawn(|| (0..10).for_each(|amount| counter(b"one").add(amount)));
            }
        });
        assert_eq!((counter(b"one").get(), counter(b"other").get()), (4 * 45, 0));
        let file = artefacts(&counter(b"one").0.dir).unwrap().next().unwrap();
        fs::write(file, [0xff; 8]).unwrap();
        counter(b"one").add(7);
        assert_eq!(counter(b"one").get(), 7);
    }
}
