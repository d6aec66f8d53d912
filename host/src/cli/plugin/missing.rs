//! Explains why the search has found no component, and lists the names that it would find.

use std::collections::BTreeSet;
use std::fmt;
use std::path::{Path, PathBuf};

use anyhow::anyhow;
use glomers_campaign::trial::spec::shell::quoted_path;
use glomers_protocol::HOST;
use glomers_toolchains::{existing_component, from_here};

use super::search::{candidate_paths, plugins_dir, search_path};
use crate::cli::{advice, bundled};

/// The maximum number of available plugins that the error for an unknown name lists.
const MAX_LISTED: usize = 12;

/// The error for a user's plugin whose source is in the search path, but whose component is not.
#[derive(Debug)]
pub(in crate::cli) struct NotBuilt {
    pub plugin: String,
    pub source: PathBuf,
}

impl fmt::Display for NotBuilt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (plugin, source) = (&self.plugin, quoted_path(from_here(&self.source)));
        match existing_component(&self.source) {
            Some(component) => {
                write!(
                    f,
                    "the plugin {plugin} is built, but is not in the search path; pass its path instead: {}",
                    quoted_path(from_here(&component))
                )
            }
            None => write!(f, "the plugin {plugin} is not built yet; run: {HOST} build {source}"),
        }
    }
}

impl std::error::Error for NotBuilt {}

pub(super) fn missing_path(plugin: &str, tried: &[PathBuf], bases: &[PathBuf]) -> anyhow::Error {
    if let Some(directory) = bases.iter().map(|base| base.join(plugin)).find(|path| path.is_dir()) {
        let not_a_library = || {
            anyhow!("{plugin} is not a plugin: its Cargo.toml lacks crate-type = [\"cdylib\"] under [lib]")
        };
        return glomers_toolchains::component_of(&directory).err().unwrap_or_else(not_a_library);
    }
    let mut seen = BTreeSet::new();
    let places = tried.iter().filter(|path| !path.is_file() && seen.insert(std::path::absolute(path).ok()));
    let places: Vec<_> = places.map(|path| path.display().to_string()).collect();
    let advice = advice_for_path(Path::new(plugin), &bundled_names(plugin));
    anyhow!("no plugin {plugin}{advice}; tried {}", places.join(", "))
}

pub(super) fn unknown_name(plugin: &str, tried: &[PathBuf]) -> anyhow::Error {
    let configured =
        plugins_dir().map(|dir| format!(" {} ($GLOMERS_PLUGINS),", dir.display())).unwrap_or_default();
    let places = format!(
        "searched `plugins` here and in each parent directory,{configured} and above the {HOST} executable"
    );
    let available = tried.iter().map(|path| names_beside(path)).find(|names| !names.is_empty());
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
    anyhow!("no plugin {plugin}{available}; {places}; {advice}")
}

/// The names of the plugins that this executable carries, and of those in the checkout that contains it.
fn bundled_names(plugin: &str) -> Vec<String> {
    let name = Path::new(plugin).file_stem().unwrap_or_default().to_string_lossy();
    let [_, above_executable] = search_path(&name, None);
    above_executable.iter().flat_map(|path| names_beside(path)).chain(bundled::names()).collect()
}

/// Advice for a missing path, if the user may have meant a bundled plugin.
fn advice_for_path(path: &Path, bundled: &[String]) -> String {
    let name = path.file_stem().unwrap_or_default().to_string_lossy();
    if bundled.iter().any(|bundled| *bundled == name) {
        format!("; to run the bundled plugin, pass only its name: --plugin {name}")
    } else if bundled.is_empty() && path.parent().is_some_and(|parent| parent.ends_with("plugins")) {
        format!(
            "; build yours with `{HOST} build`. This debug build has no bundled plugins; for those, run it in its checkout, or \
             install it with `cargo install --path host`"
        )
    } else {
        String::new()
    }
}

/// The names that `--plugin` accepts in the working directory, for shell completion.
pub(in crate::cli) fn known() -> BTreeSet<String> {
    candidate_paths("any").iter().flat_map(|path| names_beside(path)).chain(bundled::names()).collect()
}

/// The names of the components and bundled plugins in the directory of `wasm`, in alphabetical order.
fn names_beside(wasm: &Path) -> Vec<String> {
    let entries = wasm.parent().and_then(|dir| std::fs::read_dir(dir).ok()).into_iter().flatten().flatten();
    let paths = entries.map(|entry| entry.path()).filter(|path| !glomers_toolchains::is_editor_file(path));
    let plugins = paths.filter(|path| {
        path.extension().is_some_and(|end| end == "wasm") || bundled::Source::at(path).is_some()
    });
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
