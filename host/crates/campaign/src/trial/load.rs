//! Loads plugins and workload components from files. Resolving a bare name to a file is the CLI's job.

use std::path::Path;
use std::sync::LazyLock;

use anyhow::{Context, Result, anyhow};
use glomers_runtime::guest::{Cache, Limits, Plugin, Sandbox, draft};
use glomers_simulator::workload::Definition;
use glomers_simulator::workload::component::Component;

/// The file name suffix that distinguishes a workload component from a plugin of the same name, as in
/// `lock-workload.wasm`.
pub const WORKLOAD_SUFFIX: &str = "-workload";

/// Reads the file of a component.
pub fn read(path: &Path) -> Result<Vec<u8>> {
    std::fs::read(path).with_context(|| format!("cannot read {}", path.display()))
}

/// Returns the process-wide engine. It is static, because the ticker that interrupts guests must keep running
/// as long as any guest exists.
pub fn engine() -> Result<&'static Sandbox> {
    static ENGINE: LazyLock<wasmtime::Result<Sandbox>> = LazyLock::new(Sandbox::new);
    ENGINE.as_ref().map_err(|error| anyhow!("cannot start the WebAssembly engine: {error:#}"))
}

/// Compiles a plugin that was read from `path`.
pub fn plugin(path: &Path, wasm: &[u8]) -> Result<Plugin> {
    Plugin::load(engine()?, &Cache::for_user(), wasm)
        .with_context(|| format!("cannot use {}", path.display()))
}

/// Like [`plugin`], but a large plugin that was built with the fast draft profile starts on unoptimized
/// baseline code. Only a subject that has an optimizer may run the returned plugin.
pub fn tiered_plugin(path: &Path, wasm: &[u8]) -> Result<Plugin> {
    draft::load_for_simulation(engine()?, &Cache::for_user(), wasm)
        .with_context(|| format!("cannot use {}", path.display()))
}

/// Like [`tiered_plugin`], for a live run, which cannot restart on optimized code. The baseline code
/// therefore gets the same stack size as on a real node.
pub(crate) fn live_plugin(path: &Path, wasm: &[u8]) -> Result<Plugin> {
    draft::load_for_check(engine()?, &Cache::for_user(), wasm)
        .with_context(|| format!("cannot use {}", path.display()))
}

/// Loads a workload component.
pub fn workload(path: &Path, limits: Limits) -> Result<Definition> {
    let wasm = read(path)?;
    let stem = path.file_stem().unwrap_or_default().to_string_lossy();
    let name = stem.trim_end_matches(WORKLOAD_SUFFIX);
    let component = Component::load(engine()?, &Cache::for_user(), name, &wasm, limits);
    let component =
        component.map_err(|reason| anyhow!("cannot use {} as a workload: {reason}", path.display()))?;
    Ok(Definition::Component(component))
}
