//! Compiles the versions of a node's plugin, at its start and for each swap.

use std::path::PathBuf;
use std::sync::Once;

use anyhow::{Result, anyhow};
use glomers_campaign::trial::spec::shell::quoted_path;
use glomers_protocol::HOST;
use glomers_runtime::guest::{Cache, Level, Origin, Sandbox, draft};
use glomers_stdio::process::{Load, Log};

use super::callers::for_user;

/// The size from which a plugin can start on the baseline compiler. A smaller one is optimized within a few
/// seconds.
const LARGE_BYTES: usize = 8 << 20;

/// The loader for the file at `path`, which is absolute. With `is_hurried`, a large plugin that has not been
/// compiled yet gets baseline code: optimizing an interpreter such as Python's takes longer than Maelstrom
/// waits for `init_ok`, and longer than many tests run.
pub(super) fn loader(path: PathBuf, log: Log, is_hurried: bool) -> Result<Load> {
    let sandbox =
        Sandbox::new().map_err(|error| anyhow!("cannot start the WebAssembly engine: {error:#}"))?;
    let (write, draft_warning) =
        (move |level, text: &str| log.write("", level, Origin::Host, text), Once::new());
    Ok(Box::new(move |wasm| {
        glomers_runtime::sandbox::cache::release();
        let (cache, is_draft) = (Cache::for_user(), draft::is_draft(wasm));
        // A large draft gets baseline code anyway.
        let is_slow =
            || wasm.len() >= LARGE_BYTES && !is_draft && !draft::is_optimized(&sandbox, &cache, wasm);
        let baseline = (is_hurried && is_slow()).then(|| {
            let advice = format!("to compile it once, run: {HOST} inspect {}", quoted_path(&path));
            let text = "this large plugin is not compiled yet, so it starts slowly and may run unoptimized";
            write(Level::Warn, &for_user(&format!("{text}; {advice}")));
            draft::load_unoptimized(&cache, wasm)
        });
        let plugin = baseline.flatten().map_or_else(|| draft::load_for_node(&sandbox, &cache, wasm), Ok)?;
        write(Level::Info, &format!("loaded the plugin {} (BLAKE3 {})", path.display(), blake3::hash(wasm)));
        if is_draft {
            let text = format!("this plugin is a draft, which runs slower; use `{HOST} build --release`");
            draft_warning.call_once(|| write(Level::Warn, &text));
        }
        Ok(plugin)
    }))
}
