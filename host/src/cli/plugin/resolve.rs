//! Decides which component a command runs, and remembers it for the verdict. A name or a directory means the
//! current sources. An old build runs only if its path or a stored run asks for it.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Result, bail};
use glomers_campaign::trial::spec::shell::quoted_path;
use glomers_protocol::HOST;
use glomers_toolchains::{
    Build, Freshness, Purpose, canonical, existing_component, from_here, go_plugins_below, source_of,
    test_component,
};

use super::search::{Location, locate};
use crate::cli::build_log::{self, Builds};
use crate::cli::terminal::{add_caveat, lock, with_spinner};
use crate::cli::{bundled, tested};

/// Whether a project that has a component is built again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::cli) enum Rebuild {
    #[default]
    Always,
    /// A stored run needs the component that it ran.
    Never,
}

/// The component that runs.
pub(in crate::cli) struct Resolved {
    pub component: PathBuf,
    /// Why it may not be what the user expects, and what to do.
    pub caveat: Option<String>,
}

static FOUND: Builds<(String, Rebuild), PathBuf> = Builds::new(BTreeMap::new());

/// Makes the next resolution read the sources again.
pub(in crate::cli) fn forget_builds() {
    lock(&FOUND).clear();
}

/// The component for the value of `--plugin`, in a command that the user has typed.
pub(in crate::cli) fn find(plugin: &str, rebuild: Rebuild) -> Result<PathBuf> {
    find_with(plugin, rebuild, || locate(plugin))
}

/// Like [`find`], with another search. `key` identifies its result.
pub(in crate::cli) fn find_with(
    key: &str,
    rebuild: Rebuild,
    search: impl FnOnce() -> Result<Location>,
) -> Result<PathBuf> {
    build_log::once(&FOUND, (key.to_owned(), rebuild), || {
        let location = search()?;
        let Resolved { component, caveat } = resolve(&location, rebuild)?;
        tested::add(if caveat.is_some() && rebuild == Rebuild::Never { &component } else { location.path() });
        caveat.into_iter().for_each(add_caveat);
        Ok(component)
    })
}

/// Builds a plugin as far as `rebuild` allows. One that has no component is always built.
pub(in crate::cli) fn resolve(location: &Location, rebuild: Rebuild) -> Result<Resolved> {
    let (source, named) = match location {
        Location::File(component) => return Ok(as_it_is(source_of(component).as_deref(), component)),
        Location::Named { source, component } => (canonical(source)?, component.as_deref()),
        Location::Directory(source) => (canonical(source)?, None),
    };
    // Asking Cargo about the whole checkout would take longer than most tests.
    if matches!(location, Location::Named { .. }) && bundled::is_source(&source) {
        match named.map(|component| as_it_is(Some(&source), component)) {
            None => return Ok(Resolved { component: bundled::first_use(&source)?, caveat: None }),
            Some(existing) if existing.caveat.is_none() => return Ok(existing),
            Some(_) => {}
        }
    }
    if rebuild == Rebuild::Never
        && let Some(component) = named.map(Path::to_owned).or_else(|| existing_component(&source))
    {
        let tested = Some(test_component(&source, &component)).filter(|file| file.is_file());
        return Ok(as_it_is(Some(&source), &tested.unwrap_or(component)));
    }
    build(&source, Purpose::Test(named))
}

/// Asks the compiler. `source` is a canonical path.
pub(in crate::cli) fn build(source: &Path, purpose: Purpose<'_>) -> Result<Resolved> {
    if let Some(first) = go_plugins_below(source).first() {
        bail!(
            "{} holds plugins further down; pass one of them, such as {}",
            from_here(source),
            from_here(first)
        );
    }
    let Build { result, caveat, warnings, inputs, .. } =
        with_spinner(&format!("building {}", from_here(source)), || {
            Build::run(source, bundled::profile_of(source), purpose)
        });
    warnings.into_iter().for_each(build_log::warn);
    build_log::add_inputs(|| inputs);
    Ok(Resolved { component: result?, caveat })
}

/// A component that is not built again.
fn as_it_is(source: Option<&Path>, component: &Path) -> Resolved {
    let stale = source.and_then(|source| staleness(&canonical(source).ok()?, component));
    Resolved { component: component.to_owned(), caveat: stale.map(|text| format!("warning: {text}")) }
}

/// Says why `component` is out of date, if it is, and how to rebuild it. `source` is a canonical path.
pub(in crate::cli) fn staleness(source: &Path, component: &Path) -> Option<String> {
    let freshness = Freshness::of(source, component);
    let edited = freshness.change()?;
    let relation = if edited.exists() { "is older than" } else { "was built from the deleted file" };
    let (edited, wasm, source) = (from_here(edited), from_here(component), quoted_path(from_here(source)));
    Some(format!("{wasm} {relation} {edited}; to rebuild it, run: {HOST} build {source}"))
}
