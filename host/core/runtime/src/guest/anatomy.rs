//! Describes a component without compiling it: its imports, exports, memory and toolchain. This helps a user
//! see why a plugin is rejected, or how much memory it needs. [`super::Plugin::load`] decides whether it is a
//! valid plugin.

use serde::Serialize;
use wasi_preview1_component_adapter_provider::WASI_SNAPSHOT_PREVIEW1_ADAPTER_NAME;
use wasmparser::{DataKind, KnownCustom, MemoryType, Operator, Parser, Payload, TypeRef, ValType};

use crate::sandbox::contract::split;
use crate::sandbox::wasi;

/// Pages of linear memory have 64 KiB.
const PAGE_BYTES: u64 = 1 << 16;

/// A summary of a component's imports, exports, memory and toolchain.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Anatomy {
    /// Size of the file.
    pub bytes: u64,
    /// The version of the node or workload WIT package that the component was built for, if it names one.
    pub contract: Option<String>,
    /// The names of the component's exports.
    pub exports: Vec<String>,
    /// The names of the component's imports, except those of WASI.
    pub imports: Vec<String>,
    /// The WASI interfaces that the component imports.
    pub wasi: Vec<WasiImport>,
    /// The total size of the component's linear memories.
    pub memory: Memory,
    /// The languages and tools that the component's `producers` sections list.
    pub producers: Vec<Producer>,
}

/// An interface of WASI that a component imports.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct WasiImport {
    /// The full name of the interface.
    pub interface: String,
    /// Whether the sandbox provides the interface. If not, its functions trap when they are called.
    pub granted: bool,
}

/// Linear memory, in bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Memory {
    /// The size at instantiation.
    pub initial: u64,
    /// The maximum size that the component declares, if any.
    pub maximum: Option<u64>,
    /// The part of the initial memory that is the stack. It is known only if the stack lies below all data
    /// segments.
    pub stack: Option<u64>,
}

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

impl Anatomy {
    /// Describes a component. For a damaged file, it describes the part before the damage. A core module is
    /// converted to a component first, if it is a plugin.
    pub fn of(wasm: &[u8]) -> Anatomy {
        let mut anatomy = Anatomy { bytes: wasm.len() as u64, ..Anatomy::default() };
        let _damage = anatomy.read(&super::module::to_component(wasm).unwrap_or(wasm.into()));
        anatomy
    }

    fn read(&mut self, wasm: &[u8]) -> wasmparser::Result<()> {
        let mut depth = 0usize;
        let mut module = Module::default();
        // The adapter is the module that exports what an earlier module imports from WASI preview 1.
        let mut adapted = Vec::new();
        for payload in Parser::new(0).parse_all(wasm) {
            match payload? {
                Payload::ModuleSection { .. } | Payload::ComponentSection { .. } => depth += 1,
                Payload::End(_) => {
                    adapted.append(&mut module.preview1_imports);
                    self.add(&std::mem::take(&mut module));
                    depth = depth.saturating_sub(1);
                }
                Payload::ComponentImportSection(imports) if depth == 0 => {
                    for import in imports {
                        self.import(import?.name.name);
                    }
                }
                Payload::ComponentExportSection(exports) if depth == 0 => {
                    for export in exports {
                        self.export(export?.name.name);
                    }
                }
                Payload::ExportSection(exports) => {
                    for export in exports {
                        module.is_adapter |= adapted.contains(&export?.name.to_owned());
                    }
                }
                Payload::CustomSection(section) => {
                    if let KnownCustom::Producers(producers) = section.as_known() {
                        module.producers.extend(producers_in(producers)?);
                    }
                }
                other => module.read(other)?,
            }
        }
        Ok(())
    }

    fn import(&mut self, name: &str) {
        self.note_contract(name);
        if name.starts_with("wasi:") {
            let granted = wasi::is_granted(name);
            self.wasi.push(WasiImport { interface: name.to_owned(), granted });
        } else {
            self.imports.push(name.to_owned());
        }
    }

    fn export(&mut self, name: &str) {
        self.note_contract(name);
        self.exports.push(name.to_owned());
    }

    fn note_contract(&mut self, name: &str) {
        if let Some((_, _, version)) = split(name).filter(|(package, ..)| package.starts_with("glomers:")) {
            self.contract.get_or_insert_with(|| version.to_owned());
        }
    }

    fn add(&mut self, module: &Module) {
        // Skip the producers of the WASI adapter, which is written in Rust whatever the plugin's language.
        for producer in module.producers.iter().filter(|_| !module.is_adapter) {
            if !self.producers.contains(producer) {
                self.producers.push(producer.clone());
            }
        }
        for memory in &module.memories {
            self.memory.initial += memory.initial * PAGE_BYTES;
            let maximum = memory.maximum.map(|pages| pages * PAGE_BYTES);
            self.memory.maximum = self.memory.maximum.into_iter().chain(maximum).reduce(|a, b| a + b);
        }
        if !module.memories.is_empty() {
            self.memory.stack = self.memory.stack.or(module.stack());
        }
    }
}

fn producers_in(fields: wasmparser::ProducersSectionReader<'_>) -> wasmparser::Result<Vec<Producer>> {
    let mut producers = Vec::new();
    for field in fields {
        let field = field?;
        for value in field.values {
            let value = value?;
            let (name, version) = (value.name.to_owned(), value.version.to_owned());
            producers.push(Producer { role: field.name.to_owned(), name, version });
        }
    }
    Ok(producers)
}

/// The facts about one core module that contribute to an [`Anatomy`].
#[derive(Default)]
struct Module {
    producers: Vec<Producer>,
    is_adapter: bool,
    preview1_imports: Vec<String>,
    memories: Vec<MemoryType>,
    imported_globals: usize,
    /// The initial value of the first global, if that is a mutable `i32`. Compilers keep the stack pointer
    /// there.
    stack_pointer: Option<u64>,
    /// The address of the lowest data segment.
    lowest_data: Option<u64>,
}

impl Module {
    fn read(&mut self, payload: Payload<'_>) -> wasmparser::Result<()> {
        match payload {
            Payload::ImportSection(imports) => {
                for import in imports.into_imports() {
                    let import = import?;
                    self.imported_globals += usize::from(matches!(import.ty, TypeRef::Global(_)));
                    if import.module == WASI_SNAPSHOT_PREVIEW1_ADAPTER_NAME {
                        self.preview1_imports.push(import.name.to_owned());
                    }
                }
            }
            Payload::MemorySection(memories) => {
                self.memories = memories.into_iter().collect::<wasmparser::Result<_>>()?;
            }
            Payload::GlobalSection(globals) if self.imported_globals == 0 => {
                if let Some(global) = globals.into_iter().next() {
                    let global = global?;
                    self.stack_pointer = constant(&global.init_expr).filter(|address| {
                        global.ty.mutable && global.ty.content_type == ValType::I32 && address % 16 == 0
                    });
                }
            }
            Payload::DataSection(segments) => {
                for segment in segments {
                    if let DataKind::Active { offset_expr, .. } = segment?.kind {
                        let offset = constant(&offset_expr);
                        self.lowest_data = self.lowest_data.into_iter().chain(offset).min();
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn stack(&self) -> Option<u64> {
        let (stack_pointer, data) = (self.stack_pointer?, self.lowest_data?);
        (stack_pointer > 0 && data >= stack_pointer).then_some(stack_pointer)
    }
}

/// The value of an expression that is one constant.
fn constant(expression: &wasmparser::ConstExpr<'_>) -> Option<u64> {
    match expression.get_operators_reader().read().ok()? {
        Operator::I32Const { value } => Some(u64::from(value.cast_unsigned())),
        _ => None,
    }
}
