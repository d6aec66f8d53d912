//! Builds the program of `--program` once per command, and recognizes a program that was passed as a plugin.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use glomers_campaign::subject::program::explain_unsupported;
use glomers_campaign::trial::spec::shell::quoted;
use glomers_protocol::{HOST, watch};
use glomers_toolchains::Inputs;
use glomers_toolchains::program::{self, Native, Program};

use super::build_log::{self, Builds};
use super::terminal::{lock, with_spinner};
use super::tested;

static BUILT: Builds<PathBuf, Program> = Builds::new(BTreeMap::new());

/// Makes [`build`] read the sources again.
pub(super) fn forget_builds() {
    lock(&BUILT).clear();
}

/// Builds a program without a spinner or advice.
pub(super) fn compile(path: &Path, package: Option<&str>) -> Result<()> {
    build_once(path, package).map(drop)
}

/// Builds the program at `path`, or the Go `package` as seen from there, unless that has been tried already.
fn build_once(path: &Path, package: Option<&str>) -> Result<Program> {
    let real = dunce::canonicalize(path).or_else(|_| std::path::absolute(path)).unwrap_or(path.to_owned());
    let (source, began) = (package.map_or(real.clone(), |package| real.join(package)), watch::now());
    build_log::once(&BUILT, source.clone(), || {
        let result = match package {
            Some(package) => program::build_go_package(path, package),
            None => program::build(path),
        };
        let inputs = || match &result {
            Ok(_) => program::inputs_of(&source).unwrap_or_else(|| Inputs::from_iter([&real])),
            Err(error) => Inputs::after_failure(&program::project_of(&real), &format!("{error:#}")),
        };
        build_log::add_inputs(|| inputs().read_since(began));
        result
    })
}

/// Builds a program and prints its notes. If the program cannot be simulated, `advice` supplies a suggestion
/// for the error message.
pub(super) fn build(
    path: &Path,
    package: Option<&str>,
    advice: impl FnOnce(&Native) -> String,
) -> Result<Program> {
    let shown = package.map_or(path, Path::new);
    tested::add(path);
    let built = with_spinner(&format!("building {}", shown.display()), || build_once(path, package));
    let built = built.map_err(|error| explain_unsupported(error, shown, advice))?;
    built.notes.iter().for_each(|text| build_log::warn(format!("note: {text}")));
    Ok(built)
}

/// Loads the build of the program at `path` that a stored run has kept in the file `image`.
pub(super) fn recorded(path: &Path, image: &Path) -> Result<Program> {
    tested::add_recorded(&path.to_string_lossy());
    let restore = || program::restore(std::fs::read(image)?);
    with_spinner("loading the recorded build", restore)
        .with_context(|| format!("cannot use {}", image.display()))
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
