//! Finds and loads the plugin that `--plugin` names. Maelstrom starts nodes in the system's temporary
//! directory, so a relative path is resolved against more than the working directory.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{env, fmt};

use anyhow::{Context, Result, bail};
use clap::ValueEnum;
pub(super) use glomers_campaign::subject::plugin::is_bare_name;
use glomers_campaign::trial::load;
pub(super) use glomers_campaign::trial::load::{engine, read};
pub(super) use glomers_campaign::trial::spec::setting;
use glomers_campaign::trial::spec::shell::quoted_path;
use glomers_protocol::HOST;
use glomers_runtime::guest::{Cache, Level, Plugin, draft};
pub(super) use glomers_toolchains::from_here;
use serde::{Deserialize, Serialize};

use super::terminal::{note_once, with_spinner};
use super::{advice, bundled, program};

/// The maximum number of available plugins that the error for an unknown name lists.
const MAX_LISTED: usize = 12;

/// The error for a user's plugin whose source is in the search path, but whose component is not.
#[derive(Debug)]
pub(super) struct NotBuilt {
    plugin: String,
    source: PathBuf,
}

impl fmt::Display for NotBuilt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (plugin, source) = (&self.plugin, quoted_path(from_here(&self.source)));
        match glomers_toolchains::component_of(&self.source).ok().filter(|component| component.is_file()) {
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

/// The lowest level of log lines to keep.
#[derive(Clone, Copy, Debug, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum LogLevel {
    Trace,
    Debug,
    Info,
    Warn,
    Error,
}

impl From<LogLevel> for Level {
    fn from(level: LogLevel) -> Level {
        match level {
            LogLevel::Trace => Level::Trace,
            LogLevel::Debug => Level::Debug,
            LogLevel::Info => Level::Info,
            LogLevel::Warn => Level::Warn,
            LogLevel::Error => Level::Error,
        }
    }
}

fn plugins_dir() -> Option<PathBuf> {
    env::var_os("GLOMERS_PLUGINS").map(PathBuf::from)
}

/// The paths at which a plugin may be, in search order.
pub(super) fn candidate_paths(plugin: &str) -> Vec<PathBuf> {
    search_path(plugin, None).concat()
}

fn search_path(plugin: &str, shell_dir: Option<&Path>) -> [Vec<PathBuf>; 2] {
    let executable = env::current_exe().unwrap_or_default();
    let here = env::current_dir().unwrap_or_default();
    candidates(plugin, plugins_dir().as_deref(), shell_dir.filter(|dir| *dir != here), &here, &executable)
}

/// The result of a search for a plugin.
pub(super) enum Location {
    File(PathBuf),
    /// A bundled plugin that has not been built in its checkout.
    Unbuilt(bundled::Source),
}

impl Location {
    /// Returns the component's path, and builds a bundled plugin if necessary.
    pub fn into_file(self) -> Result<PathBuf> {
        match self {
            Location::File(path) => Ok(path),
            Location::Unbuilt(source) => source.component(),
        }
    }
}

/// Finds the component that `--plugin` names, and builds a bundled plugin on its first use.
pub(super) fn find(plugin: &str) -> Result<PathBuf> {
    find_from(plugin, None)
}

/// Like [`find`], but looks in the directory of the user's shell before the working directory.
pub(super) fn find_from(plugin: &str, shell_dir: Option<&Path>) -> Result<PathBuf> {
    locate(plugin, shell_dir)?.into_file()
}

/// Searches for a plugin without building it. The error says how to get a missing plugin.
pub(super) fn locate(plugin: &str, shell_dir: Option<&Path>) -> Result<Location> {
    let groups = search_path(plugin, shell_dir);
    if !is_bare_name(plugin) && !plugin.ends_with(".wasm") {
        program::refuse_as_plugin(Path::new(plugin))?;
    }
    // A user's plugin that is not built yet must not fall back to the host's plugin of the same name.
    for (group, is_users) in groups.iter().zip([true, false]) {
        // If the user has a `plugins` directory, a missing file in it must be an error. Do not substitute the
        // bundled plugin of the same name.
        let is_substitute = !is_users && !is_bare_name(plugin);
        if is_substitute
            && Path::new(plugin).starts_with("plugins")
            && shell_dir.unwrap_or(Path::new(".")).join("plugins").is_dir()
        {
            break;
        }
        let announce = |found: &Path| {
            if is_substitute {
                note_once(format!(
                    "there is no {plugin} here, so using {}, which is above the {HOST} executable",
                    found.display()
                ));
            }
        };
        if let Some(found) = group.iter().find(|path| path.is_file()) {
            announce(found);
            return Ok(Location::File(found.clone()));
        }
        if let Some(source) = group.iter().find_map(|path| glomers_toolchains::source_of(path)) {
            let Some(bundled) = bundled::Source::at(&source) else {
                bail!(NotBuilt { plugin: plugin.to_owned(), source });
            };
            announce(&source.with_extension("wasm"));
            return Ok(Location::Unbuilt(bundled));
        }
    }
    let tried = groups.concat();
    if let Some(found) = bundled::find(plugin)? {
        return Ok(Location::File(found));
    }
    if glomers_toolchains::is_plugin(Path::new(plugin)) {
        bail!(NotBuilt { plugin: plugin.to_owned(), source: plugin.into() });
    }
    if !is_bare_name(plugin) {
        let mut seen = BTreeSet::new();
        let places =
            tried.iter().filter(|path| !path.is_file() && seen.insert(std::path::absolute(path).ok()));
        let places: Vec<_> = places.map(|path| path.display().to_string()).collect();
        let advice = advice_for_path(Path::new(plugin), &bundled_names(plugin));
        bail!("no plugin {plugin}{advice}; tried {}", places.join(", "));
    }
    program::refuse_as_plugin(Path::new(plugin))?;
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
    bail!("no plugin {plugin}{available}; {places}; {advice}");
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

/// Warns if a component is older than its sources, as it is after an edit or a failed build.
pub(super) fn warn_if_stale(wasm: &Path) {
    let (Some(newer), Some(source)) =
        (glomers_toolchains::newer_source(wasm), glomers_toolchains::source_of(wasm))
    else {
        return;
    };
    let relation = if newer.exists() { "is older than" } else { "was built from the deleted file" };
    let (newer, wasm, source) = (from_here(&newer), from_here(wasm), quoted_path(from_here(&source)));
    note_once(format!(
        "{wasm} {relation} {newer}, so it may lack your latest changes; to rebuild it, run: {HOST} build {source}"
    ));
}

/// The names that `--plugin` accepts in the working directory, for shell completion.
pub(super) fn known() -> BTreeSet<String> {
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

/// The value of `--plugin` that selects this component: its name if the search finds it, or else its path.
pub(super) fn name_from_here(wasm: &Path) -> String {
    let name = wasm.file_stem().unwrap_or_default().to_string_lossy().into_owned();
    let Ok(Location::File(found)) = locate(&name, None) else { return from_here(wasm) };
    if dunce::canonicalize(found).is_ok_and(|found| found == wasm) { name } else { from_here(wasm) }
}

/// Puts a plugin's optimized code in the cache.
pub(super) fn optimize(path: &Path) -> Result<()> {
    let wasm = read(path)?;
    while_compiling(path, || load::plugin(path, &wasm, 1)).map(drop)
}

/// Loads a plugin as a real node does.
pub(super) fn load_for_node(path: &Path) -> Result<Plugin> {
    let (wasm, engine) = (read(path)?, load::engine(1)?);
    while_compiling(path, || Ok(draft::load_for_node(engine, &Cache::for_user(), &wasm)?))
        .with_context(|| format!("cannot use {}", path.display()))
}

/// Compiles a plugin for a simulation with the given number of nodes.
pub(super) fn compile(path: &Path, wasm: &[u8], nodes: usize) -> Result<Plugin> {
    while_compiling(path, || load::tiered_plugin(path, wasm, nodes))
}

fn while_compiling(path: &Path, compile: impl FnOnce() -> Result<Plugin>) -> Result<Plugin> {
    with_spinner(&format!("compiling {}", from_here(path)), compile)
}

/// The paths to try, in two groups: those in the user's directories, and those above the executable.
fn candidates(
    plugin: &str,
    plugins_dir: Option<&Path>,
    shell_dir: Option<&Path>,
    here: &Path,
    executable: &Path,
) -> [Vec<PathBuf>; 2] {
    let path = if is_bare_name(plugin) {
        PathBuf::from(format!("plugins/{plugin}.wasm"))
    } else {
        PathBuf::from(plugin)
    };
    if path.is_absolute() {
        return [vec![path], Vec::new()];
    }
    let resolve = |path: &Path| {
        let in_shell_dir = shell_dir.filter(|_| path.is_relative()).map(|dir| dir.join(path));
        in_shell_dir.into_iter().chain([path.to_owned()])
    };
    let mut candidates: Vec<_> = resolve(&path).collect();
    for dir in plugins_dir.into_iter().flat_map(resolve) {
        candidates.push(dir.join(&path));
        // $GLOMERS_PLUGINS may name the `plugins` directory itself, instead of its parent.
        candidates.extend(path.strip_prefix("plugins").ok().map(|rest| dir.join(rest)));
    }
    if path.starts_with("plugins") {
        // The command may have been run in a subdirectory of the project.
        let above = shell_dir.into_iter().chain([here]).flat_map(|dir| dir.ancestors().skip(1));
        candidates.extend(above.map(|dir| dir.join(&path)));
    }
    [candidates, executable.ancestors().skip(1).map(|dir| dir.join(&path)).collect()]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tried(plugin: &str) -> Vec<String> {
        let found =
            candidates(plugin, Some(Path::new("/p")), None, Path::new("/w/x"), Path::new("/a/target/host"));
        found.iter().flatten().map(|path| path.display().to_string()).collect()
    }

    #[test]
    fn a_bare_name_means_a_file_in_plugins() {
        let expected = [
            "plugins/x.wasm",
            "/p/plugins/x.wasm",
            "/p/x.wasm",
            "/w/plugins/x.wasm",
            "/plugins/x.wasm",
            "/a/target/plugins/x.wasm",
            "/a/plugins/x.wasm",
            "/plugins/x.wasm",
        ];
        assert_eq!(tried("x"), expected);
        assert_eq!(tried("plugins/x.wasm"), expected);
    }

    #[test]
    fn a_missing_path_suggests_only_a_plugin_that_is_bundled() {
        let advice = |path: &str| advice_for_path(Path::new(path), &["broadcast".to_owned()]);
        assert!(advice("plugins/broadcast.wasm").ends_with("--plugin broadcast"));
        assert_eq!(advice("plugins/mine.wasm"), "");
    }

    #[test]
    fn other_paths_are_taken_as_they_are() {
        assert_eq!(tried("/abs/x.wasm"), ["/abs/x.wasm"]);
        assert_eq!(
            tried("y/x.wasm"),
            ["y/x.wasm", "/p/y/x.wasm", "/a/target/y/x.wasm", "/a/y/x.wasm", "/y/x.wasm"]
        );
        assert_eq!(tried("x.wasm")[0], "x.wasm");
    }
}
