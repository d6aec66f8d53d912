//! Where a component comes from, by the layouts that `host new` and `host build` make: whether it can be built, whether its
//! sources have changed since it was, and where to look for changes.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use super::{Language, cargo, is_plugin, subdirectories};

/// Directories without sources.
const NOT_SOURCES: [&str; 7] =
    ["target", "build", "store", "plugins", "scenarios", "node_modules", "__pycache__"];

/// Endings of files that go into a component.
const SOURCES: [&str; 17] = [
    "rs", "c", "h", "cc", "cpp", "hpp", "zig", "go", "mod", "js", "mjs", "cjs", "ts", "mts", "cts", "py",
    "wit",
];

/// Other files that do. Of the same kind are a project's own settings and invariants, which do not.
const MANIFESTS: [&str; 2] = ["Cargo.toml", "pyproject.toml"];

/// The directory from which `host build` makes a component, such as `plugins/echo` for `plugins/echo.wasm`; none if there
/// is none. The component need not exist.
pub fn source_of(wasm: &Path) -> Option<PathBuf> {
    let wasm = std::path::absolute(wasm).ok()?;
    let (name, place) = (wasm.file_stem()?.to_str()?, wasm.parent()?);
    let project = if place.ends_with("plugins") { place.parent()? } else { place };
    let by_language = subdirectories(place).unwrap_or_default().into_iter().map(|dir| dir.join(name));
    let places = [place.join(name), project.join(name), project.to_owned()];
    places.into_iter().chain(by_language).find(|dir| {
        let language = Language::marked(dir).filter(|_| is_plugin(dir));
        language.is_some_and(|language| language.name_of(dir).is_ok_and(|found| found == name))
    })
}

/// A source of a component that has changed since it was built.
pub fn newer_source(wasm: &Path) -> Option<PathBuf> {
    let built = fs::metadata(wasm).and_then(|file| file.modified()).ok()?;
    newer_in(&source_of(wasm)?, built)
}

/// Every directory with sources of the plugin in a directory: its own, and those of the crates that are compiled into it.
pub fn source_dirs(dir: &Path) -> Vec<PathBuf> {
    let mut found = cargo::with_local_dependencies(dir);
    let mut next = 0;
    while let Some(dir) = found.get(next) {
        let inner = subdirectories(dir).unwrap_or_default().into_iter().filter(|dir| concerns_sources(dir));
        let inner: Vec<_> = inner.filter(|dir| !found.contains(dir)).collect();
        found.extend(inner);
        next += 1;
    }
    found
}

/// Whether a path is, by its name, that of a source or of a directory in which sources are.
pub fn concerns_sources(path: &Path) -> bool {
    let name = path.file_name().and_then(|name| name.to_str()).filter(|name| !name.starts_with('.'));
    let is_source = || path.extension().is_some_and(|ending| SOURCES.iter().any(|source| ending == *source));
    name.is_some_and(|name| {
        MANIFESTS.contains(&name) || !NOT_SOURCES.contains(&name) && (path.is_dir() || is_source())
    })
}

fn newer_in(dir: &Path, than: SystemTime) -> Option<PathBuf> {
    let entries = fs::read_dir(dir).ok()?.flatten().map(|entry| entry.path());
    let mut entries: Vec<_> = entries.filter(|path| concerns_sources(path)).collect();
    entries.sort();
    entries.into_iter().find_map(|path| {
        if path.is_dir() {
            return newer_in(&path, than);
        }
        let changed = path.metadata().and_then(|file| file.modified());
        changed.is_ok_and(|changed| changed > than).then_some(path)
    })
}
