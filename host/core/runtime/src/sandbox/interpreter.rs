//! Tracks whether a large interpreter, such as CPython, has been optimized.
//!
//! All snapshots of an interpreter share its machine code. Tests run them on baseline code
//! until their total time would have repaid the optimization, or until another command optimizes one of them.

use wasmparser::{Parser, Payload};
use wasmtime::Engine;

use super::cache::{Cache, Counter};
use super::memory_image::MemoryImage;

/// An interpreter with less code is optimized at once. CPython is larger, and QuickJS is smaller.
const LARGE_CODE_BYTES: usize = 2 << 20;

/// The value of the counter once the interpreter has been optimized.
const OPTIMIZED: u64 = u64::MAX;

/// Returns the time that the interpreter in `wasm` has run on baseline code. Returns `None` if `wasm` is not
/// a snapshot of a large interpreter, or if the optimizing `engine` has compiled that interpreter.
pub fn baseline_time(cache: &Cache, engine: &Engine, wasm: &[u8]) -> Option<Counter> {
    MemoryImage::of_snapshot(wasm)?;
    let sections = Parser::new(0).parse_all(wasm).map_while(Result::ok).filter_map(|payload| match payload {
        Payload::CodeSectionStart { range, .. } => wasm.get(range),
        _ => None,
    });
    let code = sections.max_by_key(|code| code.len()).filter(|code| code.len() >= LARGE_CODE_BYTES)?;
    Counter::of(cache, engine, code).filter(|time| time.get() != OPTIMIZED)
}

/// Records that the optimizing `engine` has compiled `wasm`.
pub(super) fn note_optimized(cache: &Cache, engine: &Engine, wasm: &[u8]) {
    if let Some(time) = baseline_time(cache, engine, wasm) {
        time.add(OPTIMIZED);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sandbox::Sandbox;

    /// A snapshot with this much code, and with `data` in its memory.
    fn snapshot_with(code_bytes: usize, data: &str) -> Vec<u8> {
        // Each of these constants takes 19 bytes.
        let code = "v128.const i64x2 0 0 drop ".repeat(code_bytes.div_ceil(19));
        let module =
            format!(r#"(core module (memory 1) (func unreachable {code}) (data (i32.const 0) "{data}"))"#);
        let component = wat::parse_str(format!("(component {module})")).unwrap();
        MemoryImage::of(&component).unwrap().replace(1 << 16, &[(0, data.as_bytes())]).unwrap()
    }

    #[test]
    fn the_snapshots_of_a_large_interpreter_share_their_time_and_their_optimization() {
        let (dir, sandbox) = (tempfile::tempdir().unwrap(), Sandbox::new().unwrap());
        let cache = Cache::at(dir.path(), u64::MAX);
        let time = |wasm: &[u8]| baseline_time(&cache, sandbox.engine(), wasm);
        assert!(time(&snapshot_with(100, "a")).is_none());
        let first = snapshot_with(LARGE_CODE_BYTES, "a");
        let edited = MemoryImage::of(&first).unwrap().replace(1, &[(0, b"b")]).unwrap();
        time(&first).unwrap().add(7);
        assert_eq!(time(&edited).unwrap().get(), 7);
        cache.component(sandbox.engine(), &first).unwrap();
        assert!(time(&edited).is_none());
    }
}
