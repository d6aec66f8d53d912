//! Builds a bundled plugin on its first use in a checkout of this project. `cargo demo` builds only the
//! plugins that it runs, and a debug executable carries none.

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use glomers_campaign::trial::spec::shell::quoted_path;
use glomers_protocol::HOST;
use glomers_toolchains::from_here;

use crate::cli::terminal::{note, note_once};

/// The project's own crates in `plugins`. In a checkout, `host new` puts a user's crates there too.
const NAMES: &[&str] = &[
    "bank-workload",
    "broadcast",
    "broadcast-flood",
    "echo",
    "g-counter",
    "g-counter-crdt",
    "g-set",
    "g-set-workload",
    "kafka",
    "kafka-lin-kv",
    "lin-kv",
    "lin-kv-workload",
    "lock-workload",
    "objects",
    "or-set",
    "or-set-workload",
    "pn-counter",
    "txn-list-append",
    "txn-rw-register",
    "unique-ids",
];

/// The source of a bundled plugin or workload in a checkout.
pub(in crate::cli) struct Source {
    root: PathBuf,
    name: &'static str,
}

impl Source {
    /// Recognizes the directory of a bundled plugin. Returns `None` for a user's plugin, whatever its name.
    pub fn at(dir: &Path) -> Option<Source> {
        let dir = dunce::canonicalize(dir).ok()?;
        let name = NAMES.iter().find(|name| dir.ends_with(Path::new("plugins").join(name)))?;
        let root = dir.ancestors().nth(2)?;
        let is_checkout = root.join("host/bundle/Cargo.toml").is_file();
        (is_checkout && is_trusted(root)).then(|| Source { root: root.to_owned(), name })
    }

    /// Returns the copy that this executable carries, or else builds the plugin. Progress goes to standard
    /// error, because a node's standard output carries its messages.
    pub fn component(&self) -> Result<PathBuf> {
        let name = self.name;
        let dir = self.root.join("plugins").join(name);
        let command = format!("{HOST} build {}", quoted_path(from_here(&dir)));
        if let Some(carried) = super::find(name)? {
            note_once(format!("using this executable's copy of {name}; to use its source, run: {command}"));
            return Ok(carried);
        }
        self.build(&dir).with_context(|| format!("cannot build the bundled plugin {name} (`{command}`)"))
    }

    fn build(&self, dir: &Path) -> Result<PathBuf> {
        let target = self.root.join("target");
        let _lock = lock(&target).with_context(|| format!("cannot lock a file in {}", target.display()))?;
        // Maelstrom starts all nodes at once. One builds the plugin, and the others find it here.
        let wasm = dir.with_extension("wasm");
        if wasm.is_file() {
            return Ok(wasm);
        }
        note(format_args!("building the plugin {} for its first use", self.name));
        Ok(glomers_toolchains::draft(dir)?.wasm)
    }
}

/// Waits for other first-use builds in this checkout. Cargo's own lock does not cover the installation of
/// the Rust target. The lock ends when the file is closed, so a killed process cannot leave it behind.
fn lock(target: &Path) -> io::Result<File> {
    fs::create_dir_all(target)?;
    let file =
        File::options().create(true).write(true).truncate(false).open(target.join("first-use.lock"))?;
    if let Err(TryLockError::WouldBlock) = file.try_lock() {
        note("waiting for another process to build a bundled plugin");
        file.lock()?;
    }
    // If the file system has no locks, each process builds the plugin and replaces the file atomically.
    Ok(file)
}

/// Whether this executable was built in the checkout, or has the same owner. A build runs code outside the
/// sandbox, and the search for a plugin includes shared directories such as `/tmp`.
fn is_trusted(root: &Path) -> bool {
    let origin = dunce::canonicalize(Path::new(env!("CARGO_MANIFEST_DIR")).join(".."));
    origin.is_ok_and(|origin| origin == root) || has_owner_of_executable(root).unwrap_or(false)
}

#[cfg(unix)]
fn has_owner_of_executable(root: &Path) -> io::Result<bool> {
    use std::os::unix::fs::MetadataExt;

    let owner = std::env::current_exe()?.metadata()?.uid();
    Ok(root.metadata()?.uid() == owner && root.join("plugins").metadata()?.uid() == owner)
}

#[cfg(not(unix))]
fn has_owner_of_executable(_: &Path) -> io::Result<bool> {
    Err(io::ErrorKind::Unsupported.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_list_has_every_documented_plugin_and_workload() {
        let plugins = Path::new(env!("CARGO_MANIFEST_DIR")).join("../plugins");
        let readme = fs::read_to_string(plugins.join("README.md")).unwrap();
        for name in readme.split('`').skip(1).step_by(2).filter(|name| !name.contains('/')) {
            let is_crate = plugins.join(name).join("Cargo.toml").is_file();
            assert!(!is_crate || NAMES.contains(&name), "add {name} to NAMES");
        }
        for name in NAMES {
            assert!(Source::at(&plugins.join(name)).is_some(), "remove {name} from NAMES");
        }
    }
}
