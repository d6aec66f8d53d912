//! Notices that the disk's file was removed or replaced. Writes to the open file would still succeed, but a
//! restart would not find them.

use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Mutex, PoisonError};

pub(super) struct Guard {
    pub path: PathBuf,
    file: File,
    /// The start of the file after the last commit. It names that commit, so a copy over the file changes it.
    head: Mutex<[u8; 512]>,
    is_overwritten: AtomicBool,
}

impl Guard {
    pub fn new(path: &Path) -> io::Result<Guard> {
        let file = File::open(path)?;
        Ok(Guard { path: path.to_owned(), head: head(&file).into(), file, is_overwritten: false.into() })
    }

    pub fn check(&self) -> Result<(), String> {
        let inode = |it: io::Result<Metadata>| it.ok().map(|it| (it.dev(), it.ino()));
        if inode(fs::metadata(&self.path)) == inode(self.file.metadata()) && !self.is_overwritten.load(SeqCst)
        {
            return Ok(());
        }
        Err(format!(
            "{} was removed or replaced while the node ran; put it back and restart the node, or restart it to \
             accept the loss (see \"A lost disk\" in cluster.md)",
            self.path.display()
        ))
    }

    /// Runs a commit, and fails unless a restart would find it.
    pub fn around<T>(&self, commit: impl FnOnce() -> Result<T, String>) -> Result<T, String> {
        let mut last = self.head.lock().unwrap_or_else(PoisonError::into_inner);
        self.is_overwritten.fetch_or(head(&self.file) != *last, SeqCst);
        let committed = self.check().and_then(|()| commit())?;
        *last = head(&self.file);
        self.check().map(|()| committed)
    }
}

fn head(file: &File) -> [u8; 512] {
    let mut head = [0; 512];
    // A file that has become too short or unreadable gives other bytes than before.
    let _ = file.read_exact_at(&mut head, 0);
    head
}
