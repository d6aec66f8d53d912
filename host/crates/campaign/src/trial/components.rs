//! Keeps the bytes of recently loaded plugin components and program images in memory, so that a run can be stored
//! with the exact build that it used.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::{fs, io};

use glomers_report::store::components;

use super::Keeping;
use super::scenario::Scenario;

/// The maximum number of components to remember. A limit is needed because `host dev` loads a new component
/// after each save.
const MAX_COMPONENTS: usize = 4;

/// Each component with its hash, newest first.
static LOADED: Mutex<VecDeque<(String, Arc<[u8]>)>> = Mutex::new(VecDeque::new());

pub(crate) fn remember(hash: &str, wasm: Arc<[u8]>) {
    let mut loaded = LOADED.lock().unwrap_or_else(PoisonError::into_inner);
    loaded.retain(|(other, _)| other != hash);
    loaded.push_front((hash.to_owned(), wasm));
    loaded.truncate(MAX_COMPONENTS);
}

/// Saves the component that the run in `folder` used. Does nothing for a shell run, whose directory already
/// contains all of its builds.
pub(super) fn keep(keeping: &Keeping, folder: &Path, has_failed: bool) -> io::Result<()> {
    let hash = keeping.plugin.as_ref().and_then(|plugin| plugin.hash.as_ref());
    let loaded =
        LOADED.lock().unwrap_or_else(PoisonError::into_inner).iter().find(|it| Some(&it.0) == hash).cloned();
    let Some((hash, wasm)) = loaded.filter(|_| !folder.join(super::builds::DIRECTORY).exists()) else {
        return Ok(());
    };
    components::keep(&keeping.store, &hash, &wasm, !keeping.program.is_empty(), has_failed.then_some(folder))
}

/// Returns the path of the component that was saved with a stored run, if the file still exists and its hash
/// matches.
pub fn recorded(scenario: &Scenario) -> Option<PathBuf> {
    let hash = scenario.header.plugin.as_ref()?.hash.as_ref()?;
    let mut candidates = components::candidates(dunce::canonicalize(&scenario.path).ok()?.parent()?, hash);
    candidates.find(|file| fs::read(file).is_ok_and(|wasm| blake3::hash(&wasm).to_hex().as_str() == hash))
}
