//! Guesses a project's source files from their names. This is the fallback when no compiler has listed them.

use std::collections::{HashSet, VecDeque};
use std::fs;
use std::path::{Path, PathBuf};

use super::files;
use super::local_dependencies::with_local_dependencies;

/// The maximum number of directories that `directories_below` visits.
const MAX_DIRECTORIES: usize = 10_000;

/// The names of directories that normally contain no source files.
const NOT_SOURCES: [&str; 7] =
    ["target", "build", "store", "plugins", "scenarios", "node_modules", "__pycache__"];

/// The file name suffixes that identify source files.
pub(super) const SOURCES: [&str; 17] = [
    ".rs", ".c", ".h", ".cc", ".cpp", ".hpp", ".zig", ".go", ".mod", ".js", ".mjs", ".cjs", ".ts", ".mts",
    ".cts", ".py", ".wit",
];

/// The names of manifest files that affect a build.
pub(super) const MANIFESTS: [&str; 3] = ["Cargo.toml", "pyproject.toml", "requirements.txt"];

/// The directories of a library that are not compiled into its dependents.
const NOT_LIBRARY: [&str; 3] = ["benches", "examples", "tests"];

/// The files that the plugin in `dir` is probably built from.
pub(super) fn likely_sources(dir: &Path) -> impl Iterator<Item = PathBuf> {
    with_local_dependencies(dir).into_iter().flat_map(move |root| {
        let is_wanted =
            |path: &Path| concerns_sources(path) && (root == dir || is_part_of_library(&root, path));
        files_below(&root, &is_wanted)
    })
}

/// Whether `path` may be compiled when another package depends on `library`, which is the directory of a
/// crate or a Go module.
fn is_part_of_library(library: &Path, path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let (manifest, extension) =
        if library.join("Cargo.toml").is_file() { ("Cargo.toml", ".rs") } else { ("go.mod", ".go") };
    if path.is_dir() {
        return !path.join(manifest).is_file() && !NOT_LIBRARY.iter().any(|name| library.join(name) == path);
    }
    name == manifest || name.ends_with(extension) && !name.ends_with("_test.go")
}

/// Returns all source directories of the plugin in `dir`, including those of its local dependencies.
pub fn source_dirs(dir: &Path) -> Vec<PathBuf> {
    directories_below(with_local_dependencies(dir), &concerns_sources)
}

/// Lists the files below `root` recursively. Skips the files and directories that `is_wanted` rejects.
pub(super) fn files_below(root: &Path, is_wanted: &dyn Fn(&Path) -> bool) -> Vec<PathBuf> {
    let directories = directories_below(vec![root.to_owned()], is_wanted);
    let entries = directories.iter().flat_map(|directory| files::source_entries(directory));
    entries.filter(|path| path.is_file() && is_wanted(path)).collect()
}

/// Lists `roots` and, recursively, the subdirectories that satisfy `is_wanted`. Each directory appears once,
/// even if symbolic links lead to it again.
pub(super) fn directories_below(roots: Vec<PathBuf>, is_wanted: &dyn Fn(&Path) -> bool) -> Vec<PathBuf> {
    directories_up_to(MAX_DIRECTORIES, roots, is_wanted)
}

/// Like [`directories_below`], with another limit.
pub(super) fn directories_up_to(
    limit: usize,
    roots: Vec<PathBuf>,
    is_wanted: &dyn Fn(&Path) -> bool,
) -> Vec<PathBuf> {
    let (mut pending, mut seen, mut found) = (VecDeque::from(roots), HashSet::new(), Vec::new());
    while let Some(dir) = pending.pop_front().filter(|_| found.len() < limit) {
        if seen.insert(dunce::canonicalize(&dir).unwrap_or_else(|_| dir.clone())) {
            let entries = fs::read_dir(&dir).into_iter().flatten().flatten();
            let others = entries.filter(|entry| entry.file_type().is_ok_and(|kind| !kind.is_file()));
            let mut inner: Vec<_> =
                others.map(|entry| entry.path()).filter(|it| it.is_dir() && is_wanted(it)).collect();
            inner.sort();
            pending.extend(inner);
            found.push(dir);
        }
    }
    found
}

/// Whether a path looks like a source file, or like a directory that may contain source files.
pub fn concerns_sources(path: &Path) -> bool {
    let name = path.file_name().and_then(|name| name.to_str()).filter(|name| !name.starts_with('.'));
    name.is_some_and(|name| {
        if !path.is_dir() {
            return MANIFESTS.contains(&name) || SOURCES.iter().any(|suffix| name.ends_with(suffix));
        }
        !path.join("pyvenv.cfg").is_file() && (!NOT_SOURCES.contains(&name) || is_module(path))
    })
}

/// Whether `dir` directly contains Rust or Go files. If so, it counts as a source directory even if its name
/// is in `NOT_SOURCES`.
fn is_module(dir: &Path) -> bool {
    ["rs", "go"]
        .iter()
        .any(|extension| files::with_extension(dir, extension).is_ok_and(|files| !files.is_empty()))
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, SystemTime};

    use super::*;
    use crate::newer_source;

    /// Checks that touching a file in `followed` makes `app/plugins/app.wasm` stale, and that touching a file
    /// in `ignored` does not. Also checks that `source_dirs` lists the directory of each `followed` file.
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
