//! The builds that a command has run. `host dev` also collects their warnings and inputs, because it clears
//! the screen after the builds, and must watch those files.

use std::collections::BTreeMap;
use std::sync::Mutex;

use anyhow::{Error, Result};
use glomers_toolchains::program::Unsupported;
use glomers_toolchains::{Inputs, Missing};

use super::terminal::{lock, note_once};

static COLLECTED: Mutex<Option<BuildLog>> = Mutex::new(None);

#[derive(Default)]
pub(super) struct BuildLog {
    /// One line each, without repetitions.
    pub warnings: Vec<String>,
    pub inputs: Inputs,
}

/// Calls `work`, and returns what the builds on any thread have reported meanwhile.
pub(super) fn collect<T>(work: impl FnOnce() -> T) -> (T, BuildLog) {
    *lock(&COLLECTED) = Some(BuildLog::default());
    let result = work();
    (result, lock(&COLLECTED).take().unwrap_or_default())
}

/// Prints a warning once, unless it is being collected.
pub(super) fn warn(text: String) {
    match &mut *lock(&COLLECTED) {
        Some(log) if log.warnings.contains(&text) => {}
        Some(log) => log.warnings.push(text),
        None => note_once(text),
    }
}

pub(super) fn add_inputs(list: impl FnOnce() -> Inputs) {
    if let Some(log) = &mut *lock(&COLLECTED) {
        log.inputs.merge(&list());
    }
}

/// The inputs that have been collected so far.
pub(super) fn inputs() -> Inputs {
    lock(&COLLECTED).as_ref().map(|log| log.inputs.clone()).unwrap_or_default()
}

/// Results of builds, or the texts of their errors. All tests of a command, or of a `host dev` round, use one build.
pub(super) type Builds<K, T> = Mutex<BTreeMap<K, Result<T, String>>>;

/// Calls `build`, unless `known` has its result.
pub(super) fn once<K: Ord, T: Clone>(
    known: &Builds<K, T>,
    key: K,
    build: impl FnOnce() -> Result<T>,
) -> Result<T> {
    if let Some(result) = lock(known).get(&key).cloned() {
        return result.map_err(Error::msg);
    }
    let result = build();
    // Callers need the types of these errors.
    let is_typed = |it: &Error| it.is::<Unsupported>() || it.is::<Missing>() || it.is::<std::io::Error>();
    if !result.as_ref().is_err_and(is_typed) {
        lock(known).insert(key, result.as_ref().cloned().map_err(|error| format!("{error:#}")));
    }
    result
}
