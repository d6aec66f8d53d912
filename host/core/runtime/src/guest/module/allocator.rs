//! Lets Go's collector run while the host passes arguments and frees results.
//!
//! The component model forbids calls of imports from `cabi_realloc` and `cabi_post_*`. Generated Go bindings
//! use Go's heap there, and a collection reads the clocks and polls. In those exports, the rewritten module
//! therefore gets the time that it last read, and an empty poll.

use std::borrow::Cow;
use std::convert::Infallible;

use wasi_preview1_component_adapter_provider::WASI_SNAPSHOT_PREVIEW1_ADAPTER_NAME;
use wasm_encoder::reencode::{self, Reencode, utils};
use wasm_encoder::{
    BlockType, CodeSection, ConstExpr, ExportSection, Function, FunctionSection, GlobalSection, GlobalType,
    MemArg, Module, ValType,
};
use wasmparser::{ExternalKind, FunctionBody, Parser, Payload, TypeRef};

use crate::guest::producers;

type Result<T> = std::result::Result<T, reencode::Error<Infallible>>;

const CALL_OPCODE: u8 = 0x10;
const MEMORY: MemArg = MemArg { offset: 0, align: 0, memory_index: 0 };

/// Rewrites a Go module so that its allocator exports call no imports. Any other module is returned
/// unchanged.
pub(super) fn wrap_exports(wasm: &[u8]) -> Result<Cow<'_, [u8]>> {
    if !producers(wasm).iter().any(|it| it.name == "Go" && it.version.contains("go1.")) {
        return Ok(Cow::Borrowed(wasm));
    }
    let mut module = Module::new();
    Rewriter::survey(wasm)?.parse_core_module(&mut module, Parser::new(0), wasm)?;
    Ok(Cow::Owned(module.finish()))
}

#[derive(Clone, Copy, PartialEq)]
enum Role {
    Clock,
    Poll,
    /// An export that must not call imports.
    Export,
}

/// A new function that takes the place of `original`.
struct Wrapper {
    role: Role,
    original: u32,
}

#[derive(Default)]
struct Rewriter {
    /// The number of parameters of each function type, by type index.
    parameters: Vec<u32>,
    /// The type index of each function of the original module. The wrappers get the function indices after
    /// these.
    functions: Vec<u32>,
    /// The index of the first added global, which counts the wrapped exports that are running. The next two
    /// globals cache the last readings of the wall clock and the monotonic clock.
    depth: u32,
    wrappers: Vec<Wrapper>,
}

impl Rewriter {
    fn survey(wasm: &[u8]) -> Result<Rewriter> {
        let mut module = Rewriter::default();
        for payload in Parser::new(0).parse_all(wasm) {
            match payload? {
                Payload::TypeSection(types) => {
                    for ty in types.into_iter_err_on_gc_types() {
                        module.parameters.push(ty?.params().len() as u32);
                    }
                }
                Payload::ImportSection(imports) => {
                    for import in imports.into_imports() {
                        let import = import?;
                        let TypeRef::Func(ty) = import.ty else { continue };
                        let role = match (import.module, import.name) {
                            (WASI_SNAPSHOT_PREVIEW1_ADAPTER_NAME, "clock_time_get") => Some(Role::Clock),
                            (WASI_SNAPSHOT_PREVIEW1_ADAPTER_NAME, "poll_oneoff") => Some(Role::Poll),
                            _ => None,
                        };
                        let original = module.functions.len() as u32;
                        module.wrappers.extend(role.map(|role| Wrapper { role, original }));
                        module.functions.push(ty);
                    }
                }
                Payload::FunctionSection(functions) => {
                    for ty in functions {
                        module.functions.push(ty?);
                    }
                }
                Payload::GlobalSection(globals) => module.depth = globals.count(),
                Payload::ExportSection(exports) => {
                    for export in exports {
                        let export = export?;
                        if export.kind == ExternalKind::Func && must_not_call_imports(export.name) {
                            module.wrappers.push(Wrapper { role: Role::Export, original: export.index });
                        }
                    }
                }
                Payload::CodeSectionStart { .. } => break,
                _ => {}
            }
        }
        Ok(module)
    }

    fn wrapper_of(&self, original: u32, is_export: bool) -> Option<u32> {
        let matches =
            |wrapper: &Wrapper| wrapper.original == original && (wrapper.role == Role::Export) == is_export;
        self.wrappers.iter().position(matches).map(|position| (self.functions.len() + position) as u32)
    }

    fn body(&self, &Wrapper { role, original }: &Wrapper) -> Function {
        let (depth, wall, monotonic) = (self.depth, self.depth + 1, self.depth + 2);
        let mut function = Function::new([]);
        let mut code = function.instructions();
        match role {
            // The parameters are the clock, the precision and the address of the result.
            Role::Clock => {
                code.global_get(depth).if_(BlockType::Empty);
                code.local_get(2)
                    .global_get(monotonic)
                    .global_get(wall)
                    .local_get(0)
                    .select()
                    .i64_store(MEMORY);
                code.i32_const(0).return_().end();
            }
            // The last parameter is the address of the number of events.
            Role::Poll => {
                code.global_get(depth).if_(BlockType::Empty);
                code.local_get(3).i32_const(0).i32_store(MEMORY).i32_const(0).return_().end();
            }
            Role::Export => _ = code.global_get(depth).i32_const(1).i32_add().global_set(depth),
        }
        for parameter in 0..self.parameters[self.functions[original as usize] as usize] {
            code.local_get(parameter);
        }
        code.call(original);
        match role {
            Role::Clock => {
                code.local_get(0).if_(BlockType::Empty).local_get(2).i64_load(MEMORY).global_set(monotonic);
                code.else_().local_get(2).i64_load(MEMORY).global_set(wall).end();
            }
            Role::Poll => {}
            Role::Export => _ = code.global_get(depth).i32_const(1).i32_sub().global_set(depth),
        }
        code.end();
        function
    }
}

fn must_not_call_imports(export: &str) -> bool {
    ["cabi_realloc", "cm32p2_realloc"].contains(&export)
        || export.starts_with("cabi_post_")
        || export.starts_with("cm32p2|") && export.ends_with("_post")
}

impl Reencode for Rewriter {
    type Error = Infallible;

    fn function_index(&mut self, index: u32) -> Result<u32> {
        Ok(self.wrapper_of(index, false).unwrap_or(index))
    }

    fn parse_function_section(
        &mut self,
        functions: &mut FunctionSection,
        section: wasmparser::FunctionSectionReader<'_>,
    ) -> Result<()> {
        utils::parse_function_section(self, functions, section)?;
        for wrapper in &self.wrappers {
            functions.function(self.functions[wrapper.original as usize]);
        }
        Ok(())
    }

    /// Appends the three new globals. Every Go module has a global section, because Go keeps its registers
    /// there.
    fn parse_global_section(
        &mut self,
        globals: &mut GlobalSection,
        section: wasmparser::GlobalSectionReader<'_>,
    ) -> Result<()> {
        utils::parse_global_section(self, globals, section)?;
        let variable = |val_type| GlobalType { val_type, mutable: true, shared: false };
        globals.global(variable(ValType::I32), &ConstExpr::i32_const(0));
        globals.global(variable(ValType::I64), &ConstExpr::i64_const(0));
        globals.global(variable(ValType::I64), &ConstExpr::i64_const(0));
        Ok(())
    }

    fn parse_export(&mut self, exports: &mut ExportSection, export: wasmparser::Export<'_>) -> Result<()> {
        let wrapper = self.wrapper_of(export.index, true).filter(|_| must_not_call_imports(export.name));
        exports.export(export.name, export.kind.into(), wrapper.unwrap_or(export.index));
        Ok(())
    }

    fn parse_code_section(
        &mut self,
        code: &mut CodeSection,
        section: wasmparser::CodeSectionReader<'_>,
    ) -> Result<()> {
        utils::parse_code_section(self, code, section)?;
        for wrapper in &self.wrappers {
            code.function(&self.body(wrapper));
        }
        Ok(())
    }

    /// Re-encodes a function only if its bytes may contain a call to a wrapped import. Copying all others
    /// saves most of the rewriting time.
    fn parse_function_body(&mut self, code: &mut CodeSection, body: FunctionBody<'_>) -> Result<()> {
        let bytes = body.as_bytes();
        let is_wrapped = |first_byte: &u8| {
            let mut imports = self.wrappers.iter().filter(|wrapper| wrapper.role != Role::Export);
            imports.any(|import| import.original & 0x7f == u32::from(first_byte & 0x7f))
        };
        if memchr::memchr_iter(CALL_OPCODE, bytes).any(|at| bytes.get(at + 1).is_some_and(is_wrapped)) {
            return utils::parse_function_body(self, code, body);
        }
        code.raw(bytes);
        Ok(())
    }

    /// Drops the sections that refer to code offsets, which have changed. The name section stays valid,
    /// because existing functions keep their indices.
    fn parse_custom_section(
        &mut self,
        module: &mut Module,
        section: wasmparser::CustomSectionReader<'_>,
    ) -> Result<()> {
        if !super::has_code_offsets(&section) {
            module.section(&self.custom_section(section)?);
        }
        Ok(())
    }
}
