//! The outcomes of a plugin's latest builds, in the cache. They show whether a component is up to date, and let several processes
//! share one build.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use anyhow::Result;
use glomers_runtime::guest::cache;
use glomers_runtime::sandbox::file_lock::FileLock;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::build_directory::BuildDirectory;
use super::files::replace_file;
use super::inputs::state::{InputState, modified};
use super::{Built, Inputs};

const SUCCESS: &str = "success.json";
const FAILURE: &str = "failure.json";

/// The latest build that wrote a component.
#[derive(Serialize, Deserialize)]
pub(super) struct Success {
    pub name: String,
    pub component: PathBuf,
    /// The component's time, which differs if anything else has replaced the file.
    modified: SystemTime,
    pub inputs: InputState,
}

/// The latest build that ended with a compile error.
#[derive(Serialize, Deserialize)]
pub(super) struct Failure {
    pub ended: SystemTime,
    pub error: String,
    pub inputs: InputState,
}

impl Success {
    /// Records a build that started at `began`, and whose toolchain has recorded its [`Inputs`].
    pub fn record(source: &Path, built: &Built, began: SystemTime) {
        if let (Some(inputs), Some(modified)) = (Inputs::recorded(source), modified(&built.wasm)) {
            let (name, component) = (built.name.clone(), built.wasm.clone());
            let inputs = InputState::after_build(inputs, began);
            write(source, SUCCESS, &Success { name, component, modified, inputs });
        }
    }

    pub fn read(source: &Path) -> Option<Success> {
        read(source, SUCCESS)
    }

    /// Whether this build wrote the file at `component`.
    pub fn wrote(&self, component: &Path) -> bool {
        modified(component) == Some(self.modified)
    }
}

impl Failure {
    pub fn record(&self, source: &Path) {
        write(source, FAILURE, self);
    }

    pub fn read(source: &Path) -> Option<Failure> {
        read(source, FAILURE)
    }
}

/// Makes other processes wait before they read these records to decide on a build.
pub(super) fn lock(source: &Path) -> Result<FileLock> {
    let name = source.file_name().unwrap_or_default().display();
    Ok(FileLock::acquire(&writable(source)?.join("plugin.lock"), &format!("to build {name}"))?)
}

fn writable(source: &Path) -> Result<PathBuf> {
    let directory = BuildDirectory::path_of(source)?;
    cache::hold(&directory);
    fs::create_dir_all(&directory)?;
    Ok(directory)
}

fn read<T: DeserializeOwned>(source: &Path, name: &str) -> Option<T> {
    serde_json::from_slice(&fs::read(BuildDirectory::path_of(source).ok()?.join(name)).ok()?).ok()
}

/// Ignores errors, because a missing record only causes another build.
fn write(source: &Path, name: &str, record: &impl Serialize) {
    let write = || replace_file(&writable(source)?.join(name), &serde_json::to_vec(record)?);
    let _ = write();
}
