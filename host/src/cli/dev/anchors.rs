//! Notices that a path leads to another directory than before. A watcher follows the directory itself, so it reports nothing when
//! an ancestor is renamed, a link is replaced, or a deleted directory is created again.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// Paths, each with the place that it led to when it was added.
#[derive(Default)]
pub(super) struct Anchors(BTreeMap<PathBuf, Option<Place>>);

#[derive(PartialEq, Eq)]
struct Place {
    real_path: PathBuf,
    /// A directory's inode and creation time, because inodes are reused. An editor replaces a file at each save, so it has none.
    identity: Option<(u64, Option<SystemTime>)>,
}

impl Anchors {
    /// Remembers where a path leads now, unless it is known already. It need not exist.
    pub fn add(&mut self, path: &Path) {
        self.0.entry(path.to_owned()).or_insert_with(|| place(path));
    }

    /// The paths that lead elsewhere now, or have appeared or vanished.
    pub fn moved(&self) -> impl Iterator<Item = &Path> {
        self.0.iter().filter(|(path, known)| place(path) != **known).map(|(path, _)| path.as_path())
    }
}

fn place(path: &Path) -> Option<Place> {
    let metadata = path.metadata().ok()?;
    #[cfg(unix)]
    let inode = std::os::unix::fs::MetadataExt::ino(&metadata);
    #[cfg(not(unix))]
    let inode = 0;
    let identity = metadata.is_dir().then(|| (inode, metadata.created().ok()));
    Some(Place { real_path: dunce::canonicalize(path).ok()?, identity })
}
