//! Turns a core WebAssembly module into a plugin component, so that any toolchain that emits WebAssembly can
//! write a plugin.
//!
//! The module's world is derived from what it imports and exports. `abi` lists the names and signatures that
//! `wit/node.wit` allows, and `check` compares a module with them. `startup` makes its start-up code run,
//! `allocator` lets Go collect garbage, and `wasi` adapts a WasmGC module.

mod abi;
mod allocator;
mod check;
mod startup;
mod wasi;

use std::borrow::Cow;
use std::collections::BTreeMap;

use anyhow::Result;
use wasi_preview1_component_adapter_provider::{
    WASI_SNAPSHOT_PREVIEW1_ADAPTER_NAME, WASI_SNAPSHOT_PREVIEW1_REACTOR_ADAPTER,
};
use wasm_encoder::{ExportSection, RawSection};
use wasmparser::{Parser, Payload, WasmFeatures};
use wit_component::{ComponentEncoder, StringEncoding, embed_component_metadata};
use wit_parser::Resolve;

use self::abi::{Abi, Items};
use self::check::Usage;
use super::contract::CONTRACT;
use crate::sandbox::Rejected;
use crate::sandbox::contract::{WASI_COMMAND, WORKLOAD, split};

/// The text of `wit/node.wit`.
pub const WIT: &str = include_str!("../../../../../../wit/node.wit");

/// The WebAssembly features that a convertible module may use. Threads and memory64 are excluded, because the
/// interface needs an unshared 32-bit memory.
const CONVERTIBLE: WasmFeatures =
    WasmFeatures::WASM3.difference(WasmFeatures::THREADS).difference(WasmFeatures::MEMORY64);

/// Returns [`WIT`] with another package version, so that a component keeps the version that its SDK names.
/// This is safe because the interface only grows within 0.1.
pub fn wit_at(version: &str) -> String {
    let (before, package) = WIT.split_once("package glomers:node@").expect("the contract has a package");
    let (_, after) = package.split_once(';').expect("a package is declared by a statement");
    format!("{before}package glomers:node@{version};{after}")
}

/// Makes a component of a module with `component-type` sections. Imports of WASI preview 1 are adapted to
/// WASI 0.2.
pub fn wrap(module: &[u8]) -> Result<Vec<u8>> {
    wrap_with(module, WASI_SNAPSHOT_PREVIEW1_REACTOR_ADAPTER)
}

fn wrap_with(module: &[u8], adapter: &[u8]) -> Result<Vec<u8>> {
    ComponentEncoder::default()
        .module(module)?
        .adapter(WASI_SNAPSHOT_PREVIEW1_ADAPTER_NAME, adapter)?
        .validate(true)
        .encode()
}

/// Converts a core module to a component. Any other file is returned unchanged.
pub fn to_component(wasm: &[u8]) -> Result<Cow<'_, [u8]>, Rejected> {
    if !Parser::is_core_wasm(wasm) {
        return Ok(Cow::Borrowed(wasm));
    }
    let items = Items::of(wasm).map_err(|error| CONTRACT.reject_invalid("module", &error))?;
    let unusable = |error: anyhow::Error| {
        let reason = format!("{error:#}").replace(char::is_control, " ");
        let other = || CONTRACT.found(format!("this core module cannot be converted ({reason})"));
        CONTRACT.reject_unsupported(wasm, CONVERTIBLE).unwrap_or_else(other)
    };
    let embedded = Embedded::of(wasm).map_err(unusable)?;
    let version = version(&items, &embedded)?;
    let abi = Abi::at(version);
    let usage = check::check(&abi, &items, &embedded).map_err(|mismatch| {
        let has_export = |prefix: &str| items.exports.keys().any(|name| name.starts_with(prefix));
        if has_export("glomers:workload/") {
            CONTRACT.found(WORKLOAD)
        } else if items.exports.contains_key("_start") && !mismatch.has_plugin_exports {
            CONTRACT.found(WASI_COMMAND)
        } else {
            let details = || Rejected::with_details(mismatch.describe(&abi));
            CONTRACT.reject_unsupported(wasm, CONVERTIBLE).unwrap_or_else(details)
        }
    })?;
    convert(wasm, &items, version, &usage, &embedded).map(Cow::Owned).map_err(unusable)
}

/// The world in a module's `component-type` sections, which binding generators write. It is empty if there
/// are none.
struct Embedded {
    /// Full names of interfaces.
    imports: Vec<String>,
    exports: Vec<String>,
    encoding: StringEncoding,
}

impl Embedded {
    fn of(module: &[u8]) -> Result<Embedded> {
        let (_, bindgen) = wit_component::metadata::decode(module)?;
        let (resolve, encodings) = (&bindgen.resolve, &bindgen.metadata.export_encodings);
        let world = &resolve.worlds[bindgen.world];
        let encoding = world.exports.keys().find_map(|key| encodings.get(resolve, key, "init"));
        Ok(Embedded {
            imports: world.imports.keys().map(|key| resolve.name_world_key(key)).collect(),
            exports: world.exports.keys().map(|key| resolve.name_world_key(key)).collect(),
            encoding: encoding.unwrap_or(StringEncoding::UTF8),
        })
    }
}

/// Whether `names`, which are fully qualified, include this interface of `glomers:node`.
fn has_interface(names: &[String], interface: &str) -> bool {
    let mut parts = names.iter().filter_map(|name| split(name));
    parts.any(|(package, name, _)| package == CONTRACT.package && name == interface)
}

/// Returns the interface version in the module's import and export names. If it has only unversioned names,
/// returns the current version.
fn version<'a>(items: &'a Items, embedded: &'a Embedded) -> Result<&'a str, Rejected> {
    let exported = items.exports.keys().filter_map(|name| Some(name.split_once('#')?.0));
    let imported = items.imports.iter().map(|(module, ..)| module.as_str());
    let names = embedded.exports.iter().map(String::as_str).chain(exported).chain(imported);
    let versions = names.filter_map(split).filter(|(package, ..)| *package == CONTRACT.package);
    let versions: Vec<&str> = versions.map(|(.., version)| version).collect();
    match versions.iter().find(|version| !abi::is_compatible(version)) {
        Some(other) => Err(CONTRACT.found(format!(
            "this core module was built for {}@{}",
            CONTRACT.package,
            other.escape_debug()
        ))),
        None => Ok(versions.first().unwrap_or(&CONTRACT.version)),
    }
}

/// Embeds a world with the interfaces that the module's own world lacks, and wraps the result.
fn convert(
    module: &[u8],
    items: &Items,
    version: &str,
    usage: &Usage,
    embedded: &Embedded,
) -> Result<Vec<u8>> {
    let imports = usage.imports.iter().filter(|name| !has_interface(&embedded.imports, name));
    let exports = usage.exports.iter().filter(|name| !has_interface(&embedded.exports, name));
    let imports = imports.map(|name| format!("import {name}; "));
    let missing: String = imports.chain(exports.map(|name| format!("export {name}; "))).collect();
    let module = rename_exports(&startup::gather(module)?, &usage.renames)?;
    let mut module = allocator::wrap_exports(&module)?.into_owned();
    if !missing.is_empty() {
        let mut resolve = Resolve::default();
        let text = format!("{}\nworld core-module {{ {missing}}}\n", wit_at(version));
        let package = resolve.push_str("node.wit", &text)?;
        let world = resolve.select_world(&[package], Some("core-module"))?;
        embed_component_metadata(&mut module, &resolve, world, embedded.encoding)?;
    }
    if items.uses_wasm_gc { wrap_with(&module, &wasi::stateless_adapter(items)?) } else { wrap(&module) }
}

fn has_code_offsets(section: &wasmparser::CustomSectionReader<'_>) -> bool {
    [".debug_", "metadata.code."].iter().any(|prefix| section.name().starts_with(prefix))
}

fn rename_exports(module: &[u8], renames: &BTreeMap<String, String>) -> Result<Vec<u8>> {
    let mut renamed = wasm_encoder::Module::new();
    for payload in Parser::new(0).parse_all(module) {
        let payload = payload?;
        if let Payload::ExportSection(exports) = payload {
            let mut section = ExportSection::new();
            for export in exports {
                let export = export?;
                let name = renames.get(export.name).map_or(export.name, String::as_str);
                section.export(name, export.kind.into(), export.index);
            }
            renamed.section(&section);
        } else if let Some((id, range)) = payload.as_section() {
            renamed.section(&RawSection { id, data: &module[range] });
        }
    }
    Ok(renamed.finish())
}
