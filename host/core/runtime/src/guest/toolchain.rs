//! Recognizes the toolchains whose crashes, timers or costs need their own treatment.

use wasmparser::{Import, Parser, Payload};

use super::Plugin;
use super::anatomy::Anatomy;
use crate::sandbox::Toolchain;

/// Whether the plugin's code runs in an interpreter that the component contains.
pub fn is_interpreted(plugin: &Plugin) -> bool {
    plugin.toolchain == Toolchain::Interpreter
}

pub(super) fn of(component: &[u8]) -> Toolchain {
    let Anatomy { wasi, producers, .. } = Anatomy::of(component);
    // Clang or a C label alone does not identify C: Rust and other languages link a C library, and Zig labels
    // its code as C.
    let mut languages = producers.iter().filter(|producer| producer.role == "language");
    let has_clang = producers.iter().any(|producer| producer.name.to_lowercase().contains("clang"));
    if wasi.is_empty() && has_inner_import(component, needs_wasi) {
        Toolchain::StubbedWasi
    } else if languages.clone().any(|language| language.name == "Go") {
        Toolchain::Go
    } else if has_clang && languages.all(|language| language.name.starts_with('C')) {
        Toolchain::C
    } else if has_inner_import(component, |import| import.name.starts_with("wit_dylib_")) {
        // componentize-py and componentize-qjs bind their interpreters through wit-dylib.
        Toolchain::Interpreter
    } else {
        Toolchain::Other
    }
}

/// Whether this is WASI's output or random numbers. If the component itself imports no WASI, those functions
/// must be stubs.
fn needs_wasi(import: Import<'_>) -> bool {
    ["wasi:cli/stdout", "wasi:random/"].iter().any(|prefix| import.module.starts_with(prefix))
        || import.module.starts_with("wasi_") && ["fd_write", "random_get"].contains(&import.name)
}

fn has_inner_import(component: &[u8], is_wanted: fn(Import<'_>) -> bool) -> bool {
    Parser::new(0).parse_all(component).map_while(Result::ok).any(|payload| {
        let Payload::ImportSection(imports) = payload else { return false };
        imports.into_imports().map_while(Result::ok).any(is_wanted)
    })
}
