//! Validates a built component against the host's interface, and installs it atomically.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow};
use glomers_protocol::repository::create_ignored;
use glomers_runtime::guest::{Cache, Limits, Sandbox, draft};
use glomers_simulator::workload::component::Component;

use super::inputs::{Inputs, modified};
use super::language::Source;
use super::record::Record;
use super::{files, test_component};

/// A plugin that has been built.
#[derive(Clone, Debug)]
pub struct Built {
    /// The plugin's name.
    pub name: String,
    /// The path of the component file.
    pub wasm: PathBuf,
    /// The size of the component in bytes.
    pub bytes: u64,
    /// Whether the build created or changed the component file.
    pub is_new: bool,
}

/// Checks that the host can load the component `wasm`. The component is loaded as a test workload if it
/// refers to the workload WIT interface, and as a plugin otherwise.
pub(super) fn check(name: &str, wasm: &[u8]) -> Result<()> {
    let sandbox =
        &Sandbox::new().map_err(|error| anyhow!("cannot start the WebAssembly engine: {error:#}"))?;
    let cache = Cache::for_user();
    if Component::is_meant(wasm) {
        let loaded =
            Component::load(sandbox, &cache, name, wasm, Limits::default()).map_err(anyhow::Error::msg);
        return loaded.map(drop).with_context(|| format!("{name} is not a workload"));
    }
    draft::load_for_check(sandbox, &cache, wasm).map(drop).with_context(|| format!("{name} is not a plugin"))
}

/// Validates a component and writes it to `file`, unless the file already has the same contents.
pub(super) fn install(file: &Path, wasm: &[u8]) -> Result<Built> {
    let name = file.file_stem().unwrap_or_default().to_string_lossy().into_owned();
    let is_new = fs::read(file).map_or(true, |old| old != wasm);
    if is_new {
        check(&name, wasm)?;
        let plugins = file.parent().context("a file lies in a directory")?;
        create_ignored(plugins, "*.wasm").with_context(|| format!("cannot create {}", plugins.display()))?;
        // Replace the file atomically, so that a node that is starting never reads a partial component.
        let mut new = files::unfinished(0o666).tempfile_in(plugins)?;
        new.write_all(wasm)?;
        new.persist(file).with_context(|| format!("cannot write {}", file.display()))?;
    }
    Ok(Built { name, wasm: file.to_owned(), bytes: wasm.len() as u64, is_new })
}

/// Writes the compiled plugin `wasm` to each path in `components`, and records which source files the build
/// read. The return value describes the file at the first path.
pub(super) fn publish(
    source: &Source,
    components: &[PathBuf],
    wasm: &[u8],
    inputs: &Inputs,
) -> Result<Built> {
    let (mut first, newest) = (None, inputs.files().filter_map(modified).max());
    for file in components {
        file.parent().map_or(Ok(()), |plugins| source.ensure_inside(plugins))?;
        first.get_or_insert(install(file, wasm)?);
        // `install` does not rewrite an unchanged file, so update its modification time if a source file is
        // newer. The host falls back to comparing these times when it has no record of the last build.
        if modified(file) < newest {
            files::touch(file);
        }
    }
    let built = first.context("the plugin has changed during the build")?;
    Record { inputs: inputs.clone(), component: Some(blake3::hash(wasm).to_string()) }.write(&source.dir);
    let _ = fs::remove_file(test_component(&source.dir, &built.wasm));
    source.warn_if_renamed(&built.wasm)?;
    Ok(built)
}
