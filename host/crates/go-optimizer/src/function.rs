//! Splits a function that Go's compiler wrote into its segments.
//!
//! Go wraps each function in a dispatch loop. The first parameter is a program counter, and a table maps it
//! to the segment that runs next. A jump sets that counter and restarts the loop:
//!
//! ```text
//! block $unwind  loop $dispatch  block … block
//!     br_table (local.get $pc)
//! end  segment 0  end  segment 1  …  end  unreachable  end  i32.const 1
//! ```

use std::ops::Range;

use wasmparser::{BlockType, FunctionBody, Operator, ValType};

/// The local that holds the program counter.
pub(super) const PC: u32 = 0;

/// The local that holds a copy of the stack pointer, which is global 0.
pub(super) const SP: u32 = 1;

/// The operators of a call that never returns: `if`, the push of a return address, the call, the unwinding
/// branch and `end`.
const EXIT_OPERATORS: usize = 15;

/// A part of a segment. Ranges are offsets in the module.
pub(super) enum Piece {
    /// Instructions that do not leave the segment, except by returning.
    Code(Range<usize>),
    /// A jump to a segment, from inside `depth` blocks.
    Jump { target: usize, depth: u32 },
    /// The conditional branch that unwinds the stack after a call.
    Unwind { depth: u32 },
    /// A conditional call of the panic for a nil pointer, or of the function that grows the stack. Both
    /// always unwind.
    Exit { callee: u32, return_address: i64, depth: u32 },
    /// A `memory.fill` with zeros, of a constant length. The address is on the stack.
    Clear { length: u32 },
    /// A `memory.fill` or `memory.copy` of a length that is not constant.
    Bulk { is_copy: bool },
}

/// Straight-line code between two entries of the dispatch table.
#[derive(Default)]
pub(super) struct Segment {
    pub pieces: Vec<Piece>,
    /// The lowest program counter that selects this segment.
    pub first_pc: u32,
    pub falls_through: bool,
    /// Whether the segment ends with a call, after which a goroutine can resume.
    ends_with_call: bool,
    /// Whether the segment reads a local that holds one of Go's registers.
    reads_register: bool,
}

pub(super) struct Function {
    pub locals: Vec<(u32, ValType)>,
    pub segments: Vec<Segment>,
    has_known_runtime: bool,
}

/// An operator with its offset.
type Located<'a> = (Operator<'a>, usize);

impl Function {
    /// Splits a function into segments. Returns `None` if it does not have the form of Go's dispatch loop.
    pub fn parse(body: &FunctionBody<'_>, has_known_runtime: bool) -> Option<Function> {
        let locals = body.get_locals_reader().ok()?.into_iter().collect::<Result<_, _>>().ok()?;
        let mut reader = body.get_operators_reader().ok()?;
        let start = (reader.read().ok()?, reader.read().ok()?);
        if !matches!(start, (Operator::GlobalGet { global_index: 0 }, Operator::LocalSet { local_index: SP }))
        {
            return None;
        }
        let operators: Vec<Located<'_>> = reader.into_iter_with_offsets().collect::<Result<_, _>>().ok()?;
        let (header, mut rest) = Header::parse(&operators)?;
        let mut segments = Vec::new();
        for (index, first_pc) in header.first_pcs.iter().enumerate() {
            let (segment, length) = header.segment(index, rest)?;
            segments.push(Segment { first_pc: *first_pc, ..segment });
            rest = &rest[length..];
        }
        header.is_trailer(rest).then_some(Function { locals, segments, has_known_runtime })
    }

    /// The segments that can run after this one.
    pub fn successors(&self, index: usize) -> impl Iterator<Item = usize> {
        let segment = &self.segments[index];
        let jumps = segment.pieces.iter().filter_map(|piece| match piece {
            Piece::Jump { target, .. } => Some(*target),
            _ => None,
        });
        jumps.chain((segment.falls_through && index + 1 < self.segments.len()).then_some(index + 1))
    }

    /// Whether Go's runtime can enter the function at this segment: at its start, after a call, or at the
    /// call that runs the deferred functions after a recovered panic. Recovery does not restore registers, so
    /// a segment that reads one cannot be that call.
    pub fn is_entry(&self, index: usize) -> bool {
        let segment = &self.segments[index];
        !self.has_known_runtime
            || index == 0
            || self.segments[index - 1].ends_with_call
            || segment.ends_with_call && !segment.reads_register
    }
}

/// The nested blocks and the `br_table` that start a Go function's dispatch loop.
struct Header {
    has_unwind: bool,
    has_loop: bool,
    /// The lowest program counter of each segment.
    first_pcs: Vec<u32>,
}

impl Header {
    fn parse<'o, 'a>(operators: &'o [Located<'a>]) -> Option<(Header, &'o [Located<'a>])> {
        use Operator::{Block, BrTable, End, LocalGet, Loop};
        let is_frame = |(operator, _): &&Located<'_>| {
            matches!(operator, Block { blockty: BlockType::Empty } | Loop { blockty: BlockType::Empty })
        };
        let (frames, rest) = operators.split_at(operators.iter().take_while(is_frame).count());
        let [(LocalGet { local_index: PC }, _), (BrTable { targets }, _), (End, _), rest @ ..] = rest else {
            return None;
        };
        let mut first_pcs = Vec::new();
        for (pc, segment) in (0..).zip(targets.targets().chain([Ok(targets.default())])) {
            match first_pcs.len().checked_sub(segment.ok()? as usize)? {
                0 => first_pcs.push(pc),
                1 => {}
                _ => return None,
            }
        }
        let (outer, dispatch) = frames.split_at(frames.len().checked_sub(first_pcs.len())?);
        let (has_unwind, has_loop) = match outer {
            [] => (false, false),
            [(Block { .. }, _)] => (true, false),
            [(Loop { .. }, _)] => (false, true),
            [(Block { .. }, _), (Loop { .. }, _)] => (true, true),
            _ => return None,
        };
        let are_blocks = dispatch.iter().all(|(operator, _)| matches!(operator, Block { .. }));
        are_blocks.then_some((Header { has_unwind, has_loop, first_pcs }, rest))
    }

    /// Whether these operators are the epilogue that Go emits after a function's last segment.
    fn is_trailer(&self, rest: &[Located<'_>]) -> bool {
        use Operator::{End, I32Const, Unreachable};
        match (self.has_unwind, self.has_loop) {
            (false, false) => rest.is_empty(),
            (false, true) => matches!(rest, [(Unreachable, _), (End, _)]),
            (true, false) => matches!(rest, [(I32Const { value: 1 }, _), (End, _)]),
            (true, true) => {
                matches!(rest, [(Unreachable, _), (End, _), (I32Const { value: 1 }, _), (End, _)])
            }
        }
    }

    /// Reads one segment, and returns the number of its operators, including its `end`.
    fn segment(&self, index: usize, operators: &[Located<'_>]) -> Option<(Segment, usize)> {
        use Operator::*;
        let open_blocks = (self.first_pcs.len() - 1 - index) as u32;
        let dispatch = self.has_loop.then_some(open_blocks);
        let unwind = self.has_unwind.then_some(open_blocks + u32::from(self.has_loop));
        let mut segment = Segment { falls_through: true, ..Segment::default() };
        let (mut at, mut depth, mut copied) = (0, 0, operators.first()?.1);
        let mut has_set_pc = false;
        loop {
            let rest = &operators[at..];
            let leaves_to =
                |label: &u32, frame: Option<u32>| frame.is_some_and(|frame| *label == frame + depth);
            let (piece, length) = match rest {
                [(End, offset), ..] if depth == 0 => {
                    segment.pieces.push(Piece::Code(copied..*offset));
                    // Reject a last segment that falls through, unless the dispatch loop encloses it.
                    let is_closed = open_blocks > 0 || self.has_loop || !segment.falls_through;
                    return is_closed.then_some((segment, at + 1));
                }
                [
                    (I32Const { value }, _),
                    (LocalSet { local_index: PC }, _),
                    (Br { relative_depth }, _),
                    ..,
                ] if leaves_to(relative_depth, dispatch) => {
                    segment.falls_through &= depth > 0;
                    let target = self.first_pcs.partition_point(|first| *first <= *value as u32) - 1;
                    (Some(Piece::Jump { target, depth }), 3)
                }
                [(BrIf { relative_depth }, _), next, ..] if leaves_to(relative_depth, unwind) => {
                    segment.ends_with_call = depth == 0 && matches!(next, (End, _));
                    if !segment.ends_with_call && depth == 0 {
                        return None;
                    }
                    (Some(Piece::Unwind { depth }), 1)
                }
                [(If { .. }, _), ..]
                    if let Some((callee, return_address, label)) = exit(rest)
                        && Some(label) == unwind.map(|frame| frame + depth + 1) =>
                {
                    (Some(Piece::Exit { callee, return_address, depth }), EXIT_OPERATORS)
                }
                [(I32Const { value: 0 }, _), (I32Const { value }, _), (MemoryFill { mem: 0 }, _), ..] => {
                    (Some(Piece::Clear { length: *value as u32 }), 3)
                }
                [(I32Const { .. }, _), (MemoryCopy { .. }, _), ..] => (None, 2),
                [(MemoryCopy { dst_mem: 0, src_mem: 0 }, _), ..] => (Some(Piece::Bulk { is_copy: true }), 1),
                [(MemoryFill { mem: 0 }, _), ..] => (Some(Piece::Bulk { is_copy: false }), 1),
                [(operator, _), ..] => {
                    match operator {
                        Block { .. } | Loop { .. } | If { .. } => depth += 1,
                        End => depth -= 1,
                        Br { relative_depth } | BrIf { relative_depth } if *relative_depth >= depth => {
                            return None;
                        }
                        BrTable { .. } | TryTable { .. } | BrOnNull { .. } | BrOnNonNull { .. } => {
                            return None;
                        }
                        Return | Unreachable => segment.falls_through &= depth > 0,
                        // Indirect calls use the program counter as a temporary.
                        LocalSet { local_index: PC } | LocalTee { local_index: PC } => has_set_pc = true,
                        LocalGet { local_index: PC } if !has_set_pc => return None,
                        LocalGet { local_index } => segment.reads_register |= *local_index > SP,
                        _ => {}
                    }
                    (None, 1)
                }
                [] => return None,
            };
            if let Some(piece) = piece {
                segment.pieces.extend([Piece::Code(copied..rest[0].1), piece]);
                copied = rest.get(length)?.1;
            }
            at += length;
        }
    }
}

/// Matches the operators of [`Piece::Exit`], and returns the callee, the return address and the label of the
/// branch.
fn exit(operators: &[Located<'_>]) -> Option<(u32, i64, u32)> {
    use Operator::*;
    match operators.first_chunk::<EXIT_OPERATORS>()?.each_ref().map(|(operator, _)| operator) {
        [
            If { blockty: BlockType::Empty },
            LocalGet { local_index: SP },
            I32Const { value: 8 },
            I32Sub,
            LocalTee { local_index: SP },
            GlobalSet { global_index: 0 },
            LocalGet { local_index: SP },
            I64Const { value },
            I64Store { memarg },
            I32Const { value: 0 },
            Call { function_index },
            GlobalGet { global_index: 0 },
            LocalSet { local_index: SP },
            BrIf { relative_depth },
            End,
        ] if memarg.offset == 0 && memarg.memory == 0 => Some((*function_index, *value, *relative_depth)),
        _ => None,
    }
}
