//! Finds a plugin's local dependencies: the directories named by Cargo path dependencies, Cargo `[patch]`
//! entries (even unused ones) and Go `replace` directives. This module reads the manifests directly, without
//! running Cargo or Go.

use std::fs;
use std::path::{Path, PathBuf};

use toml::{Table, Value};

use crate::project::go_manifest::Manifest;

/// Returns `dir`, followed by the directories of its direct and indirect local dependencies.
pub(super) fn with_local_dependencies(dir: &Path) -> Vec<PathBuf> {
    let mut found = vec![dir.to_owned()];
    // Read patches and `replace` directives only from the root project, because Cargo and Go ignore those of
    // dependencies.
    let mut named = [cargo_patches(dir), go_replacements(dir)].concat();
    let mut next = 0;
    while let Some(dir) = found.get(next) {
        named.extend(path_dependencies(dir));
        for path in named.drain(..).filter_map(|path| dunce::canonicalize(path).ok()) {
            if !found.contains(&path) {
                found.push(path);
            }
        }
        next += 1;
    }
    found
}

/// Returns the Cargo manifest and configuration files that may have a `[patch]` section for the crate in
/// `dir`. Each file is paired with the base directory of the relative paths in it.
pub(super) fn patch_files(dir: &Path) -> Vec<(PathBuf, &Path)> {
    if !dir.join("Cargo.toml").is_file() {
        return Vec::new();
    }
    let root = workspace_of(dir);
    let configurations = root.ancestors().map(|above| (above.join(".cargo/config.toml"), above));
    let files = [(root.join("Cargo.toml"), root)].into_iter().chain(configurations);
    files.filter(|(file, _)| file.is_file()).collect()
}

fn cargo_patches(dir: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for (file, base) in patch_files(dir) {
        let file = read(&file);
        let lists = values(file.get("patch")).chain(file.get("replace"));
        let patches = lists.flat_map(|list| values(Some(list))).filter_map(path_of);
        let overrides = file.get("paths").and_then(Value::as_array).into_iter().flatten();
        found.extend(patches.chain(overrides.filter_map(Value::as_str)).map(|path| base.join(path)));
    }
    found
}

fn path_dependencies(dir: &Path) -> Vec<PathBuf> {
    let manifest = read(&dir.join("Cargo.toml"));
    let scopes = values(manifest.get("target")).filter_map(Value::as_table).chain([&manifest]);
    let lists = scopes.flat_map(|scope| ["dependencies", "build-dependencies"].map(|kind| scope.get(kind)));
    let dependencies: Vec<_> = lists.flatten().filter_map(Value::as_table).flatten().collect();
    let mut found: Vec<_> =
        dependencies.iter().filter_map(|(_, dependency)| Some(dir.join(path_of(dependency)?))).collect();
    let mut inherited = dependencies.iter().filter(|(_, entry)| entry.get("workspace").is_some()).peekable();
    if inherited.peek().is_some() {
        let root = workspace_of(dir);
        let manifest = read(&root.join("Cargo.toml"));
        let shared = manifest.get("workspace").and_then(|workspace| workspace.get("dependencies"));
        found.extend(inherited.filter_map(|(name, _)| Some(root.join(path_of(shared?.get(name)?)?))));
    }
    found
}

/// Returns the nearest directory, from `dir` upwards, whose `Cargo.toml` defines a workspace. Returns `dir`
/// if there is none.
pub(super) fn workspace_of(dir: &Path) -> &Path {
    dir.ancestors().find(|above| read(&above.join("Cargo.toml")).contains_key("workspace")).unwrap_or(dir)
}

fn go_replacements(dir: &Path) -> Vec<PathBuf> {
    let manifest = Manifest::read(&dir.join("go.mod")).unwrap_or_default();
    let targets = manifest.directives("replace").into_iter().filter_map(|mut words| words.pop());
    let paths = targets.filter(|target| target.starts_with('.') || Path::new(target).is_absolute());
    paths.map(|path| dir.join(path)).collect()
}

/// Parses a TOML file. Returns an empty table on failure, because Cargo reports the error during the build.
fn read(file: &Path) -> Table {
    fs::read_to_string(file).ok().and_then(|text| toml::from_str(&text).ok()).unwrap_or_default()
}

fn values(table: Option<&Value>) -> impl Iterator<Item = &Value> {
    table.and_then(Value::as_table).into_iter().flat_map(Table::values)
}

fn path_of(dependency: &Value) -> Option<&str> {
    dependency.get("path")?.as_str()
}
