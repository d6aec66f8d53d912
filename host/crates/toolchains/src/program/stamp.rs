//! Skips the compiler if nothing that it would read has changed. Even with nothing to do, `go build` and Cargo take a few tenths
//! of a second for each program.
//!
//! A stamp holds a module, the paths that its build depended on, and a hash of their metadata, the toolchain's version, the
//! environment and the host. Any difference leads to an ordinary build, in which the compiler decides what is out of date.

use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::fs::{self, Metadata};
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::time::{Duration, SystemTime};

use glomers_runtime::program::ProcessModel;
use serde::{Deserialize, Serialize};

use super::{Module, Native, Variant};
use crate::files::{entries, replace_file};

/// The extensions of the files that Go or Cargo may pick up from a directory.
const SOURCES: [&str; 8] = ["go", "s", "c", "h", "syso", "pgo", "rs", "toml"];

/// Variables that shells change from one command to the next.
const VOLATILE: [&str; 3] = ["_", "OLDPWD", "SHLVL"];

/// How far a file's time can lag behind the clock, and the same where the file system counts whole seconds.
const LAG: Duration = Duration::from_millis(20);
const COARSE_LAG: Duration = Duration::from_secs(2);

/// Identifies the running host, whose patches and flags are part of every module.
static HOST: LazyLock<String> =
    LazyLock::new(|| format!("{:?}", env::current_exe().and_then(fs::metadata).ok().as_ref().map(version)));

/// The stamp of one variant of a program.
pub(super) struct Stamp {
    name: String,
    /// Everything that the build depends on, apart from files.
    key: blake3::Hasher,
    created: SystemTime,
}

/// The paths that a build depends on. They need not exist.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Dependencies {
    pub files: BTreeSet<PathBuf>,
    pub directories: BTreeMap<PathBuf, Contents>,
}

/// The files of a directory that matter.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Contents {
    Sources,
    /// Sources that the build itself may have downloaded.
    Library,
    All,
}

/// In the file, a checksum precedes this line, and the module follows it.
#[derive(Serialize, Deserialize)]
struct Header {
    dependencies: Dependencies,
    fingerprint: String,
    native_build: Option<String>,
    native_command: Vec<String>,
    notes: Vec<String>,
}

impl Stamp {
    /// Must be called before the build reads any file.
    pub fn new(variant: &Variant, model: ProcessModel) -> Stamp {
        let mut key = blake3::Hasher::new();
        key.update(format!("{variant:?} {}", model.number()).as_bytes());
        let name = format!("stamp-{}", &key.finalize().to_hex()[..16]);
        let variables = env::vars_os().filter(|(name, _)| !VOLATILE.iter().any(|other| name == other));
        let variables: BTreeMap<_, _> = variables.collect();
        // Notes and native commands have paths that are relative to the working directory.
        key.update(format!("{} {:?} {variables:?}", *HOST, env::current_dir().ok()).as_bytes());
        Stamp { name, key, created: SystemTime::now() }
    }

    /// Adds a toolchain's description of its version and settings.
    pub fn with_toolchain(mut self, description: &str) -> Stamp {
        self.key.update(description.as_bytes());
        self
    }

    /// The module that is stored in the build directory `cache`, if it is intact and up to date.
    pub fn load(&self, cache: &Path) -> Option<Module> {
        let bytes = fs::read(cache.join(&self.name)).ok()?;
        let (checksum, contents) = bytes.split_first_chunk()?;
        let (header, wasm) = contents.split_at(memchr::memchr(b'\n', contents)? + 1);
        let Header { dependencies, fingerprint, native_build, native_command, notes } =
            serde_json::from_slice(header).ok()?;
        let is_valid = self.fingerprint(&dependencies) == fingerprint && blake3::hash(contents) == *checksum;
        let native = Native { build: native_build, command: native_command };
        is_valid.then(|| Module { wasm: wasm.to_vec(), native, notes })
    }

    /// Stores a module, unless its sources may have changed while it was built. A failure only costs time later.
    pub fn store(&self, cache: &Path, module: &Module, dependencies: Dependencies) {
        // In this order, a change is either detected now or missing from the fingerprint.
        let fingerprint = self.fingerprint(&dependencies);
        if dependencies.may_have_changed_since(self.created) {
            return;
        }
        let Native { build: native_build, command: native_command } = module.native.clone();
        let header =
            Header { dependencies, fingerprint, native_build, native_command, notes: module.notes.clone() };
        let Ok(header) = serde_json::to_vec(&header) else { return };
        let contents = [&header, &b"\n"[..], &module.wasm].concat();
        let _ = replace_file(
            &cache.join(&self.name),
            &[blake3::hash(&contents).as_bytes(), &contents[..]].concat(),
        );
    }

    fn fingerprint(&self, dependencies: &Dependencies) -> String {
        let mut hasher = self.key.clone();
        let listed =
            dependencies.directories.iter().flat_map(|(directory, contents)| contents.list(directory));
        for path in dependencies.files.iter().cloned().chain(listed) {
            hasher.update(path.as_os_str().as_encoded_bytes());
            // The times of a subdirectory change with files that do not matter.
            let metadata =
                path.metadata().ok().map(|found| if found.is_dir() { [0; 5] } else { version(&found) });
            hasher.update(&[0, u8::from(metadata.is_some())]);
            hasher.update(metadata.unwrap_or_default().map(u64::to_le_bytes).as_flattened());
        }
        hasher.finalize().to_string()
    }
}

impl Dependencies {
    /// Adds the files with these names in `directory` and in all directories above it.
    pub fn add_above(&mut self, directory: &Path, names: &[&str]) {
        self.files.extend(directory.ancestors().flat_map(|above| names.iter().map(|name| above.join(name))));
    }

    /// Adds the source files of a directory, including those that appear later.
    pub fn add_sources(&mut self, directory: &Path) {
        self.directories.entry(directory.to_owned()).or_insert(Contents::Sources);
    }

    /// Adds a file, or everything below a directory.
    pub fn add_tree(&mut self, path: &Path) {
        self.files.insert(path.to_owned());
        if path.is_dir() {
            self.directories.insert(path.to_owned(), Contents::All);
            entries(path)
                .filter(|inner| inner.is_dir() && !inner.is_symlink())
                .for_each(|inner| self.add_tree(&inner));
        }
    }

    /// Whether a source was modified, added or removed at about this time or later.
    pub fn may_have_changed_since(&self, time: SystemTime) -> bool {
        let own = self.directories.iter().filter(|(_, contents)| **contents != Contents::Library);
        let listed = own.clone().flat_map(|(directory, contents)| contents.list(directory));
        let files = self.files.iter().cloned().chain(listed).filter(|path| !path.is_dir());
        // A directory's own time shows that a file was removed.
        let mut times =
            files.chain(own.map(|(directory, _)| directory.clone())).filter_map(|path| path.metadata().ok());
        let since = time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        times.any(|metadata| {
            let changed = changed_at(&metadata);
            changed + if changed.subsec_nanos() == 0 { COARSE_LAG } else { LAG } >= since
        })
    }
}

impl Contents {
    /// The matching files and the subdirectories, in order.
    fn list(self, directory: &Path) -> Vec<PathBuf> {
        let is_wanted = |entry: &fs::DirEntry| {
            let name = entry.file_name();
            let name = name.to_string_lossy();
            let is_source = name.rsplit_once('.').is_some_and(|(_, extension)| SOURCES.contains(&extension));
            self == Contents::All
                || is_source && !name.ends_with("_test.go")
                || self == Contents::Sources && entry.file_type().is_ok_and(|kind| kind.is_dir())
        };
        let entries = fs::read_dir(directory).into_iter().flatten().flatten();
        let mut paths: Vec<_> = entries.filter(is_wanted).map(|entry| entry.path()).collect();
        paths.sort_by(|a, b| a.as_os_str().cmp(b.as_os_str()));
        paths
    }
}

/// Numbers that differ after any change to a file.
fn version(metadata: &Metadata) -> [u64; 5] {
    #[cfg(unix)]
    let (device, inode) =
        (std::os::unix::fs::MetadataExt::dev(metadata), std::os::unix::fs::MetadataExt::ino(metadata));
    #[cfg(not(unix))]
    let (device, inode) = (0, 0);
    let nanoseconds = |time: Duration| time.as_nanos() as u64;
    [metadata.len(), nanoseconds(modified_at(metadata)), nanoseconds(changed_at(metadata)), device, inode]
}

fn modified_at(metadata: &Metadata) -> Duration {
    let time = metadata.modified().ok().and_then(|time| time.duration_since(SystemTime::UNIX_EPOCH).ok());
    time.unwrap_or_default()
}

/// The time of the last change. On Unix, a program that restores the modification time cannot hide it.
fn changed_at(metadata: &Metadata) -> Duration {
    #[cfg(unix)]
    {
        use std::os::unix::fs::MetadataExt;
        Duration::new(metadata.ctime().max(0) as u64, metadata.ctime_nsec() as u32)
    }
    #[cfg(not(unix))]
    modified_at(metadata)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files::write;

    fn stamp(toolchain: &str) -> Stamp {
        let stamp =
            Stamp::new(&Variant::of(Path::new("node")), ProcessModel::LATEST).with_toolchain(toolchain);
        Stamp { created: SystemTime::now() + Duration::from_secs(3600), ..stamp }
    }

    fn store(stamp: &Stamp, root: &Path) {
        let mut dependencies = Dependencies::default();
        dependencies.add_sources(&root.join("node"));
        dependencies.add_tree(&root.join("data"));
        dependencies.files.insert(root.join("go.work"));
        let module = Module { wasm: b"\0asm\n".to_vec(), native: Native::placeholder(), notes: Vec::new() };
        stamp.store(root, &module, dependencies);
    }

    #[test]
    fn a_module_is_reused_only_while_its_dependencies_are_unchanged() {
        let root = tempfile::tempdir().unwrap();
        let root = root.path();
        ["node/main.go", "data/deep/table"].iter().for_each(|name| write(&root.join(name), b"").unwrap());
        for (name, is_reused) in [
            ("node/notes.txt", true),
            ("node/main_test.go", true),
            ("node/main.go", false),
            ("node/new.go", false),
            ("data/deep/table", false),
            ("data/deep/new", false),
            ("go.work", false),
            (&stamp("1").name, false),
        ] {
            store(&stamp("1"), root);
            assert_eq!(stamp("1").load(root).unwrap().wasm, b"\0asm\n");
            assert!(stamp("2").load(root).is_none());
            write(&root.join(name), b"changed").unwrap();
            assert_eq!(stamp("1").load(root).is_some(), is_reused, "{name}");
        }
    }

    #[test]
    fn a_module_is_not_stored_if_a_source_changed_during_its_build() {
        let root = tempfile::tempdir().unwrap();
        let early = Stamp { created: SystemTime::now() - Duration::from_secs(3600), ..stamp("1") };
        write(&root.path().join("node/main.go"), b"").unwrap();
        store(&early, root.path());
        assert!(stamp("1").load(root.path()).is_none());
    }
}
