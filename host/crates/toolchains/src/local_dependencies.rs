//! Finds a plugin's local dependencies: the directories named by Cargo path dependencies, Cargo `[patch]`
//! entries (even unused ones) and Go `replace` directives. This module reads the manifests directly, without
//! running Cargo or Go.

use std::path::{Path, PathBuf};

use toml::{Table, Value};

use crate::cargo_configuration::{self, read};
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

/// Returns the Cargo manifest and configuration files that may have a `[patch]` section for the crate in `dir`.
pub fn patch_files(dir: &Path) -> Vec<PathBuf> {
    if !dir.join("Cargo.toml").is_file() {
        return Vec::new();
    }
    let files = [workspace_of(dir).join("Cargo.toml")].into_iter().chain(cargo_configuration::files(dir));
    files.filter(|file| file.is_file()).collect()
}

fn cargo_patches(dir: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for file in patch_files(dir) {
        // A path in a configuration starts above the file's directory.
        let base = file.with_file_name(if file.ends_with("Cargo.toml") { "" } else { ".." });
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

fn values(table: Option<&Value>) -> impl Iterator<Item = &Value> {
    table.and_then(Value::as_table).into_iter().flat_map(Table::values)
}

fn path_of(dependency: &Value) -> Option<&str> {
    dependency.get("path")?.as_str()
}
