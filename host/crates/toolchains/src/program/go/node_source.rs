//! Reads the source of a cluster node written in Go: its `main` package and the local packages that it
//! imports. One Go module can hold both plugins, which use the SDK, and programs, which use stdin and stdout.
//! Only their imports tell them apart. This code reads the source text and does not run Go.

use std::fs;
use std::path::{Path, PathBuf};

use super::super::{directory_of, enclosing};
use super::directory::Directory;
use super::modules::local_modules;
use super::outline::Outline;
use crate::files::entries;

/// The import path of the plugin SDK.
pub(crate) const SDK: &str = "glomers";

/// The import path suffix of the Go client library of Maelstrom, the distributed systems test harness. Forks
/// of the library have the same suffix.
const LIBRARY: &str = "maelstrom/demo/go";

/// The declarations that identify a local copy of Maelstrom's Go library.
const LIBRARY_NAMES: [&str; 4] = ["NewNode", "Node.Handle", "Node.SyncRPC", "Node.Run"];

/// A Go source file that is part of a node's build.
pub(crate) struct SourceFile {
    pub path: PathBuf,
    pub text: String,
    pub outline: Outline,
}

/// The user's Go source for one node: its `main` package and the local packages that it imports.
#[derive(Default)]
pub(crate) struct NodeSource {
    /// The source files, starting with those of the `main` package.
    pub files: Vec<SourceFile>,
    /// The import paths under which the code uses Maelstrom's library.
    pub libraries: Vec<String>,
    pub imports_sdk: bool,
    /// Whether the code imports an external module other than the SDK and Maelstrom's library.
    pub has_dependencies: bool,
}

impl NodeSource {
    /// Reads the Go package in `directory` and the local packages that it imports. `directory` must be
    /// absolute.
    pub fn read(directory: &Path) -> NodeSource {
        let workspace = enclosing(directory, "go.work").map(|root| root.join("go.work"));
        let modules = local_modules(directory, workspace.as_deref());
        let (mut source, mut seen) = (NodeSource::default(), Vec::new());
        let mut pending = vec![package(directory)];
        while let Some(files) = pending.pop() {
            for import in files.iter().flat_map(|file| &file.outline.imports) {
                if seen.contains(import) {
                    continue;
                }
                seen.push(import.clone());
                match modules.iter().find_map(|module| module.directory_of(import)) {
                    _ if import == SDK => source.imports_sdk = true,
                    _ if import.ends_with(LIBRARY) => source.libraries.push(import.clone()),
                    Some(local) => match package(&local) {
                        copy if is_library(&copy) => source.libraries.push(import.clone()),
                        own => pending.push(own),
                    },
                    None => {
                        source.has_dependencies |=
                            import.split('/').next().is_some_and(|host| host.contains('.'));
                    }
                }
            }
            source.files.extend(files);
        }
        source
    }

    /// Whether the node reads its messages from standard input instead of using the SDK.
    pub fn uses_stdio(&self) -> bool {
        !self.imports_sdk && (!self.libraries.is_empty() || self.mentions("Stdin"))
    }

    /// Whether the identifier `word` occurs in any source file, outside comments and strings.
    pub fn mentions(&self, word: &str) -> bool {
        self.files.iter().any(|file| file.outline.words.contains(word))
    }
}

fn package(directory: &Path) -> Vec<SourceFile> {
    let read = |name: &str| {
        let path = dunce::canonicalize(directory).ok()?.join(name);
        let text = String::from_utf8_lossy(&fs::read(&path).ok()?).into_owned();
        Some(SourceFile { path, outline: Outline::of(&text), text })
    };
    Directory::read(directory).plugin_names().filter_map(read).collect()
}

fn is_library(files: &[SourceFile]) -> bool {
    LIBRARY_NAMES.iter().all(|name| files.iter().any(|file| file.outline.declarations.contains(*name)))
        && files.iter().any(|file| file.outline.words.contains("Stdin"))
}

/// Returns the names of the files in `directory` that define `main` and are included in a WebAssembly build.
pub(crate) fn main_files(directory: &Path) -> Vec<String> {
    let directory = Directory::read(directory);
    let mains = directory.all_mains();
    directory.plugin_names().filter(|name| mains.contains(name)).map(str::to_owned).collect()
}

/// Returns `directory` if it is a `main` package, or else all `main` packages below it in the same module.
pub(crate) fn main_packages(directory: &Path) -> Vec<PathBuf> {
    if !main_files(directory).is_empty() {
        return vec![directory.to_owned()];
    }
    let is_package = |path: &PathBuf| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let is_ignored = name.starts_with(['.', '_']) || name == "vendor" || name == "testdata";
        path.is_dir() && !is_ignored && !path.is_symlink() && !path.join("go.mod").exists()
    };
    let mut found: Vec<_> =
        entries(directory).filter(is_package).flat_map(|path| main_packages(&path)).collect();
    found.sort();
    found
}

/// Whether the Go module that contains `directory` depends on the plugin SDK.
fn has_sdk(directory: &Path) -> bool {
    let root = enclosing(directory, "go.mod");
    let manifest = root.and_then(|root| fs::read_to_string(root.join("go.mod")).ok()).unwrap_or_default();
    // Skip the `module` line, because the user's own module may also be called `glomers`.
    let dependencies = manifest.lines().filter(|line| !line.trim_start().starts_with("module"));
    dependencies.flat_map(str::split_whitespace).any(|word| word == SDK)
}

/// Whether `path` is a standalone Go program rather than a plugin. A directory whose `main` packages are in
/// subdirectories also counts as a program.
pub(crate) fn is_program(path: &Path) -> bool {
    let directory = directory_of(path);
    if !has_sdk(directory) {
        return true;
    }
    let source = NodeSource::read(directory);
    match &main_packages(directory)[..] {
        [] => false,
        [only] if only == directory => source.uses_stdio(),
        _ => !source.files.iter().any(|file| file.outline.package == "main"),
    }
}

/// Whether `directory` is a `main` package that imports the SDK. It needs no `go.mod` of its own.
pub(crate) fn is_plugin(directory: &Path) -> bool {
    dunce::canonicalize(directory).is_ok_and(|directory| {
        has_sdk(&directory) && !main_files(&directory).is_empty() && NodeSource::read(&directory).imports_sdk
    })
}

/// Returns the plugin packages in subdirectories of the Go module at `root`, such as `cmd/broadcast`. The
/// list is empty if `root` has no `go.mod`, or if it is a `main` package itself.
pub fn go_plugins_below(root: &Path) -> Vec<PathBuf> {
    if !root.join("go.mod").is_file() || !has_sdk(root) {
        return Vec::new();
    }
    main_packages(root).into_iter().filter(|package| package != root && is_plugin(package)).collect()
}
