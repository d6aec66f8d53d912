//! Chooses the version with which a standby would take over. The log names the running version, but no code
//! travels over NATS, so a process has only the versions that have been in its own file.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, Result};
use blake3::Hash;
use glomers_protocol::watch::Stamp;
use glomers_runtime::guest::Plugin;
use glomers_stdio::process::{Reload, fallback};

use super::entry::Lineage;
use crate::status::version_of;

/// How many versions that have run a process keeps for rollbacks.
const MAX_KEPT: usize = 4;

/// How many rejected versions the log remembers.
const MAX_REJECTED: usize = 16;

#[derive(Clone)]
struct Version {
    hash: Hash,
    contents: Arc<[u8]>,
}

impl Version {
    fn new(contents: Vec<u8>) -> Version {
        Version { hash: blake3::hash(&contents), contents: contents.into() }
    }
}

impl Lineage {
    /// Whether a start with this version would not change the node's version.
    pub fn admits(&self, version: &str) -> bool {
        self.running.is_empty() || self.running == version
    }

    /// The lineage after a start, a swap or a rollback.
    pub fn with(&self, running: Hash, rejected: Option<Hash>) -> Lineage {
        let (running, new) = (version_of(running), rejected.map(version_of));
        let earlier = self.rejected.iter().filter(|it| Some(*it) != new.as_ref());
        let rejected =
            new.iter().chain(earlier).filter(|it| **it != running).take(MAX_REJECTED).cloned().collect();
        Lineage { running, rejected }
    }
}

pub(crate) struct Versions {
    path: PathBuf,
    /// The node's directory.
    folder: PathBuf,
    /// The plugin's file when it was last readable, and its stamp at the last attempt.
    file: Version,
    stamp: Option<Stamp>,
    /// Those that may run again. The one that ran last comes last.
    kept: Vec<Version>,
    /// The file, and the version that the directory stores in its place.
    stored: Option<(Hash, Option<Hash>)>,
    compiled: (Hash, Result<Plugin, String>),
}

impl Versions {
    /// `plugin` was compiled from `contents`, which were read from `path`.
    pub(super) fn new(path: &Path, folder: &Path, plugin: &Plugin, contents: Vec<u8>) -> Result<Versions> {
        let copy = fs::create_dir_all(folder).and_then(|()| fallback::stored_copy(folder));
        let copy = copy.with_context(|| format!("cannot use {}; check --data", folder.display()))?;
        let file = Version::new(contents);
        Ok(Versions {
            path: path.to_owned(),
            folder: folder.to_owned(),
            kept: copy
                .map(|(_, contents)| Version::new(contents))
                .into_iter()
                .chain([file.clone()])
                .collect(),
            compiled: (file.hash, Ok(plugin.clone())),
            file,
            stamp: None,
            stored: None,
        })
    }

    /// The version in the plugin's file, if it was rolled back.
    pub fn rejected_file(&self, lineage: &Lineage) -> Option<String> {
        Some(version_of(self.file.hash)).filter(|file| lineage.rejected.contains(file))
    }

    fn running(&self, lineage: &Lineage) -> Option<&Version> {
        self.kept.iter().chain([&self.file]).find(|it| version_of(it.hash) == lineage.running)
    }

    /// Keeps the running version. If the file was rolled back, it also stores that version for the next start.
    pub fn follow(&mut self, lineage: &Lineage) -> io::Result<()> {
        let stamp = Stamp::of(&self.path);
        if std::mem::replace(&mut self.stamp, stamp) != stamp
            && let Ok(contents) = fs::read(&self.path)
        {
            self.file = Version::new(contents);
        }
        let Some(running) = self.running(lineage).cloned() else { return Ok(()) };
        self.kept.retain(|it| it.hash != running.hash);
        self.kept.drain(..self.kept.len().saturating_sub(MAX_KEPT - 1));
        self.kept.push(running.clone());
        let copy = self.rejected_file(lineage).map(|_| &running);
        let stored = Some((self.file.hash, copy.map(|it| it.hash)));
        if std::mem::replace(&mut self.stored, stored) == stored {
            return Ok(());
        }
        fallback::replace_copy(&self.folder, self.file.hash, copy.map(|it| &*it.contents))
    }

    /// Compiles the running version, or else the file, as a restart would. Fails if that has crashed.
    pub(super) fn choose(&mut self, lineage: &Lineage, reload: &Reload) -> Result<Plugin, String> {
        let path = self.path.display();
        let Version { hash, contents } = match (self.running(lineage), self.rejected_file(lineage)) {
            (Some(running), _) => running.clone(),
            (None, None) => self.file.clone(),
            (None, Some(file)) => {
                return Err(format!(
                    "{path} has the version {file}, which crashed and was rolled back; replace it with the version \
                     {} or a corrected one",
                    lineage.running
                ));
            }
        };
        if self.compiled.0 != hash {
            self.compiled =
                (hash, reload.compile(&contents).map_err(|error| format!("cannot use {path}: {error:#}")));
        }
        self.compiled.1.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_stays_rejected_until_it_runs_again() {
        let [a, b, c] = ["a", "b", "c"].map(|it| blake3::hash(it.as_bytes()));
        let rolled_back = Lineage::default().with(b, None).with(a, Some(b)).with(a, Some(b));
        assert_eq!(rolled_back, Lineage { running: version_of(a), rejected: vec![version_of(b)] });
        assert_eq!(rolled_back.with(c, None).rejected, [version_of(b)]);
        assert_eq!(rolled_back.with(b, None), Lineage { running: version_of(b), rejected: Vec::new() });
    }
}
