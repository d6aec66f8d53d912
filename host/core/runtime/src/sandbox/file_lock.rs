//! Blocking file locks that explain a long wait. The holder may be a suspended command, and a silent wait would look like a hang.

use std::collections::BTreeSet;
use std::fs::{File, TryLockError};
use std::path::{Path, PathBuf};
use std::sync::{Condvar, Mutex, PoisonError};
use std::time::{Duration, Instant};
use std::{io, thread};

use glomers_protocol::diagnostics;

/// How every note about a wait begins.
pub const WAITING: &str = "waiting for another process";

/// A shorter wait is not reported.
pub const SILENT_WAIT: Duration = Duration::from_secs(2);

const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The paths of all [`Claim`]s.
static CLAIMED: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());
static RELEASED: Condvar = Condvar::new();

/// An exclusive lock. It ends when it is dropped or the process ends.
pub struct FileLock {
    file: File,
    _claim: Claim,
}

impl FileLock {
    /// Opens or creates a file, and locks it. `purpose` continues [`WAITING`], as in "to build echo".
    pub fn acquire(path: &Path, purpose: &str) -> io::Result<FileLock> {
        let claim = Claim::new(path);
        let file = File::options().read(true).write(true).create(true).truncate(false).open(path)?;
        wait(|| file.try_lock(), || file.lock(), purpose)?;
        Ok(FileLock { file, _claim: claim })
    }

    /// The locked file, which is open for reading and writing.
    pub fn file(&self) -> &File {
        &self.file
    }
}

/// Takes a shared lock, which lasts until the file is closed.
pub(super) fn share(file: &File, purpose: &str) -> io::Result<()> {
    wait(|| file.try_lock_shared(), || file.lock_shared(), purpose)
}

fn wait(
    try_lock: impl Fn() -> Result<(), TryLockError>,
    lock: impl FnOnce() -> io::Result<()>,
    purpose: &str,
) -> io::Result<()> {
    let began = Instant::now();
    loop {
        match try_lock() {
            Err(TryLockError::WouldBlock) if began.elapsed() < SILENT_WAIT => thread::sleep(POLL_INTERVAL),
            Err(TryLockError::WouldBlock) => break,
            result => return Ok(result?),
        }
    }
    diagnostics::wait(format_args!("{WAITING} {purpose}"));
    lock()
}

/// One thread's right to lock a path. Threads queue for it, so a lock that is still taken belongs to another process.
struct Claim(PathBuf);

impl Claim {
    fn new(path: &Path) -> Claim {
        let mut claimed = CLAIMED.lock().unwrap_or_else(PoisonError::into_inner);
        while !claimed.insert(path.to_owned()) {
            claimed = RELEASED.wait(claimed).unwrap_or_else(PoisonError::into_inner);
        }
        Claim(path.to_owned())
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        CLAIMED.lock().unwrap_or_else(PoisonError::into_inner).remove(&self.0);
        RELEASED.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicBool;
    use std::sync::atomic::Ordering::SeqCst;

    use super::*;

    #[test]
    fn only_one_thread_at_a_time_competes_for_a_file() {
        let _unrelated = Claim::new(Path::new("other"));
        let is_claimed = AtomicBool::new(false);
        let compete = |_| {
            let _claim = Claim::new(Path::new("one"));
            assert!(!is_claimed.swap(true, SeqCst));
            thread::yield_now();
            is_claimed.store(false, SeqCst);
        };
        thread::scope(|scope| (0..4).for_each(|_| _ = scope.spawn(|| (0..50).for_each(compete))));
    }
}
