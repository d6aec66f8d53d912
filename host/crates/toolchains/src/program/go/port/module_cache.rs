//! A private module cache. Go refuses overlays inside its own, and a `replace` directive would put the path of a copy into the
//! program. The private cache has copies of the modules with ported packages, and links to everything else.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::files::entries;

/// Fills `private` with the contents of `shared`. `modules` are the directories in `shared` to copy.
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

/// Copies a tree without its read-only modes. `go:embed` refuses symbolic links.
fn copy(from: &Path, to: &Path) -> io::Result<()> {
    if !from.is_dir() {
        return fs::write(to, fs::read(from)?);
    }
    fs::create_dir_all(to)?;
    entries(from).try_for_each(|entry| copy(&entry, &to.join(entry.file_name().unwrap_or_default())))
}
