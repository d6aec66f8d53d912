//! The import through which a build with coverage probes reports them. Each instance reports a probe when it first passes it, so
//! nothing is lost if the instance is killed or traps. Ordinary builds do not have this import.
//!
//! The record is shared by all instances in this process, so a process can measure only one build.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

/// The import's interface in a component, and its module in a WASI command.
pub const INTERFACE: &str = "glomers:coverage/probes";

/// The definition of [`INTERFACE`].
pub const WIT: &str = "package glomers:coverage;
interface probes { hit: func(probe: u32); }
world instrumented { import probes; }
";

/// The most probes that a build may have.
pub const MAX_PROBES: usize = 1 << 20;

static HITS: [AtomicBool; MAX_PROBES] = [const { AtomicBool::new(false) }; MAX_PROBES];

/// Whether any instance has passed this probe.
pub fn was_hit(probe: u32) -> bool {
    HITS.get(probe as usize).is_some_and(|hit| hit.load(Relaxed))
}

fn hit(probe: u32) {
    if let Some(hit) = HITS.get(probe as usize) {
        hit.store(true, Relaxed);
    }
}

pub(crate) fn link_component<T>(linker: &mut wasmtime::component::Linker<T>) -> wasmtime::Result<()> {
    linker.instance(INTERFACE)?.func_wrap("hit", |_, (probe,): (u32,)| {
        hit(probe);
        Ok(())
    })
}

/// Provides the import to a WASI command.
pub fn link_command<T: 'static>(linker: &mut wasmtime::Linker<T>) -> wasmtime::Result<()> {
    linker.func_wrap(INTERFACE, "hit", hit).map(drop)
}
