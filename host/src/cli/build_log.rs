//! What the builds of plugins and programs report besides their results. `host dev` collects it, because it
//! clears the screen after the builds, and must watch the files in which an error can be fixed.

use std::sync::Mutex;

use glomers_toolchains::Inputs;

use super::terminal::{lock, note_once};

static COLLECTED: Mutex<Option<BuildLog>> = Mutex::new(None);

#[derive(Default)]
pub(super) struct BuildLog {
    /// One line each, without repetitions.
    pub warnings: Vec<String>,
    /// The inputs of the builds that failed, if any did.
    pub failed: Option<Inputs>,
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

pub(super) fn add_failure(inputs: Inputs) {
    if let Some(log) = &mut *lock(&COLLECTED) {
        log.failed.get_or_insert_default().merge(inputs);
    }
}
