//! The parts of the sandbox on which the crates `programs` and `toolchains` build. A node does not use this
//! module. Its functions stand for methods of released types, which cannot gain public ones.

use std::time::Duration;

use wasmtime::component::Component;
use wasmtime::{Engine, Module, Result};

pub use super::cache::counter::Counter;
pub use super::compilation::Compilation;
pub use super::deadline::Deadline;
pub use super::engine::{TICK, Tier};
pub use super::exception::{is_uncaught, message as exception_message};
pub use super::heap::{OVERHEAD as HEAP_OVERHEAD, is_exhausted as is_heap_exhausted};
pub use super::interpreter::baseline_time;
pub use super::limits::MAX_TABLE_ELEMENTS;
pub use super::memory_image::{MemoryImage, PAGE_BYTES};
pub use super::proposals::unsupported as unsupported_proposal;
pub use super::tiers::{Tiers, depends_on_tier};
use super::{Cache, Sandbox, engine};

/// Loads a compiled component from the cache, or compiles and stores it.
pub fn cached_component(cache: &Cache, engine: &Engine, wasm: &[u8]) -> Result<Component> {
    cache.component(engine, wasm)
}

/// Loads a compiled core module from the cache, or compiles and stores it.
pub fn cached_module(cache: &Cache, engine: &Engine, wasm: &[u8]) -> Result<Module> {
    cache.module(engine, wasm)
}

/// Whether `wasm` has been compiled for this engine. The entry may still turn out to be damaged.
pub fn is_cached(cache: &Cache, engine: &Engine, wasm: &[u8]) -> bool {
    cache.contains(engine, wasm)
}

/// Creates a CPU time limit for calls. It also expires when [`Sandbox::end_calls`] is called.
pub fn deadline(sandbox: &Sandbox, timeout: Duration) -> Deadline {
    Deadline::new(timeout, engine::cancellations(sandbox.engine()))
}
