//! Keeps inspection from changing the iteration order of later hash maps.
//!
//! The standard library keys each new `HashMap` from a per-thread counter, which it seeds from the host on
//! first use. A map built while the state is inspected, as `json!` builds one, would therefore change every
//! later map. The counter is private, but in a component it is a few bytes of static data: they are located
//! once, by watching what `RandomState::new` changes, and restored after each inspection.

use std::hash::RandomState;
use std::hint::black_box;
use std::ptr;
use std::sync::OnceLock;

/// The counter's size in words: two hash keys, and a flag for whether they are initialized.
const MAX_WORDS: usize = 3;

/// Locating the counter copies the static data once. A plugin with more of it might not have the memory for
/// that.
const MAX_STATIC_BYTES: usize = 16 << 20;

const WORD: usize = size_of::<u64>();

// The linker defines these as the bounds of the static data.
unsafe extern "C" {
    static __global_base: u8;
    static __data_end: u8;
}

/// Runs `work`, and then undoes its effect on the keys of hash maps.
pub(crate) fn preserved<T>(work: impl FnOnce() -> T) -> T {
    static COUNTER: OnceLock<Vec<usize>> = OnceLock::new();
    let addresses = COUNTER.get_or_init(locate);
    let mut saved = [0; MAX_WORDS];
    addresses.iter().zip(&mut saved).for_each(|(address, word)| *word = read(*address));
    let result = work();
    addresses.iter().zip(saved).for_each(|(address, word)| write(*address, word));
    result
}

/// Finds the addresses of the words that `RandomState::new` changes, and restores their values. Returns no
/// addresses if the changes do not look like the counter; the host then reports any inspection that changes
/// the run.
fn locate() -> Vec<usize> {
    let start = (&raw const __global_base).expose_provenance().next_multiple_of(WORD);
    let addresses = (start..(&raw const __data_end).expose_provenance()).step_by(WORD);
    if addresses.len() > MAX_STATIC_BYTES / WORD {
        return Vec::new();
    }
    // Allocate first: the allocator keeps its own state in static data.
    let (mut before, mut changed) = (Vec::with_capacity(addresses.len()), Vec::with_capacity(MAX_WORDS + 1));
    before.extend(addresses.clone().map(read));
    black_box(RandomState::new());
    changed
        .extend(addresses.zip(&before).filter(|(address, old)| read(*address) != **old).take(MAX_WORDS + 1));
    let (Some((first, _)), Some((last, _))) = (changed.first(), changed.last()) else { return Vec::new() };
    if last - first >= MAX_WORDS * WORD {
        return Vec::new();
    }
    changed.iter().for_each(|(address, old)| write(*address, **old));
    changed.iter().map(|(address, _)| *address).collect()
}

fn read(address: usize) -> u64 {
    // SAFETY: the address is aligned and lies in the static data, which WebAssembly initializes entirely. A
    // component has one thread.
    unsafe { ptr::with_exposed_provenance::<u64>(address).read_volatile() }
}

fn write(address: usize, word: u64) {
    // SAFETY: the address is aligned and in the static data. The word belongs to the counter, a `Cell` that
    // only `RandomState::new` accesses. Callers restore all of its changed words together, so its value stays
    // valid.
    unsafe { ptr::with_exposed_provenance_mut::<u64>(address).write_volatile(word) }
}
