//! Rewrites a module that was built for threads, so that the simulator controls them.
//!
//! Waits and notifications become calls to the host, because the real instructions would block in wall time. A call before each
//! compare-and-swap lets the scheduler switch threads at locks, and a call after many atomic loads ends busy loops. If the module
//! never starts a thread, its memory becomes private. Functions that Rust lacks on WASI are [redirected](gaps), and the
//! [stacks] of its threads are checked.

pub(super) mod gaps;
pub(super) mod stacks;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::convert::Infallible;

use wasm_encoder::reencode::{self, Reencode, utils};
use wasm_encoder::{BlockType, CodeSection, ConstExpr, EntityType, GlobalType, Instruction, ValType};
use wasmparser::{CompositeInnerType, KnownCustom, Operator, Parser, Payload, TypeRef};

use self::gaps::Redirect;
use self::stacks::Stacks;
use super::threads::MODULE;

type Result<T> = std::result::Result<T, reencode::Error<Infallible>>;

/// The imports that are added, in the order of [`IMPORTS`].
#[derive(Clone, Copy)]
enum Import {
    Wait32,
    Wait64,
    Notify,
    Lock,
    Poll,
    Grow,
    Pid,
    Gap,
    StackOverflow,
}

/// The name, parameters and results of each added import.
const IMPORTS: [(&str, &[ValType], &[ValType]); 9] = {
    use ValType::{I32, I64};
    [
        ("wait32", &[I32, I32, I64, I32], &[I32]),
        ("wait64", &[I32, I64, I64, I32], &[I32]),
        ("notify", &[I32, I32, I32], &[I32]),
        ("lock", &[], &[]),
        ("poll", &[], &[]),
        ("grow", &[I32], &[I32]),
        ("pid", &[], &[I32]),
        ("gap", &[I32], &[]),
        ("stack_overflow", &[], &[]),
    ]
};

/// Atomic loads between two calls of `poll`. A power of two.
const LOADS_PER_POLL: i32 = 64;

/// A module that is ready to compile.
pub(super) struct Prepared<'a> {
    pub wasm: Cow<'a, [u8]>,
    pub has_threads: bool,
}

pub(super) fn prepare(wasm: &[u8]) -> Result<Prepared<'_>> {
    let Some(mut rewriter) = Rewriter::survey(wasm)? else {
        return Ok(Prepared { wasm: Cow::Borrowed(wasm), has_threads: false });
    };
    let mut module = wasm_encoder::Module::new();
    rewriter.parse_core_module(&mut module, Parser::new(0), wasm)?;
    Ok(Prepared { wasm: Cow::Owned(module.finish()), has_threads: rewriter.has_threads })
}

#[derive(Default)]
struct Rewriter {
    has_threads: bool,
    /// The number of parameters of each type.
    types: Vec<u32>,
    /// The type of each function that has a body.
    functions: Vec<u32>,
    imported_functions: u32,
    globals: u32,
    has_global_section: bool,
    redirects: BTreeMap<u32, Redirect>,
    stacks: Option<Stacks>,
    bodies_written: u32,
}

impl Rewriter {
    /// Reads the layout of a module. Returns `None` if it imports no shared memory and needs no rewriting.
    fn survey(wasm: &[u8]) -> Result<Option<Rewriter>> {
        let (mut rewriter, mut is_shared) = (Rewriter::default(), false);
        for payload in Parser::new(0).parse_all(wasm) {
            match payload? {
                Payload::TypeSection(groups) => {
                    for group in groups {
                        rewriter.types.extend(group?.types().map(|ty| match &ty.composite_type.inner {
                            CompositeInnerType::Func(function) => function.params().len() as u32,
                            _ => 0,
                        }));
                    }
                }
                Payload::FunctionSection(functions) => {
                    rewriter.functions = functions.into_iter().collect::<wasmparser::Result<_>>()?;
                }
                Payload::ImportSection(imports) => {
                    for import in imports.into_imports() {
                        let import = import?;
                        rewriter.has_threads |= (import.module, import.name) == ("wasi", "thread-spawn");
                        match import.ty {
                            TypeRef::Func(_) => rewriter.imported_functions += 1,
                            TypeRef::Global(_) => rewriter.globals += 1,
                            TypeRef::Memory(memory) => is_shared |= memory.shared,
                            _ => {}
                        }
                    }
                }
                Payload::GlobalSection(globals) => {
                    rewriter.globals += globals.count();
                    rewriter.has_global_section = true;
                }
                Payload::CodeSectionStart { .. } if !is_shared => return Ok(None),
                Payload::CustomSection(section) => {
                    if let KnownCustom::Name(names) = section.as_known() {
                        rewriter.redirects = gaps::find(names.clone());
                        rewriter.stacks = Stacks::find(names).filter(|_| rewriter.has_global_section);
                    }
                }
                _ => {}
            }
        }
        Ok(is_shared.then_some(rewriter))
    }

    fn call(&self, import: Import) -> Instruction<'static> {
        Instruction::Call(self.imported_functions + import as u32)
    }

    /// The instructions that go before the body of a function that WASI lacks.
    fn redirect(&self, function: u32) -> Option<Vec<Instruction<'static>>> {
        use Instruction::{Call, I32Const, LocalGet, Return};
        let type_of =
            |function: u32| self.functions.get(function.checked_sub(self.imported_functions)? as usize);
        Some(match *self.redirects.get(&function)? {
            Redirect::Pid => vec![self.call(Import::Pid), Return],
            Redirect::Gap { replacement: Some(other), .. } if type_of(other) == type_of(function) => {
                let arguments = (0..*self.types.get(*type_of(function)? as usize)?).map(LocalGet);
                arguments.chain([Call(other + IMPORTS.len() as u32), Return]).collect()
            }
            Redirect::Gap { number, .. } => vec![I32Const(number as i32), self.call(Import::Gap)],
        })
    }

    /// Instructions that call `poll` at every so many executions.
    fn count_load(&self) -> Vec<Instruction<'static>> {
        use Instruction::{End, GlobalGet, GlobalSet, I32Add, I32And, I32Const, I32Eqz, If};
        if !self.has_global_section {
            return vec![self.call(Import::Poll)];
        }
        let counter = self.globals;
        let increment = [GlobalGet(counter), I32Const(1), I32Add, GlobalSet(counter)];
        let test = [GlobalGet(counter), I32Const(LOADS_PER_POLL - 1), I32And, I32Eqz];
        [&increment[..], &test, &[If(BlockType::Empty), self.call(Import::Poll), End]].concat()
    }

    /// The instructions that replace an operator, or that go before it.
    fn instrument(&self, operator: &Operator<'_>) -> Edit {
        let replace =
            |offset: u64, import| Edit::Replace([Instruction::I32Const(offset as i32), self.call(import)]);
        match operator {
            Operator::MemoryAtomicWait32 { memarg } => replace(memarg.offset, Import::Wait32),
            Operator::MemoryAtomicWait64 { memarg } => replace(memarg.offset, Import::Wait64),
            Operator::MemoryAtomicNotify { memarg } => replace(memarg.offset, Import::Notify),
            _ if !self.has_threads => Edit::Keep,
            Operator::MemoryGrow { .. } => Edit::Prefix(vec![self.call(Import::Grow)]),
            Operator::I32AtomicRmwCmpxchg { .. }
            | Operator::I32AtomicRmw8CmpxchgU { .. }
            | Operator::I64AtomicRmwCmpxchg { .. } => Edit::Prefix(vec![self.call(Import::Lock)]),
            Operator::I32AtomicLoad { .. }
            | Operator::I32AtomicLoad8U { .. }
            | Operator::I32AtomicLoad16U { .. }
            | Operator::I64AtomicLoad { .. }
            | Operator::I32AtomicRmwXchg { .. }
            | Operator::I32AtomicRmw8XchgU { .. } => Edit::Prefix(self.count_load()),
            _ => Edit::Keep,
        }
    }
}

enum Edit {
    Keep,
    Prefix(Vec<Instruction<'static>>),
    Replace([Instruction<'static>; 2]),
}

impl Reencode for Rewriter {
    type Error = Infallible;

    fn function_index(&mut self, index: u32) -> Result<u32> {
        Ok(if index < self.imported_functions { index } else { index.saturating_add(IMPORTS.len() as u32) })
    }

    fn memory_type(&mut self, memory: wasmparser::MemoryType) -> Result<wasm_encoder::MemoryType> {
        let memory = utils::memory_type(self, memory);
        Ok(wasm_encoder::MemoryType { shared: memory.shared && self.has_threads, ..memory })
    }

    fn parse_type_section(
        &mut self,
        types: &mut wasm_encoder::TypeSection,
        section: wasmparser::TypeSectionReader<'_>,
    ) -> Result<()> {
        utils::parse_type_section(self, types, section)?;
        for (_, parameters, results) in IMPORTS {
            types.ty().function(parameters.iter().copied(), results.iter().copied());
        }
        Ok(())
    }

    fn parse_import_section(
        &mut self,
        imports: &mut wasm_encoder::ImportSection,
        section: wasmparser::ImportSectionReader<'_>,
    ) -> Result<()> {
        utils::parse_import_section(self, imports, section)?;
        for (ty, (name, ..)) in (self.types.len() as u32..).zip(IMPORTS) {
            imports.import(MODULE, name, EntityType::Function(ty));
        }
        Ok(())
    }

    fn parse_global_section(
        &mut self,
        globals: &mut wasm_encoder::GlobalSection,
        section: wasmparser::GlobalSectionReader<'_>,
    ) -> Result<()> {
        utils::parse_global_section(self, globals, section)?;
        // The number of atomic loads, and the limit of the stack.
        for _ in 0..2 {
            globals.global(
                GlobalType { val_type: ValType::I32, mutable: true, shared: false },
                &ConstExpr::i32_const(0),
            );
        }
        Ok(())
    }

    fn parse_function_body(
        &mut self,
        code: &mut CodeSection,
        body: wasmparser::FunctionBody<'_>,
    ) -> Result<()> {
        let mut function = self.new_function_with_parsed_locals(&body)?;
        let index = self.imported_functions + self.bodies_written;
        self.bodies_written += 1;
        let mut unchecked_stack = self.stacks;
        let entry = self.redirect(index).or_else(|| Some(self.stacks?.on_entry(index)));
        for instruction in entry.unwrap_or_default() {
            function.instruction(&instruction);
        }
        for operator in body.get_operators_reader()? {
            let operator = operator?;
            if let Operator::GlobalSet { global_index } = operator
                && let Some(stacks) = unchecked_stack.take_if(|stacks| stacks.pointer == global_index)
            {
                function.instruction(&Instruction::GlobalSet(global_index));
                for instruction in
                    stacks.after_growth(index, self.globals + 1, self.call(Import::StackOverflow))
                {
                    function.instruction(&instruction);
                }
                continue;
            }
            let instructions = match self.instrument(&operator) {
                Edit::Keep => {
                    function.instruction(&self.instruction(operator)?);
                    continue;
                }
                Edit::Prefix(prefix) => [prefix, vec![self.instruction(operator)?]].concat(),
                Edit::Replace(replacement) => replacement.to_vec(),
            };
            for instruction in &instructions {
                function.instruction(instruction);
            }
        }
        code.function(&function);
        Ok(())
    }

    /// Keeps only the names. Debug information refers to code offsets, which change.
    fn parse_custom_section(
        &mut self,
        module: &mut wasm_encoder::Module,
        section: wasmparser::CustomSectionReader<'_>,
    ) -> Result<()> {
        if section.name() == "name" { utils::parse_custom_section(self, module, section) } else { Ok(()) }
    }
}
