//! Page deduplication for thousands of instances of one component. Each node of a large cluster receives the
//! same node list and topology, and WebAssembly memory never shrinks, so many pages are identical. A memory
//! is compared with snapshots of other memories of the same size, and equal pages are shared copy-on-write.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::ptr::{self, NonNull};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::{mem, process, slice};

use rustix::fs::{MemfdFlags, memfd_create};
use rustix::io::{Errno, Result, write};
use rustix::mm::{self, MapFlags, MprotectFlags, MremapFlags, ProtFlags};
use wasmtime::{Config, LinearMemory, MemoryCreator, MemoryType};

use super::reservation;
use super::shortage::NO_MEMORY;

/// The unit of deduplication, in bytes. Linear memory grows by multiples of it.
const PAGE: usize = 1 << 12;

/// The similarity test samples one page in this many.
const STRIDE: usize = 8;

/// The number of snapshots to keep. It allows for several memory sizes, and for layouts that differ with the
/// length of a node's name.
const MAX_SNAPSHOTS: usize = 32;

thread_local! {
    /// The memories created on this thread that no instance has claimed yet.
    static CREATED: RefCell<Vec<Arc<Memory>>> = const { RefCell::new(Vec::new()) };
}

/// Enables page deduplication in an engine's configuration. It stays off under an address-space limit,
/// because it needs full reservations.
pub(super) fn share(mut config: Config) -> Config {
    if !reservation::is_short() {
        config.memory_init_cow(false).with_host_memory(Arc::new(Creator::default()));
    }
    config
}

/// Creates an engine's linear memories, which all share one set of snapshots.
#[derive(Default)]
struct Creator {
    snapshots: Arc<Mutex<VecDeque<Arc<Snapshot>>>>,
}

// SAFETY: each memory is a fresh anonymous mapping, so it is zeroed and unaliased. It spans the requested
// reservation plus the guard, and everything beyond its current length is inaccessible, which compiled code
// relies on instead of bounds checks.
unsafe impl MemoryCreator for Creator {
    fn new_memory(
        &self,
        _: MemoryType,
        minimum: usize,
        maximum: Option<usize>,
        reserved: Option<usize>,
        guard: usize,
    ) -> std::result::Result<Box<dyn LinearMemory>, String> {
        let capacity = reserved.or(maximum).unwrap_or(minimum).max(minimum);
        let to_error = |_| NO_MEMORY.to_owned();
        let mapping = Mapping::reserve(capacity.saturating_add(guard)).map_err(to_error)?;
        let memory = Memory {
            mapping,
            capacity,
            len: AtomicUsize::new(0),
            deduplicated_len: AtomicUsize::new(0),
            snapshots: self.snapshots.clone(),
        };
        memory.grow_to(minimum).map_err(to_error)?;
        let memory = Arc::new(memory);
        CREATED.with_borrow_mut(|created| created.push(memory.clone()));
        Ok(Box::new(MemoryHandle(memory)))
    }
}

/// Returns the memories created on this thread since the last call.
pub(super) fn take_created() -> Vec<Arc<Memory>> {
    CREATED.with_borrow_mut(mem::take)
}

/// The handle through which wasmtime uses a [`Memory`].
struct MemoryHandle(Arc<Memory>);

// SAFETY: the `Arc` keeps the mapping alive and its base address never changes. `len` is raised only after
// the pages have become accessible, and never beyond `capacity`.
unsafe impl LinearMemory for MemoryHandle {
    fn byte_size(&self) -> usize {
        self.0.len.load(Ordering::Relaxed)
    }

    fn byte_capacity(&self) -> usize {
        self.0.capacity
    }

    fn grow_to(&mut self, len: usize) -> wasmtime::Result<()> {
        Ok(self.0.grow_to(len)?)
    }

    fn as_ptr(&self) -> *mut u8 {
        self.0.mapping.start()
    }
}

/// A linear memory whose pages can be shared with other instances.
pub(super) struct Memory {
    mapping: Mapping,
    capacity: usize,
    len: AtomicUsize,
    /// The memory's length when it was last deduplicated.
    deduplicated_len: AtomicUsize,
    snapshots: Arc<Mutex<VecDeque<Arc<Snapshot>>>>,
}

impl Memory {
    fn grow_to(&self, len: usize) -> Result<()> {
        let from = self.len.load(Ordering::Relaxed);
        if len > self.capacity {
            return Err(Errno::NOMEM);
        }
        if len > from {
            // SAFETY: `from < len <= capacity`, so the range lies inside the reservation and before the
            // guard. It was inaccessible until now, so no reference points into it.
            unsafe {
                let start = self.mapping.start().add(from).cast();
                mm::mprotect(start, len - from, MprotectFlags::READ | MprotectFlags::WRITE)?;
            }
            self.len.store(len, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Deduplicates pages against other instances, if the memory has grown by more than a quarter since the
    /// last time.
    ///
    /// # Safety
    ///
    /// Nothing may access or grow the memory during the call, and no reference into it may exist.
    pub unsafe fn share(&self) {
        let (len, deduplicated_len) =
            (self.len.load(Ordering::Relaxed), self.deduplicated_len.load(Ordering::Relaxed));
        if len <= deduplicated_len + deduplicated_len / 4 {
            return;
        }
        self.deduplicated_len.store(len, Ordering::Relaxed);
        // SAFETY: `grow_to` made the first `len` bytes readable, and the caller guarantees that nothing
        // writes to them.
        let bytes = || unsafe { slice::from_raw_parts(self.mapping.start(), len) };
        // Deduplication is optional, so the memory stays unchanged if an allocation fails.
        let copy = self.snapshot_for(bytes()).and_then(|snapshot| snapshot.with_differences(bytes()).ok());
        if let Some(copy) = copy {
            // SAFETY: `copy` is a writable copy of the first `len` bytes. The slices above are no longer in
            // use, and the caller excludes all other access.
            unsafe { self.mapping.replace_prefix(copy) };
        }
    }

    /// Finds a snapshot similar to this memory. If there is none, stores this memory as a new snapshot for
    /// later instances.
    fn snapshot_for(&self, bytes: &[u8]) -> Option<Arc<Snapshot>> {
        let mut snapshots = self.snapshots.lock().unwrap_or_else(PoisonError::into_inner);
        let known = snapshots.iter().rev().find(|snapshot| snapshot.is_similar(bytes));
        if known.is_some() {
            return known.cloned();
        }
        let snapshot = Arc::new(Snapshot::new(bytes).ok()?);
        snapshots.push_back(snapshot.clone());
        if snapshots.len() > MAX_SNAPSHOTS {
            snapshots.pop_front();
        }
        Some(snapshot)
    }
}

/// An immutable snapshot of a linear memory, which similar memories map copy-on-write.
struct Snapshot {
    file: rustix::fd::OwnedFd,
    mapping: Mapping,
}

impl Snapshot {
    fn new(bytes: &[u8]) -> Result<Snapshot> {
        let file = memfd_create("linear memory", MemfdFlags::CLOEXEC)?;
        let mut rest = bytes;
        while !rest.is_empty() {
            rest = &rest[write(&file, rest)?..];
        }
        let mapping = Mapping::of(&file, bytes.len(), ProtFlags::READ)?;
        Ok(Snapshot { file, mapping })
    }

    fn bytes(&self) -> &[u8] {
        // SAFETY: `mapping` is a readable mapping that lives as long as `self`. `new` wrote `mapping.len`
        // bytes to the file, which is never written or truncated again; all mappings of it are private.
        unsafe { slice::from_raw_parts(self.mapping.start(), self.mapping.len) }
    }

    /// Whether a memory has this snapshot's length and matches at least half of the sampled pages.
    fn is_similar(&self, bytes: &[u8]) -> bool {
        let samples = || (0..bytes.len()).step_by(PAGE * STRIDE);
        let is_same = |at: &usize| self.bytes()[*at..][..PAGE] == bytes[*at..][..PAGE];
        self.bytes().len() == bytes.len() && samples().filter(is_same).count() * 2 >= samples().count()
    }

    /// Copies a memory by mapping this snapshot copy-on-write and overwriting the pages that differ. Only
    /// those pages use new physical memory.
    fn with_differences(&self, bytes: &[u8]) -> Result<Mapping> {
        let copy = Mapping::of(&self.file, bytes.len(), ProtFlags::READ | ProtFlags::WRITE)?;
        for (number, (page, shared)) in bytes.chunks(PAGE).zip(self.bytes().chunks(PAGE)).enumerate() {
            if page != shared {
                // SAFETY: `copy` is a fresh writable mapping of `bytes.len()` bytes and `page` lies at this
                // offset in `bytes`, so the destination is in bounds and cannot overlap the source.
                unsafe {
                    let to = copy.start().add(number * PAGE);
                    ptr::copy_nonoverlapping(page.as_ptr(), to, page.len());
                }
            }
        }
        Ok(copy)
    }
}

/// An owned memory mapping, which is unmapped on drop.
struct Mapping {
    start: NonNull<u8>,
    len: usize,
}

// SAFETY: a mapping belongs to the process, so any thread may use or unmap it.
unsafe impl Send for Mapping {}
// SAFETY: the fields never change, and the safe methods only return the address. Every access to the bytes is
// `unsafe`.
unsafe impl Sync for Mapping {}

impl Mapping {
    /// Reserves `len` bytes of address space without making them accessible.
    fn reserve(len: usize) -> Result<Mapping> {
        // SAFETY: without `MAP_FIXED` the kernel picks an unused range, so no existing memory is affected.
        let start = unsafe {
            mm::mmap_anonymous(
                ptr::null_mut(),
                len,
                ProtFlags::empty(),
                MapFlags::PRIVATE | MapFlags::NORESERVE,
            )?
        };
        Ok(Mapping::at(start, len))
    }

    /// Maps a file privately, so that writes to the mapping do not change the file.
    fn of(file: &rustix::fd::OwnedFd, len: usize, protection: ProtFlags) -> Result<Mapping> {
        // SAFETY: without `MAP_FIXED` the kernel picks an unused range, so no existing memory is affected.
        let start = unsafe {
            mm::mmap(ptr::null_mut(), len, protection, MapFlags::PRIVATE | MapFlags::NORESERVE, file, 0)?
        };
        Ok(Mapping::at(start, len))
    }

    fn at(start: *mut std::ffi::c_void, len: usize) -> Mapping {
        Mapping { start: NonNull::new(start.cast()).expect("nothing is mapped at zero"), len }
    }

    fn start(&self) -> *mut u8 {
        self.start.as_ptr()
    }

    /// Replaces the start of this mapping with `copy`.
    ///
    /// # Safety
    ///
    /// `copy` must be a writable copy of a prefix of this mapping, and nothing may access that prefix during
    /// the call.
    unsafe fn replace_prefix(&self, copy: Mapping) {
        let (from, to) = (copy.start().cast(), self.start().cast());
        // SAFETY: `copy` is owned here and is not unmapped again after it has moved. The caller guarantees
        // that the target range lies inside `self` and is not in use.
        let moved = unsafe { mm::mremap_fixed(from, copy.len, copy.len, MremapFlags::MAYMOVE, to) };
        if moved.is_ok() {
            return mem::forget(copy);
        }
        // The failed `mremap` may have unmapped the target, so map it again and restore it from the copy.
        let protection = ProtFlags::READ | ProtFlags::WRITE;
        let flags = MapFlags::PRIVATE | MapFlags::NORESERVE | MapFlags::FIXED;
        // SAFETY: the target is the same range, and `copy` is still mapped and disjoint from it. This assumes
        // that no other thread was given the range in between, if the failed `mremap` unmapped it; see
        // `SECURITY.md`.
        unsafe {
            if mm::mmap_anonymous(to, copy.len, protection, flags).is_err() {
                // The instance's memory is unmapped and wasmtime cannot be notified, so continuing would be
                // unsound.
                process::abort();
            }
            ptr::copy_nonoverlapping(copy.start(), self.start(), copy.len);
        }
    }
}

impl Drop for Mapping {
    fn drop(&mut self) {
        // SAFETY: this value is the only owner of the range, and every slice into it borrows from the owner
        // of this value.
        let _ = unsafe { mm::munmap(self.start().cast(), self.len) };
    }
}
