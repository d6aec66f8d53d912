//! A fast allocator for values that live for one event: strings from the host, a task, a body. The allocator
//! of WASI's C library takes about 250 instructions to allocate and free a block, and a free list for one
//! size takes 60. An `echo` needs four blocks, so this saves it 770 of 14,300 instructions.

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::ptr;

#[cfg(target_arch = "wasm32")]
#[global_allocator]
static ALLOCATOR: FreeLists = FreeLists::new();

/// Blocks of up to this size come from the lists, and never go back to the general allocator.
const MAX_BLOCK_BYTES: usize = 512;
const STEP: usize = 16;

/// New blocks are cut from chunks of this size. Allocated on its own, a 16-byte block takes three times its
/// size, which adds up because every node stores the names of all nodes.
const CHUNK_BYTES: usize = 4096;

/// An allocator with a free list for each small size class, which falls back to [`System`].
pub struct FreeLists {
    lists: [Cell<*mut FreeBlock>; MAX_BLOCK_BYTES / STEP],
    /// The address and the length of the unused part of the current chunk.
    rest: Cell<(*mut u8, usize)>,
}

/// A free block starts with a pointer to the next one.
struct FreeBlock {
    next: *mut FreeBlock,
}

// SAFETY: a plugin component has only one thread.
#[cfg(target_arch = "wasm32")]
unsafe impl Sync for FreeLists {}

impl FreeLists {
    /// Creates an allocator whose free lists are empty.
    pub const fn new() -> Self {
        FreeLists {
            lists: [const { Cell::new(ptr::null_mut()) }; MAX_BLOCK_BYTES / STEP],
            rest: Cell::new((ptr::null_mut(), 0)),
        }
    }

    /// Returns the free list for a layout's size class, or `None` if [`System`] must serve it.
    #[inline]
    fn list_for(&self, layout: Layout) -> Option<&Cell<*mut FreeBlock>> {
        if layout.align() > STEP {
            return None;
        }
        // A size of zero wraps around to an index far past the last list.
        self.lists.get(layout.size().wrapping_sub(1) / STEP)
    }

    /// Cuts a block for `layout` from the current chunk, and allocates another chunk if it does not fit.
    #[cold]
    fn new_block(&self, layout: Layout) -> *mut u8 {
        let size = layout.size().next_multiple_of(STEP);
        let (mut block, mut left) = self.rest.get();
        if left < size {
            let Ok(chunk) = Layout::from_size_align(CHUNK_BYTES, STEP) else { return ptr::null_mut() };
            // SAFETY: the chunk's size is not zero.
            (block, left) = (unsafe { System.alloc(chunk) }, CHUNK_BYTES);
            if block.is_null() {
                return block;
            }
        }
        self.rest.set((block.wrapping_add(size), left - size));
        block
    }
}

// SAFETY: each block comes from `System`, or from a chunk that this allocator owns. A block of a size class
// has at least the requested size and alignment. A layout always maps to the same free list, or always to
// `System`. A block is either in use or in its list, and only this allocator writes the links.
unsafe impl GlobalAlloc for FreeLists {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let Some(list) = self.list_for(layout) else {
            // SAFETY: `System.alloc` has the same preconditions as this method.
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
        let Some(list) = self.list_for(layout) else {
            // SAFETY: no list serves this layout, so `System` allocated the block with it.
            return unsafe { System.dealloc(block, layout) };
        };
        let block = block.cast::<FreeBlock>();
        // SAFETY: the caller gives up the block. Its size and alignment are at least `STEP`, so a link fits.
        unsafe { (*block).next = list.get() };
        list.set(block);
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: the caller guarantees that `size`, rounded up to the alignment, does not overflow `isize`.
        let wanted = unsafe { Layout::from_size_align_unchecked(size, layout.align()) };
        match (self.list_for(layout), self.list_for(wanted)) {
            // SAFETY: `System` allocated the block with this layout, and also serves the new one.
            (None, None) => unsafe { System.realloc(block, layout, size) },
            (Some(old), Some(new)) if ptr::eq(old, new) => block,
            // SAFETY: the two blocks are distinct, the copy fits in both, and the old block is freed with its
            // own layout.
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

    /// Fills each block with a marker byte, and checks that operations on other blocks never overwrite it.
    #[test]
    fn blocks_do_not_overlap_and_keep_what_is_in_them() {
        let lists = FreeLists::new();
        let mut blocks: Vec<(*mut u8, Layout)> = Vec::new();
        let mut random = Random::new(1);
        for step in 0..20_000u64 {
            let choice = usize::try_from(random.draw() >> 33).expect("31 bits");
            let size = [1, 15, 16, 17, 100, 511, 512, 513, 5000][choice % 9] + choice / 9 % 3;
            // SAFETY: no size is zero, and each block is used with its own layout until it is freed.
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
            // SAFETY: each remaining block is live, and is freed once with its own layout.
            unsafe { lists.dealloc(block, layout) };
        }
    }

    /// Derives a marker byte from a block's address, so that adjacent blocks get different ones.
    fn mark(block: *mut u8) -> u8 {
        (block.addr() / STEP % 251) as u8
    }
}
