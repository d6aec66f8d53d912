//! Finds the changes that a compiler's own cache would miss. Cargo and zig trust modification times, but `mv`,
//! `cp -p`, an archive or a link can put an older file in the place of a source.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use glomers_protocol::watch::{self, Stamp};
use serde::{Deserialize, Serialize};

use super::Inputs;
use super::files::{read_json, write_json};

/// The files that a compiler's cache may depend on, from all builds that have used it.
#[derive(Default, Serialize, Deserialize)]
struct Seen {
    stamps: BTreeMap<PathBuf, Stamp>,
    /// When the latest of these builds ended.
    ended: Duration,
    trusted_since: Duration,
}

/// The check of one cache, around one build.
pub(super) struct Backdating {
    file: PathBuf,
    seen: Seen,
    began: Duration,
    /// The files that have changed without getting a later time.
    pub files: Vec<PathBuf>,
}

impl Backdating {
    /// Compares the sources with the list in `file`. Call it before the build.
    pub fn check(file: PathBuf) -> Backdating {
        let (mut seen, began, mut files) =
            (read_json::<Seen>(&file).unwrap_or_default(), watch::now(), Vec::new());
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

    /// Whether the cache must not be used, because a file is backdated or the list is missing.
    pub fn is_suspected(&self) -> bool {
        self.seen.trusted_since == self.began
    }

    /// Adds the inputs of the build to the list. Returns a value that differs after each suspicion.
    pub fn finish(mut self, inputs: &Inputs) -> Duration {
        for (path, stamp) in inputs.paths().filter_map(|path| Some((path, Stamp::of(path)?))) {
            // The compiler notices an ordinary save during the build.
            if stamp.modified >= self.began || !self.seen.stamps.contains_key(path) {
                self.seen.stamps.insert(path.clone(), stamp);
            }
        }
        self.seen.ended = watch::now();
        write_json(&self.file, &self.seen);
        self.seen.trusted_since
    }
}
