//! Builds a bundled plugin on its first use in this executable's checkout. `cargo demo` builds only the
//! plugins that it runs, and a debug executable carries none.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use glomers_campaign::trial::spec::shell::quoted_path;
use glomers_protocol::HOST;
use glomers_runtime::sandbox::file_lock::FileLock;
use glomers_toolchains::from_here;

use crate::cli::terminal::{add_caveat, note, with_spinner};

/// The source of a bundled plugin or workload in a checkout.
pub(in crate::cli) struct Source {
    root: PathBuf,
    name: String,
}

impl Source {
    /// Recognizes a crate in the `plugins` directory of this executable's checkout.
    pub fn at(dir: &Path) -> Option<Source> {
        let dir = dunce::canonicalize(dir).ok()?;
        let root = dir.parent().filter(|parent| parent.ends_with("plugins"))?.parent()?;
        let name = dir.file_name()?.to_str()?.to_owned();
        (dir.join("Cargo.toml").is_file() && is_own_checkout(root))
            .then(|| Source { root: root.to_owned(), name })
    }

    /// Returns the copy that this executable carries, or else builds the plugin. Progress goes to standard
    /// error, because a node's standard output carries its messages.
    pub fn component(&self) -> Result<PathBuf> {
        let name = &self.name;
        let dir = self.root.join("plugins").join(name);
        let command = format!("{HOST} build {}", quoted_path(from_here(&dir)));
        if let Some(carried) = super::find(name)? {
            add_caveat(format!("using this executable's copy of {name}; to use its source, run: {command}"));
            return Ok(carried);
        }
        self.build(&dir).with_context(|| format!("cannot build the plugin {name} (`{command}`)"))
    }

    fn build(&self, dir: &Path) -> Result<PathBuf> {
        let target = self.root.join("target");
        fs::create_dir_all(&target).with_context(|| format!("cannot create {}", target.display()))?;
        // Cargo's own lock does not cover the installation of the Rust target. If the file system has no
        // locks, each process builds the plugin and replaces the file atomically.
        let _lock = FileLock::acquire(&target.join("first-use.lock"), "to build a bundled plugin");
        // Maelstrom starts all nodes at once. One builds the plugin, and the others find it here.
        let wasm = dir.with_extension("wasm");
        if wasm.is_file() {
            return Ok(wasm);
        }
        note(format_args!("building the plugin {} for its first use", self.name));
        Ok(with_spinner(&format!("building {}", self.name), || glomers_toolchains::draft(dir))?.wasm)
    }
}

/// Whether this executable was built in `root`, even if the checkout has moved since. A build runs code
/// outside the sandbox, so a node must not start one in any other directory that it finds by a name.
fn is_own_checkout(root: &Path) -> bool {
    let origin = dunce::canonicalize(Path::new(env!("CARGO_MANIFEST_DIR")).join(".."));
    let executable = std::env::current_exe().and_then(dunce::canonicalize);
    origin.is_ok_and(|origin| origin == root)
        || root.join("host/bundle").is_dir() && executable.is_ok_and(|it| it.starts_with(root.join("target")))
}
