//! Manages the build directories in the user's cache. Each source path gets its own directory, so that a
//! build never writes into the user's project.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use anyhow::{Context, Result};
use glomers_runtime::guest::Cache;
use glomers_runtime::sandbox::cache;
use glomers_runtime::sandbox::file_lock::FileLock;

/// A cache directory for the build outputs of one source file or source directory. It is locked until this
/// value is dropped, and is protected from cache eviction until the current command ends.
pub(super) struct BuildDirectory {
    pub path: PathBuf,
    /// The size of the directory before this build.
    bytes: u64,
    _lock: FileLock,
}

impl BuildDirectory {
    /// Returns the path of the build directory for `source`, without creating it.
    pub fn path_of(source: &Path) -> Result<PathBuf> {
        let path = cache::build_directory(&Cache::for_user(), source);
        Ok(std::path::absolute(path.context("there is no cache directory to build in; set GLOMERS_CACHE")?)?)
    }

    pub fn open(source: &Path) -> Result<BuildDirectory> {
        let path = BuildDirectory::path_of(source)?;
        let lock = || -> std::io::Result<FileLock> {
            cache::hold(&path);
            fs::create_dir_all(&path)?;
            // Keep the directory private, because it holds copies of sources that other users may not be
            // allowed to read.
            #[cfg(unix)]
            fs::set_permissions(&path, std::os::unix::fs::PermissionsExt::from_mode(0o700))?;
            let lock = FileLock::acquire(&path.join("lock"), "to build the same code")?;
            // Cache eviction uses the lock file's modification time as the time of the directory's last use.
            let _ = lock.file().set_modified(SystemTime::now());
            Ok(lock)
        };
        let lock =
            lock().with_context(|| format!("cannot write to {}; set GLOMERS_CACHE", path.display()))?;
        Ok(BuildDirectory { bytes: cache::tree_bytes(&path), path, _lock: lock })
    }
}

impl Drop for BuildDirectory {
    fn drop(&mut self) {
        if cache::tree_bytes(&self.path) > self.bytes {
            cache::trim(&Cache::for_user(), &self.path);
        }
    }
}
