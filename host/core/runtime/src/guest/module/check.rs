//! Compares a core module's imports and exports with the plugin ABI, and describes every difference.

use std::collections::{BTreeMap, BTreeSet};

use wasi_preview1_component_adapter_provider::{
    WASI_SNAPSHOT_PREVIEW1_ADAPTER_NAME, WASI_SNAPSHOT_PREVIEW1_REACTOR_ADAPTER,
};

use super::abi::{Abi, Function, Items, MEMORY, REALLOC, is_compatible};
use super::startup::INITIALIZERS;
use super::{Embedded, has_interface};
use crate::guest::contract::CONTRACT;
use crate::sandbox::contract::split;

/// The maximum number of problems that an error message lists.
const MAX_PROBLEMS: usize = 20;

/// The prefix of the component model's newer naming scheme, which `wasm-tools` also accepts.
const STANDARD: &str = "cm32p2|";

const FOR_JAVASCRIPT: &str =
    "; it needs a JavaScript engine, so build the module for WASI (Kotlin: wasm-wasi)";

/// The WIT interfaces that a valid module imports and exports.
#[derive(Default)]
pub(super) struct Usage {
    /// Names of interfaces, such as `host`.
    pub imports: BTreeSet<String>,
    pub exports: BTreeSet<String>,
    /// The canonical name of each export.
    pub renames: BTreeMap<String, String>,
}

/// Why a module is not a plugin.
pub(super) struct Mismatch {
    export_problems: Vec<String>,
    import_problems: Vec<String>,
    /// Whether the module exports any function of the plugin interface.
    pub has_plugin_exports: bool,
}

pub(super) fn check(abi: &Abi, items: &Items, embedded: &Embedded) -> Result<Usage, Mismatch> {
    let mut usage = Usage::default();
    let export_problems = check_exports(abi, items, embedded, &mut usage);
    let import_problems = check_imports(abi, items, embedded, &mut usage);
    if export_problems.is_empty() && import_problems.is_empty() {
        return Ok(usage);
    }
    Err(Mismatch { export_problems, import_problems, has_plugin_exports: !usage.exports.is_empty() })
}

/// Extracts the interface from an import's module name or an export's prefix. Returns `None` unless it
/// belongs to a compatible version of `glomers:node`.
fn interface_of(name: &str) -> Option<&str> {
    let (package, interface, version) = split(name.strip_prefix(STANDARD).unwrap_or(name))?;
    let fits = match name.starts_with(STANDARD) {
        true => CONTRACT.track.strip_suffix('.') == Some(version),
        false => is_compatible(version),
    };
    (package == CONTRACT.package && fits).then_some(interface)
}

/// The name under which a module exports a function. A canonical name takes precedence over the plain one.
fn find_export<'a>(items: &'a Items, function: &Function) -> Option<&'a str> {
    let is_canonical = |name: &&String| {
        name.rsplit_once(['#', '|']).is_some_and(|(interface, name)| {
            name == function.name && interface_of(interface) == Some(&function.interface)
        })
    };
    let plain = || Some(items.exports.get_key_value(&function.plain_name())?.0);
    items.exports.keys().find(is_canonical).or_else(plain).map(String::as_str)
}

fn check_exports(abi: &Abi, items: &Items, embedded: &Embedded, usage: &mut Usage) -> Vec<String> {
    let mut problems = Vec::new();
    let mut expected = BTreeMap::new();
    for (name, standard, ty) in
        [("memory", "cm32p2_memory", MEMORY), ("cabi_realloc", "cm32p2_realloc", REALLOC)]
    {
        if !items.exports.contains_key(name) && !items.exports.contains_key(standard) {
            problems.push(format!("the export {name} is missing"));
        }
        expected.extend([(name.to_owned(), ty), (standard.to_owned(), ty)]);
    }
    let initializer = INITIALIZERS.into_iter().find(|name| items.exports.contains_key(*name));
    expected.insert(initializer.unwrap_or("_start").to_owned(), "(func)");
    let mut absent = Vec::new();
    for function in &abi.exports {
        let Some(name) = find_export(items, function) else {
            absent.push(function);
            continue;
        };
        usage.exports.insert(function.interface.clone());
        let post_return = if name.starts_with(STANDARD) {
            format!("{name}_post")
        } else {
            let canonical = abi.export_name(function);
            usage.renames.insert(format!("cabi_post_{name}"), format!("cabi_post_{canonical}"));
            usage.renames.insert(name.to_owned(), canonical);
            format!("cabi_post_{name}")
        };
        expected.extend([(name.to_owned(), &*function.signature), (post_return, &*function.post_return)]);
    }
    for function in &absent {
        let (interface, name) = (&function.interface, abi.export_name(function));
        if interface == "node" || usage.exports.contains(interface) {
            problems.push(format!("the export {name} is missing"));
        } else if has_interface(&embedded.exports, interface) {
            problems.push(format!("the export {name} is missing, but the module's embedded world has it"));
        }
    }
    let has_plain_names = items.exports.contains_key("node_init");
    for (name, ty) in &items.exports {
        match expected.get(name) {
            Some(expected) if expected != ty => {
                problems.push(format!("the export {name} is {ty}, but must be {expected}"));
            }
            None if ty.starts_with("(func") => problems.extend(misnamed(abi, &absent, name, has_plain_names)),
            _ => {}
        }
    }
    problems
}

/// Reports an unknown export that seems meant for the host. If it were ignored, its events would be lost
/// silently.
fn misnamed(abi: &Abi, absent: &[&Function], name: &str, has_plain_names: bool) -> Option<String> {
    let letters = |text: &str| text.to_lowercase().replace(|letter: char| !letter.is_alphanumeric(), "");
    let last_part = letters(name.rsplit(['#', '|', '/', '.']).next().unwrap_or(name));
    let has_prefix = |function: &&Function| name.starts_with(&format!("{}_", function.interface));
    let is_reserved = name.contains("glomers:")
        || has_plain_names && abi.exports.iter().any(|function| has_prefix(&function));
    let is_meant = |function: &&&Function| {
        // A generic name such as `state` or `load` may be an unrelated export, so it is not enough.
        let is_distinctive = is_reserved || function.interface == "node" || function.name.starts_with("on-");
        letters(name) == letters(&function.plain_name())
            || is_distinctive && last_part == letters(&function.name)
    };
    match absent.iter().find(is_meant) {
        Some(meant) => Some(format!(
            "the export {name:?} is misnamed; call it {} or {}",
            abi.export_name(meant),
            meant.plain_name()
        )),
        None => is_reserved.then(|| format!("the export {name:?} is not part of the interface")),
    }
}

fn check_imports(abi: &Abi, items: &Items, embedded: &Embedded, usage: &mut Usage) -> Vec<String> {
    let is_wasi = |module: &str| module == WASI_SNAPSHOT_PREVIEW1_ADAPTER_NAME;
    let wasi = items.imports.iter().any(|(module, ..)| is_wasi(module)).then(|| {
        Items::of(WASI_SNAPSHOT_PREVIEW1_REACTOR_ADAPTER).expect("the adapter is a valid module").exports
    });
    let mut problems = Vec::new();
    for (module, name, ty) in &items.imports {
        let expected = if let Some(interface) = interface_of(module) {
            usage.imports.insert(interface.to_owned());
            let is_same = |function: &&Function| function.interface == interface && function.name == *name;
            abi.imports.iter().find(is_same).map(|function| &function.signature)
        } else if is_wasi(module) {
            wasi.as_ref().and_then(|functions| functions.get(name))
        } else if is_declared(module, embedded) {
            continue;
        } else {
            None
        };
        let import = format!("the import {module:?} {name:?}");
        match expected {
            Some(expected) if expected == ty => {}
            Some(expected) => problems.push(format!("{import} is {ty}, but must be {expected}")),
            None => problems.push(format!("{import} is not provided{}", advice(module, name))),
        }
    }
    problems
}

/// Whether the embedded world has the interface that an import module names, in any version.
fn is_declared(module: &str, embedded: &Embedded) -> bool {
    let module = module.strip_prefix(STANDARD).unwrap_or(module);
    embedded.imports.iter().any(|name| name.split('@').next() == module.split('@').next())
        && !module.starts_with(CONTRACT.package)
}

fn advice(module: &str, name: &str) -> &'static str {
    match (module, name) {
        ("env", "abort" | "seed" | "trace") => {
            "; in AssemblyScript, replace it with the `--use` option of asc"
        }
        ("env", "memory") => "; export the memory instead",
        ("js_code" | "dart2wasm", _) => FOR_JAVASCRIPT,
        _ if module.starts_with("wasm:js-") => FOR_JAVASCRIPT,
        _ if module.starts_with("wasi:") => " unless the module embeds a world that imports it",
        _ => "",
    }
}

impl Mismatch {
    /// Lists the problems, followed by the exports or imports that are expected.
    pub fn describe(&self, abi: &Abi) -> String {
        let mut lines = vec![format!(
            "this core WebAssembly module does not implement {}@{}:",
            CONTRACT.package, abi.version
        )];
        let problems: Vec<_> = self.export_problems.iter().chain(&self.import_problems).collect();
        lines.extend(problems.iter().take(MAX_PROBLEMS).map(|problem| format!("  {problem}")));
        if problems.len() > MAX_PROBLEMS {
            lines.push(format!("  and {} more", problems.len() - MAX_PROBLEMS));
        }
        if !self.export_problems.is_empty() {
            let row = |function: &Function| {
                format!("  {} or {} {}", abi.export_name(function), function.plain_name(), function.signature)
            };
            let (required, optional): (Vec<_>, Vec<_>) =
                abi.exports.iter().partition(|function| function.interface == "node");
            lines.push(format!("required exports:\n  memory {MEMORY}\n  cabi_realloc {REALLOC}"));
            lines.extend(required.into_iter().map(row));
            lines.push("optional exports, for each interface all or none:".to_owned());
            lines.extend(optional.into_iter().map(row));
        }
        if !self.import_problems.is_empty() {
            lines.push(format!("available imports, besides {WASI_SNAPSHOT_PREVIEW1_ADAPTER_NAME}:"));
            lines.extend(abi.imports.iter().map(|function| {
                format!("  {:?} {:?} {}", abi.module_name(function), function.name, function.signature)
            }));
        }
        lines.join("\n")
    }
}
