//! Finds the component or the project that `--plugin` names, and builds nothing. Maelstrom starts nodes in the
//! system's temporary directory, so a relative path is resolved against more than the working directory.

use std::env;
use std::path::{Path, PathBuf};

use anyhow::{Result, bail};
use glomers_protocol::HOST;
use glomers_toolchains::{existing_component, from_here, source_of};

use super::missing::{NotBuilt, missing_path, unknown_name};
use crate::cli::terminal::note_once;
use crate::cli::{bundled, program};

/// The result of a search for a plugin.
pub(in crate::cli) enum Location {
    /// A component that was given by its path, or that has no sources.
    File(PathBuf),
    /// The sources of a plugin that was given by its name, and its component if it has been built.
    Named { source: PathBuf, component: Option<PathBuf> },
    /// A project that was given by its directory.
    Directory(PathBuf),
}

impl Location {
    /// The location of a component that was found by its name.
    pub fn of_name(component: PathBuf) -> Location {
        match source_of(&component) {
            Some(source) => Location::Named { source, component: Some(component) },
            None => Location::File(component),
        }
    }
}

/// Where the user is, if that may differ from the working directory.
#[derive(Clone, Copy, Default)]
pub(in crate::cli) struct UserDirectories<'a> {
    /// The directory of the user's shell. It precedes the working directory.
    pub shell: Option<&'a Path>,
    /// Whether the working directory is the temporary one, into which anyone can put a project.
    pub is_moved: bool,
    /// Lists further directories, which precede only the bundled plugins.
    pub callers: Option<&'a dyn Fn() -> Vec<PathBuf>>,
}

pub(super) fn plugins_dir() -> Option<PathBuf> {
    env::var_os("GLOMERS_PLUGINS").map(PathBuf::from)
}

/// The paths at which a plugin may be, in search order.
pub(in crate::cli) fn candidate_paths(plugin: &str) -> Vec<PathBuf> {
    search_path(plugin, None).concat()
}

pub(super) fn search_path(plugin: &str, shell_dir: Option<&Path>) -> [Vec<PathBuf>; 2] {
    let executable = env::current_exe().unwrap_or_default();
    let here = env::current_dir().unwrap_or_default();
    candidates(plugin, plugins_dir().as_deref(), shell_dir.filter(|dir| *dir != here), &here, &executable)
}

/// Whether `plugin` is a name, as opposed to a path.
fn is_name(plugin: &str) -> bool {
    super::is_bare_name(plugin) && ![".", ".."].contains(&plugin)
}

/// Whether a directory is a plugin's project. Go marks programs and plugins with the same file.
fn is_project(dir: &Path) -> bool {
    // A plugin crate is never a program, and asking Cargo takes time.
    glomers_toolchains::is_plugin(dir)
        && (dir.join("Cargo.toml").is_file() || !glomers_toolchains::program::is_program(dir))
}

/// Searches for a plugin. The error says how to get a missing one.
pub(in crate::cli) fn locate(plugin: &str, user: UserDirectories<'_>) -> Result<Location> {
    if !is_name(plugin) && !plugin.ends_with(".wasm") && !is_project(Path::new(plugin)) {
        program::refuse_as_plugin(Path::new(plugin))?;
    }
    let (file, [own, above_executable]) = (file_of(plugin), search_path(plugin, user.shell));
    let is_moved = user.is_moved && file.is_relative();
    let eligible =
        |paths: &[PathBuf]| if is_moved { without_temporary(paths, &file) } else { paths.to_vec() };
    let here = (!is_moved).then_some(Path::new("."));
    let mut bases: Vec<_> = user.shell.into_iter().chain(here).map(Path::to_owned).collect();
    if let Some(found) = among(plugin, &eligible(&own), &bases)? {
        return Ok(found);
    }
    let callers = user.callers.map(|list| list()).unwrap_or_default();
    let levels = if file.starts_with("plugins") { usize::MAX } else { 1 };
    let of_callers = callers.iter().flat_map(|dir| dir.ancestors().take(levels)).map(|dir| dir.join(&file));
    let of_callers: Vec<_> = of_callers.filter(|path| !above_executable.contains(path)).collect();
    if let Some(found) = among(plugin, &eligible(&of_callers), &callers)? {
        return Ok(found);
    }
    bases.truncate(1);
    bases.extend(callers.into_iter().filter(|dir| !above_executable.contains(&dir.join(plugin))));
    if let Some(found) = among_bundled(plugin, &above_executable, &bases)? {
        return Ok(found);
    }
    let tried = [own, of_callers, above_executable].concat();
    if !is_name(plugin) {
        return Err(missing_path(plugin, &tried, &bases));
    }
    program::refuse_as_plugin(Path::new(plugin))?;
    Err(unknown_name(plugin, &tried))
}

/// Removes the candidates in the working directory and above it, unless they exist. A project that happens to be
/// in the temporary directory must not be built, or hide the user's.
fn without_temporary(candidates: &[PathBuf], file: &Path) -> Vec<PathBuf> {
    let here = env::current_dir().unwrap_or_default();
    let is_temporary = |path: &Path| here.ancestors().any(|dir| dir.join(file) == here.join(path));
    candidates.iter().filter(|path| path.is_file() || !is_temporary(path)).cloned().collect()
}

/// Looks for a plugin above the executable, and then inside it. `bases` are the user's directories.
fn among_bundled(plugin: &str, above_executable: &[PathBuf], bases: &[PathBuf]) -> Result<Option<Location>> {
    // If the user has a `plugins` directory, a missing file in it must be an error.
    let is_users =
        Path::new(plugin).starts_with("plugins") && bases.iter().any(|dir| dir.join("plugins").is_dir());
    let found = if is_users { None } else { among(plugin, above_executable, &[])? };
    let Some(found) = found else { return Ok(bundled::find(plugin)?.map(Location::File)) };
    if !is_name(plugin) {
        let (Location::File(path) | Location::Named { source: path, .. } | Location::Directory(path)) =
            &found;
        note_once(format!(
            "there is no {plugin} here, so using {}, which is above the {HOST} executable",
            path.display()
        ));
    }
    Ok(Some(found))
}

/// Looks for a plugin at the `candidates`. It is a directory if its path leads to a project from one of `bases`.
fn among(plugin: &str, candidates: &[PathBuf], bases: &[PathBuf]) -> Result<Option<Location>> {
    let project = || bases.iter().map(|base| base.join(plugin)).find(|dir| is_project(dir));
    if let Some(project) = (!is_name(plugin)).then(project).flatten() {
        return Ok(Some(Location::Directory(project)));
    }
    let components = || candidates.iter().filter(|path| path.extension().is_some_and(|it| it == "wasm"));
    let source = || components().find_map(|path| source_of(path));
    let is_bundled = |path: &Path| bundled::Source::at(&path.with_extension("")).is_some();
    // A project inside the checkout precedes the bundled plugin of the same name, even before its first build.
    let is_hidden = |file: &Path| is_bundled(file) && source().is_some_and(|source| !is_bundled(&source));
    if let Some(file) = candidates.iter().find(|path| path.is_file()).filter(|file| !is_hidden(file)).cloned()
    {
        return Ok(Some(if is_name(plugin) { Location::of_name(file) } else { Location::File(file) }));
    }
    if let Some(project) = project() {
        return Ok(Some(Location::Directory(project)));
    }
    let Some(source) = source() else { return Ok(None) };
    if !is_project(&source) {
        program::refuse_as_plugin(Path::new(&from_here(&source)))?;
    }
    if !is_name(plugin) && !is_bundled(&source) {
        bail!(NotBuilt { plugin: plugin.to_owned(), source });
    }
    let component = (!is_bundled(&source)).then(|| existing_component(&source)).flatten();
    Ok(Some(Location::Named { source, component }))
}

/// The value of `--plugin` that selects a built project: its name if the search finds it, or else its directory.
pub(super) fn name_from_here(source: &Path, component: &Path) -> String {
    let name = component.file_stem().unwrap_or_default().to_string_lossy().into_owned();
    let is_source = |found: &Path| dunce::canonicalize(found).is_ok_and(|found| found == source);
    match locate(&name, UserDirectories::default()) {
        Ok(Location::Named { source, .. } | Location::Directory(source)) if is_source(&source) => name,
        _ => match from_here(source) {
            path if is_name(&path) => format!("./{path}"),
            path => path,
        },
    }
}

/// The path that a name stands for.
fn file_of(plugin: &str) -> PathBuf {
    if is_name(plugin) { format!("plugins/{plugin}.wasm").into() } else { plugin.into() }
}

/// The paths to try, in two groups: those in the user's directories, and those above the executable.
fn candidates(
    plugin: &str,
    plugins_dir: Option<&Path>,
    shell_dir: Option<&Path>,
    here: &Path,
    executable: &Path,
) -> [Vec<PathBuf>; 2] {
    let path = file_of(plugin);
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
    fn other_paths_are_taken_as_they_are() {
        assert_eq!(tried("/abs/x.wasm"), ["/abs/x.wasm"]);
        assert_eq!(
            tried("y/x.wasm"),
            ["y/x.wasm", "/p/y/x.wasm", "/a/target/y/x.wasm", "/a/y/x.wasm", "/y/x.wasm"]
        );
        assert_eq!(tried("x.wasm")[0], "x.wasm");
    }
}
