//! Drafts, which `host build` writes unless it is asked for a release build. A draft should run soon after an edit, so a large one
//! starts on the baseline compiler. A simulation optimizes it once that saves time; a real node keeps the code that it started with.

use std::sync::{Arc, OnceLock};

use super::module::to_component;
use super::plugin::Plugin;
use crate::program::upgrade::Upgrade;
use crate::program::{Compilation, Tiers};
use crate::sandbox::{Cache, Rejected, Sandbox, Tier, baseline_sandbox};

/// The custom section that ends a draft.
const MARK: &[u8] = b"\0\x0e\x0dglomers-draft";

/// A draft with less code is optimized at once. Every Go plugin has more, and few Rust plugins do.
const LARGE_CODE_BYTES: usize = 2 << 20;

/// Baseline frames are larger, so a real node gets twice the stack of optimized code.
static FOR_NODES: Baseline = Baseline::with_stack(1 << 20);

/// A simulation gets half the stack of optimized code. A run that overflows it is repeated on optimized code, which therefore
/// decides every overflow.
static FOR_SIMULATIONS: Baseline = Baseline::with_stack(256 << 10);

/// A baseline engine, created on first use. It is static because its ticker must outlive every instance.
struct Baseline {
    stack_bytes: usize,
    sandbox: OnceLock<Option<Sandbox>>,
}

impl Baseline {
    const fn with_stack(stack_bytes: usize) -> Baseline {
        Baseline { stack_bytes, sandbox: OnceLock::new() }
    }

    /// `None` on some platforms, and for proposals that the baseline compiler lacks, such as WasmGC.
    fn load(&self, cache: &Cache, wasm: &[u8]) -> Option<Plugin> {
        let sandbox = self.sandbox.get_or_init(|| baseline_sandbox(self.stack_bytes)).as_ref()?;
        Plugin::load(sandbox, cache, wasm).ok()
    }
}

/// Marks a component as a draft.
pub fn mark(wasm: &mut Vec<u8>) {
    wasm.extend(MARK);
}

/// Whether a component was [marked](mark).
pub fn is_draft(wasm: &[u8]) -> bool {
    wasm.ends_with(MARK)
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

/// Any plugin as baseline code for a real node, if the baseline compiler accepts it.
pub fn load_unoptimized(cache: &Cache, wasm: &[u8]) -> Option<Plugin> {
    FOR_NODES.load(cache, wasm)
}

/// Like [`Plugin::load`], but a large draft gets baseline code.
pub fn load_for_node(sandbox: &Sandbox, cache: &Cache, wasm: &[u8]) -> Result<Plugin, Rejected> {
    let baseline = starts_unoptimized(sandbox, cache, wasm).then(|| load_unoptimized(cache, wasm));
    baseline.flatten().map_or_else(|| Plugin::load(sandbox, cache, wasm), Ok)
}

/// Like [`load_for_node`], but baseline code has a [`pending_upgrade`], which the caller must apply when it is required.
pub fn load_for_simulation(
    sandbox: &'static Sandbox,
    cache: &Cache,
    wasm: &[u8],
) -> Result<Plugin, Rejected> {
    let baseline = starts_unoptimized(sandbox, cache, wasm).then(|| FOR_SIMULATIONS.load(cache, wasm));
    let Some(plugin) = baseline.flatten() else { return Plugin::load(sandbox, cache, wasm) };
    let optimization = Compilation::of(wasm, Tier::Optimized);
    let (cache, wasm) = (cache.clone(), wasm.to_vec());
    let optimize = move || Some(Plugin::load(sandbox, &cache, &wasm).ok()?.code.current().clone());
    let code = Tiers::upgradable(plugin.code.current().clone(), optimization, None, optimize);
    Ok(Plugin { code: Arc::new(code), ..plugin })
}

/// The optimization of a plugin whose new instances still run baseline code.
pub fn pending_upgrade(plugin: &Plugin) -> Option<&Upgrade> {
    plugin.code.pending_upgrade()
}

/// [`Sandbox::end_calls`] for the drafts that simulations run as baseline code.
pub fn end_calls() {
    FOR_SIMULATIONS.sandbox.get().into_iter().flatten().for_each(Sandbox::end_calls);
}
