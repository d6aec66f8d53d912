//! Describes a component without compiling it: its imports, exports, memory and toolchain. This helps a user
//! see why a plugin is rejected, or how much memory it needs. `Plugin::load` decides whether it is a
//! valid plugin.

pub use glomers_runtime::guest::Producer;
use glomers_runtime::guest::{module, producers};
use glomers_runtime::sandbox::contract::split;
use glomers_runtime::sandbox::wasi;
use serde::Serialize;
use wasmparser::{DataKind, MemoryType, Operator, Parser, Payload, TypeRef, ValType};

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

impl Anatomy {
    /// Describes a component. For a damaged file, it describes the part before the damage. A core module is
    /// converted to a component first, if it is a plugin.
    pub fn of(wasm: &[u8]) -> Anatomy {
        let component = module::to_component(wasm).unwrap_or(wasm.into());
        let mut anatomy =
            Anatomy { bytes: wasm.len() as u64, producers: producers(&component), ..Anatomy::default() };
        let _damage = anatomy.read(&component);
        anatomy
    }

    fn read(&mut self, wasm: &[u8]) -> wasmparser::Result<()> {
        let mut depth = 0usize;
        let mut module = Module::default();
        for payload in Parser::new(0).parse_all(wasm) {
            match payload? {
                Payload::ModuleSection { .. } | Payload::ComponentSection { .. } => depth += 1,
                Payload::End(_) => {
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

/// The facts about one core module that contribute to an [`Anatomy`].
#[derive(Default)]
struct Module {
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
