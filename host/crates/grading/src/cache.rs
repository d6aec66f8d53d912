//! Keeps the results of simulated runs in the user's cache, as `go test` does. The same host, code, flags and seed always give the
//! same run, so a result under a key that covers these stands for a new run. A row that fails is never kept, because its cause needs the run.

use std::fs::File;
use std::sync::LazyLock;

use glomers_runtime::sandbox::Cache;
use glomers_runtime::sandbox::cache::record;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::{Frontend, Invocation};

/// A hash of this executable, which has the simulator, the checkers and the challenges. On Linux, it is the running image even if
/// the file has been replaced.
static HOST_HASH: LazyLock<Option<blake3::Hash>> = LazyLock::new(|| {
    let file = File::open("/proc/self/exe").or_else(|_| File::open(std::env::current_exe()?)).ok()?;
    Some(blake3::Hasher::new().update_reader(file).ok()?.finalize())
});

/// Identifies a result by everything that can change it.
#[derive(PartialEq, Eq)]
pub(super) struct Key(blake3::Hash);

impl Key {
    /// The key of what `purpose` names, among the results that follow from `test`. `None` if its runs are not reproducible.
    pub fn of(purpose: &str, test: &Invocation, frontend: &dyn Frontend) -> Option<Key> {
        let code = test.plan(frontend).ok()?.trial.subject.fingerprint()?;
        // The texts of a result have paths that start from here.
        let directory = std::env::current_dir().ok()?;
        let host = (*HOST_HASH)?.to_string();
        let parts =
            (host, code, frontend.replay_command(test), directory.as_os_str().as_encoded_bytes(), purpose);
        Some(Key(blake3::hash(&serde_json::to_vec(&parts).ok()?)))
    }

    /// The key of another result of the same test.
    pub fn with(&self, purpose: &str) -> Key {
        Key(blake3::keyed_hash(self.0.as_bytes(), purpose.as_bytes()))
    }

    /// The stored result, unless it is damaged.
    pub fn load<T: DeserializeOwned>(&self) -> Option<T> {
        serde_json::from_slice(&record::load(&Cache::for_user(), &self.0)?).ok()
    }

    /// Replaces the stored result, or removes it.
    pub fn store(&self, result: Option<impl Serialize>) {
        let bytes = result.and_then(|result| serde_json::to_vec(&result).ok());
        record::store(&Cache::for_user(), &self.0, bytes.as_deref());
    }
}
