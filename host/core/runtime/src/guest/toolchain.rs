//! Recognizes the toolchains whose crashes, timers or costs need their own treatment.

use serde::Serialize;
use wasi_preview1_component_adapter_provider::WASI_SNAPSHOT_PREVIEW1_ADAPTER_NAME;
use wasmparser::{Import, KnownCustom, Parser, Payload};

use super::Plugin;
use crate::sandbox::Toolchain;

/// A language or a tool that was used to build a component.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Producer {
    /// The field of the `producers` section: `language`, `processed-by` or `sdk`.
    pub role: String,
    /// The name of the language or tool.
    pub name: String,
    /// The version of the language or tool. It may be empty.
    pub version: String,
}

/// Whether the plugin's code runs in an interpreter that the component contains.
pub fn is_interpreted(plugin: &Plugin) -> bool {
    plugin.toolchain == Toolchain::Interpreter
}

/// componentize-py and componentize-qjs bind their interpreters through wit-dylib.
pub(super) fn has_interpreter(component: &[u8]) -> bool {
    has_inner_import(component, |import| import.name.starts_with("wit_dylib_"))
}

pub(super) fn of(component: &[u8], has_wasi: bool) -> Toolchain {
    let producers = producers(component);
    // Clang or a C label alone does not identify C: Rust and other languages link a C library, and Zig labels
    // its code as C.
    let mut languages = producers.iter().filter(|producer| producer.role == "language");
    let has_clang = producers.iter().any(|producer| producer.name.to_lowercase().contains("clang"));
    if !has_wasi && has_inner_import(component, needs_wasi) {
        Toolchain::StubbedWasi
    } else if languages.clone().any(|language| language.name == "Go") {
        Toolchain::Go
    } else if has_clang && languages.all(|language| language.name.starts_with('C')) {
        Toolchain::C
    } else if has_interpreter(component) {
        Toolchain::Interpreter
    } else {
        Toolchain::Other
    }
}

/// The producers of a component's modules, up to any damage. The WASI adapter does not count, because it is
/// written in Rust whatever the plugin's language.
pub fn producers(component: &[u8]) -> Vec<Producer> {
    let (mut all, mut of_module) = (Vec::new(), Vec::new());
    // The adapter is the module that exports what an earlier module imports from WASI preview 1.
    let (mut adapted, mut imported, mut is_adapter) = (Vec::new(), Vec::new(), false);
    for payload in Parser::new(0).parse_all(component).map_while(Result::ok) {
        match payload {
            Payload::ImportSection(imports) => {
                let imports = imports.into_imports().map_while(Result::ok);
                imported.extend(
                    imports.filter(|it| it.module == WASI_SNAPSHOT_PREVIEW1_ADAPTER_NAME).map(|it| it.name),
                );
            }
            Payload::ExportSection(exports) => {
                is_adapter = exports.into_iter().map_while(Result::ok).any(|it| adapted.contains(&it.name));
            }
            Payload::CustomSection(section) => {
                let KnownCustom::Producers(fields) = section.as_known() else { continue };
                for field in fields.into_iter().map_while(Result::ok) {
                    of_module.extend(field.values.into_iter().map_while(Result::ok).map(|it| Producer {
                        role: field.name.to_owned(),
                        name: it.name.to_owned(),
                        version: it.version.to_owned(),
                    }));
                }
            }
            Payload::End(_) => {
                for producer in of_module.drain(..) {
                    all.extend((!is_adapter && !all.contains(&producer)).then_some(producer));
                }
                adapted.append(&mut imported);
                is_adapter = false;
            }
            _ => {}
        }
    }
    all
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
