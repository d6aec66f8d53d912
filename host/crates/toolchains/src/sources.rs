//! Where a component comes from, by the layouts that `host new` and `host build` make: whether it can be built, whether its
//! sources have changed since it was, and where to look for changes.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use super::last_build::Success;
use super::local_dependencies::{self, with_local_dependencies};
use super::{Inputs, Language, cargo, files, is_plugin, subdirectories};

/// Directories without sources.
const NOT_SOURCES: [&str; 7] =
    ["target", "build", "store", "plugins", "scenarios", "node_modules", "__pycache__"];

/// Endings of files that go into a component.
const SOURCES: [&str; 17] = [
    "rs", "c", "h", "cc", "cpp", "hpp", "zig", "go", "mod", "js", "mjs", "cjs", "ts", "mts", "cts", "py",
    "wit",
];

/// Other files that do. Of the same kind are a project's own settings and invariants, which do not.
const MANIFESTS: [&str; 3] = ["Cargo.toml", "pyproject.toml", "requirements.txt"];

/// Directories of a dependency that are not compiled into its users.
const NOT_LIBRARY: [&str; 3] = ["benches", "examples", "tests"];

/// The directory from which `host build` makes a component, such as `plugins/echo` for `plugins/echo.wasm`; none if there
/// is none. The component need not exist.
pub fn source_of(wasm: &Path) -> Option<PathBuf> {
    let wasm = std::path::absolute(wasm).ok()?;
    let (name, place) = (wasm.file_stem()?.to_str()?, wasm.parent()?);
    let project = if place.ends_with("plugins") { place.parent()? } else { place };
    // The members of a workspace are often in a directory such as `crates`.
    let parents = [place].into_iter().chain(cargo::is_workspace(project).then_some(project));
    let nested = parents.flat_map(|dir| subdirectories(dir).unwrap_or_default()).map(|dir| dir.join(name));
    let places = [place.join(name), project.join(name), project.to_owned()];
    let is_source = |dir: &PathBuf| {
        let language = Language::marked(dir).filter(|_| is_plugin(dir));
        language.is_some_and(|language| language.name_of(dir).is_ok_and(|found| found == name))
    };
    let found = places.iter().cloned().chain(nested).find(is_source);
    found.or_else(|| places.into_iter().find(|dir| is_broken_source(dir, name)))
}

/// Whether a directory has the sources of the plugin `name`, although an edit has made them unrecognizable. Its old component must
/// not count as up to date.
fn is_broken_source(dir: &Path, name: &str) -> bool {
    let was_built = || Success::read(&dunce::canonicalize(dir).ok()?).filter(|build| build.name == name);
    dir.ends_with(name) && cargo::has_malformed_manifest(dir)
        || was_built().is_some()
            && files::source_entries(dir).any(|file| file.is_file() && concerns_sources(&file))
}

/// A source of a component that has changed since it was built. If the cache has no record of the build, this goes by file names.
pub fn newer_source(wasm: &Path) -> Option<PathBuf> {
    let built = fs::metadata(wasm).and_then(|file| file.modified()).ok()?;
    let source = source_of(wasm)?;
    let canonical = dunce::canonicalize(&source).ok()?;
    if let Some(build) = Success::read(&canonical).filter(|build| build.wrote(wasm)) {
        return build.inputs.changed();
    }
    if let Some(inputs) = Inputs::recorded(&canonical) {
        return inputs.changed_since(built);
    }
    let dependencies = with_local_dependencies(&source).into_iter().skip(1);
    let mut dependencies = dependencies.filter(|dir| !dir.starts_with(&source));
    newer_in(&source, built, &|_| true).or_else(|| {
        dependencies.find_map(|dir| newer_in(&dir, built, &|path| is_part_of_library(&dir, path)))
    })
}

/// Whether a source or directory below a crate or Go module may be compiled into its users.
fn is_part_of_library(library: &Path, path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let (manifest, extension) =
        if library.join("Cargo.toml").is_file() { ("Cargo.toml", ".rs") } else { ("go.mod", ".go") };
    if path.is_dir() {
        return !path.join(manifest).is_file() && !NOT_LIBRARY.iter().any(|name| library.join(name) == path);
    }
    name == manifest || name.ends_with(extension) && !name.ends_with("_test.go")
}

/// The files that can replace dependencies of the plugin in a directory with local copies.
pub fn patch_files(dir: &Path) -> Vec<PathBuf> {
    local_dependencies::patch_files(dir).into_iter().map(|(file, _)| file).collect()
}

/// Every directory with sources of the plugin in a directory: its own, and those of the crates that are compiled into it.
pub fn source_dirs(dir: &Path) -> Vec<PathBuf> {
    let mut found = with_local_dependencies(dir);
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
        if !path.is_dir() {
            return MANIFESTS.contains(&name) || is_source();
        }
        !path.join("pyvenv.cfg").is_file() && (!NOT_SOURCES.contains(&name) || is_module(path))
    })
}

/// Whether a directory is a Rust module or a Go package, which may well be called `store`.
fn is_module(dir: &Path) -> bool {
    ["rs", "go"]
        .iter()
        .any(|extension| files::with_extension(dir, extension).is_ok_and(|files| !files.is_empty()))
}

fn newer_in(dir: &Path, than: SystemTime, is_wanted: &dyn Fn(&Path) -> bool) -> Option<PathBuf> {
    let entries = fs::read_dir(dir).ok()?.flatten().map(|entry| entry.path());
    let mut entries: Vec<_> = entries.filter(|path| concerns_sources(path) && is_wanted(path)).collect();
    entries.sort();
    entries.into_iter().find_map(|path| {
        if path.is_dir() {
            return newer_in(&path, than, is_wanted);
        }
        let changed = path.metadata().and_then(|file| file.modified());
        changed.is_ok_and(|changed| changed > than).then_some(path)
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// Checks that exactly the `followed` files make `app/plugins/app.wasm` stale, and that they are watched.
    fn check(manifests: &[(&str, &str)], plugin: &str, followed: &[&str], ignored: &[&str]) {
        let place = tempfile::tempdir().unwrap();
        let root = dunce::canonicalize(place.path()).unwrap();
        let sources = followed.iter().chain(ignored).map(|path| (*path, ""));
        for (path, text) in sources.chain(manifests.iter().copied()).chain([("app/plugins/app.wasm", "")]) {
            files::write(&root.join(path), text.as_bytes()).unwrap();
        }
        for path in followed.iter().chain(ignored) {
            let (file, is_followed) = (root.join(path), followed.contains(path));
            let touch =
                |time| fs::File::options().write(true).open(&file).unwrap().set_modified(time).unwrap();
            touch(SystemTime::now() + Duration::from_secs(60));
            assert_eq!(newer_source(&root.join("app/plugins/app.wasm")), is_followed.then(|| file.clone()));
            touch(SystemTime::UNIX_EPOCH);
            let watched = source_dirs(&root.join(plugin));
            assert!(!is_followed || watched.iter().any(|dir| dir == file.parent().unwrap()), "{path}");
        }
    }

    #[test]
    fn patches_and_path_dependencies_are_sources() {
        let workspace = "[workspace.dependencies]\nshared.path = '../shared'\nunused.path = '../unused'\n\
                         [patch.crates-io]\nraft.path = '../raft'";
        let plugin = "package.name = 'app'\nlib.crate-type = ['cdylib']\ndependencies.shared.workspace = true\n\
                      [target.'cfg(all())'.dependencies]\nwasm.path = '../../../wasm'";
        check(
            &[
                ("app/Cargo.toml", workspace),
                ("app/.cargo/config.toml", "[patch.crates-io]\nlog.path = '../log'"),
                ("app/plugins/app/Cargo.toml", plugin),
                ("raft/Cargo.toml", "dependencies.proto.path = 'proto'"),
                ("raft/proto/Cargo.toml", "dependencies.raft.path = '..'"),
                ("raft/harness/Cargo.toml", ""),
                ("log/Cargo.toml", ""),
                ("shared/Cargo.toml", ""),
                ("wasm/Cargo.toml", ""),
            ],
            "app/plugins/app",
            &[
                "raft/src/store/log.rs",
                "raft/proto/src/lib.rs",
                "log/src/lib.rs",
                "shared/lib.rs",
                "wasm/lib.rs",
            ],
            &[
                "raft/tests/a.rs",
                "raft/tool.py",
                "raft/target/debug/a.rs",
                "raft/harness/a.rs",
                "unused/lib.rs",
            ],
        );
    }

    #[test]
    fn replaced_go_modules_are_sources() {
        let module = "replace a.b/c => ../c // A local fix.\nreplace (\n\td.e/f v1.0.0 => \"../f g\"\n\th.i/j => k v1.0.0\n)";
        check(&[("app/go.mod", module)], "app", &["c/c.go", "f g/store/f.go"], &["c/c_test.go", "k/k.go"]);
    }
}
