//! Recognizes the toolchains whose crashes or timers need their own treatment.

use wasmparser::{Parser, Payload};

use super::anatomy::Anatomy;
use crate::sandbox::Toolchain;

pub(super) fn of(component: &[u8]) -> Toolchain {
    let Anatomy { wasi, producers, .. } = Anatomy::of(component);
    // Clang or a C label alone does not identify C: Rust and other languages link a C library, and Zig labels
    // its code as C.
    let mut languages = producers.iter().filter(|producer| producer.role == "language");
    let has_clang = producers.iter().any(|producer| producer.name.to_lowercase().contains("clang"));
    if wasi.is_empty() && has_module_that_needs_wasi(component) {
        Toolchain::StubbedWasi
    } else if languages.clone().any(|language| language.name == "Go") {
        Toolchain::Go
    } else if has_clang && languages.all(|language| language.name.starts_with('C')) {
        Toolchain::C
    } else {
        Toolchain::Other
    }
}

/// Whether an inner module imports WASI's output or random numbers. If the component itself imports no WASI,
/// those functions must be stubs.
fn has_module_that_needs_wasi(component: &[u8]) -> bool {
    Parser::new(0).parse_all(component).map_while(Result::ok).any(|payload| {
        let Payload::ImportSection(imports) = payload else { return false };
        imports.into_imports().map_while(Result::ok).any(|import| {
            ["wasi:cli/stdout", "wasi:random/"].iter().any(|prefix| import.module.starts_with(prefix))
                || import.module.starts_with("wasi_") && ["fd_write", "random_get"].contains(&import.name)
        })
    })
}
