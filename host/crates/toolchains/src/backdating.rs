//! Finds source changes that a compiler's own cache would miss. Cargo and zig detect changes by modification
//! time. However, `mv`, `cp -p`, unpacking an archive or changing a link can replace a source file with an
//! older one. Such a source file is called backdated.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use glomers_protocol::watch::{self, Stamp};
use serde::{Deserialize, Serialize};

use super::Inputs;
use super::files::{read_json, write_json};

/// The input files of all builds that have used one compiler cache. The cache may depend on any of them.
#[derive(Default, Serialize, Deserialize)]
struct KnownFiles {
    stamps: BTreeMap<PathBuf, Stamp>,
    /// The end time of the latest build that used the cache.
    ended: Duration,
    trusted_since: Duration,
}

/// Detects source files that changed without getting a newer modification time, which a compiler's cache
/// would miss. Call `check` before a build and `finish` after it.
pub(super) struct Backdating {
    file: PathBuf,
    seen: KnownFiles,
    began: Duration,
    /// The files that have changed without getting a newer modification time.
    pub files: Vec<PathBuf>,
}

impl Backdating {
    /// Compares each source file's current metadata with the metadata that earlier builds recorded in `file`.
    /// Call this before the build.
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

    /// Whether the compiler's cache may be stale. This is the case if a source file changed without getting a
    /// newer modification time, or if no earlier build was recorded.
    pub fn is_suspected(&self) -> bool {
        self.seen.trusted_since == self.began
    }

    /// Records the input files of the finished build. Returns a timestamp for use as a cache key. The
    /// timestamp changes whenever the compiler's cache may have become stale.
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
