//! Serializes concurrent builds of the same source. The first process builds, and the waiting processes reuse
//! its result. The Maelstrom test tool starts up to 25 node processes at once, and would time out if each one
//! ran the compiler.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{env, fs};

use glomers_protocol::watch;
use glomers_runtime::sandbox::cache;
use glomers_runtime::sandbox::file_lock::FileLock;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::build_directory::BuildDirectory;
use super::files::replace_file;

/// A lock that lets only one process at a time build a given plugin or program.
pub(super) struct Turn {
    file: PathBuf,
    /// A hash of the settings and environment that must match for one build to reuse another's result.
    key: String,
    began: Duration,
    _lock: FileLock,
}

impl Turn {
    /// Waits for the build lock. Returns `None` if the cache is not writable, in which case each process
    /// builds independently.
    pub fn wait(source: &Path, variant: &str) -> Option<Turn> {
        let directory = BuildDirectory::path_of(source).ok()?;
        cache::hold(&directory);
        fs::create_dir_all(&directory).ok()?;
        let purpose = format!("to build {}", source.file_name().unwrap_or_default().display());
        let lock = FileLock::acquire(&directory.join("plugin.lock"), &purpose).ok()?;
        // Exclude the `GLOMERS_` variables from the key, because `host test` sets one of them differently for
        // each node.
        let variables = env::vars_os().filter(|(name, _)| !name.as_encoded_bytes().starts_with(b"GLOMERS_"));
        let key = format!(
            "{:?}",
            (variant, env::current_exe(), env::current_dir(), BTreeMap::from_iter(variables))
        );
        let key = blake3::hash(key.as_bytes()).to_string();
        Some(Turn { file: directory.join("result"), key, began: watch::now(), _lock: lock })
    }

    /// Returns the start and end times, result and output bytes that the previous build saved with `pass_on`.
    /// Returns `None` if that build used different settings.
    pub fn previous<T: DeserializeOwned>(&self) -> Option<(Range<Duration>, T, Vec<u8>)> {
        let mut header = fs::read(&self.file).ok()?;
        let bytes = header.split_off(memchr::memchr(b'\n', &header)? + 1);
        let (key, period, result): (String, Range<Duration>, T) = serde_json::from_slice(&header).ok()?;
        (key == self.key && period.end <= self.began).then_some((period, result, bytes))
    }

    /// Saves the build's result for the processes that are waiting for the build lock. Write errors are
    /// ignored, because those processes can run the build themselves.
    pub fn pass_on(&self, result: impl Serialize, bytes: &[u8]) {
        if let Ok(header) = serde_json::to_vec(&(&self.key, self.began..watch::now(), result)) {
            let _ = replace_file(&self.file, &[&header, &b"\n"[..], bytes].concat());
        }
    }
}
