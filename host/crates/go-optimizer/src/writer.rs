//! Writes a [`Function`] with direct branches and real loops.
//!
//! A goroutine can resume in the middle of a loop, and WebAssembly enters a loop only at its top. Such a loop
//! therefore begins with a test of the program counter, which ordinary branches to the loop set to zero.

use wasm_encoder::reencode::{Reencode, RoundtripReencoder};
use wasm_encoder::{BlockType, BranchHint, Encode, InstructionSink, MemArg, ValType};

use super::bulk::{self, Operands};
use super::function::{Function, PC, Piece, SP};
use super::loops::{Graph, Item};

/// The branch target and program counter that lead to a segment.
#[derive(Clone, Copy, Default, PartialEq)]
struct Route {
    /// The block or loop to branch to, counted from the outermost one.
    level: u32,
    /// The value to assign to the program counter before branching, if the target tests it.
    pc: Option<u32>,
}

/// The outermost block, after which the function returns 1 to unwind the stack.
const UNWIND: u32 = 0;

/// The nesting level of the block that is followed by `unreachable`. Branching to it traps.
const TRAP: u32 = 1;

struct Writer<'a> {
    wasm: &'a [u8],
    function: &'a Function,
    graph: &'a Graph,
    bytes: Vec<u8>,
    hints: Vec<BranchHint>,
    /// The number of open blocks and loops.
    levels: u32,
    routes: Vec<Route>,
    /// The distinct callees of [`Piece::Exit`]. Each gets one shared call site, at the end of its own block
    /// inside [`TRAP`].
    exits: Vec<u32>,
    operands: Operands,
    /// The local that passes the return address to the shared call sites in `exits`.
    return_address: u32,
}

/// The new body of a function of `wasm`, and its branches that are rarely taken.
pub(super) fn write(wasm: &[u8], function: &Function) -> Option<(Vec<u8>, Vec<BranchHint>)> {
    let indices = 0..function.segments.len();
    let successors = indices.clone().map(|index| function.successors(index).collect()).collect();
    let graph = Graph::new(successors, indices.clone().filter(|index| function.is_entry(*index)));
    let pieces = function.segments.iter().flat_map(|segment| &segment.pieces);
    let callees = pieces.filter_map(|piece| match piece {
        Piece::Exit { callee, .. } => Some(*callee),
        _ => None,
    });
    let mut exits: Vec<u32> = callees.collect();
    exits.sort_unstable();
    exits.dedup();
    let free = function.locals.iter().try_fold(5_u32, |sum, (count, _)| sum.checked_add(*count))? - 4;
    let mut writer = Writer {
        wasm,
        function,
        graph: &graph,
        bytes: Vec::new(),
        hints: Vec::new(),
        levels: 0,
        routes: vec![Route::default(); indices.len()],
        exits,
        operands: Operands { destination: free, source: free + 1, length: free + 2 },
        return_address: free + 3,
    };
    writer.locals()?;
    writer.body(&graph.items()?);
    Some((writer.bytes, writer.hints))
}

impl Writer<'_> {
    fn code(&mut self) -> InstructionSink<'_> {
        InstructionSink::new(&mut self.bytes)
    }

    fn open(&mut self) -> u32 {
        self.code().block(BlockType::Empty);
        self.levels += 1;
        self.levels - 1
    }

    fn close(&mut self) {
        self.code().end();
        self.levels -= 1;
    }

    /// The relative branch depth of the block at `level`, from inside `depth` additional blocks.
    fn label(&self, level: u32, depth: u32) -> u32 {
        self.levels - 1 - level + depth
    }

    /// Marks the next instruction as a branch that is rarely taken.
    fn unlikely(&mut self) -> InstructionSink<'_> {
        self.hints.push(BranchHint { branch_func_offset: self.bytes.len() as u32, branch_hint_value: 0 });
        self.code()
    }

    fn locals(&mut self) -> Option<()> {
        let own = self
            .function
            .locals
            .iter()
            .map(|(count, ty)| Some((*count, RoundtripReencoder.val_type(*ty).ok()?)));
        let locals: Vec<_> =
            own.chain([Some((3, ValType::I32)), Some((1, ValType::I64))]).collect::<Option<_>>()?;
        locals.len().encode(&mut self.bytes);
        for (count, ty) in locals {
            count.encode(&mut self.bytes);
            ty.encode(&mut self.bytes);
        }
        Some(())
    }

    fn body(&mut self, items: &[Item]) {
        self.code().global_get(0).local_set(SP);
        (0..2 + self.exits.len()).for_each(|_| _ = self.open());
        self.open_items(items);
        let function = self.function;
        let route = |index| if function.is_entry(index) { self.routes[index].level } else { TRAP };
        let entries =
            function.segments.iter().enumerate().map(|(index, segment)| (segment.first_pc, route(index)));
        self.dispatch(entries.collect(), self.routes[0].level);
        self.close_items(items);
        let return_address = self.return_address;
        for callee in std::mem::take(&mut self.exits).into_iter().rev() {
            self.close();
            let (unwind, slot) = (self.label(UNWIND, 0), MemArg { offset: 0, align: 3, memory_index: 0 });
            let mut code = self.code();
            code.local_get(SP).i32_const(8).i32_sub().local_tee(SP).global_set(0);
            code.local_get(SP).local_get(return_address).i64_store(slot);
            code.i32_const(0).call(callee).br_if(unwind).unreachable();
        }
        self.code().end().unreachable().end().i32_const(1).end();
    }

    /// Opens a block for each item, which ends where that item begins.
    fn open_items(&mut self, items: &[Item]) {
        for item in items.iter().rev() {
            let level = self.open();
            let has_test = !self.side_entries(item).is_empty();
            for node in item.nodes() {
                let pc = if node == item.first() { 0 } else { self.function.segments[node].first_pc };
                self.routes[node] = Route { level, pc: has_test.then_some(pc) };
            }
        }
    }

    fn close_items(&mut self, items: &[Item]) {
        for item in items {
            self.close();
            match item {
                Item::Node(node) => self.segment(*node),
                Item::Loop(body) => self.repeat(item, body),
            }
        }
    }

    /// The nodes of a loop, other than its header, at which control can come in.
    fn side_entries(&self, item: &Item) -> Vec<usize> {
        let mut nodes = item.nodes();
        nodes.sort_unstable();
        let is_outside = |node: &usize| nodes.binary_search(node).is_err();
        let is_entered = |node: &usize| {
            self.function.is_entry(*node) || self.graph.predecessors[*node].iter().any(is_outside)
        };
        nodes.iter().copied().filter(|node| *node != item.first()).filter(is_entered).collect()
    }

    fn repeat(&mut self, item: &Item, body: &[Item]) {
        let (header, level, mut entries) = (item.first(), self.levels, self.side_entries(item));
        let has_test = !entries.is_empty();
        self.code().loop_(BlockType::Empty);
        self.levels += 1;
        self.open_items(body);
        if has_test {
            entries.insert(entries.partition_point(|node| *node < header), header);
            let entry = |node: &usize| (self.function.segments[*node].first_pc, self.routes[*node].level);
            self.dispatch(entries.iter().map(entry).collect(), self.routes[header].level);
        }
        self.routes[header] = Route { level, pc: has_test.then_some(0) };
        self.close_items(body);
        self.close();
    }

    /// Emits a branch on the program counter. Zero goes to `start`, and any other value goes to the last of
    /// the `(pc, level)` entries whose `pc` does not exceed it.
    fn dispatch(&mut self, mut entries: Vec<(u32, u32)>, start: u32) {
        entries.dedup_by_key(|(_, level)| *level);
        self.code().local_get(PC);
        self.unlikely().if_(BlockType::Empty);
        self.search(&entries, 1);
        let label = self.label(start, 0);
        self.code().end().br(label);
    }

    /// Emits a binary search on the program counter. A branch table would be slow to compile, because each of
    /// its entries becomes an edge.
    fn search(&mut self, entries: &[(u32, u32)], depth: u32) {
        let (low, high) = entries.split_at(entries.len() / 2);
        if !low.is_empty() {
            self.code().local_get(PC).i32_const(high[0].0 as i32).i32_lt_u().if_(BlockType::Empty);
            self.search(low, depth + 1);
            self.code().end();
            return self.search(high, depth);
        }
        let label = self.label(high[0].1, depth);
        self.code().br(label);
    }

    fn segment(&mut self, index: usize) {
        let (segment, operands) = (&self.function.segments[index], self.operands);
        for piece in &segment.pieces {
            match *piece {
                Piece::Code(ref range) => self.bytes.extend_from_slice(&self.wasm[range.clone()]),
                Piece::Jump { target, depth } => self.jump(target, depth),
                Piece::Unwind { depth } => {
                    let label = self.label(UNWIND, depth);
                    self.unlikely().br_if(label);
                }
                Piece::Exit { callee, return_address, depth } => {
                    let level = TRAP + 1 + self.exits.partition_point(|other| *other < callee) as u32;
                    let (label, local) = (self.label(level, depth), self.return_address);
                    self.code().i64_const(return_address).local_set(local);
                    self.unlikely().br_if(label);
                }
                Piece::Clear { length } => bulk::clear(&mut self.code(), length, operands),
                Piece::Bulk { is_copy } => bulk::copy_or_fill(&mut self.code(), is_copy, operands),
            }
        }
        if segment.falls_through && index + 1 < self.routes.len() {
            self.jump(index + 1, 0);
        } else if segment.falls_through {
            self.code().unreachable();
        }
    }

    fn jump(&mut self, target: usize, depth: u32) {
        let Route { level, pc } = self.routes[target];
        if let Some(pc) = pc {
            self.code().i32_const(pc as i32).local_set(PC);
        }
        let label = self.label(level, depth);
        self.code().br(label);
    }
}
