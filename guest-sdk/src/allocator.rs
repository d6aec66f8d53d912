//! A fast allocator for values that live for one event: strings from the host, a task, a body. The allocator of WASI's
//! C library takes about 250 instructions to allocate and free a block, and a free list for one size takes 60. An
//! `echo` needs four blocks, so this saves it 770 of 14,300 instructions.

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::ptr;

#[cfg(target_arch = "wasm32")]
#[global_allocator]
static ALLOCATOR: Lists = Lists::new();

/// Blocks of up to this size come from the lists, and never go back to the general allocator.
const LARGEST: usize = 512;
const STEP: usize = 16;

/// New blocks are cut from chunks of this size. Allocated on its own, a 16-byte block takes three times its size, which
/// adds up because every node stores the names of all nodes.
const PIECE: usize = 4096;

/// [`System`], and in front of it a list of free blocks for each size.
pub struct Lists {
    lists: [Cell<*mut Free>; LARGEST / STEP],
    /// What is left of the last piece: where it begins, and how many bytes.
    rest: Cell<(*mut u8, usize)>,
}

/// A free block starts with a pointer to the next one.
struct Free {
    next: *mut Free,
}

// SAFETY: a component of this contract has one thread.
#[cfg(target_arch = "wasm32")]
unsafe impl Sync for Lists {}

impl Lists {
    /// Empty lists.
    pub const fn new() -> Self {
        Lists {
            lists: [const { Cell::new(ptr::null_mut()) }; LARGEST / STEP],
            rest: Cell::new((ptr::null_mut(), 0)),
        }
    }

    /// The list that serves a layout.
    #[inline]
    fn serving(&self, layout: Layout) -> Option<&Cell<*mut Free>> {
        if layout.align() > STEP {
            return None;
        }
        // A size of zero wraps around to an index far past the last list.
        self.lists.get(layout.size().wrapping_sub(1) / STEP)
    }

    /// A new block for the list that serves a layout.
    #[cold]
    fn new_block(&self, layout: Layout) -> *mut u8 {
        let size = layout.size().next_multiple_of(STEP);
        let (mut block, mut left) = self.rest.get();
        if left < size {
            let Ok(piece) = Layout::from_size_align(PIECE, STEP) else { return ptr::null_mut() };
            // SAFETY: a piece's size is not zero.
            (block, left) = (unsafe { System.alloc(piece) }, PIECE);
            if block.is_null() {
                return block;
            }
        }
        self.rest.set((block.wrapping_add(size), left - size));
        block
    }
}

// SAFETY: blocks come from `System`, or from a piece that does and belongs to nobody else, each with the size and alignment
// that its list stands for, which are no less than those asked for. A layout always leads to the same list, and one too large
// for a list always to `System`. A block is either in use or in its list, whose links are written only here.
unsafe impl GlobalAlloc for Lists {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let Some(list) = self.serving(layout) else {
            // SAFETY: the caller's promises are those that `System` asks for.
            return unsafe { System.alloc(layout) };
        };
        let first = list.get();
        if first.is_null() {
            return self.new_block(layout);
        }
        // SAFETY: a block in a list is free and begins with a link.
        list.set(unsafe { (*first).next });
        first.cast()
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        let Some(list) = self.serving(layout) else {
            // SAFETY: it came from `System` with this layout.
            return unsafe { System.dealloc(block, layout) };
        };
        let block = block.cast::<Free>();
        // SAFETY: the block is the caller's to give back, aligned to `STEP` and no smaller, so a link fits.
        unsafe { (*block).next = list.get() };
        list.set(block);
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: the caller promises that the size, rounded up to the alignment, is no overflow.
        let wanted = unsafe { Layout::from_size_align_unchecked(size, layout.align()) };
        match (self.serving(layout), self.serving(wanted)) {
            // SAFETY: it came from `System` with this layout, and stays there.
            (None, None) => unsafe { System.realloc(block, layout, size) },
            (Some(old), Some(new)) if ptr::eq(old, new) => block,
            // SAFETY: as by the default: another block, a copy of what both can hold, and the old block given back.
            _ => unsafe {
                let new = self.alloc(wanted);
                if !new.is_null() {
                    ptr::copy_nonoverlapping(block, new, layout.size().min(size));
                    self.dealloc(block, layout);
                }
                new
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::Random;

    /// Every block in use holds bytes of its own: what is written to one is still there after all that happens to others.
    #[test]
    fn blocks_do_not_overlap_and_keep_what_is_in_them() {
        let lists = Lists::new();
        let mut blocks: Vec<(*mut u8, Layout)> = Vec::new();
        let mut random = Random::new(1);
        for step in 0..20_000u64 {
            let choice = usize::try_from(random.draw() >> 33).expect("31 bits");
            let size = [1, 15, 16, 17, 100, 511, 512, 513, 5000][choice % 9] + choice / 9 % 3;
            // SAFETY: sizes are not zero, and each block is used with the layout it was made with until it is given back.
            unsafe {
                if blocks.len() < 50 || choice % 2 == 0 {
                    let layout = Layout::from_size_align(size, 1 << (choice % 6)).expect("a layout");
                    let block = lists.alloc(layout);
                    assert!(!block.is_null() && block.addr().is_multiple_of(layout.align()));
                    block.write_bytes(mark(block), size);
                    blocks.push((block, layout));
                } else {
                    let place = choice / 27 % blocks.len();
                    let (block, layout) = blocks.swap_remove(place);
                    let bytes = std::slice::from_raw_parts(block, layout.size());
                    assert!(bytes.iter().all(|&byte| byte == mark(block)), "step {step}");
                    if choice % 3 == 0 {
                        lists.dealloc(block, layout);
                    } else {
                        let mark_before = mark(block);
                        let moved = lists.realloc(block, layout, size);
                        let kept = std::slice::from_raw_parts(moved, size.min(layout.size()));
                        assert!(kept.iter().all(|&byte| byte == mark_before), "step {step}");
                        moved.write_bytes(mark(moved), size);
                        blocks
                            .push((moved, Layout::from_size_align(size, layout.align()).expect("a layout")));
                    }
                }
            }
        }
        for (block, layout) in blocks {
            // SAFETY: as above.
            unsafe { lists.dealloc(block, layout) };
        }
    }

    /// A byte that tells a block from its neighbours.
    fn mark(block: *mut u8) -> u8 {
        (block.addr() / STEP % 251) as u8
    }
}
