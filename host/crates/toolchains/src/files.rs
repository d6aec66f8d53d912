//! File system functions for builds and new projects: writing files, listing directories and displaying
//! paths.

use std::ffi::OsStr;
use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::SystemTime;

use anyhow::{Context, Result};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The path and contents of a generated project file that has not been written to disk yet.
#[derive(Clone)]
pub(super) struct File {
    /// The path relative to the project's directory.
    pub path: PathBuf,
    /// The contents of the file.
    pub text: String,
}

/// Canonicalizes a path. The error message includes the path.
pub fn canonical(path: &Path) -> Result<PathBuf> {
    dunce::canonicalize(path).with_context(|| format!("cannot find {}", path.display()))
}

/// Writes a file, and creates its parent directories if necessary.
pub(super) fn write(path: &Path, bytes: &[u8]) -> Result<()> {
    fs::create_dir_all(path.parent().context("a file lies in a directory")?)?;
    fs::write(path, bytes).with_context(|| format!("cannot write {}", path.display()))
}

/// Writes a file unless it already has these contents, so that compilers do not see a change.
pub(super) fn update(path: &Path, bytes: &[u8]) -> Result<()> {
    if fs::read(path).is_ok_and(|old| old == bytes) { Ok(()) } else { write(path, bytes) }
}

/// Replaces a file atomically, so that a crash or a full disk leaves the old contents. A symbolic link is
/// followed, and the file keeps its permissions. If `path` is a pipe or a device, the bytes are written
/// directly to it.
pub fn replace_file(path: &Path, bytes: &[u8]) -> Result<()> {
    let replace = || -> io::Result<()> {
        if path.exists() && !path.is_file() {
            return fs::write(path, bytes);
        }
        let path = fs::canonicalize(path).or_else(|_| std::path::absolute(path))?;
        let mut file = unfinished(0o666).tempfile_in(path.parent().unwrap_or(&path))?;
        file.write_all(bytes)?;
        if let Ok(old) = path.metadata() {
            file.as_file().set_permissions(old.permissions())?;
        }
        Ok(file.into_temp_path().persist(&path)?)
    };
    replace().with_context(|| format!("cannot write {}", path.display()))
}

/// Sets a file's modification time to now, if it is writable.
pub(super) fn touch(path: &Path) {
    let _ = fs::File::options().write(true).open(path).and_then(|file| file.set_modified(SystemTime::now()));
}

pub(super) fn read_json<T: DeserializeOwned>(path: &Path) -> Option<T> {
    serde_json::from_slice(&fs::read(path).ok()?).ok()
}

/// Writes `record` to `path` as JSON, and reports no errors. If the write fails, removes the old file so that
/// a later build does not read outdated data.
pub(super) fn write_json(path: &Path, record: &impl Serialize) {
    let _ = path.parent().map(fs::create_dir_all);
    if !serde_json::to_vec(record).is_ok_and(|json| replace_file(path, &json).is_ok()) {
        let _ = fs::remove_file(path);
    }
}

/// Returns a builder for a temporary file or directory that will be renamed into place. On Unix it gets
/// `mode`, subject to the umask, instead of owner-only permissions.
pub(super) fn unfinished(mode: u32) -> tempfile::Builder<'static, 'static> {
    let mut builder = tempfile::Builder::new();
    builder.prefix(".unfinished");
    #[cfg(unix)]
    builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(mode));
    #[cfg(not(unix))]
    let _ = mode;
    builder
}

static SHOWS_ABSOLUTE_PATHS: AtomicBool = AtomicBool::new(false);

/// Makes [`from_here`] return absolute paths, for a process whose working directory may not be the user's.
pub fn show_absolute_paths() {
    SHOWS_ABSOLUTE_PATHS.store(true, Relaxed);
}

/// Formats a path for a message to the user. A path inside the working directory is shown relative to that
/// directory, unless `show_absolute_paths` has been called.
pub fn from_here(path: &Path) -> String {
    if SHOWS_ABSOLUTE_PATHS.load(Relaxed) {
        return std::path::absolute(path).as_deref().unwrap_or(path).display().to_string();
    }
    let here = std::env::current_dir().ok().filter(|dir| dir.parent().is_some()).unwrap_or_default();
    let real = || dunce::canonicalize(&here).unwrap_or_default();
    match path.strip_prefix(&here).or_else(|_| path.strip_prefix(real())).unwrap_or(path) {
        path if path.as_os_str().is_empty() => ".".to_owned(),
        path => path.display().to_string(),
    }
}

/// The entries of a directory, in no particular order. There are none if it cannot be read.
pub(super) fn entries(directory: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path())
}

/// Whether a file is an editor's lock, backup or swap file, or the metadata that macOS stores beside a file.
pub fn is_editor_file(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    // Vim names its swap files `.swp`, `.swo`, `.swn` and so on.
    let is_swap = name.rsplit_once(".sw").is_some_and(|(_, rest)| rest.len() == 1);
    [".#", "._", ".~"].iter().any(|prefix| name.starts_with(prefix))
        || name.ends_with('~')
        || name.starts_with('#') && name.ends_with('#')
        || name.starts_with('.') && (is_swap || name.ends_with("-swp"))
}

/// Lists a directory like [`entries`], but skips [editors' lock, backup and swap files](is_editor_file).
pub(super) fn source_entries(directory: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    entries(directory).filter(|path| !is_editor_file(path))
}

/// Returns the sorted paths of the files in `dir` that have the given extension. Skips
/// [editors' lock, backup and swap files](is_editor_file).
pub(super) fn with_extension(dir: &Path, extension: &str) -> Result<Vec<PathBuf>> {
    let entries = fs::read_dir(dir).with_context(|| format!("cannot read {}", dir.display()))?;
    let files = entries.filter_map(|entry| Some(entry.ok()?.path())).filter(|path| !is_editor_file(path));
    let mut found: Vec<_> = files.filter(|path| path.extension() == Some(OsStr::new(extension))).collect();
    found.sort();
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn editors_files_are_recognized_by_name() {
        for name in
            [".#a.c", "#a.c#", "a.c~", "a.c.~1~", ".a.c.swp", ".a.c.swo", ".a.c.kate-swp", "src/._a.c"]
        {
            assert!(is_editor_file(Path::new(name)), "{name}");
        }
        for name in ["a.c", "#1.json", "_a.py", "a.swf", ".env", "old~/a.c", "."] {
            assert!(!is_editor_file(Path::new(name)), "{name}");
        }
    }
}
