//! Rewrites the control flow of modules that Go's compiler wrote, so that they run faster.
//!
//! The rewritten module makes the same calls and leaves the same bytes in its memory, so runs and stored
//! schedules do not change. A function of an unknown form stays as it is.
//!
//! The runtime's cache applies the rewrite before it compiles, if the runtime has the feature `go-optimizer`.

mod bulk;
mod function;
mod loops;
mod table;
#[cfg(test)]
mod tests;
mod writer;

use std::ops::RangeInclusive;

use wasm_encoder::{BranchHints, CodeSection, Encode, Section};
use wasmparser::{Chunk, CodeSectionReader, KnownCustom, Parser, Payload, TypeRef};

use self::function::Function;

/// The optimizer's version, which is part of every cache key. Increase it when earlier output must not be used.
pub const VERSION: u32 = 1;

/// The minor versions of Go 1 whose runtime is known to resume functions only where `Function::is_entry`
/// expects it.
pub const KNOWN_VERSIONS: RangeInclusive<u32> = 21..=26;

/// Rewrites a Go module, or the Go modules of a component. Returns `None` if there is none, or if the input
/// is malformed. For the baseline compiler, it also makes the module faster to compile.
pub fn optimize(wasm: &[u8], is_for_baseline: bool) -> Option<Vec<u8>> {
    let (version, mut imported) = (go_version(wasm), 0);
    let without_table = (is_for_baseline && version.is_some()).then(|| table::replace(wasm)).flatten();
    let wasm = without_table.as_deref().unwrap_or(wasm);
    let (mut parser, mut offset) = (Parser::new(0), 0);
    let (mut output, mut is_changed) = (Vec::with_capacity(wasm.len()), false);
    loop {
        let Chunk::Parsed { mut consumed, payload } = parser.parse(wasm.get(offset..)?, true).ok()? else {
            return None;
        };
        let mut replacement = None;
        match payload {
            Payload::End(_) => return is_changed.then_some(output),
            Payload::ImportSection(imports) => {
                for import in imports.into_imports() {
                    imported +=
                        u32::from(matches!(import.ok()?.ty, TypeRef::Func(_) | TypeRef::FuncExact(_)));
                }
            }
            Payload::CodeSectionStart { range, size, .. } => {
                parser.skip_section();
                consumed += size as usize;
                if let Some(version) = version {
                    let reader = wasmparser::BinaryReader::new(wasm.get(range.clone())?, range.start);
                    let (bodies, is_known) =
                        (CodeSectionReader::new(reader).ok()?, KNOWN_VERSIONS.contains(&version));
                    replacement = Some(rewrite_code(wasm, bodies, imported, is_known)?);
                }
            }
            Payload::ModuleSection { unchecked_range, .. } => {
                consumed += unchecked_range.len();
                let module = wasm.get(unchecked_range).filter(|module| Parser::is_core_wasm(module))?;
                replacement = optimize(module, is_for_baseline).map(|module| {
                    let mut section = vec![wasm[offset]];
                    module.encode(&mut section);
                    section
                });
            }
            Payload::ComponentSection { unchecked_range, .. } => consumed += unchecked_range.len(),
            _ => {}
        }
        is_changed |= replacement.is_some();
        output.extend_from_slice(replacement.as_deref().or(wasm.get(offset..offset + consumed))?);
        offset += consumed;
    }
}

/// The minor version of the Go toolchain that linked a core module.
fn go_version(wasm: &[u8]) -> Option<u32> {
    let mut payloads =
        Parser::new(0).parse_all(wasm).map_while(Result::ok).take_while(|_| Parser::is_core_wasm(wasm));
    let fields = payloads.find_map(|payload| match payload {
        Payload::CustomSection(section) if let KnownCustom::Producers(fields) = section.as_known() => {
            Some(fields)
        }
        _ => None,
    })?;
    let fields = fields.into_iter().map_while(Result::ok);
    let mut values = fields.flat_map(|field| field.values.into_iter().map_while(Result::ok));
    let (_, minor) = values.find(|value| value.name == "Go")?.version.split_once("go1.")?;
    minor.split(|character: char| !character.is_ascii_digit()).next()?.parse().ok()
}

/// Returns the encoded branch hints and the rewritten code section. For an unknown Go version, every segment
/// remains an entry point.
fn rewrite_code(
    wasm: &[u8],
    bodies: CodeSectionReader<'_>,
    imported: u32,
    is_known: bool,
) -> Option<Vec<u8>> {
    let (mut code, mut hints) = (CodeSection::new(), BranchHints::new());
    for (index, body) in (imported..).zip(bodies) {
        let body = body.ok()?;
        match Function::parse(&body, is_known).and_then(|function| writer::write(wasm, &function)) {
            Some((bytes, unlikely)) => {
                code.raw(&bytes);
                hints.function_hints(index, unlikely);
            }
            None => _ = code.raw(body.as_bytes()),
        }
    }
    let mut sections = Vec::new();
    hints.append_to(&mut sections);
    code.append_to(&mut sections);
    Some(sections)
}
