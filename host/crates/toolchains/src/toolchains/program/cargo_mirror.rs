//! A copy of a Cargo project in the cache. Cargo can then update the lock file and run build scripts without touching the original.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Component, Path, PathBuf};

use anyhow::{Context, Result};

use super::update;

/// Larger files are not sources. Solutions often keep Maelstrom's release and its results in the repository.
const MAX_FILE: u64 = 8 << 20;

/// The copy of one workspace and of the local packages that it depends on.
pub(in crate::toolchains) struct Mirror {
    base: PathBuf,
}

impl Mirror {
    /// The place for copies, without copying anything.
    pub fn empty(cache: &Path) -> Mirror {
        Mirror { base: cache.join("source") }
    }

    /// Brings the copy of the workspace at `root` up to date. Unchanged files keep their times, so Cargo does not rebuild them.
    pub fn of(root: &Path, cache: &Path) -> Result<Mirror> {
        let mirror = Mirror::empty(cache);
        let (mut pending, mut copied) = (vec![root.to_owned()], Vec::<PathBuf>::new());
        let mut files = BTreeSet::new();
        while let Some(directory) = pending.pop() {
            if copied.iter().any(|done| directory.starts_with(done)) {
                continue;
            }
            list(&directory, &mut Vec::new(), &mut files)?;
            pending.extend(
                files.iter().filter(|file| file.ends_with("Cargo.toml")).flat_map(|file| local_paths(file)),
            );
            // Settings and inherited manifests apply from the directories above.
            let names = ["Cargo.toml", ".cargo/config.toml", "rust-toolchain.toml", "rust-toolchain"];
            let above = directory.ancestors().skip(1).flat_map(|above| names.map(|name| above.join(name)));
            files.extend(
                above.filter(|file| file.is_file() && (directory != root || !file.ends_with("Cargo.toml"))),
            );
            copied.push(directory);
        }
        let lock = root.join("Cargo.lock");
        files.remove(&lock);
        // Cargo reads the user's own configuration anyway, and it may hold tokens.
        files.remove(&dirs::home_dir().unwrap_or_default().join(".cargo/config.toml"));
        for file in &files {
            let mut bytes = fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
            // Cargo would otherwise look for a workspace above the cache.
            if *file == root.join("Cargo.toml")
                && parse(file).is_some_and(|manifest| !manifest.contains_key("workspace"))
            {
                bytes.extend(b"\n[workspace]\n");
            }
            update(&mirror.path(file), &bytes)?;
        }
        let mut kept: BTreeSet<_> = files.iter().map(|file| mirror.path(file)).collect();
        kept.insert(mirror.path(&lock));
        let mut present = BTreeSet::new();
        list(&mirror.base, &mut Vec::new(), &mut present)?;
        present.difference(&kept).try_for_each(fs::remove_file)?;
        mirror.follow_lock_file(&lock, &cache.join("original.lock"))?;
        Ok(mirror)
    }

    /// The place of a file's copy. The whole absolute path is repeated, so relative paths between packages still work.
    pub fn path(&self, original: &Path) -> PathBuf {
        self.base.join(
            original.components().filter(|part| matches!(part, Component::Normal(_))).collect::<PathBuf>(),
        )
    }

    /// The file that `copy` is a copy of.
    pub fn original(&self, copy: &Path) -> PathBuf {
        let root = self.base.ancestors().last().unwrap_or(&self.base);
        root.join(copy.strip_prefix(&self.base).unwrap_or(copy))
    }

    /// Replaces the copy's paths in a compiler's messages with the original ones.
    pub fn restore_paths(&self, messages: &str) -> String {
        messages.replace(&*self.base.to_string_lossy(), "")
    }

    /// Replaces the copy's lock file only when the user's has changed, because the build may have updated the copy.
    fn follow_lock_file(&self, lock: &Path, last_seen: &Path) -> Result<()> {
        let Ok(current) = fs::read(lock) else { return Ok(()) };
        if fs::read(last_seen).ok().as_ref() != Some(&current) || !self.path(lock).is_file() {
            update(&self.path(lock), &current)?;
            update(last_seen, &current)?;
        }
        Ok(())
    }
}

/// Adds the files below a directory that may be sources. `parents` holds the directories being listed, to stop at cycles of links.
fn list(directory: &Path, parents: &mut Vec<PathBuf>, files: &mut BTreeSet<PathBuf>) -> Result<()> {
    let real = dunce::canonicalize(directory)?;
    if parents.iter().any(|parent| parent.starts_with(&real)) {
        return Ok(());
    }
    parents.push(real);
    for entry in fs::read_dir(directory).with_context(|| format!("cannot read {}", directory.display()))? {
        let path = entry?.path();
        match path.metadata() {
            Ok(metadata) if metadata.is_dir() && !is_output(&path) => list(&path, parents, files)?,
            Ok(metadata) if metadata.is_file() && metadata.len() <= MAX_FILE => _ = files.insert(path),
            _ => {}
        }
    }
    parents.pop();
    Ok(())
}

/// Whether a directory holds a tool's output. `store` and `target` are also ordinary names of modules.
fn is_output(directory: &Path) -> bool {
    let has = |name: &str| directory.join(name).symlink_metadata().is_ok();
    let name = directory.file_name().unwrap_or_default();
    has("CACHEDIR.TAG")
        || name == "store" && has("latest")
        || name == "programs" && is_cache(directory)
        || [".git", ".jj", ".direnv", ".venv", "node_modules"].iter().any(|other| name == *other)
}

/// Whether a directory is the one in which programs are built. The cache may be inside the project.
fn is_cache(directory: &Path) -> bool {
    let cache = crate::guest::Cache::for_user();
    cache.directory().and_then(|cache| dunce::canonicalize(cache).ok()).as_deref() == directory.parent()
}

/// The directories that a manifest names with `path` keys or as workspace members.
fn local_paths(manifest: &Path) -> Vec<PathBuf> {
    let parsed = parse(manifest);
    let mut tables = Vec::from_iter(parsed.as_ref());
    let mut paths = Vec::new();
    while let Some(table) = tables.pop() {
        paths.extend(table.get("path").and_then(toml::Value::as_str));
        let members = table.get("members").and_then(toml::Value::as_array);
        paths.extend(members.into_iter().flatten().filter_map(toml::Value::as_str));
        tables.extend(table.values().filter_map(toml::Value::as_table));
    }
    let paths = paths.into_iter().filter_map(|path| dunce::canonicalize(manifest.with_file_name(path)).ok());
    paths.filter(|path| path.is_dir()).collect()
}

fn parse(manifest: &Path) -> Option<toml::Table> {
    toml::from_str(&fs::read_to_string(manifest).ok()?).ok()
}
