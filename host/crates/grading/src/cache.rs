//! Caches the results of simulated runs, as `go test` does. The same host, code, flags and seed always give
//! the same run, so a result whose key covers all four can replace a new run. Failures are never cached,
//! because explaining one needs the run itself.

use std::fs::File;
use std::sync::LazyLock;

use glomers_runtime::sandbox::Cache;
use glomers_runtime::sandbox::cache::record;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::{Frontend, Invocation};

/// A hash of this executable, which contains the simulator, the checkers and the challenges. On Linux, the
/// running image is hashed even if the file has been replaced.
static HOST_HASH: LazyLock<Option<blake3::Hash>> = LazyLock::new(|| {
    let file = File::open("/proc/self/exe").or_else(|_| File::open(std::env::current_exe()?)).ok()?;
    Some(blake3::Hasher::new().update_reader(file).ok()?.finalize())
});

/// Identifies a result by everything that can change it.
#[derive(PartialEq, Eq)]
pub(super) struct Key(blake3::Hash);

impl Key {
    /// The cache key of a result of `test`. `purpose` distinguishes several results of one test. Returns
    /// `None` if the test's runs are not reproducible.
    pub fn of(purpose: &str, test: &Invocation, frontend: &dyn Frontend) -> Option<Key> {
        let code = test.plan(frontend).ok()?.trial.subject.fingerprint()?;
        // Cached messages contain paths relative to the working directory.
        let directory = std::env::current_dir().ok()?;
        let host = (*HOST_HASH)?.to_string();
        let parts =
            (host, code, frontend.replay_command(test), directory.as_os_str().as_encoded_bytes(), purpose);
        Some(Key(blake3::hash(&serde_json::to_vec(&parts).ok()?)))
    }

    /// Derives the key of another result of the same test.
    pub fn with(&self, purpose: &str) -> Key {
        Key(blake3::keyed_hash(self.0.as_bytes(), purpose.as_bytes()))
    }

    /// Loads the cached result. Returns `None` if it is missing or corrupt.
    pub fn load<T: DeserializeOwned>(&self) -> Option<T> {
        serde_json::from_slice(&record::load(&Cache::for_user(), &self.0)?).ok()
    }

    /// Replaces the cached result. `None` removes it.
    pub fn store(&self, result: Option<impl Serialize>) {
        let bytes = result.and_then(|result| serde_json::to_vec(&result).ok());
        record::store(&Cache::for_user(), &self.0, bytes.as_deref());
    }
}
