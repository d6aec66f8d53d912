//! Keeps a restarted node from running a file that it has rolled back.
//!
//! After a rollback, a node with `--data` stores the version that took over in its directory, under the hash
//! of the rejected file. It starts with that copy for as long as its file has this hash.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use blake3::Hash;
use glomers_protocol::file_name;
use glomers_runtime::guest::{Level, Trap};
use glomers_runtime::node::{Environment, Node, Otherwise};

use super::environment::Process;
use super::reload::Reload;
use super::turn::Fatal;

const PREFIX: &str = "instead-of-";

/// The time between two attempts to write a record. Each may write a whole plugin to a failing disk.
const RETRY_INTERVAL_NS: u64 = 1_000_000_000;

/// The files of the versions that a node runs or may return to.
pub(super) struct Files {
    contents: HashMap<Hash, Arc<[u8]>>,
    /// The hash of the plugin file when it was last read.
    latest: Hash,
    /// The hash of the file's last version that the node has run. It differs from `running` after a rollback.
    installed: Hash,
    running: Hash,
    /// When to try again, while the directory does not reflect `installed` and `running`.
    retry_ns: Option<u64>,
}

impl Files {
    pub fn new(contents: &[u8], hash: Hash) -> Files {
        let contents = [(hash, contents.into())].into();
        Files { contents, latest: hash, installed: hash, running: hash, retry_ns: None }
    }

    /// Notes that the file has been read again, and forgets the versions that the node no longer needs.
    pub fn add(&mut self, node: &Node<Process>, contents: Arc<[u8]>) {
        let known = node.known_versions();
        self.contents.retain(|hash, _| known.contains(hash.as_bytes()));
        self.latest = blake3::hash(&contents);
        self.contents.insert(self.latest, contents);
    }
}

fn directory(node: &mut Node<Process>, name: &str) -> Option<PathBuf> {
    Some(node.environment().data_directory()?.join(file_name(name)))
}

fn copy_path(directory: &Path, rejected: Hash) -> PathBuf {
    directory.join(format!("{PREFIX}{rejected}.wasm"))
}

/// The copy in a node's directory, if there is one: the version that it replaces, and its contents.
pub fn stored_copy(directory: &Path) -> io::Result<Option<(Hash, Vec<u8>)>> {
    let rejected = fs::read_dir(directory)?.flatten().find_map(|entry| {
        Hash::from_hex(entry.file_name().to_str()?.strip_prefix(PREFIX)?.strip_suffix(".wasm")?).ok()
    });
    rejected.map(|rejected| Ok((rejected, fs::read(copy_path(directory, rejected))?))).transpose()
}

/// Stops [`record`], for a driver that calls [`replace_copy`] itself.
pub fn disable(reload: &Reload) {
    *reload.files() = None;
}

/// The version that the node would run if it started with this file.
pub fn version_after_restart(node: &mut Node<Process>, name: &str, file: Hash) -> Hash {
    let copy = directory(node, name).and_then(|directory| fs::read(copy_path(&directory, file)).ok());
    copy.map_or(file, |contents| blake3::hash(&contents))
}

/// Switches a node that waits for `init` to its stored copy, if it has rolled back its file before.
pub fn restore(node: &mut Node<Process>, reload: &Reload, name: &str) -> Result<(), Fatal> {
    let rejected = Hash::from(node.running_version());
    let Some(path) = directory(node, name).map(|it| copy_path(&it, rejected)) else {
        return Ok(());
    };
    let loaded = match fs::read(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        read => {
            read.map_err(anyhow::Error::from).and_then(|contents| Ok((reload.compile(&contents)?, contents)))
        }
    };
    let summary = "this plugin file crashed and was rolled back before the restart";
    let (plugin, contents) = loaded.map_err(|error| {
        let advice = "correct the plugin file, or delete that copy to run the file anyway";
        let reason = format!("{summary}, and {} cannot replace it: {error:#}; {advice}", path.display());
        ("during startup".to_owned(), Trap::new(reason))
    })?;
    let text = format!(
        "{summary}, so the node runs {}; correct the file, or send SIGHUP to try it again",
        path.display()
    );
    node.log(Level::Warn, &text);
    if let Some(files) = &mut *reload.files() {
        files.running = blake3::hash(&contents);
        files.contents.insert(files.running, contents.into());
    }
    let now_ns = node.environment().now_ns();
    node.swap(now_ns, &plugin, Otherwise::Refuse).map_err(|trap| ("during startup".to_owned(), trap))
}

/// Stores the running version after a rollback, and removes it after the next swap. After a failure, a driver
/// must call this again at [`next_alarm_ns`].
pub fn record(node: &mut Node<Process>, reload: &Reload) {
    if node.environment().data_directory().is_none() {
        return;
    }
    let (running, mut files) = (Hash::from(node.running_version()), reload.files());
    let Some(files) = files.as_mut() else { return };
    // A swap and its rollback can both happen between two calls of this function.
    let has_run = running == files.latest || node.rejected_version() == Some(files.latest.into());
    let current = (running, if has_run { files.latest } else { files.installed });
    let is_new = current != (files.running, files.installed);
    if !is_new && files.retry_ns.is_none_or(|retry_ns| node.environment().now_ns() < retry_ns) {
        return;
    }
    (files.running, files.installed) = current;
    let name = node.id().to_owned();
    let Some(directory) = directory(node, &name).filter(|_| !name.is_empty()) else { return };
    let copy = files.contents.get(&running).filter(|_| running != files.installed);
    let written = replace_copy(&directory, files.installed, copy.map(|contents| &**contents));
    let (place, has_failed_before) = (directory.display(), files.retry_ns.is_some());
    files.retry_ns = written.is_err().then(|| node.environment().now_ns() + RETRY_INTERVAL_NS);
    match written {
        Ok(()) if has_failed_before => {
            node.log(Level::Info, &format!("recorded the running version in {place}"));
        }
        Err(error) if is_new => {
            let sequel = "the node keeps trying, and until then a restart may run another one";
            node.log(
                Level::Warn,
                &format!("cannot record the running version in {place}: {error}; {sequel}"),
            );
        }
        _ => {}
    }
}

/// Like [`record`], but does not wait for the next attempt, because the node is about to stop.
pub fn record_before_exit(node: &mut Node<Process>, reload: &Reload) {
    if let Some(files) = &mut *reload.files() {
        files.retry_ns = files.retry_ns.map(|_| 0);
    }
    record(node, reload);
}

/// The node's next alarm, or the next attempt of [`record`] if that is earlier.
pub fn next_alarm_ns(node: &mut Node<Process>, reload: &Reload) -> Option<u64> {
    let retry_ns = reload.files().as_ref().and_then(|files| files.retry_ns);
    node.next_alarm_ns().into_iter().chain(retry_ns).min()
}

/// Stores `contents`, if given, as the fallback for the `rejected` version, and removes all other fallback
/// copies.
pub fn replace_copy(directory: &Path, rejected: Hash, contents: Option<&[u8]>) -> io::Result<()> {
    let path = copy_path(directory, rejected);
    if let Some(contents) = contents {
        fs::create_dir_all(directory)?;
        let file = tempfile::NamedTempFile::new_in(directory)?;
        fs::write(&file, contents)?;
        file.as_file().sync_all()?;
        file.persist(&path)?;
        fs::File::open(directory)?.sync_all()?;
    }
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        let is_current = contents.is_some() && entry.path() == path;
        if entry.file_name().to_string_lossy().starts_with(PREFIX) && !is_current {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}
