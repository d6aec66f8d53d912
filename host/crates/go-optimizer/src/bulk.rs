//! Inline code for short copies and fills. wasmtime calls a library function for these, which costs more than
//! the work.

use wasm_encoder::{BlockType, InstructionSink, MemArg};

/// The maximum length in bytes of a constant `memory.fill` that is replaced by store instructions.
const MAX_CLEAR: u32 = 256;

/// The `i32` locals that hold the three operands of `memory.copy` or `memory.fill`.
#[derive(Clone, Copy)]
pub(super) struct Operands {
    pub destination: u32,
    pub source: u32,
    pub length: u32,
}

fn at(offset: u32) -> MemArg {
    MemArg { offset: offset.into(), align: 0, memory_index: 0 }
}

/// Writes `length` zeros to the address on the stack.
pub(super) fn clear(code: &mut InstructionSink<'_>, length: u32, Operands { destination, .. }: Operands) {
    if !(8..=MAX_CLEAR).contains(&length) {
        code.i32_const(0).i32_const(length as i32).memory_fill(0);
        return;
    }
    code.local_set(destination);
    for offset in (0..length).step_by(8) {
        code.local_get(destination).i64_const(0).i64_store(at(offset.min(length - 8)));
    }
}

/// Replaces `memory.copy` or `memory.fill`. A length of up to 64 bytes is covered by moves from both ends,
/// which may overlap.
pub(super) fn copy_or_fill(code: &mut InstructionSink<'_>, is_copy: bool, operands: Operands) {
    let Operands { destination, source, length } = operands;
    code.local_set(length).local_set(source).local_set(destination).block(BlockType::Empty);
    // Each pair is the width of a load or store, and how many of them to emit from each end of the range.
    for (size, count) in [(8, 1), (4, 1), (8, 2), (1, 1), (2, 1), (8, 4)] {
        let shortest = size * count;
        code.local_get(length).i32_const(shortest).i32_sub().i32_const(shortest).i32_le_u();
        if !is_copy {
            code.local_get(source).i32_eqz().i32_and();
        }
        code.if_(BlockType::Empty);
        // All loads come before the first store, because the two areas may overlap.
        let moves = (0..count).flat_map(|index| [(false, index * size), (true, index * size)]);
        for (is_from_end, offset) in moves {
            let address = |code: &mut InstructionSink<'_>, base: u32| {
                code.local_get(base).i32_const(offset).i32_add();
                if is_from_end {
                    code.local_get(length).i32_add().i32_const(shortest).i32_sub();
                }
            };
            address(code, destination);
            if !is_copy {
                code.i64_const(0);
                continue;
            }
            address(code, source);
            match size {
                1 => code.i64_load8_u(at(0)),
                2 => code.i64_load16_u(at(0)),
                4 => code.i64_load32_u(at(0)),
                _ => code.i64_load(at(0)),
            };
        }
        for _ in 0..2 * count {
            match size {
                1 => code.i64_store8(at(0)),
                2 => code.i64_store16(at(0)),
                4 => code.i64_store32(at(0)),
                _ => code.i64_store(at(0)),
            };
        }
        code.br(1).end();
    }
    code.local_get(destination).local_get(source).local_get(length);
    if is_copy { code.memory_copy(0, 0) } else { code.memory_fill(0) }.end();
}
