//! The file that marks a directory as that of a replicated node. It holds the last entry that the process has
//! seen, so that a lost stream is noticed after a restart too.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use glomers_protocol::HOST;

use super::entry::Position;

const FILE: &str = "disk.replicated";

/// Fails if the node with this directory has run with `--replicated`.
pub(crate) fn ensure_not_replicated(folder: &Path) -> Result<()> {
    ensure!(
        !folder.join(FILE).exists(),
        "{} belongs to a replicated node, whose disk is in JetStream; pass --replicated, or run the node on a \
         directory from `{HOST} cluster export`",
        folder.display()
    );
    Ok(())
}

pub(super) struct Marker {
    path: PathBuf,
    file: Option<File>,
}

impl Marker {
    pub fn new(folder: &Path) -> Marker {
        Marker { path: folder.join(FILE), file: None }
    }

    /// The stored position, or the default if there is none.
    pub fn load(&self) -> Result<Position> {
        let read = || -> Result<Position> {
            let text = match fs::read(&self.path) {
                Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
                text => text?,
            };
            Ok(if text.is_empty() { Position::default() } else { serde_json::from_slice(&text)? })
        };
        read().with_context(|| {
            format!("cannot read {}; pass an empty directory as --data", self.path.display())
        })
    }

    /// Only the first position must reach the disk, because an earlier one is still true.
    pub fn store(&mut self, position: Position) -> Result<()> {
        let text = format!("{:63}\n", serde_json::to_string(&position)?);
        if let Some(file) = &self.file {
            let _ = file.write_all_at(text.as_bytes(), 0);
            return Ok(());
        }
        let create = || -> io::Result<File> {
            let file = File::options().write(true).create(true).truncate(false).open(&self.path)?;
            file.write_all_at(text.as_bytes(), 0)?;
            file.sync_all()?;
            File::open(self.path.parent().unwrap_or(&self.path))?.sync_all()?;
            Ok(file)
        };
        let advice = "check the disk that holds --data";
        self.file =
            Some(create().with_context(|| format!("cannot write {}; {advice}", self.path.display()))?);
        Ok(())
    }
}
