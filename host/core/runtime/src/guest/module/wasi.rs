//! A stateless adapter from WASI preview 1 to WASI 0.2, for modules that use WasmGC.
//!
//! The standard adapter keeps its stack and state in the guest's linear memory. Kotlin and similar runtimes
//! treat all of that memory as scratch space, and would overwrite them. A plugin has no files and no
//! arguments, so its adapter needs no state.

use anyhow::{Context, Result};
use wasi_preview1_component_adapter_provider::{
    WASI_SNAPSHOT_PREVIEW1_ADAPTER_NAME, WASI_SNAPSHOT_PREVIEW1_REACTOR_ADAPTER as STANDARD,
};
use wasm_encoder::{CustomSection, Section};
use wasmparser::{Parser, Payload};

use super::abi::Items;

const BODY: &str = include_str!("wasi.wat");

/// The WASI error that every function missing from [`BODY`] returns. Those functions operate on files and
/// sockets, which a plugin does not have.
const BAD_DESCRIPTOR: i32 = 8;

/// Builds the adapter for a module. The module's imports must have passed the ABI check.
pub(super) fn stateless_adapter(items: &Items) -> Result<Vec<u8>> {
    let standard = Items::of(STANDARD).expect("the adapter is a valid module");
    let version = standard.imports.iter().find_map(|(module, ..)| module.strip_prefix("wasi:io/streams@"));
    let mut text = BODY.replace("VERSION", version.context("the WASI adapter imports no streams")?);
    for (module, name, ty) in &items.imports {
        let export = format!("(export {name:?})");
        if module == WASI_SNAPSHOT_PREVIEW1_ADAPTER_NAME && !text.contains(&export) {
            let signature = ty.strip_prefix("(func").and_then(|ty| ty.strip_suffix(')')).unwrap_or_default();
            text += &format!("(func {export} {signature} (i32.const {BAD_DESCRIPTOR}))\n");
        }
    }
    let mut adapter = wat::parse_str(format!("(module {text})"))?;
    // Copy the standard adapter's WIT metadata, which also describes this adapter's imports.
    for payload in Parser::new(0).parse_all(STANDARD) {
        if let Payload::CustomSection(section) = payload?
            && section.name().starts_with("component-type")
        {
            CustomSection { name: section.name().into(), data: section.data().into() }
                .append_to(&mut adapter);
        }
    }
    Ok(adapter)
}
