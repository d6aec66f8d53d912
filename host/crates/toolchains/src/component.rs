//! Converts a core WebAssembly module into a component. This is the last build step for compilers that cannot
//! produce components.

use anyhow::{Context, Result};
use glomers_runtime::guest::module::wrap;
pub(super) use glomers_runtime::guest::module::{WIT as CONTRACT, wit_at as contract_at};
use wasmparser::{Parser, Payload};
use wit_component::{StringEncoding, embed_component_metadata};
use wit_parser::Resolve;

/// The WIT definition of the workload interface.
pub(super) const WORKLOAD_CONTRACT: &str = include_str!("../../../../wit/workload.wit/package.wit");

/// The prefix of all interface names in the plugin's WIT package.
const PACKAGE: &str = "glomers:node/";

/// The name of the optional WIT interface `jobs`. A plugin uses it to delay a hot swap (a live code update)
/// until running tasks finish. Only plugins that need it import it.
pub(super) const JOBS: &str = "jobs";

/// The name of the JavaScript and Python SDK function that requires the `jobs` interface.
pub(super) const UNINTERRUPTED: &str = "uninterrupted";

/// The optional WIT interfaces of a plugin. Each pair is the name of an interface and the name of the WIT
/// world that contains it.
const OPTIONAL: [(&str, &str); 10] = [
    (JOBS, "job-protection"),
    ("batch", "batching"),
    ("expiry", "expirable"),
    ("inspect", "inspectable"),
    ("migrate", "migratable"),
    ("tasks", "task-listing"),
    ("handover", "swappable"),
    ("timers", "timer-deferral"),
    ("strings", "string-passing"),
    ("variables", "variable-listing"),
];

/// The name of the combined WIT world that [`with_whole_world`] generates.
pub(super) const WHOLE_WORLD: &str = "whole";

/// Appends a combined world to the WIT text `contract`, for toolchains that accept only one world. The
/// combined world includes the `plugin` world and each optional interface for which `is_used` returns true.
/// The filter is needed because an older SDK may not implement every optional interface.
pub(super) fn with_whole_world(contract: &str, is_used: impl Fn(&str) -> bool) -> String {
    let added = OPTIONAL.iter().filter(|(interface, _)| is_used(interface)).map(|(_, world)| *world);
    let worlds: String =
        ["plugin"].into_iter().chain(added).map(|world| format!("include {world}; ")).collect();
    format!("{contract}\nworld {WHOLE_WORLD} {{ {worlds}}}\n")
}

/// Converts a core module into a component of the WIT world `responder` or `plugin`. The module must export
/// that world's functions under their canonical ABI names, such as `glomers:node/node@0.1.1#init`.
///
/// Optional interfaces such as `migrate` are added if the module exports their functions. WASI preview 1
/// imports are adapted to WASI 0.2, and unused imports are omitted. An error names the first function that is
/// missing or has the wrong type.
pub fn componentize(module: &[u8], world: &str) -> Result<Vec<u8>> {
    let mut resolve = Resolve::default();
    let mut module = without_dwarf(module).context("cannot read the compiled WebAssembly module")?;
    let exports = exports(&module)?;
    let version = exports
        .iter()
        .find_map(|(_, version)| Some(version.as_str()).filter(|text| is_supported_version(text)));
    let contract = version.map_or_else(|| CONTRACT.to_owned(), contract_at);
    let package = resolve.push_str("node.wit", &contract).context("cannot parse node.wit")?;
    let has =
        |interface: &str| interface == JOBS || exports.iter().any(|(exported, _)| exported == interface);
    let added = OPTIONAL.into_iter().filter(|(interface, _)| has(interface)).map(|(_, world)| world);
    for world in [world].into_iter().chain(added) {
        let world = resolve.select_world(&[package], Some(world)).context("node.wit has no such world")?;
        embed_component_metadata(&mut module, &resolve, world, StringEncoding::UTF8)?;
    }
    wrap(&module).context("the compiled module does not implement the plugin interface (node.wit)")
}

/// Returns the interface name and version of each plugin function that the module exports.
fn exports(module: &[u8]) -> Result<Vec<(String, String)>> {
    let mut found = Vec::new();
    for payload in Parser::new(0).parse_all(module) {
        if let Payload::ExportSection(exports) = payload? {
            for export in exports {
                let interface = export?.name.strip_prefix(PACKAGE).and_then(|name| name.split_once('#'));
                let named = interface.and_then(|(interface, _)| interface.split_once('@'));
                found.extend(named.map(|(interface, version)| (interface.to_owned(), version.to_owned())));
            }
        }
    }
    Ok(found)
}

/// Whether `text` is a version of the plugin's WIT interface that the host supports, that is, `0.1.x`.
fn is_supported_version(text: &str) -> bool {
    semver::Version::parse(text).is_ok_and(|it| (it.major, it.minor) == (0, 1) && it.pre.is_empty())
}

/// Removes the DWARF sections from a module, because some linkers cannot strip them. The host does not use
/// these sections, and they are much larger than the code. The name section is kept for backtraces.
fn without_dwarf(module: &[u8]) -> Result<Vec<u8>> {
    let mut kept = Vec::with_capacity(module.len());
    let mut start = 0;
    for payload in Parser::new(0).parse_all(module) {
        let (end, is_dwarf) = match payload? {
            Payload::Version { range, .. } => (range.end, false),
            Payload::CustomSection(custom) => (custom.range().end, custom.name().starts_with(".debug_")),
            other => match other.as_section() {
                Some((_, range)) => (range.end, false),
                None => continue,
            },
        };
        if !is_dwarf {
            // The parser reports a section's declared end, which may lie beyond the end of a truncated
            // module.
            kept.extend_from_slice(module.get(start..end).context("a section is cut short")?);
        }
        start = end;
    }
    Ok(kept)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_names_a_missing_export() {
        let module = wat::parse_str("(module (memory (export \"memory\") 1))").unwrap();
        let error = format!("{:#}", componentize(&module, "responder").unwrap_err());
        assert!(error.contains("glomers:node/node@0.1.1"), "{error}");
    }

    #[test]
    fn only_dwarf_is_left_out() {
        let with = |sections: &str| {
            wat::parse_str(format!("(module (func $named) (memory 1) {sections} (data (i32.const 0) \"x\"))"))
                .unwrap()
        };
        let module = with("(@custom \".debug_info\" \"long\") (@custom \"other\" \"kept\")");
        assert_eq!(without_dwarf(&module).unwrap(), with("(@custom \"other\" \"kept\")"));
        for length in 0..module.len() {
            let is_whole = Parser::new(0).parse_all(&module[..length]).all(|payload| payload.is_ok());
            assert_eq!(without_dwarf(&module[..length]).is_ok(), is_whole, "{length} bytes of it");
        }
    }

    #[test]
    fn the_error_names_the_missing_function_of_migrate() {
        let module = wat::parse_str(
            r#"(module
                (memory (export "memory") 1)
                (func (export "cabi_realloc") (param i32 i32 i32 i32) (result i32) unreachable)
                (func (export "glomers:node/node@0.1.1#init") (param i32 i32 i32 i32 i32 i32) (result i32) unreachable)
                (func (export "glomers:node/node@0.1.1#on-message") (param i32 i32 i32 i64 i32 i32))
                (func (export "glomers:node/migrate@0.1.1#save") (result i32) unreachable))"#,
        );
        let error = format!("{:#}", componentize(&module.unwrap(), "responder").unwrap_err());
        assert!(error.contains("load") && error.contains("glomers:node/migrate@0.1.1"), "{error}");
    }

    /// A project keeps the copy of the SDK that it was created with, so it may use an older interface
    /// version.
    #[test]
    fn a_module_made_for_an_older_version_becomes_a_component_of_that_version() {
        let module = |version: &str| {
            let text = r#"(module
                (import "glomers:node/host@VERSION" "now" (func (result i64)))
                (memory (export "memory") 1)
                (func (export "cabi_realloc") (param i32 i32 i32 i32) (result i32) unreachable)
                (func (export "glomers:node/node@VERSION#init") (param i32 i32 i32 i32 i32 i32) (result i32) unreachable)
                (func (export "glomers:node/node@VERSION#on-message") (param i32 i32 i32 i64 i32 i32)))"#;
            wat::parse_str(text.replace("VERSION", version)).unwrap()
        };
        let holds = |bytes: &[u8], text: &str| bytes.windows(text.len()).any(|part| part == text.as_bytes());
        for (version, other) in [("0.1.0", "0.1.1"), ("0.1.1", "0.1.0")] {
            let component = componentize(&module(version), "responder").unwrap();
            for interface in ["node", "host"] {
                assert!(holds(&component, &format!("glomers:node/{interface}@{version}")), "{version}");
                assert!(!holds(&component, &format!("glomers:node/{interface}@{other}")), "{version}");
            }
        }
        assert!(componentize(&module("0.2.0"), "responder").is_err());
    }

    #[test]
    fn a_whole_world_asks_for_what_the_sdk_exports() {
        for (exported, expected) in [(&[][..], 2), (&["expiry"], 3), (&["expiry", "inspect", "migrate"], 5)] {
            let mut resolve = Resolve::default();
            let contract = with_whole_world(CONTRACT, |interface| exported.contains(&interface));
            let package = resolve.push_str("node.wit", &contract).unwrap();
            let world = resolve.select_world(&[package], Some(WHOLE_WORLD)).unwrap();
            assert_eq!(resolve.worlds[world].exports.len(), expected, "{exported:?}");
        }
    }

    #[test]
    fn a_world_that_the_contract_does_not_have_is_refused() {
        let module = wat::parse_str("(module)").unwrap();
        assert!(componentize(&module, "solar-system").is_err());
    }
}
