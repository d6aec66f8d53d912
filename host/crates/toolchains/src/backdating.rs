//! Finds the changes that a compiler's own cache would miss. Cargo and zig trust modification times, but
//! `mv`, `cp -p`, an archive or a link can put an older file in the place of a source.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use glomers_protocol::watch::{self, Stamp};
use serde::{Deserialize, Serialize};

use super::Inputs;
use super::files::{read_json, write_json};

/// The files that a compiler's cache may depend on, from all builds that have used it.
#[derive(Default, Serialize, Deserialize)]
struct KnownFiles {
    stamps: BTreeMap<PathBuf, Stamp>,
    /// The end time of the latest build that used the cache.
    ended: Duration,
    trusted_since: Duration,
}

/// Detects backdated sources for one compiler cache. Call `check` before a build and `finish` after it.
pub(super) struct Backdating {
    file: PathBuf,
    seen: KnownFiles,
    began: Duration,
    /// The files that have changed without getting a newer modification time.
    pub files: Vec<PathBuf>,
}

impl Backdating {
    /// Compares the sources with the list in `file`. Call it before the build.
    pub fn check(file: PathBuf) -> Backdating {
        let (mut seen, began, mut files) =
            (read_json::<KnownFiles>(&file).unwrap_or_default(), watch::now(), Vec::new());
        for (path, known) in &mut seen.stamps {
            if let Some(stamp) = Stamp::of(path).filter(|stamp| stamp != known) {
                files.extend((stamp.modified <= seen.ended.max(known.modified)).then(|| path.clone()));
                *known = stamp;
            }
        }
        if !files.is_empty() || seen.ended.is_zero() {
            seen.trusted_since = began;
        }
        Backdating { file, seen, began, files }
    }

    /// Whether the compiler's cache may be stale, because a source is backdated or no earlier build was
    /// recorded.
    pub fn is_suspected(&self) -> bool {
        self.seen.trusted_since == self.began
    }

    /// Records the inputs of the build. Returns a timestamp for use as a cache key, which changes whenever
    /// the cache may have become stale.
    pub fn finish(mut self, inputs: &Inputs) -> Duration {
        for (path, stamp) in inputs.paths().filter_map(|path| Some((path, Stamp::of(path)?))) {
            // A file that was saved during the build has a new modification time, so the compiler will detect
            // that change itself.
            if stamp.modified >= self.began || !self.seen.stamps.contains_key(path) {
                self.seen.stamps.insert(path.clone(), stamp);
            }
        }
        self.seen.ended = watch::now();
        write_json(&self.file, &self.seen);
        self.seen.trusted_since
    }
}
