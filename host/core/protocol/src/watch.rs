//! Notices changes to files by polling their paths, for nodes and for `host dev`.
//!
//! File system events belong to directories, not paths: they stop when any ancestor or link is replaced, and
//! network and container mounts may not deliver them. One `stat` resolves the whole path each time.

use std::path::Path;
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use serde::{Deserialize, Serialize};

/// The time between two polls.
const INTERVAL: Duration = Duration::from_millis(40);

/// Complete polls take at most this fraction of the time.
const IDLE_SHARE: u32 = 150;

/// The wait between a save and its build. Editors and tools often write several files at once.
pub const DEBOUNCE: Duration = Duration::from_millis(30);

/// Some file systems give two writes within this period the same time.
pub const COARSE_TIME: Duration = Duration::from_secs(2);

/// A value that differs after a file was written or replaced, or after a directory was replaced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stamp {
    /// It differs after the file was replaced.
    pub inode: u64,
    bytes: u64,
    /// The modification time, which a program can set. Times count from the Unix epoch.
    pub modified: Duration,
    /// The time of the last write or rename.
    pub changed: Duration,
    /// Whether another write could get the same times. The stamp changes again when that period ends.
    is_provisional: bool,
}

impl Stamp {
    /// Follows links. Returns `None` if the path leads nowhere.
    pub fn of(path: &Path) -> Option<Stamp> {
        let file = path.metadata().ok()?;
        let modified = since_epoch(file.modified().ok()?);
        #[cfg(unix)]
        let (inode, changed) = {
            use std::os::unix::fs::MetadataExt;
            (file.ino(), Duration::new(file.ctime().max(0) as u64, file.ctime_nsec() as u32))
        };
        #[cfg(not(unix))]
        let (inode, changed) = (0, modified);
        if !file.is_file() {
            return Some(Stamp { inode, ..Stamp::default() });
        }
        let is_provisional = changed.subsec_nanos() == 0 && now().abs_diff(changed) < COARSE_TIME;
        Some(Stamp { inode, bytes: file.len(), modified, changed, is_provisional })
    }
}

/// The current time, as a [`Stamp`] counts it.
pub fn now() -> Duration {
    since_epoch(SystemTime::now())
}

fn since_epoch(time: SystemTime) -> Duration {
    time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default()
}

/// Calls `poll` until it returns a value. Its argument says whether to check every file. The slower that is,
/// the more calls in between check only a few.
pub fn until<T>(mut poll: impl FnMut(bool) -> Option<T>) -> T {
    let (mut next_complete, mut previous_cost) = (Instant::now(), Duration::ZERO);
    loop {
        let began = Instant::now();
        if let Some(found) = poll(began >= next_complete) {
            return found;
        }
        if began >= next_complete {
            // One slow poll usually means that the thread was preempted.
            let cost = began.elapsed();
            (next_complete, previous_cost) = (began + cost.min(previous_cost) * IDLE_SHARE, cost);
        }
        thread::sleep(INTERVAL);
    }
}
