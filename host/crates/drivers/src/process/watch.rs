//! Notices that a plugin's file has changed, by polling its path.
//!
//! File system events belong to directories, not paths: they stop when any ancestor or link is replaced, and
//! network and container mounts may not deliver them. One `stat` resolves the whole path each time.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Component, Path, PathBuf};
use std::thread;
use std::time::Duration;

/// The time between two polls.
const INTERVAL: Duration = Duration::from_millis(40);

/// A change is reported again after this many polls, because some file systems give two writes within 2 s the
/// same time.
const POLLS_UNTIL_RECHECK: u64 = 60;

/// Calls `changed` now and whenever the file may have changed, until it returns false.
pub(super) fn start(path: PathBuf, changed: impl Fn() -> bool + Send + 'static) -> io::Result<()> {
    let poll = move || {
        let (mut known, mut quiet_polls) = (None, 0);
        loop {
            let stamp = Some(stamp(&path));
            quiet_polls = if stamp == known { quiet_polls + 1 } else { 0 };
            known = stamp;
            if matches!(quiet_polls, 0 | POLLS_UNTIL_RECHECK) && !changed() {
                return;
            }
            thread::sleep(INTERVAL);
        }
    };
    thread::Builder::new().name("watch".into()).spawn(poll).map(drop)
}

/// A value that differs after the file at `path` was written or replaced.
fn stamp(path: &Path) -> Result<([u64; 3], [i64; 4]), io::ErrorKind> {
    let file = path.metadata().map_err(|error| error.kind())?;
    let times = [file.mtime(), file.mtime_nsec(), file.ctime(), file.ctime_nsec()];
    Ok(([file.dev(), file.ino(), file.size()], times))
}

/// An absolute form of `path` that stays valid if the working directory is deleted or created again. Links
/// are not resolved.
pub(crate) fn anchored(path: &Path) -> PathBuf {
    let Ok(mut base) = std::env::current_dir() else { return path.to_owned() };
    let mut parts = path.components().filter(|part| *part != Component::CurDir).peekable();
    while parts.next_if_eq(&Component::ParentDir).is_some() {
        base.pop();
    }
    base.extend(parts);
    base
}
