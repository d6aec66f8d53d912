//! The user's repository: where it begins, and how the host keeps its own output out of it.

use std::path::{Path, PathBuf};
use std::{env, fs, io};

/// The root of the repository around `path`, which need not exist. A home directory that is under version
/// control does not count, because its projects are unrelated.
pub fn root_of(path: &Path) -> Option<PathBuf> {
    let (path, home) =
        (std::path::absolute(path).ok()?, env::home_dir().and_then(|home| home.canonicalize().ok()));
    let is_root = |dir: &&Path| [".git", ".hg", ".jj"].iter().any(|name| dir.join(name).exists());
    path.ancestors().find(is_root).filter(|root| root.canonicalize().ok() != home).map(Path::to_owned)
}

/// Creates a directory for output. If it is new and in a repository, Git ignores the files in it that match
/// `pattern`.
pub fn create_ignored(dir: &Path, pattern: &str) -> io::Result<()> {
    let needs_rule = !dir.exists() && root_of(dir).is_some();
    fs::create_dir_all(dir)?;
    if needs_rule { fs::write(dir.join(".gitignore"), format!("{pattern}\n/.gitignore\n")) } else { Ok(()) }
}
