//! Loads plugins and workload components from files. Resolving a bare name to a file is the CLI's job.

use std::path::Path;
use std::sync::LazyLock;

use anyhow::{Context, Result, anyhow};
use glomers_runtime::guest::{Cache, Limits, Plugin, Sandbox, draft};
use glomers_simulator::workload::Definition;
use glomers_simulator::workload::component::Component;

/// Clusters with at least this many nodes run on an engine that shares memory pages between nodes. Smaller
/// clusters need little memory, so they use the ordinary engine and can reuse the code compiled for it.
const CROWD: usize = 1000;

/// The file name suffix that distinguishes a workload component from a plugin of the same name, as in
/// `lock-workload.wasm`.
pub const WORKLOAD_SUFFIX: &str = "-workload";

/// Reads the file of a component.
pub fn read(path: &Path) -> Result<Vec<u8>> {
    std::fs::read(path).with_context(|| format!("cannot read {}", path.display()))
}

/// Returns the process-wide engine for a cluster of `nodes` nodes. Engines are static, because the ticker
/// that interrupts guests must keep running as long as any guest exists.
pub fn engine(nodes: usize) -> Result<&'static Sandbox> {
    type Engine = LazyLock<wasmtime::Result<Sandbox>>;
    static ENGINES: [Engine; 2] = [LazyLock::new(Sandbox::new), LazyLock::new(Sandbox::for_crowd)];
    let engine = &ENGINES[usize::from(nodes >= CROWD)];
    engine.as_ref().map_err(|error| anyhow!("cannot start the WebAssembly engine: {error:#}"))
}

/// Compiles a plugin, read from `path`, for a cluster of `nodes` nodes.
pub fn plugin(path: &Path, wasm: &[u8], nodes: usize) -> Result<Plugin> {
    Plugin::load(engine(nodes)?, &Cache::for_user(), wasm)
        .with_context(|| format!("cannot use {}", path.display()))
}

/// Like [`plugin`], but a large plugin that was built with the fast draft profile starts on unoptimized
/// baseline code. Only a subject that has an optimizer may run the returned plugin.
pub fn tiered_plugin(path: &Path, wasm: &[u8], nodes: usize) -> Result<Plugin> {
    // A large cluster skips the baseline tier, because only the optimizing engine shares memory between
    // nodes.
    if nodes >= CROWD {
        return plugin(path, wasm, nodes);
    }
    draft::load_for_simulation(engine(nodes)?, &Cache::for_user(), wasm)
        .with_context(|| format!("cannot use {}", path.display()))
}

/// Like [`tiered_plugin`], for a live run, which cannot restart on optimized code. The baseline code
/// therefore gets the same stack size as on a real node.
pub(crate) fn live_plugin(path: &Path, wasm: &[u8], nodes: usize) -> Result<Plugin> {
    if nodes >= CROWD {
        return plugin(path, wasm, nodes);
    }
    draft::load_for_check(engine(nodes)?, &Cache::for_user(), wasm)
        .with_context(|| format!("cannot use {}", path.display()))
}

/// Loads a workload component.
pub fn workload(path: &Path, limits: Limits) -> Result<Definition> {
    let wasm = read(path)?;
    let stem = path.file_stem().unwrap_or_default().to_string_lossy();
    let name = stem.trim_end_matches(WORKLOAD_SUFFIX);
    let component = Component::load(engine(1)?, &Cache::for_user(), name, &wasm, limits);
    let component =
        component.map_err(|reason| anyhow!("cannot use {} as a workload: {reason}", path.display()))?;
    Ok(Definition::Component(component))
}
