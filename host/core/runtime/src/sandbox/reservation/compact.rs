//! Linear memories that take no more address space than their size. They grow with `mremap`, which moves
//! pages without copying or touching them. wasmtime's own movable memories copy, and that would count against
//! the guest's event timeout.

use std::ffi::c_void;
use std::ptr;

use rustix::io::Errno;
use rustix::mm::{self, MapFlags, MremapFlags, ProtFlags};
use wasmtime::{LinearMemory, MemoryCreator, MemoryType};

use super::has_room;
use crate::sandbox::shortage::NO_MEMORY;

/// Mappings grow in steps of this size, which is a multiple of every page size.
const STEP: usize = 256 << 10;

pub(super) struct Creator;

// SAFETY: each memory is a fresh anonymous mapping, so it is zeroed and unaliased. `new_memory` refuses a
// request for a reservation or a guard, so compiled code checks every access against the current size.
unsafe impl MemoryCreator for Creator {
    fn new_memory(
        &self,
        _: MemoryType,
        minimum: usize,
        _maximum: Option<usize>,
        reserved: Option<usize>,
        guard: usize,
    ) -> Result<Box<dyn LinearMemory>, String> {
        if reserved.unwrap_or(0) != 0 || guard != 0 {
            return Err("a compact memory has no reservation and no guard".to_owned());
        }
        let capacity = capacity_for(minimum, 0).map_err(|_| NO_MEMORY)?;
        let (rights, flags) = (ProtFlags::READ | ProtFlags::WRITE, MapFlags::PRIVATE | MapFlags::NORESERVE);
        // SAFETY: without `MAP_FIXED` the kernel picks an unused range, so no existing memory is affected.
        let start = unsafe { mm::mmap_anonymous(ptr::null_mut(), capacity, rights, flags) };
        Ok(Box::new(Memory { start: start.map_err(|_| NO_MEMORY)?, len: minimum, capacity }))
    }
}

/// The size of a mapping for `len` bytes, if the process has room to extend one of `current` bytes to it.
fn capacity_for(len: usize, current: usize) -> Result<usize, Errno> {
    let capacity = len.max(1).checked_next_multiple_of(STEP);
    capacity.filter(|capacity| has_room(capacity - current, capacity - current)).ok_or(Errno::NOMEM)
}

struct Memory {
    start: *mut c_void,
    len: usize,
    /// The size of the mapping. Bytes beyond `len` are zero.
    capacity: usize,
}

// SAFETY: a mapping belongs to the process, so any thread may use or unmap it.
unsafe impl Send for Memory {}
// SAFETY: the methods that take `&self` only read the fields.
unsafe impl Sync for Memory {}

// SAFETY: the first `capacity` bytes are always accessible, and the base address changes only when the memory
// grows beyond `capacity`, after which wasmtime reads it again.
unsafe impl LinearMemory for Memory {
    fn byte_size(&self) -> usize {
        self.len
    }

    fn byte_capacity(&self) -> usize {
        self.capacity
    }

    fn grow_to(&mut self, len: usize) -> wasmtime::Result<()> {
        if len > self.capacity {
            let capacity = capacity_for(len, self.capacity)?;
            // SAFETY: this value owns the whole mapping, and wasmtime holds no reference into a memory while
            // it grows. After an error, the mapping is unchanged.
            self.start = unsafe { mm::mremap(self.start, self.capacity, capacity, MremapFlags::MAYMOVE)? };
            self.capacity = capacity;
        }
        self.len = len;
        Ok(())
    }

    fn as_ptr(&self) -> *mut u8 {
        self.start.cast()
    }
}

impl Drop for Memory {
    fn drop(&mut self) {
        // SAFETY: this value is the only owner of the range, and wasmtime drops it after the last use.
        let _ = unsafe { mm::munmap(self.start, self.capacity) };
    }
}
