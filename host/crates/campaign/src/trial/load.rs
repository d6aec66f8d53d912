//! Loads plugins and workload components from files. Resolving a bare name to a file is the CLI's job.

use std::path::Path;
use std::sync::LazyLock;

use anyhow::{Context, Result, anyhow};
use glomers_runtime::guest::{Cache, Limits, Plugin, Sandbox, draft};
use glomers_simulator::workload::Definition;
use glomers_simulator::workload::component::Component;

/// So many nodes are a crowd. Below that, memory is no matter, and the plugin is compiled already.
const CROWD: usize = 1000;

/// What the file of a workload ends with, when a workload and a plugin go by one name.
pub const WORKLOAD_SUFFIX: &str = "-workload";

/// The bytes of a plugin.
pub fn read(path: &Path) -> Result<Vec<u8>> {
    std::fs::read(path).with_context(|| format!("cannot read {}", path.display()))
}

/// The engine of this process for so many nodes. Its ticker must go on for as long as there are guests to interrupt.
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

/// Like [`plugin`], but a large draft starts on baseline code. Only a subject with an optimizer may run the result.
pub fn tiered_plugin(path: &Path, wasm: &[u8], nodes: usize) -> Result<Plugin> {
    // Only the optimizing engine shares memory between nodes.
    if nodes >= CROWD {
        return plugin(path, wasm, nodes);
    }
    draft::load_for_simulation(engine(nodes)?, &Cache::for_user(), wasm)
        .with_context(|| format!("cannot use {}", path.display()))
}

/// Like [`tiered_plugin`], for a run that cannot start again on optimized code. Baseline code gets the stack of a real node.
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
