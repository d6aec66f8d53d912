//! The files that a build read, as its compiler reports them. A build records them in the cache, so that the note on stale plugins
//! and `host dev` need not guess. Each submodule asks one toolchain.

pub(super) mod cargo;
pub(super) mod dep_info;
pub(super) mod esbuild;
pub(super) mod go;
pub(super) mod python;
pub(super) mod state;
pub(super) mod zig;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use anyhow::Result;
use serde::{Deserialize, Serialize};

use super::build_directory::BuildDirectory;
use super::files::{entries, is_editor_file, replace_file, source_entries};

/// The inputs of one build. All paths are absolute, and their directories contain no links.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Inputs {
    files: BTreeSet<PathBuf>,
    /// Files that do not exist, but that the build would read.
    absent: BTreeSet<PathBuf>,
    scans: Vec<Scan>,
}

/// A directory in which the build would pick up a new file.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Scan {
    directory: PathBuf,
    suffix: String,
    /// The matching entries at the time of the build, including those that it ignored.
    known: BTreeSet<PathBuf>,
}

impl Scan {
    fn is_new(&self, path: &Path) -> bool {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        path.parent() == Some(&self.directory)
            && name.ends_with(&self.suffix)
            && !name.starts_with('.')
            && !is_editor_file(path)
            && !name.ends_with("_test.go")
            && !self.known.contains(path)
    }

    fn new_entries(&self) -> impl Iterator<Item = PathBuf> {
        entries(&self.directory).filter(|path| self.is_new(path))
    }
}

impl Inputs {
    /// The inputs of the latest successful build of `source`, which is a canonical path.
    pub fn recorded(source: &Path) -> Option<Inputs> {
        serde_json::from_slice(&fs::read(record_of(source).ok()?).ok()?).ok()
    }

    /// An input that was modified after `time`, deleted or added.
    pub fn changed_since(&self, time: SystemTime) -> Option<PathBuf> {
        let modified = self.files.iter().find(|file| state::modified(file).is_none_or(|at| at > time));
        modified.cloned().or_else(|| self.added())
    }

    /// A new file that the build would read.
    fn added(&self) -> Option<PathBuf> {
        let created = self.absent.iter().find(|file| file.exists());
        created.cloned().or_else(|| self.scans.iter().flat_map(Scan::new_entries).min())
    }

    /// Whether a change to the file at `path` can change the build.
    pub fn includes(&self, path: &Path) -> bool {
        let path = with_real_directory(path);
        self.files.contains(&path)
            || self.absent.contains(&path)
            || self.scans.iter().any(|scan| scan.is_new(&path))
    }

    /// The directories that hold the inputs.
    pub fn directories(&self) -> BTreeSet<&Path> {
        let parents = self.files.iter().chain(&self.absent).filter_map(|file| file.parent());
        parents.chain(self.scans.iter().map(|scan| &*scan.directory)).collect()
    }

    /// Adds a file, which need not exist. A link counts together with its target.
    pub fn add(&mut self, file: &Path) {
        match dunce::canonicalize(file) {
            Ok(target) => self.files.extend([target, with_real_directory(file)]),
            Err(_) => _ = self.absent.insert(with_real_directory(file)),
        }
    }

    /// Adds the files that the messages of a compiler in `directory` mention. They may be missing, or outside the project.
    pub fn add_mentioned(&mut self, messages: &str, directory: &Path) {
        let parts = messages.split(['`', '"', '\'', ':', '\n']);
        let parts = parts.map(|part| part.trim_start_matches([' ', '-', '>']));
        let paths =
            parts.filter(|part| Path::new(part).extension().is_some()).map(|part| directory.join(part));
        paths.filter(|path| !path.is_dir()).for_each(|path| self.add(&path));
    }

    /// Adds the inputs of another build.
    pub fn merge(&mut self, other: Inputs) {
        self.files.extend(other.files);
        self.absent.extend(other.absent);
        self.scans.extend(other.scans);
    }

    /// The files that were read.
    pub fn files(&self) -> impl Iterator<Item = &Path> {
        self.files.iter().map(PathBuf::as_path)
    }

    /// Adds a file, or everything below a directory.
    pub(super) fn add_tree(&mut self, path: &Path) {
        let Some(directory) = dunce::canonicalize(path).ok().filter(|path| path.is_dir()) else {
            return self.add(path);
        };
        let is_listed = self.scans.iter().any(|scan| scan.directory == directory && scan.suffix.is_empty());
        if !is_listed {
            self.add_scan(&directory, "");
            let inner = source_entries(&directory).filter(|path| !super::cargo_mirror::is_output(path));
            inner.for_each(|path| self.add_tree(&path));
        }
    }

    /// Notes that the build would read a new file with this suffix in `directory`.
    pub(super) fn add_scan(&mut self, directory: &Path, suffix: &str) {
        let Ok(directory) = dunce::canonicalize(directory) else { return };
        let mut scan = Scan { directory, suffix: suffix.to_owned(), known: BTreeSet::new() };
        scan.known = scan.new_entries().collect();
        self.scans.push(scan);
    }

    /// Removes the files below a directory that the build itself writes.
    pub(super) fn without(mut self, generated: &Path) -> Inputs {
        let generated = dunce::canonicalize(generated).unwrap_or_else(|_| generated.to_owned());
        self.files.retain(|file| !file.starts_with(&generated));
        self.absent.retain(|file| !file.starts_with(&generated));
        self.scans.retain(|scan| !scan.directory.starts_with(&generated));
        self
    }
}

/// Stores the inputs of a successful build of `source`. If that fails, readers find no record and go by file names.
pub(super) fn record(source: &Path, inputs: Result<Inputs>) {
    let write = || {
        let file = record_of(source)?;
        fs::create_dir_all(file.parent().unwrap_or(&file))?;
        replace_file(&file, &serde_json::to_vec(&inputs?)?)
    };
    if write().is_err() {
        forget(source);
    }
}

/// Removes the record of `source`.
pub(super) fn forget(source: &Path) {
    let _ = record_of(source).map(fs::remove_file);
}

fn record_of(source: &Path) -> Result<PathBuf> {
    Ok(BuildDirectory::path_of(source)?.join("inputs.json"))
}

/// Resolves the links and `..` components of a path, except for its last component.
fn with_real_directory(path: &Path) -> PathBuf {
    let real = || Some(dunce::canonicalize(path.parent()?).ok()?.join(path.file_name()?));
    real().unwrap_or_else(|| path.to_owned())
}
