//! Starts a large plugin that has not been compiled yet. Maelstrom waits 10 s for `init_ok`, and optimizing
//! an interpreter such as Python's takes longer, so the node runs code from the baseline compiler.

use std::path::Path;

use glomers_campaign::trial::spec::shell::quoted_path;
use glomers_protocol::HOST;
use glomers_runtime::guest::{Cache, Plugin, Sandbox, draft};

/// The size from which a plugin starts on the baseline compiler. A smaller one is optimized within a few
/// seconds.
const LARGE_BYTES: usize = 8 << 20;

/// The plugin as baseline code, or `None` if the caller should load it with `optimizing`.
pub(super) fn load(optimizing: &Sandbox, path: &Path, wasm: &[u8], warn: impl Fn(&str)) -> Option<Plugin> {
    let cache = Cache::for_user();
    // Draft builds need no special handling, because the caller already starts them on the baseline compiler.
    if wasm.len() < LARGE_BYTES || draft::is_draft(wasm) || draft::is_optimized(optimizing, &cache, wasm) {
        return None;
    }
    warn(&format!(
        "this large plugin is not compiled yet, so it starts slowly and may run unoptimized; to compile it once, run: {HOST} inspect {}",
        quoted_path(path.display().to_string())
    ));
    draft::load_unoptimized(&cache, wasm)
}
