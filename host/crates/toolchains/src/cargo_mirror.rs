//! Maintains the mirror: a copy of the user's Cargo project in the host's cache. The host builds from this
//! copy, so that Cargo can update the lock file and run build scripts without touching the original.
//!
//! The workspace and its local dependencies are copied. The files around them appear as symbolic links to the
//! originals, so that a relative path in a source or a build script leads to the same contents as in a native
//! build.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Component, Path, PathBuf};

use anyhow::{Context, Result};
use toml::Value;

use super::cargo_configuration::with_includes;
use super::files::{entries, source_entries, touch, update};
use super::inputs::Inputs;
use super::local_dependencies::with_local_dependencies;
use super::sources::files_below;

/// The name of the cache subdirectory that holds the copy of the user's project. Do not rename it to
/// `source`: older releases of the host clean that subdirectory and follow symbolic links, so they would
/// delete the user's files.
const DIRECTORY: &str = "mirror";

/// The size limit, in bytes, for copying a project file into the cache. Larger files, such as a checked-in
/// Maelstrom distribution or its test results, are symlinked instead.
const MAX_FILE: u64 = 8 << 20;

/// A copy, in the host's cache, of one Cargo workspace and of the local packages that it depends on.
pub(super) struct Mirror {
    base: PathBuf,
}

impl Mirror {
    /// Returns a `Mirror` that maps the paths of a project to paths below `cache`. It copies no files.
    pub fn empty(cache: &Path) -> Mirror {
        // Canonicalize the path, because Cargo reports canonical paths.
        Mirror { base: dunce::canonicalize(cache).unwrap_or_else(|_| cache.to_owned()).join(DIRECTORY) }
    }

    /// Copies the Cargo workspace at `root` into `cache`, or updates an existing copy. Unchanged files keep
    /// their modification times, so Cargo does not rebuild them. The `.rs` files in `inputs` are copied even
    /// if they lie outside the workspace, so that the host can instrument them.
    pub fn of(root: &Path, cache: &Path, inputs: Option<&Inputs>) -> Result<Mirror> {
        let mirror = Mirror::empty(cache);
        // This list includes the directories named by `[patch]` entries in ancestor Cargo configuration
        // files. It is used as a stack, so reverse it to process `root` first.
        let mut pending: Vec<_> = with_local_dependencies(root).into_iter().rev().collect();
        let mut copied = Vec::<PathBuf>::new();
        let Listing { mut files, mut links } = Listing::default();
        while let Some(directory) = pending.pop() {
            if copied.iter().any(|done| directory.starts_with(done)) {
                continue;
            }
            let mut listing = Listing::default();
            listing.add(&directory, &mut Vec::new())?;
            pending.extend(listing.files.iter().flat_map(|file| local_paths(file)));
            pending.extend(listing.links.values().filter(|target| !directory.starts_with(target)).cloned());
            files.extend(listing.files);
            links.extend(listing.links);
            // Cargo also reads settings and workspace manifests from ancestor directories.
            let names = [
                "Cargo.toml",
                ".cargo/config.toml",
                ".cargo/config",
                "rust-toolchain.toml",
                "rust-toolchain",
            ];
            let above = directory.ancestors().skip(1).flat_map(|above| names.map(|name| above.join(name)));
            files.extend(
                above.filter(|file| file.is_file() && (directory != root || !file.ends_with("Cargo.toml"))),
            );
            copied.push(directory);
        }
        let sources =
            inputs.into_iter().flat_map(Inputs::files).filter(|file| file.extension() == Some("rs".as_ref()));
        files.extend(sources.filter(|file| file.is_file()).map(Path::to_owned));
        let lock = root.join("Cargo.lock");
        // Do not copy the configuration in `~/.cargo`: Cargo reads it anyway, and it may contain tokens.
        let home = dirs::home_dir().unwrap_or_default().join(".cargo");
        files.retain(|file| file.parent() != Some(&home));
        files = files.into_iter().flat_map(with_includes).filter(|file| file.is_file()).collect();
        // Skip files that are below a symlinked directory. They are copied under their real paths instead.
        files.retain(|file| !file.ancestors().any(|above| links.contains_key(above)));
        files.insert(lock.clone());
        mirror.create_layout(&files, &links)?;
        files.remove(&lock);
        for file in &files {
            let mut bytes = match mirror.with_mirrored_paths(file) {
                Some(text) => text.into_bytes(),
                None => fs::read(file).with_context(|| format!("cannot read {}", file.display()))?,
            };
            // Append `[workspace]` to the copied root manifest, so that Cargo does not search the cache's
            // parent directories for a workspace.
            if *file == root.join("Cargo.toml")
                && parse(file).is_some_and(|manifest| !manifest.contains_key("workspace"))
            {
                bytes.extend(b"\n[workspace]\n");
            }
            update(&mirror.path(file), &bytes)?;
            #[cfg(unix)]
            copy_permissions(file, &mirror.path(file))?;
        }
        mirror.sync_lock_file(&lock, &cache.join("mirrored.lock"))?;
        Ok(mirror)
    }

    /// Creates the cache directories that will hold copies of `files`, and removes stale entries. Files that
    /// are not copied are represented by symbolic links to the originals. The destination of a copy never
    /// passes through such a link, so writing a copy cannot modify the user's file.
    fn create_layout(&self, files: &BTreeSet<PathBuf>, links: &BTreeMap<PathBuf, PathBuf>) -> Result<()> {
        let originals: BTreeSet<_> =
            files.iter().chain(links.keys()).flat_map(|file| file.ancestors().skip(1)).collect();
        let directories: BTreeSet<_> = originals.iter().map(|directory| self.path(directory)).collect();
        let copies: BTreeSet<_> = files.iter().map(|file| self.path(file)).collect();
        // Do not symlink `.cargo`, because Cargo would read its configuration twice. Do not symlink build
        // output directories, because a build script could then modify them.
        let is_omitted = |path: &Path| {
            path.ends_with(".cargo") || path.ends_with("target") && is_output(path) || is_cache(path)
        };
        // Do not link the entries of the home directory or its ancestors. A tool that follows links in the
        // cache could otherwise reach all of the user's files.
        let home = dirs::home_dir().and_then(|home| dunce::canonicalize(home).ok()).unwrap_or_default();
        let linked =
            originals.iter().filter(|directory| directory.parent().is_some() && !home.starts_with(directory));
        let others = linked.flat_map(|directory| source_entries(directory)).filter(|path| !is_omitted(path));
        let mut wanted: BTreeMap<_, _> = others.map(|path| (self.path(&path), path)).collect();
        for (link, target) in links {
            let copy = self.path(target);
            wanted.insert(self.path(link), if directories.contains(&copy) { copy } else { target.clone() });
        }
        wanted.retain(|path, _| !directories.contains(path) && !copies.contains(path));
        // The set is sorted, so each directory is visited before its children.
        for directory in &directories {
            fs::create_dir_all(directory)
                .with_context(|| format!("cannot create {}", directory.display()))?;
            for path in entries(directory) {
                let kind = path.symlink_metadata()?.file_type();
                if kind.is_dir() {
                    if !directories.contains(&path) {
                        fs::remove_dir_all(&path)?;
                    }
                } else if kind.is_symlink() && fs::read_link(&path).ok().as_ref() == wanted.get(&path) {
                    wanted.remove(&path);
                } else if kind.is_symlink() || !copies.contains(&path) {
                    fs::remove_file(&path)?;
                }
            }
        }
        #[cfg(unix)]
        for (path, target) in wanted {
            std::os::unix::fs::symlink(target, &path)
                .with_context(|| format!("cannot create {}", path.display()))?;
        }
        Ok(())
    }

    /// Sets the modification time of every copied file to now, so that Cargo compiles the copied packages
    /// again.
    pub fn touch_sources(&self) {
        files_below(&self.base, &|path| !path.is_symlink()).iter().for_each(|file| touch(file));
    }

    /// Returns the path in the cache to which the file `original` is copied. That path ends with the whole
    /// absolute path of `original`, so relative paths between packages still work.
    pub fn path(&self, original: &Path) -> PathBuf {
        self.base.join(
            original.components().filter(|part| matches!(part, Component::Normal(_))).collect::<PathBuf>(),
        )
    }

    /// Maps the path of a copy in the cache back to the user's original file. Other absolute paths are
    /// returned unchanged.
    pub fn original(&self, copy: &Path) -> PathBuf {
        let root = self.base.ancestors().last().unwrap_or(&self.base);
        root.join(copy.strip_prefix(&self.base).unwrap_or(copy))
    }

    /// Rewrites a compiler's messages so that they name the user's original files instead of the copies in
    /// the cache.
    pub fn restore_paths(&self, messages: &str) -> String {
        messages.replace(&*self.base.to_string_lossy(), "")
    }

    /// Rewrites the absolute paths in a Cargo manifest or configuration so that they point to the copies in
    /// the cache. Returns the new text, or `None` if the file has no such paths.
    fn with_mirrored_paths(&self, file: &Path) -> Option<String> {
        let mut has_changed = false;
        let table = visit_directories(file, |path, directory| {
            if Path::new(path).is_absolute() {
                *path = self.path(&directory).to_string_lossy().into_owned();
                has_changed = true;
            }
        })?;
        has_changed.then(|| table.to_string())
    }

    /// Copies the user's `Cargo.lock` into the cache if the copy is missing or the user's file has changed.
    /// The file `last_seen` holds the contents at the last copy. Copying every time would discard the updates
    /// that Cargo has made in the cache.
    fn sync_lock_file(&self, lock: &Path, last_seen: &Path) -> Result<()> {
        let Ok(current) = fs::read(lock) else { return Ok(()) };
        if fs::read(last_seen).ok().as_ref() != Some(&current) || !self.path(lock).is_file() {
            update(&self.path(lock), &current)?;
            update(last_seen, &current)?;
        }
        Ok(())
    }
}

/// The files and symbolic links found in the project directories that are to be copied into the cache.
#[derive(Default)]
struct Listing {
    files: BTreeSet<PathBuf>,
    /// The symbolic links that point to directories, each mapped to its target. They are recreated as links
    /// in the cache, because `link/..` must still resolve to the parent of the target.
    links: BTreeMap<PathBuf, PathBuf>,
}

impl Listing {
    /// Recursively adds the files below `directory`, except build output, editor files and very large files.
    /// `parents` holds the directories that the recursion is currently in, to detect cycles of symbolic
    /// links.
    fn add(&mut self, directory: &Path, parents: &mut Vec<PathBuf>) -> Result<()> {
        let real = dunce::canonicalize(directory)?;
        if parents.iter().any(|parent| parent.starts_with(&real)) {
            return Ok(());
        }
        parents.push(real);
        for path in source_entries(directory) {
            match path.metadata() {
                Ok(metadata) if metadata.is_dir() && is_output(&path) => {}
                Ok(metadata)
                    if metadata.is_dir() && cfg!(unix) && path.is_symlink() && !path.ends_with(".cargo") =>
                {
                    self.links.insert(path.clone(), dunce::canonicalize(&path)?);
                }
                Ok(metadata) if metadata.is_dir() => self.add(&path, parents)?,
                Ok(metadata) if metadata.is_file() && metadata.len() <= MAX_FILE => {
                    _ = self.files.insert(path)
                }
                _ => {}
            }
        }
        parents.pop();
        Ok(())
    }
}

/// Gives the file `copy` the permissions of `original`. The owner can always read and write `copy`, so that a
/// later build can update it.
#[cfg(unix)]
fn copy_permissions(original: &Path, copy: &Path) -> std::io::Result<()> {
    use std::os::unix::fs::PermissionsExt;

    fs::set_permissions(copy, fs::Permissions::from_mode(original.metadata()?.permissions().mode() | 0o600))
}

/// Whether a directory holds tool-generated files, as `.git`, Cargo's `target` and Maelstrom's `store` do.
/// The last two are recognized by their contents, because source directories can have the same names.
pub(super) fn is_output(directory: &Path) -> bool {
    let has = |name: &str| directory.join(name).symlink_metadata().is_ok();
    let name = directory.file_name().unwrap_or_default();
    has("CACHEDIR.TAG")
        || name == "store" && has("latest")
        || is_cache(directory)
        || [".git", ".jj", ".direnv", ".venv", "node_modules"].iter().any(|other| name == *other)
}

/// Whether `directory` is the `programs` directory of the host's cache, where the host builds users'
/// programs. The cache may lie inside the project that is being copied.
fn is_cache(directory: &Path) -> bool {
    let real = || dunce::canonicalize(glomers_runtime::guest::Cache::for_user().directory()?).ok();
    directory.ends_with("programs") && real().as_deref() == directory.parent()
}

/// Returns the local directories that a Cargo manifest or configuration refers to. The list is empty for
/// other files.
fn local_paths(file: &Path) -> Vec<PathBuf> {
    let mut paths = Vec::new();
    visit_directories(file, |_, directory| paths.push(directory));
    paths
}

/// Parses `file` if it is a Cargo manifest or configuration, and returns the parsed table. Calls `visit` for
/// each `path` value or workspace member that names a directory. The arguments are the TOML string, which
/// `visit` may change, and the directory's canonical path.
fn visit_directories(file: &Path, mut visit: impl FnMut(&mut String, PathBuf)) -> Option<toml::Table> {
    let is_configuration = file.ends_with(".cargo/config.toml") || file.ends_with(".cargo/config");
    if !is_configuration && !file.ends_with("Cargo.toml") {
        return None;
    }
    let base = file.ancestors().nth(if is_configuration { 2 } else { 1 })?;
    let mut parsed = parse(file)?;
    let mut pending: Vec<_> = parsed.iter_mut().map(|(key, value)| (key.as_str(), value)).collect();
    pending.retain(|(key, _)| !is_configuration || *key == "patch");
    while let Some(entry) = pending.pop() {
        match entry {
            (_, Value::Table(table)) => {
                pending.extend(table.iter_mut().map(|(key, value)| (key.as_str(), value)))
            }
            ("members", Value::Array(members)) => {
                pending.extend(members.iter_mut().map(|member| ("path", member)))
            }
            ("path", Value::String(path)) => match dunce::canonicalize(base.join(&*path)) {
                Ok(directory) if directory.is_dir() => visit(path, directory),
                _ => {}
            },
            _ => {}
        }
    }
    Some(parsed)
}

fn parse(manifest: &Path) -> Option<toml::Table> {
    toml::from_str(&fs::read_to_string(manifest).ok()?).ok()
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn links_reach_neither_the_whole_machine_nor_the_directory_that_earlier_releases_clean() {
        let place = tempfile::tempdir().unwrap();
        let place = dunce::canonicalize(place.path()).unwrap();
        let (root, cache) = (place.join("repository/node"), place.join("cache"));
        update(&root.join("Cargo.toml"), b"[package]\nname = 'node'\n").unwrap();
        update(&place.join("repository/data/table"), b"outside").unwrap();
        fs::create_dir(&cache).unwrap();

        let mirror = Mirror::of(&root, &cache, None).unwrap();
        assert_eq!(fs::read(mirror.path(&root).join("../data/table")).unwrap(), b"outside");
        assert!(!mirror.path(Path::new("/usr")).is_symlink());
        assert!(!cache.join("source").exists());
    }
}
