//! Detects when a path resolves to a different directory. A file watcher follows the original directory, so
//! it reports nothing when an ancestor is renamed, a link is replaced, or a deleted directory is recreated.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// The watched paths, each with the target that it resolved to when it was added.
#[derive(Default)]
pub(super) struct Anchors(BTreeMap<PathBuf, Option<Place>>);

#[derive(PartialEq, Eq)]
struct Place {
    real_path: PathBuf,
    /// A directory's inode, plus its creation time because inodes are reused. `None` for a file, which an
    /// editor may replace at every save.
    identity: Option<(u64, Option<SystemTime>)>,
}

impl Anchors {
    /// Records a path's current target, unless the path is already tracked. The path need not exist.
    pub fn add(&mut self, path: &Path) {
        self.0.entry(path.to_owned()).or_insert_with(|| place(path));
    }

    /// The paths whose targets have changed, appeared or disappeared.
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
