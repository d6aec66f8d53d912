//! Gathers a module's start-up code in `_initialize`, which a component calls once the module's imports work.
//!
//! The start function comes first; left in place, it would trap in any import that takes a pointer. The
//! module's own `_initialize` follows or, if there is none, its `_start`. A `_start` may end with
//! `proc_exit(0)`, which would stop the node. Until it has ended, that call therefore throws an exception,
//! which the new `_initialize` catches.

use std::borrow::Cow;
use std::convert::Infallible;

use wasi_preview1_component_adapter_provider::WASI_SNAPSHOT_PREVIEW1_ADAPTER_NAME;
use wasm_encoder::reencode::{self, Reencode, utils};
use wasm_encoder::{
    BlockType, Catch, CodeSection, ConstExpr, ExportKind, ExportSection, Function, FunctionSection,
    GlobalSection, GlobalType, Module, SectionId, TagKind, TagSection, TagType, TypeSection, ValType,
};
use wasmparser::{Parser, Payload, TypeRef};

type Result<T> = std::result::Result<T, reencode::Error<Infallible>>;

/// The names of a reactor's initializer, in the old and the standard naming scheme.
pub(super) const INITIALIZERS: [&str; 2] = ["_initialize", "cm32p2_initialize"];

/// Rewrites a module so that `_initialize` runs all of its start-up code. If that is already so, returns it
/// unchanged.
pub(super) fn gather(wasm: &[u8]) -> Result<Cow<'_, [u8]>> {
    let Some(mut rewriter) = Rewriter::survey(wasm)? else { return Ok(Cow::Borrowed(wasm)) };
    let mut original = wasm[..8].to_vec();
    for payload in Parser::new(0).parse_all(wasm) {
        let payload = payload?;
        if let Some((id, range)) = payload.as_section()
            && !matches!(payload, Payload::StartSection { .. })
        {
            wasm_encoder::Section::append_to(
                &wasm_encoder::RawSection { id, data: &wasm[range] },
                &mut original,
            );
        }
    }
    let mut module = Module::new();
    rewriter.parse_core_module(&mut module, Parser::new(0), &original)?;
    Ok(Cow::Owned(module.finish()))
}

/// Adds the new `_initialize` to a module. The four counts describe the original module, so each is also the
/// index of the first added item of its kind.
#[derive(Default)]
struct Rewriter {
    types: u32,
    functions: u32,
    globals: u32,
    tags: u32,
    /// The functions that the new `_initialize` calls.
    steps: Vec<u32>,
    /// The function index of the `proc_exit` import, if `_start` is among the steps.
    exit: Option<u32>,
    has_written_tags: bool,
    has_written_globals: bool,
}

impl Rewriter {
    fn survey(wasm: &[u8]) -> Result<Option<Rewriter>> {
        let mut module = Rewriter::default();
        let (mut start, mut initialize, mut command) = (None, None, None);
        for payload in Parser::new(0).parse_all(wasm) {
            match payload? {
                Payload::TypeSection(groups) => {
                    for group in groups {
                        module.types += group?.types().len() as u32;
                    }
                }
                Payload::ImportSection(imports) => {
                    for import in imports.into_imports() {
                        let import = import?;
                        if (import.module, import.name) == (WASI_SNAPSHOT_PREVIEW1_ADAPTER_NAME, "proc_exit")
                        {
                            module.exit = Some(module.functions);
                        }
                        // A plugin imports only functions, so imports do not shift the indices of globals or
                        // tags.
                        module.functions += u32::from(matches!(import.ty, TypeRef::Func(_)));
                    }
                }
                Payload::FunctionSection(functions) => module.functions += functions.count(),
                Payload::TagSection(tags) => module.tags = tags.count(),
                Payload::GlobalSection(globals) => module.globals = globals.count(),
                Payload::ExportSection(exports) => {
                    for export in exports {
                        match export? {
                            export if INITIALIZERS.contains(&export.name) => initialize = Some(export.index),
                            export if export.name == "_start" => command = Some(export.index),
                            _ => {}
                        }
                    }
                }
                Payload::StartSection { func, .. } => start = Some(func),
                Payload::CodeSectionStart { .. } => break,
                _ => {}
            }
        }
        let command = command.filter(|_| initialize.is_none());
        module.exit = command.and(module.exit);
        module.steps = [start, initialize, command].into_iter().flatten().collect();
        module.steps.dedup();
        Ok(start.or(command).map(|_| module))
    }

    /// The new `_initialize`.
    fn initializer(&self) -> Function {
        let mut function = Function::new([]);
        let mut code = function.instructions();
        if self.exit.is_some() {
            code.block(BlockType::Empty)
                .try_table(BlockType::Empty, [Catch::One { tag: self.tags, label: 0 }]);
        }
        for step in &self.steps {
            code.call(*step);
        }
        if self.exit.is_some() {
            code.end().end().i32_const(1).global_set(self.globals);
        }
        code.end();
        function
    }

    /// The function that the module calls in place of `proc_exit`.
    fn exit_hook(&self, exit: u32) -> Function {
        let mut function = Function::new([]);
        let mut code = function.instructions();
        code.global_get(self.globals).local_get(0).i32_or().i32_eqz();
        code.if_(BlockType::Empty).throw(self.tags).end();
        code.local_get(0).call(exit).end();
        function
    }

    fn add_tag(&mut self, tags: &mut TagSection) {
        if self.exit.is_some() {
            tags.tag(TagType { kind: TagKind::Exception, func_type_idx: self.types });
        }
        self.has_written_tags = true;
    }

    /// Adds the global flag that tells the exit hook that start-up has finished.
    fn add_global(&mut self, globals: &mut GlobalSection) {
        if self.exit.is_some() {
            let flag = GlobalType { val_type: ValType::I32, mutable: true, shared: false };
            globals.global(flag, &ConstExpr::i32_const(0));
        }
        self.has_written_globals = true;
    }
}

impl Reencode for Rewriter {
    type Error = Infallible;

    fn function_index(&mut self, index: u32) -> Result<u32> {
        Ok(if self.exit == Some(index) { self.functions + 1 } else { index })
    }

    fn parse_type_section(
        &mut self,
        types: &mut TypeSection,
        section: wasmparser::TypeSectionReader<'_>,
    ) -> Result<()> {
        utils::parse_type_section(self, types, section)?;
        types.ty().function([], []);
        types.ty().function([ValType::I32], []);
        Ok(())
    }

    fn parse_function_section(
        &mut self,
        functions: &mut FunctionSection,
        section: wasmparser::FunctionSectionReader<'_>,
    ) -> Result<()> {
        utils::parse_function_section(self, functions, section)?;
        functions.function(self.types);
        if self.exit.is_some() {
            functions.function(self.types + 1);
        }
        Ok(())
    }

    fn parse_tag_section(
        &mut self,
        tags: &mut TagSection,
        section: wasmparser::TagSectionReader<'_>,
    ) -> Result<()> {
        utils::parse_tag_section(self, tags, section)?;
        self.add_tag(tags);
        Ok(())
    }

    fn parse_global_section(
        &mut self,
        globals: &mut GlobalSection,
        section: wasmparser::GlobalSectionReader<'_>,
    ) -> Result<()> {
        utils::parse_global_section(self, globals, section)?;
        self.add_global(globals);
        Ok(())
    }

    /// Writes the tag and global sections if the module has none.
    fn intersperse_section_hook(
        &mut self,
        module: &mut Module,
        _after: Option<SectionId>,
        before: Option<SectionId>,
    ) -> Result<()> {
        if self.exit.is_none() {
            return Ok(());
        }
        if !self.has_written_tags && matches!(before, Some(SectionId::Global | SectionId::Export)) {
            let mut tags = TagSection::new();
            self.add_tag(&mut tags);
            module.section(&tags);
        }
        if !self.has_written_globals && before == Some(SectionId::Export) {
            let mut globals = GlobalSection::new();
            self.add_global(&mut globals);
            module.section(&globals);
        }
        Ok(())
    }

    fn parse_export_section(
        &mut self,
        exports: &mut ExportSection,
        section: wasmparser::ExportSectionReader<'_>,
    ) -> Result<()> {
        for export in section {
            let export = export?;
            if !INITIALIZERS.contains(&export.name) {
                self.parse_export(exports, export)?;
            }
        }
        exports.export(INITIALIZERS[0], ExportKind::Func, self.functions);
        Ok(())
    }

    fn parse_code_section(
        &mut self,
        code: &mut CodeSection,
        section: wasmparser::CodeSectionReader<'_>,
    ) -> Result<()> {
        utils::parse_code_section(self, code, section)?;
        code.function(&self.initializer());
        if let Some(exit) = self.exit {
            code.function(&self.exit_hook(exit));
        }
        Ok(())
    }

    /// Drops the sections that refer to code offsets, which change. No index changes, so the others are
    /// copied.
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
