//! Drafts, which `host build` writes unless it is asked for a release build. A draft should run soon after an
//! edit, so a large one starts on the baseline compiler. A simulation optimizes it once that saves time; a
//! real node keeps the code that it started with. A test treats a snapshot of a large interpreter in the same
//! way, until that interpreter is optimized.

use std::sync::Arc;

use super::module::to_component;
use super::plugin::Plugin;
use crate::sandbox::cache::Counter;
use crate::sandbox::upgrade::Upgrade;
use crate::sandbox::{Cache, Compilation, Mark, Rejected, Sandbox, Tier, Tiers, interpreter, shared_engines};

/// The custom section that ends a draft.
const MARK: Mark = Mark("glomers-draft");

/// A draft with less code than this skips the baseline compiler. Every Go plugin is larger, but few Rust
/// plugins are.
const LARGE_CODE_BYTES: usize = 2 << 20;

/// Marks a component as a draft.
pub fn mark(wasm: &mut Vec<u8>) {
    MARK.append_to(wasm);
}

/// Whether a component was [marked](mark).
pub fn is_draft(wasm: &[u8]) -> bool {
    MARK.is_last_in(wasm)
}

/// Whether the cache has the plugin's optimized code.
pub fn is_optimized(sandbox: &Sandbox, cache: &Cache, wasm: &[u8]) -> bool {
    to_component(wasm).is_ok_and(|component| cache.contains(sandbox.engine(), &component))
}

fn starts_unoptimized(sandbox: &Sandbox, cache: &Cache, wasm: &[u8]) -> bool {
    is_draft(wasm)
        && Compilation::of(wasm, Tier::Optimized).code_bytes >= LARGE_CODE_BYTES
        && !is_optimized(sandbox, cache, wasm)
}

/// The time that the plugin's interpreter has run on baseline code, if a test should still use that code.
fn interpreter_time(sandbox: &Sandbox, cache: &Cache, wasm: &[u8]) -> Option<Counter> {
    interpreter::baseline_time(cache, sandbox.engine(), wasm).filter(|_| !is_optimized(sandbox, cache, wasm))
}

/// Compiles any plugin with the baseline compiler, for a real node. Returns `None` on platforms without that
/// compiler, and for proposals that it lacks, such as WasmGC.
pub fn load_unoptimized(cache: &Cache, wasm: &[u8]) -> Option<Plugin> {
    Plugin::load(shared_engines::for_real_plugins().ok()?, cache, wasm).ok()
}

/// Like [`Plugin::load`], but a large draft gets baseline code.
pub fn load_for_node(sandbox: &Sandbox, cache: &Cache, wasm: &[u8]) -> Result<Plugin, Rejected> {
    let baseline = starts_unoptimized(sandbox, cache, wasm).then(|| load_unoptimized(cache, wasm));
    baseline.flatten().map_or_else(|| Plugin::load(sandbox, cache, wasm), Ok)
}

/// Like [`load_for_node`], for a short check or a shell, which are no reason to optimize an interpreter.
pub fn load_for_check(sandbox: &Sandbox, cache: &Cache, wasm: &[u8]) -> Result<Plugin, Rejected> {
    let baseline = interpreter_time(sandbox, cache, wasm).and_then(|_| load_unoptimized(cache, wasm));
    baseline.map_or_else(|| load_for_node(sandbox, cache, wasm), Ok)
}

/// Like [`load_for_check`], but baseline code has a [`pending_upgrade`], which the caller must apply when it
/// is required.
pub fn load_for_simulation(
    sandbox: &'static Sandbox,
    cache: &Cache,
    wasm: &[u8],
) -> Result<Plugin, Rejected> {
    let load = || Plugin::load(shared_engines::for_simulated_plugins().ok()?, cache, wasm).ok();
    let stored_ns = interpreter_time(sandbox, cache, wasm);
    let baseline = (stored_ns.is_some() || starts_unoptimized(sandbox, cache, wasm)).then(load);
    let Some(plugin) = baseline.flatten() else { return Plugin::load(sandbox, cache, wasm) };
    let optimization = Compilation::of(wasm, Tier::Optimized);
    let (cache, wasm) = (cache.clone(), wasm.to_vec());
    let optimize = move || Some(Plugin::load(sandbox, &cache, &wasm).ok()?.code.current().clone());
    let code = Tiers::upgradable(plugin.code.current().clone(), optimization, stored_ns, optimize);
    Ok(Plugin { code: Arc::new(code), ..plugin })
}

/// Returns the upgrade to optimized code, if new instances of the plugin still run baseline code.
pub fn pending_upgrade(plugin: &Plugin) -> Option<&Upgrade> {
    plugin.code.pending_upgrade()
}
