//! A component's last steps: checked against the contract, then put in place whole.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use anyhow::{Context, Result, anyhow};
use glomers_runtime::guest::{Cache, Limits, Sandbox, draft};
use glomers_simulator::workload::component::Component;

use super::files;

/// A plugin that has been built.
#[derive(Clone, Debug)]
pub struct Built {
    /// The plugin's name.
    pub name: String,
    /// The component.
    pub wasm: PathBuf,
    /// Its size in bytes.
    pub bytes: u64,
    /// Whether it differs from what was there before.
    pub is_new: bool,
}

pub(super) fn sandbox() -> Result<Sandbox> {
    Sandbox::new().map_err(|error| anyhow!("cannot start the WebAssembly engine: {error:#}"))
}

/// Whether a component does for what it was made: as a node's algorithm, or as a workload.
pub(super) fn check(sandbox: &Sandbox, name: &str, wasm: &[u8]) -> Result<()> {
    let cache = Cache::for_user();
    if Component::is_meant(wasm) {
        let loaded =
            Component::load(sandbox, &cache, name, wasm, Limits::default()).map_err(anyhow::Error::msg);
        return loaded.map(drop).with_context(|| format!("{name} is not a workload"));
    }
    draft::load_for_node(sandbox, &cache, wasm).map(drop).with_context(|| format!("{name} is not a plugin"))
}

/// Checks a component and writes it to where plugins are looked up, unless it is there already.
pub(super) fn install(sandbox: &Sandbox, plugins: &Path, name: &str, wasm: &[u8]) -> Result<Built> {
    let place = plugins.join(format!("{name}.wasm"));
    let is_new = fs::read(&place).map_or(true, |old| old != wasm);
    if is_new {
        check(sandbox, name, wasm)?;
        // A node that starts meanwhile must find the old file or the new one, never half of one.
        fs::create_dir_all(plugins).with_context(|| format!("cannot create {}", plugins.display()))?;
        let mut file = files::unfinished(0o666).tempfile_in(plugins)?;
        file.write_all(wasm)?;
        file.persist(&place).with_context(|| format!("cannot write {}", place.display()))?;
    } else {
        // It is up to date, and its time says so. If that cannot be written, there will be a needless warning.
        let _ = fs::File::options()
            .write(true)
            .open(&place)
            .and_then(|file| file.set_modified(SystemTime::now()));
    }
    Ok(Built { name: name.to_owned(), wasm: place, bytes: wasm.len() as u64, is_new })
}
