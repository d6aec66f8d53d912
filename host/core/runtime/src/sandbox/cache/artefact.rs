//! The two kinds of compiled code that the cache stores: components and core modules.

use std::path::Path;

use wasmtime::component::Component;
use wasmtime::{Engine, Module, Result};

/// Compiled code that can be saved and loaded.
pub(super) trait Artefact: Sized + Send {
    fn compile(engine: &Engine, wasm: &[u8]) -> Result<Self>;

    fn precompile(engine: &Engine, wasm: &[u8]) -> Result<Vec<u8>>;

    /// # Safety
    /// The bytes must be the unchanged output of [`Artefact::precompile`].
    unsafe fn from_bytes(engine: &Engine, bytes: &[u8]) -> Result<Self>;

    /// # Safety
    /// The file must hold the output of [`Artefact::precompile`], and must not change while it is in use.
    unsafe fn from_file(engine: &Engine, path: &Path) -> Result<Self>;
}

macro_rules! artefact {
    ($kind:ident, $precompile:ident) => {
        impl Artefact for $kind {
            fn compile(engine: &Engine, wasm: &[u8]) -> Result<Self> {
                $kind::new(engine, wasm)
            }

            fn precompile(engine: &Engine, wasm: &[u8]) -> Result<Vec<u8>> {
                engine.$precompile(wasm)
            }

            unsafe fn from_bytes(engine: &Engine, bytes: &[u8]) -> Result<Self> {
                // SAFETY: the caller makes the same promise that `deserialize` requires.
                unsafe { $kind::deserialize(engine, bytes) }
            }

            unsafe fn from_file(engine: &Engine, path: &Path) -> Result<Self> {
                // SAFETY: the caller makes the same promise that `deserialize_file` requires.
                unsafe { $kind::deserialize_file(engine, path) }
            }
        }
    };
}

artefact!(Component, precompile_component);
artefact!(Module, precompile_module);
