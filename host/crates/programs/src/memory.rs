//! The data of a thread's store, and bounds-checked access to its linear memory for import functions.

use glomers_runtime::sandbox::for_tools::MAX_TABLE_ELEMENTS;
use glomers_runtime::sandbox::shortage;
use wasmtime::{Caller, ResourceLimiter, Result, SharedMemory};

use super::exit::Stop;
use super::kernel::{Kernel, Thread};

/// The size of a page of linear memory.
pub(super) const PAGE: usize = 64 << 10;

pub(super) enum LinearMemory {
    Private(wasmtime::Memory),
    Shared(SharedMemory),
}

/// What a store knows about the thread that it runs.
pub(super) struct Guest {
    /// `None` in a store that is only used to check imports.
    thread: Option<Thread>,
    pub memory: Option<LinearMemory>,
    memory_bytes: usize,
}

impl Guest {
    pub fn new(thread: Thread) -> Guest {
        Guest { thread: Some(thread), ..Guest::unattached() }
    }

    pub fn unattached() -> Guest {
        Guest { thread: None, memory: None, memory_bytes: 0 }
    }

    pub fn thread(&self) -> &Thread {
        self.thread.as_ref().expect("a store that runs code has a thread")
    }
}

impl ResourceLimiter for Guest {
    fn memory_growing(&mut self, current: usize, desired: usize, maximum: Option<usize>) -> Result<bool> {
        let limit = self.thread().kernel().limits.memory_bytes;
        let used = self.memory_bytes.saturating_add(desired - current);
        // A garbage-collected heap survives a refusal, so the refused size must not count.
        if used > limit {
            return Err(Stop::memory_limit(limit).into());
        }
        if maximum.is_some_and(|maximum| desired > maximum) {
            return Ok(false);
        }
        self.memory_bytes = used;
        Ok(true)
    }

    fn memory_grow_failed(&mut self, error: wasmtime::Error) -> Result<()> {
        shortage::fail_on_refusal(error)
    }

    fn table_grow_failed(&mut self, error: wasmtime::Error) -> Result<()> {
        shortage::fail_on_refusal(error)
    }

    fn table_growing(&mut self, _current: usize, desired: usize, _maximum: Option<usize>) -> Result<bool> {
        if desired > MAX_TABLE_ELEMENTS {
            return Err(
                Stop::Unsupported(format!("needs more than {MAX_TABLE_ELEMENTS} table elements")).into()
            );
        }
        Ok(true)
    }
}

/// An address outside the guest's memory.
#[derive(Clone, Copy, Debug)]
pub(super) struct Fault;

/// A guest's memory during one import call.
pub(super) struct Memory<'a>(&'a mut [u8]);

/// Calls `access` with the kernel and the caller's memory.
pub(super) fn enter<R>(
    caller: &mut Caller<'_, Guest>,
    access: impl FnOnce(&mut Kernel, &mut Memory<'_>) -> R,
) -> R {
    let (bytes, guest): (&mut [u8], &Guest) = match &caller.data().memory {
        Some(LinearMemory::Private(memory)) => {
            let memory = *memory;
            let (bytes, guest) = memory.data_and_store_mut(caller);
            (bytes, guest)
        }
        Some(LinearMemory::Shared(memory)) => {
            let cells = memory.data();
            let start = std::cell::UnsafeCell::raw_get(cells.as_ptr());
            // SAFETY: the cells allow writes through a shared reference. All threads of this memory are fibers of one
            // `Process`, which resumes one at a time through `&mut self`. `access` cannot suspend or call the guest, so no other
            // access to the memory happens while the slice exists.
            (unsafe { std::slice::from_raw_parts_mut(start, cells.len()) }, caller.data())
        }
        None => (&mut [], caller.data()),
    };
    access(&mut guest.thread().kernel(), &mut Memory(bytes))
}

impl Memory<'_> {
    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn all(&self) -> &[u8] {
        self.0
    }

    pub fn bytes(&mut self, address: u32, length: u32) -> Result<&mut [u8], Fault> {
        self.0.get_mut(address as usize..).and_then(|rest| rest.get_mut(..length as usize)).ok_or(Fault)
    }

    pub fn array<const N: usize>(&mut self, address: u32) -> Result<[u8; N], Fault> {
        Ok(self.bytes(address, N as u32)?.try_into().expect("the slice has N bytes"))
    }

    pub fn write(&mut self, address: u32, bytes: &[u8]) -> Result<(), Fault> {
        self.bytes(address, u32::try_from(bytes.len()).map_err(|_| Fault)?)?.copy_from_slice(bytes);
        Ok(())
    }

    pub fn write_size(&mut self, address: u32, size: usize) -> Result<(), Fault> {
        self.write(address, &u32::try_from(size).map_err(|_| Fault)?.to_le_bytes())
    }

    pub fn text(&mut self, address: u32, length: u32) -> Result<String, Fault> {
        Ok(String::from_utf8_lossy(self.bytes(address, length)?).into_owned())
    }

    /// The buffer that entry `index` of an I/O vector points to.
    pub fn buffer(&mut self, vector: u32, index: u32) -> Result<&mut [u8], Fault> {
        let entry = index.checked_mul(8).and_then(|offset| vector.checked_add(offset)).ok_or(Fault)?;
        let entry = u64::from_le_bytes(self.array(entry)?);
        self.bytes(entry as u32, (entry >> 32) as u32)
    }
}
