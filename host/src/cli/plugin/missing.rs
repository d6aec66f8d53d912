//! Explains why the search has found no component, and lists the names that it would find.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::anyhow;
use glomers_campaign::trial::spec::shell::quoted_path;
use glomers_protocol::HOST;
use glomers_toolchains::{existing_component, from_here};

use super::order::{Kind, Place, places, plugins_dir};
use super::search::as_argument;
use crate::cli::{advice, bundled};

/// The maximum number of available plugins that the error for an unknown name lists.
const MAX_LISTED: usize = 12;

/// The error for a user's plugin whose source is in the search path, but whose component is not.
pub(in crate::cli) fn not_built(plugin: &str, source: &Path) -> anyhow::Error {
    match existing_component(source).map(|component| quoted_path(from_here(&component))) {
        Some(file) => anyhow!(
            "the plugin {plugin} is built, but is not in the search path; pass its path instead: {file}"
        ),
        None => anyhow!(
            "the plugin {plugin} is not built yet; run: {HOST} build {}",
            quoted_path(from_here(source))
        ),
    }
}

pub(super) fn ambiguous(name: &str, sources: &[PathBuf]) -> anyhow::Error {
    let paths: Vec<_> = sources.iter().map(|source| quoted_path(as_argument(source))).collect();
    anyhow!("several plugins are called {name}; pass the directory of one: {}", paths.join(", "))
}

pub(super) fn missing_path(plugin: &str, tried: &[PathBuf]) -> anyhow::Error {
    if let Some(directory) = tried.first().filter(|path| path.is_dir()) {
        let not_a_library = || {
            anyhow!("{plugin} is not a plugin: its Cargo.toml lacks crate-type = [\"cdylib\"] under [lib]")
        };
        return glomers_toolchains::component_of(directory).err().unwrap_or_else(not_a_library);
    }
    let mut seen = BTreeSet::new();
    let places = tried.iter().filter(|path| seen.insert(*path));
    let places: Vec<_> = places.map(|path| from_here(path)).collect();
    let advice = advice_for_path(Path::new(plugin), &bundled_names());
    anyhow!("no plugin {plugin}{advice}; tried {}", places.join(", "))
}

pub(super) fn unknown_name(plugin: &str) -> anyhow::Error {
    let configured =
        plugins_dir().map(|dir| format!(" {} ($GLOMERS_PLUGINS),", dir.display())).unwrap_or_default();
    let searched = format!(
        "`plugins` here and in each parent directory, the repository,{configured} and above the {HOST} executable"
    );
    let available = places().iter().map(names_in).find(|names| !names.is_empty());
    let available = available.unwrap_or_else(bundled::names);
    let available = match available.len() {
        0 => String::new(),
        count => format!(
            "; available: {}{}",
            available[..count.min(MAX_LISTED)].join(", "),
            if count > MAX_LISTED { ", …" } else { "" }
        ),
    };
    let advice = match advice::similar(plugin, known().iter().map(String::as_str)) {
        Some(name) => format!("did you mean {name}?"),
        None => format!("to create it, run: {HOST} new {}", quoted_path(plugin)),
    };
    anyhow!("no plugin {plugin}{available}; searched {searched}; {advice}")
}

/// The names of the plugins that this executable carries, and of those in the checkout that contains it.
fn bundled_names() -> Vec<String> {
    places()
        .iter()
        .filter(|place| place.kind == Kind::AboveExecutable)
        .flat_map(names_in)
        .chain(bundled::names())
        .collect()
}

/// Advice for a missing path, if the user may have meant a bundled plugin.
fn advice_for_path(path: &Path, bundled: &[String]) -> String {
    let name = path.file_stem().unwrap_or_default().to_string_lossy();
    if bundled.iter().any(|bundled| *bundled == name) {
        format!("; to run the bundled plugin, pass only its name: --plugin {name}")
    } else if bundled.is_empty() && path.parent().is_some_and(|parent| parent.ends_with("plugins")) {
        format!(
            "; build yours with `{HOST} build`. This debug build has no bundled plugins; for those, run it in its checkout, or \
             install it with `cargo install --locked --path host`"
        )
    } else {
        String::new()
    }
}

/// The names that `--plugin` accepts in the working directory, for shell completion.
pub(in crate::cli) fn known() -> BTreeSet<String> {
    places().iter().flat_map(names_in).chain(bundled::names()).collect()
}

/// The names of the components and bundled plugins in a place, in alphabetical order.
fn names_in(place: &Place) -> Vec<String> {
    let entries = std::fs::read_dir(place.plugins()).into_iter().flatten().flatten();
    let paths = entries.map(|entry| entry.path()).filter(|path| !glomers_toolchains::is_editor_file(path));
    let plugins =
        paths.filter(|path| path.extension().is_some_and(|end| end == "wasm") || bundled::is_source(path));
    let mut names: Vec<_> =
        plugins.filter_map(|path| Some(path.file_stem()?.to_string_lossy().into_owned())).collect();
    names.sort();
    names.dedup();
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_path_suggests_only_a_plugin_that_is_bundled() {
        let advice = |path: &str| advice_for_path(Path::new(path), &["broadcast".to_owned()]);
        assert!(advice("plugins/broadcast.wasm").ends_with("--plugin broadcast"));
        assert_eq!(advice("plugins/mine.wasm"), "");
    }
}
