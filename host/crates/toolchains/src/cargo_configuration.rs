//! Finds the files of Cargo's configuration, which the host must watch, copy and search for local packages.

use std::fs;
use std::path::{Path, PathBuf};

use toml::{Table, Value};

/// The files that configure Cargo in `directory`, in order of precedence.
pub(super) fn files(directory: &Path) -> impl Iterator<Item = PathBuf> {
    cargo_config2::Walk::new(directory).flat_map(with_includes)
}

/// `file`, followed by the files that it includes if it configures Cargo, in order of precedence. An optional
/// one may be missing.
pub(super) fn with_includes(file: PathBuf) -> Vec<PathBuf> {
    let is_configuration = file.ends_with(".cargo/config.toml") || file.ends_with(".cargo/config");
    let is_in_home = || std::env::var_os("CARGO_HOME").is_some_and(|home| file.starts_with(home));
    if !is_configuration && !is_in_home() {
        return vec![file];
    }
    let (mut pending, mut found) = (vec![file], Vec::new());
    while let Some(file) = pending.pop() {
        // Cargo reports a cycle.
        if !found.contains(&file) {
            let table = read(&file);
            let entries = table.get("include").and_then(Value::as_array).into_iter().flatten();
            let paths = entries.filter_map(|entry| entry.get("path").unwrap_or(entry).as_str());
            pending.extend(paths.map(|path| super::inputs::with_real_directory(&file.with_file_name(path))));
            found.push(file);
        }
    }
    found
}

/// Parses a TOML file. Returns an empty table on failure, because Cargo reports the error during the build.
pub(super) fn read(file: &Path) -> Table {
    fs::read_to_string(file).ok().and_then(|text| toml::from_str(&text).ok()).unwrap_or_default()
}
