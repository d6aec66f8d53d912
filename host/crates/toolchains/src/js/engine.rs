//! Fixes the hash function of `Map` and `Set` in QuickJS, the JavaScript engine inside the pinned version of
//! the build tool componentize-qjs.
//!
//! QuickJS multiplies a key's bits by 3163, and uses the low bits as the bucket index. Those bits are zero
//! for aligned addresses and for small integers stored as doubles, so such keys collide. The fix does not
//! change the iteration order, which is the insertion order.
//!
//! A finished WebAssembly component cannot be patched, because its memory snapshot may contain hash tables.
//! This module therefore extracts the engine from the native library of componentize-qjs, patches it, and
//! passes the patched copy to that tool with `--runtime`.

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};

use anyhow::Result;
use glomers_protocol::watch::Stamp;
use glomers_runtime::sandbox::cache::{Cache, record};
use memchr::memmem;
use wasmparser::{Parser, Payload};

use super::COMPONENTIZE;
use crate::files::{self, entries};
use crate::tool::Found;

/// Identifies the version of the hash function patch in the cache key of each component that contains
/// QuickJS. Change this text whenever the patch changes.
pub(crate) const REVISION: &str = "mixed hashes";

/// The WebAssembly encoding of QuickJS's weak hash: `i32.wrap_i64; i32.const 3163; i32.mul`.
const WEAK_HASH: &[u8] = b"\xa7\x41\xdb\x18\x6c";

/// The WebAssembly instructions that precede `WEAK_HASH` where QuickJS hashes an object and a number,
/// respectively. Both keep the key in local variable 1, which QuickJS does not read afterwards.
const OPERANDS: [&[u8]; 2] = [b"\x20\x01", b"\xbd\x22\x01\x42\x20\x88\x20\x01\x85"];

/// The WebAssembly encoding of `i64.const 0x9e3779b97f4a7c15; i64.mul`. The factor is 2^64 divided by the
/// golden ratio.
const MULTIPLY: &[u8] = b"\x42\x95\xf8\xa9\xfa\x97\xb7\xde\x9b\x9e\x7f\x7e";

/// XORs the high half of a 64-bit value into its low half. The WebAssembly instructions are
/// `local.tee 1; i64.const 32; i64.shr_u; local.get 1; i64.xor`.
const FOLD: &[u8] = b"\x22\x01\x42\x20\x88\x20\x01\x85";

/// The instructions that replace `WEAK_HASH`. Each bit of their result depends on all 64 bits of the input.
/// The last instruction is `i32.wrap_i64`.
const MIXING_HASH: [&[u8]; 5] = [MULTIPLY, FOLD, MULTIPLY, FOLD, b"\xa7"];

/// Writes a patched QuickJS engine to `directory`, and returns the flag that makes componentize-qjs use it.
/// If the patch does not apply, the flag selects the tool's built-in engine instead. Neither engine uses the
/// component model's async ABI.
pub(crate) fn flag(tool: &Found, directory: &Path) -> Result<String> {
    let Some(engine) = patched_engine(&known_libraries(tool)) else {
        return Ok("--sync".to_owned());
    };
    let file = std::path::absolute(directory.join("_engine.wasm"))?;
    files::write(&file, &engine)?;
    Ok(format!("--runtime={}", file.display()))
}

/// Returns the text of a warning if the hash function patch does not apply to the QuickJS engine in `tool`.
pub(crate) fn loss(tool: &Found) -> Option<&'static str> {
    let loss = "a large Map or Set is slow if its keys are numbers or objects";
    (!fits(&Cache::for_user(), &known_libraries(tool))).then_some(loss)
}

/// Whether one of `libraries` embeds a QuickJS whose slow `Map` hash function the host can replace. Every
/// build runs this check and the files are large, so a positive result is cached.
fn fits(cache: &Cache, libraries: &[PathBuf]) -> bool {
    let stamps = Vec::from_iter(libraries.iter().map(|file| (file, Stamp::of(file))));
    let key = blake3::hash(format!("{REVISION} {stamps:?}").as_bytes());
    record::load(cache, &key).is_some()
        || patched_engine(libraries).inspect(|_| record::store(cache, &key, Some(b"fits"))).is_some()
}

fn patched_engine(libraries: &[PathBuf]) -> Option<Vec<u8>> {
    libraries.iter().find_map(|file| patch(embedded_engine(&fs::read(file).ok()?)?))
}

/// Returns the native libraries of componentize-qjs, or an empty list if `tool` is not the pinned version.
fn known_libraries(tool: &Found) -> Vec<PathBuf> {
    if tool.version == COMPONENTIZE.version { native_libraries(tool.program()) } else { Vec::new() }
}

/// Returns the native libraries (`.node` files) of componentize-qjs. They come from the nearest
/// `node_modules` directory above `program` that contains any.
fn native_libraries(program: &Path) -> Vec<PathBuf> {
    let below = |directory: &Path| -> Vec<PathBuf> {
        let packages = entries(&directory.join("node_modules/@andreiltd"));
        let libraries = packages.flat_map(|package| files::with_extension(&package, "node")).flatten();
        libraries.filter(|file| file.file_prefix().is_some_and(|name| name == COMPONENTIZE.name)).collect()
    };
    let program = dunce::canonicalize(program).unwrap_or_default();
    program.ancestors().map(below).find(|libraries| !libraries.is_empty()).unwrap_or_default()
}

/// Extracts from `library` the QuickJS module that `componentize-qjs --sync` uses, which is the largest one
/// without async support. The library also contains a size-optimized module, and async variants of both. The
/// modules' bytes differ between platforms, so a checksum cannot identify them.
fn embedded_engine(library: &[u8]) -> Option<&[u8]> {
    let modules = memmem::find_iter(library, b"\0asm\x01\0\0\0").filter_map(|start| {
        let rest = &library[start..];
        Parser::new(0).parse_all(rest).map_while(Result::ok).find_map(|payload| match payload {
            // The linker writes the `target_features` section last, so it marks the end of the module.
            Payload::CustomSection(last) if last.name() == "target_features" => rest.get(..last.range().end),
            _ => None,
        })
    });
    modules.filter(|module| memmem::find(module, b"[waitable-").is_none()).max_by_key(|module| module.len())
}

/// Returns a copy of the QuickJS module with `WEAK_HASH` replaced by `MIXING_HASH`. Returns `None` unless the
/// weak hash occurs exactly twice, in one function and after the expected instructions.
fn patch(module: &[u8]) -> Option<Vec<u8>> {
    let sites: [usize; 2] = Vec::from_iter(memmem::find_iter(module, WEAK_HASH)).try_into().ok()?;
    if !sites.iter().zip(OPERANDS).all(|(site, operand)| module[..*site].ends_with(operand)) {
        return None;
    }
    let ranges = Parser::new(0).parse_all(module).map_while(Result::ok).filter_map(|payload| match payload {
        Payload::CodeSectionStart { range, .. } => Some(range),
        Payload::CodeSectionEntry(body) => Some(body.range()),
        _ => None,
    });
    let enclosing = ranges.filter(|range| sites.iter().all(|site| range.contains(site)));
    let [section, function] = Vec::from_iter(enclosing).try_into().ok()?;
    let mut patched = module.to_vec();
    for site in sites.into_iter().rev() {
        patched.splice(site..site + WEAK_HASH.len(), MIXING_HASH.concat());
    }
    for range in [function, section] {
        let growth = patched.len() - module.len();
        update_size(&mut patched, range, growth)?;
    }
    Some(patched)
}

/// Adds `growth` to the LEB128 size prefix of the section or function body that occupies `range` in `module`.
fn update_size(module: &mut Vec<u8>, range: Range<usize>, growth: usize) -> Option<()> {
    let start = module[..range.start].strip_suffix(&leb128(range.len())[..])?.len();
    module.splice(start..range.start, leb128(range.len() + growth));
    Some(())
}

fn leb128(value: usize) -> Vec<u8> {
    match value >> 7 {
        0 => vec![value as u8],
        rest => [vec![value as u8 | 0x80], leb128(rest)].concat(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WEAK: &str = "i32.wrap_i64 i32.const 3163 i32.mul";
    const FOLD: &str = "local.tee 1 i64.const 32 i64.shr_u local.get 1 i64.xor";

    fn engine(hash: &str, fields: &str) -> Vec<u8> {
        let code =
            format!("local.get 1 {hash} local.get 0 i64.reinterpret_f64 {FOLD} {hash} {}", "nop ".repeat(60));
        let function = format!("(func (param f64 i64) (result i32 i32) {code})");
        wat::parse_str(format!(r#"(module {fields} {function} (@custom "target_features" ""))"#)).unwrap()
    }

    #[test]
    fn the_patch_replaces_both_hashes_and_nothing_else() {
        let round = format!("i64.const 0x9e3779b97f4a7c15 i64.mul {FOLD}");
        let expected = engine(&format!("{round} {round} i32.wrap_i64"), "(func)");
        assert_eq!(patch(&engine(WEAK, "(func)")), Some(expected));
    }

    #[test]
    fn an_unknown_engine_is_left_alone() {
        let third = format!("(func (result i32) i64.const 0 {WEAK})");
        for module in [engine("i32.wrap_i64", ""), engine(&format!("nop {WEAK}"), ""), engine(WEAK, &third)] {
            assert_eq!(patch(&module), None);
        }
    }

    #[test]
    fn a_changed_library_is_checked_again() {
        let dir = tempfile::tempdir().unwrap();
        let (cache, libraries) = (Cache::at(dir.path(), u64::MAX), [dir.path().join("library.node")]);
        for (hash, expected) in [(WEAK, true), ("i32.wrap_i64", false)] {
            fs::write(&libraries[0], engine(hash, "")).unwrap();
            assert_eq!([fits(&cache, &libraries), fits(&cache, &libraries)], [expected; 2]);
        }
    }

    #[test]
    fn the_largest_synchronous_engine_is_extracted() {
        let [small, large, with_async] =
            ["", "(func)", r#"(import "" "[waitable-join]" (func))"#].map(|fields| engine(WEAK, fields));
        let library = [&b"\0asm\x01\0\0\0text"[..], &with_async, &large, &small, b"\0\0"].concat();
        assert_eq!(embedded_engine(&library), Some(&large[..]));
        assert_eq!(embedded_engine(&with_async), None);
    }
}
