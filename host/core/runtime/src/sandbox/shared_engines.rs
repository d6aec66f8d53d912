//! The engines that run programs and unoptimized plugins. Each is created on first use. They are static,
//! because the thread that enforces an engine's timeouts must outlive all of its instances.

use std::sync::OnceLock;

use anyhow::{Result, anyhow};

use super::engine::{Sandbox, Tier};
use super::stack::SHALLOW_BYTES;

/// Indexed by the tier, and then by whether the program has a shared memory.
static PROGRAMS: [[LazyEngine; 2]; 2] = [const { [const { LazyEngine::new() }; 2] }; 2];
static REAL_PLUGINS: LazyEngine = LazyEngine::new();
static SIMULATED_PLUGINS: LazyEngine = LazyEngine::new();

struct LazyEngine(OnceLock<wasmtime::Result<Sandbox>>);

impl LazyEngine {
    const fn new() -> LazyEngine {
        LazyEngine(OnceLock::new())
    }

    fn get_or_start(&self, start: impl FnOnce() -> wasmtime::Result<Sandbox>) -> Result<&Sandbox> {
        let engine = self.0.get_or_init(start);
        engine.as_ref().map_err(|error| anyhow!("cannot start the WebAssembly engine: {error:#}"))
    }

    fn end_calls(&self) {
        if let Some(Ok(sandbox)) = self.0.get() {
            sandbox.end_calls();
        }
    }
}

/// The engine for programs of this kind.
pub fn for_programs(tier: Tier, has_shared_memory: bool) -> Result<&'static Sandbox> {
    let engine = &PROGRAMS[tier as usize][usize::from(has_shared_memory)];
    engine.get_or_start(|| Sandbox::for_programs(tier, has_shared_memory))
}

/// The baseline engine for a real node or a shell. Baseline frames are larger, so it has twice the stack
/// of the optimizing engine.
pub fn for_real_plugins() -> Result<&'static Sandbox> {
    REAL_PLUGINS.get_or_start(|| Sandbox::for_unoptimized_plugins(SHALLOW_BYTES))
}

/// The baseline engine for simulated plugins. It has half the stack of the optimizing engine, so it overflows
/// first. The run is then repeated on optimized code, which keeps the verdict independent of the tier.
pub(crate) fn for_simulated_plugins() -> Result<&'static Sandbox> {
    SIMULATED_PLUGINS.get_or_start(|| Sandbox::for_unoptimized_plugins(256 << 10))
}

/// Calls [`Sandbox::end_calls`] on the engines for programs.
pub fn end_program_calls() {
    PROGRAMS.iter().flatten().for_each(LazyEngine::end_calls);
}

/// Calls [`Sandbox::end_calls`] on the engines for programs and for simulated plugins.
pub fn end_simulated_calls() {
    SIMULATED_PLUGINS.end_calls();
    end_program_calls();
}
