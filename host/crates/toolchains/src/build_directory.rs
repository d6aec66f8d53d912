//! The directory in the cache where a source is built, so that a build never writes into the user's project.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use glomers_runtime::guest::Cache;

/// A directory in the cache for the builds of one source. It is locked for as long as this value lives.
pub(super) struct BuildDirectory {
    pub path: PathBuf,
    _lock: File,
}

impl BuildDirectory {
    /// Where the directory is, whether or not it exists.
    pub fn path_of(source: &Path) -> Result<PathBuf> {
        let cache = Cache::for_user();
        let cache =
            cache.directory().context("there is no cache directory to build in; set GLOMERS_CACHE")?;
        let key = blake3::hash(source.as_os_str().as_encoded_bytes()).to_hex();
        Ok(std::path::absolute(cache)?.join("programs").join(&key[..16]))
    }

    pub fn open(source: &Path) -> Result<BuildDirectory> {
        let path = BuildDirectory::path_of(source)?;
        let lock = || -> std::io::Result<File> {
            fs::create_dir_all(&path)?;
            // It holds copies of sources, which may lie in a directory that other users cannot enter.
            #[cfg(unix)]
            fs::set_permissions(&path, std::os::unix::fs::PermissionsExt::from_mode(0o700))?;
            let lock = File::create(path.join("lock"))?;
            lock.lock()?;
            Ok(lock)
        };
        let lock =
            lock().with_context(|| format!("cannot write to {}; set GLOMERS_CACHE", path.display()))?;
        Ok(BuildDirectory { path, _lock: lock })
    }
}
