//! Decides which component runs. A project is built if its sources have changed. If an old build has to run
//! instead, the end of the command's output says so.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::SystemTime;

use anyhow::{Context, Result, anyhow, bail};
use glomers_campaign::trial::spec::shell::quoted_path;
use glomers_protocol::HOST;
use glomers_toolchains::{
    Build, Missing, existing_component, from_here, go_plugins_below, lacks_toolchain, newer_source, source_of,
};

use super::search::{Location, UserDirectories, locate, name_from_here};
use crate::cli::terminal::{add_caveat, lock, note_once, with_spinner};
use crate::cli::{build_log, bundled};

/// What precedes the command that builds a stale component.
const ADVICE: &str = "to rebuild it, run";

/// When a project that has a component is built again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::cli) enum Rebuild {
    /// The compiler decides, so a change of its settings or of an installed package counts too.
    Always,
    #[default]
    IfChanged,
    /// A stored run needs the component that it ran.
    Never,
}

/// The component that runs.
#[derive(Clone)]
pub(in crate::cli) struct Resolved {
    pub component: PathBuf,
    /// Why it may lack the user's latest changes, and what to do.
    pub staleness: Option<String>,
}

/// The projects that have been resolved, or the texts of their errors. All tests of a command, or of a `host dev`
/// round, use one build.
static PROJECTS: Mutex<BTreeMap<PathBuf, Result<Resolved, String>>> = Mutex::new(BTreeMap::new());

/// Makes the next resolution read the sources again.
pub(in crate::cli) fn forget_builds() {
    lock(&PROJECTS).clear();
}

/// The component for the value of `--plugin`, in a command that the user has typed.
pub(in crate::cli) fn find(plugin: &str, rebuild: Rebuild) -> Result<PathBuf> {
    component_of(locate(plugin, UserDirectories::default())?, rebuild)
}

/// Like [`find`], after the search.
pub(in crate::cli) fn component_of(location: Location, rebuild: Rebuild) -> Result<PathBuf> {
    let Resolved { component, staleness } = resolve(location, rebuild)?;
    if let Some(text) = staleness {
        add_caveat(format!("warning: this used an old build: {text}"));
        // A hunt can take minutes, so do not wait for its end.
        note_once(text);
    }
    Ok(component)
}

/// Builds the project in a directory, and returns the value of `--plugin` that selects it.
pub(in crate::cli) fn build_project(directory: &Path) -> Result<String> {
    let component = component_of(Location::Directory(directory.to_owned()), Rebuild::Always)?;
    Ok(name_from_here(&canonical(directory)?, &component))
}

/// Builds a plugin as far as `rebuild` allows. One that has no component is always built.
pub(in crate::cli) fn resolve(location: Location, rebuild: Rebuild) -> Result<Resolved> {
    match location {
        Location::File(component) => Ok(as_it_is(component, ADVICE)),
        Location::Named { source, component } => {
            once(&source, |source| match (component, bundled::Source::at(source)) {
                (None, Some(bundled)) => {
                    bundled.component().map(|component| Resolved { component, staleness: None })
                }
                (component, _) => update(source, component, rebuild),
            })
        }
        Location::Directory(source) => once(&source, |source| {
            if let Some(first) = go_plugins_below(source).first() {
                bail!(
                    "{} holds plugins further down; pass one of them, such as {}",
                    from_here(source),
                    from_here(first)
                );
            }
            let component = (rebuild != Rebuild::Always).then(|| existing_component(source)).flatten();
            update(source, component, rebuild)
        }),
    }
}

fn canonical(directory: &Path) -> Result<PathBuf> {
    dunce::canonicalize(directory).with_context(|| format!("cannot find {}", directory.display()))
}

/// Calls `resolve` with the canonical path, unless the project has been resolved already.
fn once(source: &Path, resolve: impl FnOnce(&Path) -> Result<Resolved>) -> Result<Resolved> {
    let source = canonical(source)?;
    if let Some(known) = lock(&PROJECTS).get(&source).cloned() {
        return known.map_err(|text| anyhow!(text));
    }
    let result = resolve(&source);
    // Grading needs the types of these errors.
    if !result.as_ref().is_err_and(|error| error.is::<Missing>() || error.is::<std::io::Error>()) {
        lock(&PROJECTS).insert(source, result.as_ref().cloned().map_err(|error| format!("{error:#}")));
    }
    result
}

fn update(source: &Path, component: Option<PathBuf>, rebuild: Rebuild) -> Result<Resolved> {
    let existing = component.map(|component| as_it_is(component, ADVICE));
    match (existing, rebuild) {
        (Some(existing), Rebuild::Never) => return Ok(existing),
        (Some(existing), Rebuild::IfChanged) if existing.staleness.is_none() => return Ok(existing),
        _ => {}
    }
    let (profile, now) = (bundled::profile_of(source), SystemTime::now());
    let build = with_spinner(&format!("building {}", from_here(source)), || match rebuild {
        Rebuild::Always => Build::run(source, profile),
        _ => Build::shared(source, profile, now),
    });
    build.warnings.into_iter().for_each(build_log::warn);
    let error = match build.result {
        Ok(built) => return Ok(Resolved { component: built.wasm, staleness: None }),
        Err(error) => error,
    };
    build_log::add_failure(build.inputs.inputs().clone());
    match lacks_toolchain(source).then(|| existing_component(source)).flatten() {
        Some(component) => Ok(as_it_is(component, &format!("{error:#}. Then run"))),
        None => Err(error),
    }
}

/// A component that is not built again. If it is stale, `advice` precedes the command that builds it.
fn as_it_is(component: PathBuf, advice: &str) -> Resolved {
    let staleness = newer_source(&component).zip(source_of(&component)).map(|(newer, source)| {
        let relation = if newer.exists() { "is older than" } else { "was built from the deleted file" };
        let (newer, wasm, source) =
            (from_here(&newer), from_here(&component), quoted_path(from_here(&source)));
        format!(
            "{wasm} {relation} {newer}, so it may lack your latest changes; {advice}: {HOST} build {source}"
        )
    });
    Resolved { component, staleness }
}
