//! Creates a private Go module cache. It holds copies of the modules whose packages the host ports to WASI,
//! and links to all other modules. The copies are needed because Go refuses `-overlay` files inside its
//! module cache, and a `replace` directive would embed the path of a copy in the program.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::files::entries;

/// Fills the module cache `private` from the module cache `shared`. Copies the directories in `modules`, and
/// creates symbolic links to the other directories.
pub(super) fn mirror(shared: &Path, private: &Path, modules: &BTreeSet<PathBuf>) -> io::Result<()> {
    fs::create_dir_all(private)?;
    for entry in entries(shared) {
        let target = private.join(entry.file_name().unwrap_or_default());
        if modules.contains(&entry) {
            copy(&entry, &target)?;
        } else if modules.iter().any(|module| module.starts_with(&entry)) {
            mirror(&entry, &target, modules)?;
        } else if entry.is_dir() {
            #[cfg(unix)]
            std::os::unix::fs::symlink(&entry, &target)?;
            #[cfg(windows)]
            std::os::windows::fs::symlink_dir(&entry, &target)?;
        }
    }
    Ok(())
}

/// Copies a directory tree without its read-only permissions. Links would not work, because `go:embed`
/// rejects them.
fn copy(from: &Path, to: &Path) -> io::Result<()> {
    if !from.is_dir() {
        return fs::write(to, fs::read(from)?);
    }
    fs::create_dir_all(to)?;
    entries(from).try_for_each(|entry| copy(&entry, &to.join(entry.file_name().unwrap_or_default())))
}
