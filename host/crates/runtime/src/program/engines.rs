//! The WebAssembly engines that run programs.

use std::sync::OnceLock;

use anyhow::{Result, anyhow};

use crate::sandbox::{Sandbox, Tier};

/// The engines of each tier, for programs without and with shared memory. Each is created when a program first needs it.
static ENGINES: [[OnceLock<wasmtime::Result<Sandbox>>; 2]; 2] = [const { [const { OnceLock::new() }; 2] }; 2];

pub(super) fn sandbox(tier: Tier, has_shared_memory: bool) -> Result<&'static Sandbox> {
    let engine = &ENGINES[tier as usize][usize::from(has_shared_memory)];
    let engine = engine.get_or_init(|| Sandbox::for_programs(tier, has_shared_memory));
    engine.as_ref().map_err(|error| anyhow!("cannot start the WebAssembly engine: {error:#}"))
}

/// Stops every program that is computing now, as if it had exceeded its CPU limit.
pub fn end_calls() {
    ENGINES.iter().flatten().filter_map(|engine| engine.get()?.as_ref().ok()).for_each(Sandbox::end_calls);
}
