//! Keeps the cache within its size limit. `GLOMERS_CACHE` may name a folder that also holds other files, so
//! eviction counts and deletes only what the host itself names. It never follows a link, and skips the
//! entries that a process [holds](super::hold).

use std::fs::{self, DirEntry, Metadata};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::time::SystemTime;

use walkdir::WalkDir;

use super::super::functions;
use super::{Cache, lease, record};

/// The folder of the cache that has a build directory for each source.
const BUILDS: &str = "programs";

/// The number of hexadecimal digits in the name of a build directory.
const BUILD_NAME_LENGTH: usize = 16;

/// A build directory has at least one of these files.
const BUILD_MARKERS: [&str; 2] = ["lock", "inputs.json"];

/// A build directory gets this extension before it is deleted, so that no build finds half of it.
const EVICTED: &str = "evicted";

/// Most file systems give each file and folder at least one block of this size.
const BLOCK_BYTES: u64 = 4096;

/// The number of [`Deferral`]s that are postponing eviction in this process.
static DEFERRALS: AtomicUsize = AtomicUsize::new(0);

/// Whether an eviction was postponed, and must run when the last [`Deferral`] is dropped.
static IS_DUE: AtomicBool = AtomicBool::new(false);

/// Postpones evictions from the user's cache until it is dropped. A command that loads many programs would
/// otherwise evict those that it has not reached yet.
pub struct Deferral(());

impl Deferral {
    /// Starts to postpone evictions.
    pub fn start() -> Deferral {
        DEFERRALS.fetch_add(1, SeqCst);
        Deferral(())
    }
}

impl Drop for Deferral {
    fn drop(&mut self) {
        if DEFERRALS.fetch_sub(1, SeqCst) == 1 && IS_DUE.swap(false, SeqCst) {
            trim(&Cache::for_user(), Path::new(""));
        }
    }
}

/// The size and last use of the host's own files in one cache entry. Entries sort by last use.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Usage {
    last_use: SystemTime,
    bytes: u64,
    folder: PathBuf,
    /// The files to delete on eviction. `None` for a build directory, which is deleted as a whole.
    files: Option<Vec<PathBuf>>,
}

/// Removes the least recently used entries, except the folder `keep`, until the cache fits its limit. Call it
/// after the cache has grown.
///
/// Records, such as cached passes, are tiny and expensive to recompute. The newest ones are therefore kept,
/// up to half of the limit. Older records are evicted before any other entry.
pub fn trim(cache: &Cache, keep: &Path) {
    if cache.is_shared && DEFERRALS.load(SeqCst) > 0 {
        return IS_DUE.store(true, SeqCst);
    }
    let mut entries = entries(cache);
    entries.sort();
    let mut total: u64 = entries.iter().map(|entry| entry.bytes).sum();
    let (mut records, others): (Vec<_>, Vec<_>) = entries.iter().partition(|entry| entry.is_record());
    let mut room = cache.max_bytes / 2;
    while let Some(record) = records.pop_if(|record| record.bytes <= room) {
        room -= record.bytes;
    }
    for entry in records.into_iter().chain(others).filter(|entry| entry.folder != keep) {
        if total <= cache.max_bytes {
            break;
        }
        if lease::exclude_users(&entry.folder).is_some_and(|_locks| entry.remove().is_ok()) {
            total -= entry.bytes;
        }
    }
}

/// The cache's current size and its limit, in bytes.
pub fn size_and_limit(cache: &Cache) -> (u64, u64) {
    (entries(cache).iter().map(|entry| entry.bytes).sum(), cache.max_bytes)
}

/// The build directory of a source, whether or not it exists. `None` if there is no cache.
pub fn build_directory(cache: &Cache, source: &Path) -> Option<PathBuf> {
    let key = blake3::hash(source.as_os_str().as_encoded_bytes()).to_hex();
    Some(cache.directory()?.join(BUILDS).join(&key[..BUILD_NAME_LENGTH]))
}

/// The disk usage of a directory tree in bytes, without following symbolic links.
pub fn tree_bytes(folder: &Path) -> u64 {
    let entries = WalkDir::new(folder).into_iter().flatten();
    entries.filter_map(|entry| entry.metadata().ok()).map(|metadata| disk_bytes(&metadata)).sum()
}

fn disk_bytes(metadata: &Metadata) -> u64 {
    if metadata.is_symlink() { metadata.len() } else { metadata.len().next_multiple_of(BLOCK_BYTES) }
}

fn entries(cache: &Cache) -> Vec<Usage> {
    let Some(cache) = cache.directory() else { return Vec::new() };
    let mut entries = Vec::new();
    for folder in folders(cache) {
        if folder.file_name() == BUILDS {
            entries.extend(folders(&folder.path()).filter_map(|build| Usage::of_build(build.path())));
        } else {
            entries.extend(Usage::of_files(&folder));
        }
    }
    entries
}

/// The subdirectories of `parent`, excluding symbolic links.
fn folders(parent: &Path) -> impl Iterator<Item = DirEntry> + use<> {
    let entries = fs::read_dir(parent).into_iter().flatten().flatten();
    entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()))
}

impl Usage {
    /// Measures a cache entry. Returns `None` if the folder has no files that the cache wrote.
    fn of_files(folder: &DirEntry) -> Option<Usage> {
        let name = folder.file_name().into_string().ok()?;
        (is_key(&name) || Path::new(functions::FILE).starts_with(&name)).then_some(())?;
        let (mut last_use, mut bytes, mut files) = (SystemTime::UNIX_EPOCH, 0, Vec::new());
        for file in fs::read_dir(folder.path()).ok()?.flatten() {
            let (path, metadata) = (file.path(), file.metadata().ok()?);
            let is_lock = path.ends_with("lock") && metadata.len() == 0;
            let is_data =
                || is_artefact(&path) || path.ends_with(functions::FILE) || is_bundled_plugin(&name, &path);
            if metadata.is_file() && (is_lock || is_data()) {
                bytes += disk_bytes(&metadata);
                last_use = last_use.max(metadata.modified().ok()?);
                files.push(path);
            }
        }
        (bytes > 0).then(|| Usage {
            last_use,
            bytes: bytes + BLOCK_BYTES,
            folder: folder.path(),
            files: Some(files),
        })
    }

    /// Measures a build directory. Returns `None` if the host did not create it.
    fn of_build(folder: PathBuf) -> Option<Usage> {
        let name = folder.file_stem()?.to_str()?;
        (name.len() == BUILD_NAME_LENGTH && name.bytes().all(|byte| byte.is_ascii_hexdigit()))
            .then_some(())?;
        let marked =
            |marker| folder.join(marker).symlink_metadata().ok().filter(Metadata::is_file)?.modified().ok();
        let last_use = match folder.extension() {
            None => BUILD_MARKERS.into_iter().filter_map(marked).max()?,
            Some(extension) if extension == EVICTED => SystemTime::UNIX_EPOCH,
            Some(_) => return None,
        };
        Some(Usage { last_use, bytes: tree_bytes(&folder), folder, files: None })
    }

    fn is_record(&self) -> bool {
        self.folder.file_name().is_some_and(|name| name.to_string_lossy().starts_with(record::PREFIX))
    }

    fn remove(&self) -> io::Result<()> {
        if let Some(files) = &self.files {
            files.iter().try_for_each(fs::remove_file)?;
            let _ = fs::remove_dir(&self.folder);
            return Ok(());
        }
        let evicted = self.folder.with_extension(EVICTED);
        fs::rename(&self.folder, &evicted)?;
        // Go makes the folders of downloaded modules read-only.
        #[cfg(unix)]
        for entry in WalkDir::new(&evicted).into_iter().flatten().filter(|entry| entry.file_type().is_dir()) {
            let _ = fs::set_permissions(entry.path(), std::os::unix::fs::PermissionsExt::from_mode(0o700));
        }
        fs::remove_dir_all(evicted)
    }
}

/// Whether a folder name has the form `<hash>` or `<prefix>-<hash>`.
pub(super) fn is_key(name: &str) -> bool {
    name.rsplit('-').next().is_some_and(is_hash)
}

/// Whether a file name has the form `<hash>.cwasm`.
pub(super) fn is_artefact(path: &Path) -> bool {
    path.file_name().and_then(|name| name.to_str()?.strip_suffix(".cwasm")).is_some_and(is_hash)
}

/// A bundled plugin is unpacked into a folder named after the hash of its contents.
fn is_bundled_plugin(folder: &str, path: &Path) -> bool {
    let matches = |hash: &str| fs::read(path).is_ok_and(|wasm| blake3::hash(&wasm).to_hex().as_str() == hash);
    path.extension().is_some_and(|extension| extension == "wasm")
        && folder.strip_prefix("plugin-").is_some_and(matches)
}

fn is_hash(text: &str) -> bool {
    blake3::Hash::from_hex(text).is_ok()
}
