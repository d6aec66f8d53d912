//! The core names and signatures of a plugin, derived from `wit/node.wit`, and those that a module actually
//! has.

use std::collections::BTreeMap;

use wasmparser::types::{EntityType, TypesRef};
use wasmparser::{CompositeInnerType, ValType, Validator, WasmFeatures};
use wit_parser::abi::{AbiVariant, WasmType};
use wit_parser::{Resolve, WorldItem};

use super::WIT;
use crate::guest::contract::CONTRACT;

/// The type of an exported 32-bit memory.
pub(super) const MEMORY: &str = "(memory)";

/// The type of `cabi_realloc`.
pub(super) const REALLOC: &str = "(func (param i32 i32 i32 i32) (result i32))";

/// Whether this host runs plugins of this version.
pub(super) fn is_compatible(version: &str) -> bool {
    version.starts_with(CONTRACT.track) && semver::Version::parse(version).is_ok_and(|it| it.pre.is_empty())
}

/// The imports and exports of a module. Types are stored in the WebAssembly text format, because error
/// messages quote them.
pub(super) struct Items {
    /// The module name, the item name and the type of each import.
    pub imports: Vec<(String, String, String)>,
    /// The type of each export, by its name.
    pub exports: BTreeMap<String, String>,
    /// Whether the module defines a struct or array type of WasmGC.
    pub uses_wasm_gc: bool,
}

impl Items {
    /// Validates a core module and lists its items.
    pub fn of(module: &[u8]) -> wasmtime::Result<Items> {
        let types = Validator::new_with_features(WasmFeatures::all()).validate_all(module)?;
        let types = types.as_ref();
        let imports = types.core_imports().into_iter().flatten();
        let exports = types.core_exports().into_iter().flatten();
        let mut defined =
            (0..types.core_type_count_in_module()).map(|index| types.core_type_at_in_module(index));
        Ok(Items {
            uses_wasm_gc: defined.any(|id| {
                matches!(
                    types[id].composite_type.inner,
                    CompositeInnerType::Struct(_) | CompositeInnerType::Array(_)
                )
            }),
            imports: imports
                .map(|(module, name, ty)| (module.into(), name.into(), text(types, ty)))
                .collect(),
            exports: exports.map(|(name, ty)| (name.into(), text(types, ty))).collect(),
        })
    }
}

fn text(types: TypesRef<'_>, ty: EntityType) -> String {
    match ty {
        EntityType::Func(id) | EntityType::FuncExact(id) => {
            let function = types[id].unwrap_func();
            signature(function.params(), function.results())
        }
        EntityType::Memory(memory) if memory.memory64 => "(memory i64)".to_owned(),
        EntityType::Memory(memory) if memory.shared => "(memory shared)".to_owned(),
        EntityType::Memory(_) => MEMORY.to_owned(),
        EntityType::Table(_) => "(table)".to_owned(),
        EntityType::Global(_) => "(global)".to_owned(),
        EntityType::Tag(_) => "(tag)".to_owned(),
    }
}

fn signature(params: &[ValType], results: &[ValType]) -> String {
    let list = |keyword: &str, types: &[ValType]| match types {
        [] => String::new(),
        _ => format!(" ({keyword} {})", types.iter().map(ValType::to_string).collect::<Vec<_>>().join(" ")),
    };
    format!("(func{}{})", list("param", params), list("result", results))
}

/// A function of the WIT interface, as a core module sees it.
pub(super) struct Function {
    pub interface: String,
    pub name: String,
    pub signature: String,
    /// The signature of the optional export that frees the function's results.
    pub post_return: String,
}

impl Function {
    /// The export name for toolchains that only allow identifiers, such as `node_on_message`.
    pub fn plain_name(&self) -> String {
        format!("{}_{}", self.interface, self.name.replace('-', "_"))
    }
}

/// Every function that a plugin can import or export.
pub(super) struct Abi {
    pub version: String,
    pub imports: Vec<Function>,
    pub exports: Vec<Function>,
}

impl Abi {
    pub fn at(version: &str) -> Abi {
        let mut resolve = Resolve::default();
        let text = format!(
            "{WIT}\nworld everything {{ include full-plugin; include batching; include task-listing; include swappable; \
             include job-protection; include timer-deferral; }}\n"
        );
        let package = resolve.push_str("node.wit", &text).expect("the contract parses");
        let world = &resolve.worlds[resolve.packages[package].worlds["everything"]];
        let imports =
            world.imports.values().flat_map(|item| functions(&resolve, item, AbiVariant::GuestImport));
        let exports =
            world.exports.values().flat_map(|item| functions(&resolve, item, AbiVariant::GuestExport));
        Abi { version: version.to_owned(), imports: imports.collect(), exports: exports.collect() }
    }

    /// The module from which a function is imported.
    pub fn module_name(&self, function: &Function) -> String {
        format!("{}/{}@{}", CONTRACT.package, function.interface, self.version)
    }

    /// The canonical name of an exported function.
    pub fn export_name(&self, function: &Function) -> String {
        format!("{}#{}", self.module_name(function), function.name)
    }
}

fn functions(resolve: &Resolve, item: &WorldItem, variant: AbiVariant) -> Vec<Function> {
    let WorldItem::Interface { id, .. } = item else { return Vec::new() };
    let interface = &resolve.interfaces[*id];
    let lower = |function: &wit_parser::Function| {
        let core = resolve.wasm_signature(variant, function);
        let [params, results] =
            [core.params, core.results].map(|types| types.into_iter().map(value_type).collect::<Vec<_>>());
        Function {
            interface: interface.name.clone().unwrap_or_default(),
            name: function.name.clone(),
            signature: signature(&params, &results),
            post_return: signature(&results, &[]),
        }
    };
    interface.functions.values().map(lower).collect()
}

fn value_type(ty: WasmType) -> ValType {
    match ty {
        WasmType::I32 | WasmType::Pointer | WasmType::Length => ValType::I32,
        WasmType::I64 | WasmType::PointerOrI64 => ValType::I64,
        WasmType::F32 => ValType::F32,
        WasmType::F64 => ValType::F64,
    }
}
