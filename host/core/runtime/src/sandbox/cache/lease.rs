//! Marks the cache entries that this process uses, so that no process evicts them. A lease is a shared lock
//! on the entry's folder, and the operating system ends it with the process. Where folders cannot be locked,
//! only the entry's `lock` file protects it.

use std::collections::VecDeque;
use std::fs::{self, File, TryLockError};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use super::super::file_lock;

/// Limits the leases, since each takes a file descriptor. The oldest can be dropped, because its code is
/// already loaded.
const MAX_LEASES: usize = 64;

/// The leases of this process, with the most recent last.
static LEASES: Mutex<VecDeque<(PathBuf, File)>> = Mutex::new(VecDeque::new());

/// Creates the folder of an entry, and protects it from eviction until this process ends or calls
/// [`release`].
pub fn hold(folder: &Path) {
    // An eviction may remove the folder while this process waits for the lock.
    let Some(lease) = (0..3).find_map(|_| take(folder)) else { return };
    let mut leases = LEASES.lock().unwrap_or_else(PoisonError::into_inner);
    leases.retain(|(held, _)| held != folder);
    leases.push_back((folder.to_owned(), lease));
    if leases.len() > MAX_LEASES {
        leases.pop_front();
    }
}

/// Ends all leases. A long-running command calls this before it loads a new version of its code.
pub fn release() {
    LEASES.lock().unwrap_or_else(PoisonError::into_inner).clear();
}

fn take(folder: &Path) -> Option<File> {
    fs::create_dir_all(folder).ok()?;
    let lease = File::open(folder).ok()?;
    file_lock::share(&lease, "to trim the cache").ok()?;
    #[cfg(unix)]
    {
        use std::os::unix::fs::MetadataExt;
        (lease.metadata().ok()?.ino() == fs::metadata(folder).ok()?.ino()).then_some(())?;
    }
    Some(lease)
}

/// Locks an entry exclusively until the result is dropped. Returns `None` if any process is using the entry.
pub(super) fn exclude_users(folder: &Path) -> Option<Vec<File>> {
    let lock =
        Some(folder.join("lock")).filter(|lock| lock.symlink_metadata().is_ok_and(|lock| lock.is_file()));
    let files: Vec<_> = [folder.to_owned()].into_iter().chain(lock).flat_map(File::open).collect();
    let is_used = files.iter().any(|file| matches!(file.try_lock(), Err(TryLockError::WouldBlock)));
    // Windows cannot remove a folder that has an open file.
    (!is_used).then(|| if cfg!(windows) { Vec::new() } else { files })
}
