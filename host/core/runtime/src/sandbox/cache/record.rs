//! Small results that other crates keep in the cache. They have checksums, count towards the limit, and are
//! evicted last.

use std::fs;

use super::{Cache, Entry};

/// The prefix of a record's folder name.
pub(super) const PREFIX: &str = "record-";

/// The bytes that were stored under `key`, unless they are damaged.
pub fn load(cache: &Cache, key: &blake3::Hash) -> Option<Vec<u8>> {
    entry(cache, key)?.load_bytes()
}

/// Replaces the bytes under `key`, or removes them. If that fails, a later command repeats the work.
pub fn store(cache: &Cache, key: &blake3::Hash, bytes: Option<&[u8]>) {
    let Some(entry) = entry(cache, key) else { return };
    entry.clear();
    match bytes {
        Some(bytes) if fs::create_dir_all(&entry.dir).is_ok() => cache.store_and_trim(&entry, bytes),
        _ => _ = fs::remove_dir(&entry.dir),
    }
}

fn entry(cache: &Cache, key: &blake3::Hash) -> Option<Entry> {
    Some(Entry { dir: cache.directory()?.join(format!("{PREFIX}{key}")) })
}
