//! Starts a large plugin that has not been compiled yet. Maelstrom waits 10 s for `init_ok`, and optimizing an interpreter such as
//! Python's takes longer, so the node runs code from the baseline compiler.

use std::path::Path;
use std::sync::LazyLock;

use glomers_campaign::trial::spec::shell::quoted_path;
use glomers_protocol::HOST;
use glomers_runtime::guest::module::to_component;
use glomers_runtime::guest::{Cache, Plugin, Sandbox};
use glomers_runtime::sandbox::baseline_sandbox;
use glomers_runtime::sandbox::cache::is_compiled;

/// A smaller plugin is optimized within a few seconds.
const LARGE_BYTES: usize = 8 << 20;

/// The plugin as baseline code, or `None` if the caller should load it with `optimizing`.
pub(super) fn load(optimizing: &Sandbox, path: &Path, wasm: &[u8], warn: impl Fn(&str)) -> Option<Plugin> {
    // Its timer enforces --event-timeout, so it must outlive the node.
    static BASELINE: LazyLock<Option<Sandbox>> = LazyLock::new(baseline_sandbox);
    if wasm.len() < LARGE_BYTES {
        return None;
    }
    let (cache, component) = (Cache::for_user(), to_component(wasm).ok()?);
    if is_compiled(&cache, optimizing, &component) {
        return None;
    }
    warn(&format!(
        "this large plugin is not compiled yet, so it starts slowly and may run unoptimized; to compile it once, run: {HOST} inspect {}",
        quoted_path(path.display().to_string())
    ));
    // The baseline compiler lacks some proposals, such as WasmGC.
    Plugin::load(BASELINE.as_ref()?, &cache, &component).ok()
}
