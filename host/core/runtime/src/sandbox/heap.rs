//! The heap of a guest that uses WasmGC or exceptions.
//!
//! wasmtime's copying collector splits the heap in two halves, and doubles it to grow. The heap is a memory
//! like any other to a resource limiter, except that wasmtime ignores a refusal: it collects, and fails only
//! if the allocation still does not fit.

use wasmtime::{
    ArrayRef, ArrayRefPre, ArrayType, FieldType, GcHeapOutOfMemory, Mutability, RootScope, StorageType, Store,
};

/// Explains why a heap is exhausted well below the memory limit.
pub const OVERHEAD: &str =
    "live objects in a garbage-collected heap can fill only a quarter to a half of that";

/// The heap is checked every `size / BYTES_PER_EVENT` events, so that the amortized cost per event is
/// constant.
const BYTES_PER_EVENT: usize = 4 << 10;

/// The minimum number of events between two checks of the heap's free space.
pub(super) const MIN_EVENTS: usize = 64;

/// Whether an allocation failed although the heap was collected.
pub fn is_exhausted(error: &wasmtime::Error) -> bool {
    error.is::<GcHeapOutOfMemory<()>>()
}

/// Grows a heap that is mostly live data, and returns the number of events until the next call.
///
/// Left alone, wasmtime grows the heap only when a collection frees too little for one allocation. A guest
/// whose state grows slowly would first copy all of it for every few objects. An allocation of an eighth of
/// the heap makes wasmtime grow it as soon as live data fills half of the usable space.
#[cold]
pub(super) fn keep_headroom<T>(store: &mut Store<T>) -> usize {
    let capacity = store.gc_heap_capacity();
    if capacity > 0 {
        let bytes = ArrayType::new(store.engine(), FieldType::new(Mutability::Const, StorageType::I8));
        let allocator = ArrayRefPre::new(&mut *store, bytes);
        // At the memory limit this fails, and the guest goes on with the space that it has.
        let _ = ArrayRef::new_from_i8_slice(RootScope::new(&mut *store), &allocator, &vec![0; capacity / 8]);
    }
    (store.gc_heap_capacity() / BYTES_PER_EVENT).max(MIN_EVENTS)
}
