//! Tracks the files that a build read, and their state at build time. The host uses this information to watch
//! for edits, to warn that a component is out of date, and to skip rebuilds with tools that have no cache of
//! their own. Most submodules list the input files for one build tool.

pub(super) mod cargo;
pub(super) mod dep_info;
pub(super) mod esbuild;
pub(super) mod go;
mod guess;
#[cfg(all(test, unix))]
mod tests;
pub(super) mod zig;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use glomers_protocol::watch::{self, COARSE_TIME, Stamp};
use serde::{Deserialize, Serialize};

use super::files::{is_editor_file, source_entries};
use super::sources::concerns_sources;

/// How many of the most recently modified input files a file watcher checks in every poll.
const RECENT_FILES: usize = 8;

/// A special value for `Scan::suffixes`. It makes the scan report new subdirectories that may contain
/// sources.
pub(super) const DIRECTORY: &str = "/";

/// The input files of a build. Paths are absolute, but symbolic links are not resolved, so that a retargeted
/// link counts as a change.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Inputs {
    versions: BTreeMap<PathBuf, Version>,
    scans: BTreeMap<PathBuf, Scan>,
}

/// The state of an input file at build time. The default value represents a missing file that the build would
/// read if it existed.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Version {
    target: Option<PathBuf>,
    /// The file's metadata, or `None` if the file was missing or was saved during the build.
    stamp: Option<Stamp>,
    hash: Option<String>,
}

/// The state of a directory that is watched for new input files. A new file counts as an input if its name
/// ends in one of `suffixes`.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Scan {
    suffixes: BTreeSet<String>,
    known: BTreeSet<PathBuf>,
    /// The directory's modification time, or `None` if that time is very recent. File system timestamps are
    /// coarse, so adding an entry might leave a very recent time unchanged.
    modified: Option<SystemTime>,
}

impl Scan {
    fn matches(&self, path: &Path) -> bool {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let is_wanted = self.suffixes.iter().any(|suffix| name.ends_with(suffix))
            || self.suffixes.contains(DIRECTORY) && path.is_dir() && concerns_sources(path);
        is_wanted && !name.starts_with('.') && !is_editor_file(path) && !name.ends_with("_test.go")
    }

    fn new_entry(&self, directory: &Path) -> Option<PathBuf> {
        if self.modified.is_some() && self.modified == modified(directory) {
            return None;
        }
        let new = names_in(directory).filter(|name| !self.known.contains(name));
        new.map(|name| directory.join(name)).filter(|path| self.matches(path)).min()
    }
}

impl Inputs {
    /// Adds `file` as an input and records its current metadata. The file need not exist. If it is a
    /// directory, it counts as changed only when the directory itself is replaced.
    pub fn add(&mut self, file: &Path) {
        let target = dunce::canonicalize(file).ok();
        let is_exact = target.as_deref() == Some(file) || file.ancestors().any(Path::is_symlink);
        let path = if is_exact { file.to_owned() } else { with_real_directory(file) };
        self.versions.entry(path).or_insert(Version { target, stamp: Stamp::of(file), hash: None });
    }

    /// Adds a file, or everything below a directory.
    pub fn add_tree(&mut self, path: &Path) {
        self.add(path);
        let Some(directory) = dunce::canonicalize(path).ok().filter(|path| path.is_dir()) else { return };
        if self.scans.get(&directory).is_none_or(|scan| !scan.suffixes.contains("")) {
            self.add_scan(&directory, &[""]);
            let inner = source_entries(&directory).filter(|path| !super::cargo_mirror::is_output(path));
            inner.for_each(|path| self.add_tree(&path));
        }
    }

    /// Watches `directory` for new files whose names end in one of `suffixes`, because the next build would
    /// read them.
    pub fn add_scan(&mut self, directory: &Path, suffixes: &[&str]) {
        let scan = self.scans.entry(directory.to_owned()).or_insert_with(|| Scan {
            suffixes: BTreeSet::new(),
            modified: modified(directory).filter(|time| time.elapsed().is_ok_and(|age| age > COARSE_TIME)),
            known: names_in(directory).collect(),
        });
        scan.suffixes.extend(suffixes.iter().map(|suffix| (*suffix).to_owned()));
    }

    /// Adds the inputs of a `later` build to `self`. A file that is already in `self` keeps its recorded
    /// state.
    pub fn merge(&mut self, later: &Inputs) {
        for (path, version) in &later.versions {
            self.versions.entry(path.clone()).or_insert_with(|| version.clone());
        }
        for (directory, scan) in &later.scans {
            let own = self.scans.entry(directory.clone()).or_insert_with(|| scan.clone());
            own.suffixes.extend(scan.suffixes.iter().cloned());
        }
    }

    /// Drops the inputs below `generated`, a directory that the build itself writes to.
    pub(super) fn without(mut self, generated: &Path) -> Inputs {
        let real = dunce::canonicalize(generated).unwrap_or_else(|_| generated.to_owned());
        let is_kept = |path: &Path| !path.starts_with(generated) && !path.starts_with(&real);
        self.versions.retain(|file, version| is_kept(version.target.as_ref().unwrap_or(file)));
        self.scans.retain(|directory, _| is_kept(directory));
        self
    }

    /// Hashes the inputs of a build that started at `began`. A file saved after that time is marked as
    /// changed, because the compiler may have read its old contents. `Cargo.lock` is exempt, because Cargo
    /// writes it.
    pub fn read_since(mut self, began: Duration) -> Inputs {
        let is_late = |file: &Path| {
            let is_late = |stamp: Stamp| (began..watch::now()).contains(&stamp.changed);
            !file.ends_with("Cargo.lock") && Stamp::of(file).is_some_and(is_late)
        };
        for (file, version) in &mut self.versions {
            version.hash = hash(file);
            if is_late(file) {
                (version.stamp, version.hash) = (None, None);
            }
        }
        // If a file in a watched directory was saved during the build, forget its name, so that it is
        // reported as new. Skip directories whose suffix filter matches every file: there, a log file written
        // during the build would be reported as a new source.
        for (directory, scan) in self.scans.iter_mut().filter(|(_, scan)| !scan.suffixes.contains("")) {
            let count = scan.known.len();
            scan.known.retain(|name| !is_late(&directory.join(name)));
            scan.modified.take_if(|_| scan.known.len() < count);
        }
        self
    }

    /// Returns the same set of inputs, with each file's metadata read again from disk.
    pub fn refreshed(&self) -> Inputs {
        let mut inputs = Inputs::from_iter(self.versions.keys());
        for (directory, scan) in &self.scans {
            inputs.add_scan(directory, &Vec::from_iter(scan.suffixes.iter().map(String::as_str)));
        }
        inputs
    }

    /// Returns the `RECENT_FILES` most recently modified inputs, which the user is most likely to save again.
    pub fn recent(&self) -> Inputs {
        let mut versions = Vec::from_iter(self.versions.clone());
        versions.sort_by_key(|(_, version)| Reverse(version.stamp.map(|stamp| stamp.modified)));
        Inputs { versions: versions.into_iter().take(RECENT_FILES).collect(), ..Inputs::default() }
    }

    /// The canonical paths of the files that were read.
    pub fn files(&self) -> impl Iterator<Item = &Path> {
        let targets = self.versions.values().filter_map(|version| version.target.as_deref());
        BTreeSet::from_iter(targets.filter(|path| !path.is_dir())).into_iter()
    }

    /// The paths of all inputs, as the compiler names them.
    pub(super) fn paths(&self) -> impl Iterator<Item = &PathBuf> {
        self.versions.keys()
    }

    /// Whether the build has read the file at `path`.
    pub fn includes(&self, path: &Path) -> bool {
        let target = dunce::canonicalize(path).ok();
        target.is_some() && self.versions.values().any(|version| version.target == target)
    }

    /// Returns an input that was written, deleted or added after the build, even if its contents are
    /// unchanged.
    pub fn saved(&self) -> Option<PathBuf> {
        self.changes(|_, _| true).next()
    }

    /// Returns the inputs whose contents have changed since the build, and those that were deleted or added.
    pub fn edited(&self) -> impl Iterator<Item = PathBuf> {
        self.changes(|file, version| match file.is_dir() {
            true => dunce::canonicalize(file).ok() != version.target,
            false => version.hash.is_none() || hash(file) != version.hash,
        })
    }

    fn changes(&self, counts: fn(&Path, &Version) -> bool) -> impl Iterator<Item = PathBuf> {
        let saved = self.versions.iter().filter(|(file, version)| Stamp::of(file) != version.stamp);
        let counted = saved.filter(move |(file, version)| counts(file, version));
        let added = self.scans.iter().filter_map(|(directory, scan)| scan.new_entry(directory));
        counted.map(|(file, _)| with_real_directory(file)).chain(added)
    }
}

impl<P: AsRef<Path>> FromIterator<P> for Inputs {
    fn from_iter<I: IntoIterator<Item = P>>(files: I) -> Inputs {
        let mut inputs = Inputs::default();
        files.into_iter().for_each(|file| inputs.add(file.as_ref()));
        inputs
    }
}

fn names_in(directory: &Path) -> impl Iterator<Item = PathBuf> {
    fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.file_name().into())
}

pub(super) fn modified(path: &Path) -> Option<SystemTime> {
    path.metadata().and_then(|file| file.modified()).ok()
}

pub(super) fn hash(file: &Path) -> Option<String> {
    // Read only regular files. A path from a compiler's message may name a device or a pipe.
    let contents = file.is_file().then(|| fs::read(file).ok())??;
    Some(blake3::hash(&contents).to_string())
}

/// Resolves the links and `..` components of a path, except for its last component.
pub(super) fn with_real_directory(path: &Path) -> PathBuf {
    let real = || Some(dunce::canonicalize(path.parent()?).ok()?.join(path.file_name()?));
    real().unwrap_or_else(|| path.to_owned())
}
