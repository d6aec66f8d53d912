//! Detects the overflow of a Rust thread's stack. That stack is an allocation in linear memory without a guard page, and it is smaller
//! than a native one, so an overflow would corrupt the heap of a correct program.
//!
//! Each thread computes the lowest address of its stack when it starts, and each function compares the stack pointer with it. If
//! threads have stacks of different sizes, the largest size counts.

use wasm_encoder::{BlockType, Instruction, MemArg};
use wasmparser::{Name, NameMap, NameSectionReader};
use wasmtime::{Linker, Result};

use crate::exit::Stop;
use crate::memory::Guest;
use crate::threads::MODULE;

/// Where the threads share the largest stack size. In a Rust module this is the far end of the main thread's stack.
const SIZE: MemArg = MemArg { offset: 0, align: 2, memory_index: 0 };

/// Functions that call no others use a few bytes below the stack pointer.
const MARGIN: i32 = 256;

/// The indices of the items through which a module manages its stacks.
#[derive(Clone, Copy)]
pub(super) struct Stacks {
    pub pointer: u32,
    set_size: u32,
    thread_start: u32,
}

impl Stacks {
    /// `None` unless this is a Rust module that starts threads.
    pub fn find(names: NameSectionReader<'_>) -> Option<Stacks> {
        let (mut functions, mut globals) = (None, None);
        for names in names {
            match names {
                Ok(Name::Function(map)) => functions = Some(map),
                Ok(Name::Global(map)) => globals = Some(map),
                _ => {}
            }
        }
        let index = |map: &Option<NameMap<'_>>, suffix: &str| {
            let mut namings = map.clone()?.into_iter().map_while(Result::ok);
            namings.find(|naming| naming.name.ends_with(suffix)).map(|naming| naming.index)
        };
        index(&functions, "rust_panic")?;
        Some(Stacks {
            pointer: index(&globals, "__stack_pointer")?,
            set_size: index(&functions, "pthread_attr_setstacksize")?,
            thread_start: index(&functions, "wasi_thread_start")?,
        })
    }

    /// The instructions that go before the body of a function.
    pub fn on_entry(&self, function: u32) -> Vec<Instruction<'static>> {
        use Instruction::{End, I32Const, I32GtU, I32Load, I32Store, If, LocalGet};
        if function != self.set_size {
            return Vec::new();
        }
        let is_larger = [LocalGet(1), I32Const(0), I32Load(SIZE), I32GtU];
        [&is_larger[..], &[If(BlockType::Empty), I32Const(0), LocalGet(1), I32Store(SIZE), End]].concat()
    }

    /// The instructions that follow a function's first write to the stack pointer. `limit` is a global that starts at 0, and
    /// `report` calls the import `stack_overflow`.
    pub fn after_growth(
        &self,
        function: u32,
        limit: u32,
        report: Instruction<'static>,
    ) -> Vec<Instruction<'static>> {
        use Instruction::{End, GlobalGet, GlobalSet, I32Add, I32Const, I32Load, I32LtS, I32Sub, If};
        if function == self.thread_start {
            let bottom = [GlobalGet(self.pointer), I32Const(0), I32Load(SIZE), I32Sub];
            return [&bottom[..], &[I32Const(MARGIN), I32Add, GlobalSet(limit)]].concat();
        }
        // The difference is negative even if the pointer has wrapped around.
        vec![
            GlobalGet(self.pointer),
            GlobalGet(limit),
            I32Sub,
            I32Const(0),
            I32LtS,
            If(BlockType::Empty),
            report,
            End,
        ]
    }
}

pub(crate) fn link(linker: &mut Linker<Guest>) -> Result<()> {
    linker.func_wrap(MODULE, "stack_overflow", || -> Result<()> {
        let reason = "overflowed the stack of a thread. Look for infinite recursion, or give spawned threads more than their 512 KiB (--env RUST_MIN_STACK=BYTES)";
        Err(Stop::Unsupported(reason.to_owned()).into())
    })?;
    Ok(())
}
