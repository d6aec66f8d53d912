//! Builds the program of `--program` once per command, and recognizes a program that was passed as a plugin.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use anyhow::{Result, anyhow, bail};
use glomers_campaign::subject::program::explain_unsupported;
use glomers_campaign::trial::spec::shell::quoted;
use glomers_protocol::HOST;
use glomers_runtime::program::ProcessModel;
use glomers_toolchains::program::{self, Native, Program, Unsupported};
use glomers_toolchains::{Inputs, Missing};

use super::build_log;
use super::terminal::with_spinner;

/// A program, or the text of its build error.
type Outcome = Result<Program, String>;

/// The programs that have been built, by path and model. All tests of a command, or of a `host dev` round,
/// use one build.
static BUILT: Mutex<BTreeMap<(PathBuf, ProcessModel), Outcome>> = Mutex::new(BTreeMap::new());

/// Makes [`build_for`] read the sources again.
pub(super) fn forget_builds() {
    BUILT.lock().unwrap_or_else(PoisonError::into_inner).clear();
}

/// Builds a program for the latest process model, without a spinner or advice.
pub(super) fn compile(path: &Path) -> Result<()> {
    build_once(path, ProcessModel::LATEST, || program::build_for(path, ProcessModel::LATEST)).map(drop)
}

/// Calls `build`, unless the program at `path` has been built already, or has failed to compile.
pub(super) fn build_once(
    path: &Path,
    model: ProcessModel,
    build: impl FnOnce() -> Result<Program>,
) -> Result<Program> {
    let built = || BUILT.lock().unwrap_or_else(PoisonError::into_inner);
    let key = (dunce::canonicalize(path).unwrap_or_else(|_| path.to_owned()), model);
    if let Some(known) = built().get(&key).cloned() {
        return known.map_err(|text| anyhow!(text));
    }
    let result = build();
    if let Err(error) = &result {
        let mut inputs = Inputs::default();
        inputs.add_mentioned(&format!("{error:#}"), &program::project_of(&key.0));
        build_log::add_failure(inputs);
    }
    let outcome = match &result {
        Ok(program) => Ok(program.clone()),
        // Callers need the types of these errors.
        Err(error) if error.is::<Unsupported>() || error.is::<Missing>() || error.is::<std::io::Error>() => {
            return result;
        }
        Err(error) => Err(format!("{error:#}")),
    };
    built().insert(key, outcome);
    result
}

/// Like [`build_for`], for the latest process model.
#[cfg(unix)]
pub(super) fn build(path: &Path, advice: impl FnOnce(&Native) -> String) -> Result<Program> {
    build_for(path, ProcessModel::LATEST, advice)
}

/// Builds a program and prints its notes. If the program cannot be simulated, `advice` supplies a suggestion
/// for the error message.
pub(super) fn build_for(
    path: &Path,
    model: ProcessModel,
    advice: impl FnOnce(&Native) -> String,
) -> Result<Program> {
    build_and_report(path, path, model, advice, || program::build_for(path, model))
}

/// Like [`build_for`], for the Go package with this import path.
pub(super) fn build_go_package(
    directory: &Path,
    package: &str,
    model: ProcessModel,
    advice: impl FnOnce(&Native) -> String,
) -> Result<Program> {
    let build = || program::build_go_package(directory, package, model);
    build_and_report(&directory.join(package), Path::new(package), model, advice, build)
}

fn build_and_report(
    key: &Path,
    shown: &Path,
    model: ProcessModel,
    advice: impl FnOnce(&Native) -> String,
    build: impl FnOnce() -> Result<Program>,
) -> Result<Program> {
    let built = build_once(key, model, || with_spinner(&format!("building {}", shown.display()), build));
    let built = built.map_err(|error| explain_unsupported(error, shown, advice))?;
    built.notes.iter().for_each(|text| build_log::warn(format!("note: {text}")));
    Ok(built)
}

/// Fails with a pointer to `--program` if `path`, given where a plugin was expected, is a stdio program.
pub(super) fn refuse_as_plugin(path: &Path) -> Result<()> {
    if program::is_program(path) {
        let can_adopt = path.is_dir() && program::is_go(path);
        let path = quoted(&path.to_string_lossy());
        let adoption = match can_adopt {
            true => format!(" To make it one, run `{HOST} new {path}` and make the edits that it lists."),
            false => String::new(),
        };
        bail!(
            "{path} is an ordinary program, not a plugin.{adoption} A program needs no separate build: {HOST} test -w WORKLOAD --program {path}"
        );
    }
    Ok(())
}
