//! Compiles a snapshot without compiling its code again. Two snapshots of one interpreter differ only in
//! their initial memory, which wasmtime stores verbatim in the compiled artefact. A template is the component
//! with a placeholder as its memory: it is compiled once, and each snapshot's artefact is a copy of the
//! template's with the placeholder overwritten.

use std::fs;

use wasmtime::Engine;
use wasmtime::component::Component;

use super::super::memory_image::MemoryImage;
use super::{Cache, Entry, key};

/// Larger memories are compiled in the ordinary way, so that templates do not fill the cache.
const MAX_BYTES: usize = 64 << 20;

/// The marker at the start of a placeholder. A placeholder contains no zero bytes, because wasmtime would
/// omit them.
const START: &[u8] = b"glomers: the initial memory starts here";

/// Builds a snapshot's artefact from its template. Returns `None` if `wasm` is not a snapshot or a step
/// fails; the caller then compiles it normally.
pub(super) fn fill(cache: &Cache, engine: &Engine, wasm: &[u8]) -> Option<Vec<u8>> {
    let dir = cache.dir.as_deref()?;
    let image = MemoryImage::of_snapshot(wasm).filter(|image| image.size() <= MAX_BYTES)?;
    let contents = image.contents().ok()?;
    let mut placeholder = vec![0xa5; contents.len()];
    placeholder.get_mut(..START.len())?.copy_from_slice(START);
    let template = image.replace(placeholder.len(), &[(0, &placeholder)]).ok()?;
    // The caller already holds the lock of this entry, so locking it again would deadlock.
    if template == wasm {
        return None;
    }
    let entry = Entry { dir: dir.join(key(engine, &template)) };
    let _lock = entry.lock().ok()?;
    let mut artefact = match entry.undamaged() {
        Some(path) => fs::read(path).ok()?,
        None => {
            let artefact = cache.compile_incrementally::<Component>(dir, engine, &template).ok()?;
            cache.store_and_trim(&entry, &artefact);
            artefact
        }
    };
    let starts: Vec<_> = memchr::memmem::find_iter(&artefact, START).collect();
    let [start] = starts[..] else { return None };
    let place = artefact.get_mut(start..start + placeholder.len()).filter(|place| **place == *placeholder)?;
    place.copy_from_slice(&contents);
    Some(artefact)
}

#[cfg(test)]
mod tests {
    use super::super::super::{Sandbox, shared_engines};
    use super::*;

    #[test]
    fn a_filled_template_is_what_the_compiler_writes() {
        let module = r#"
            (core module $m (memory 1) (func (export "get") (result i32) i32.const 9 i32.load) (data (i32.const 9) "a"))
            (core instance (instantiate $m))"#;
        let nested = format!("(component (component $c {module}) (instance (instantiate $c)))");
        for sandbox in [&Sandbox::new().unwrap()].into_iter().chain(shared_engines::for_real_plugins().ok()) {
            check_template(sandbox, &format!("(component {module})"));
            check_template(sandbox, &nested);
        }
    }

    fn check_template(sandbox: &Sandbox, text: &str) {
        let dir = tempfile::tempdir().unwrap();
        let (cache, engine) = (Cache::at(dir.path(), u64::MAX), sandbox.engine());
        let plain = wat::parse_str(text).unwrap();
        assert_eq!(fill(&cache, engine, &plain), None);
        for step in [3, 7] {
            let memory: Vec<u8> = (1..=2 << 16).map(|index: u32| (index * step % 251) as u8).collect();
            let snapshot = MemoryImage::of(&plain).unwrap().replace(memory.len(), &[(0, &memory)]).unwrap();
            assert!(
                fill(&cache, engine, &snapshot).unwrap() == engine.precompile_component(&snapshot).unwrap()
            );
        }
        let entries = fs::read_dir(dir.path()).unwrap().flatten();
        assert_eq!(
            entries.filter(|entry| entry.path().join("lock").exists()).count(),
            1,
            "one template serves both"
        );
    }
}
