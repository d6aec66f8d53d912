//! Merges neighbouring data segments, for engines that cannot map a module's initial memory.
//!
//! Such an engine compiles one function that copies every segment. Go's linker writes up to 100,000 segments,
//! for which Cranelift needs gigabytes. The merged module starts with the same memory.

use wasm_encoder::{ComponentSectionId, ConstExpr, DataSection, RawSection, Section, SectionId};
use wasmparser::{BinaryReader, DataKind, DataSectionReader, ImportSectionReader, Operator, Parser, TypeRef};

/// Segments are merged across gaps below this size, because such a gap touches no additional page.
const MAX_GAP: usize = 4096;

/// Rewrites a module, or the modules of a component. Returns `None` if nothing can be merged, or if the input
/// is malformed.
pub(super) fn merge(wasm: &[u8]) -> Option<Vec<u8>> {
    let (mut reader, is_module) = (BinaryReader::new(wasm, 0), Parser::is_core_wasm(wasm));
    let (mut output, mut is_changed, mut keeps_count) = (reader.read_bytes(8).ok()?.to_vec(), false, false);
    while !reader.eof() {
        let (id, length) = (reader.read_u8().ok()?, reader.read_var_u32().ok()?);
        let data = reader.read_bytes(length as usize).ok()?;
        let is = |section: SectionId| is_module && id == u8::from(section);
        // Merging fills the gaps with zeros, which could overwrite data in an imported memory.
        if is(SectionId::Import) && imports_memory(data)? {
            return None;
        }
        keeps_count |= is(SectionId::DataCount);
        let is_nested = !is_module && id == u8::from(ComponentSectionId::CoreModule);
        if is(SectionId::Data) {
            merge_section(data, keeps_count)?.append_to(&mut output);
            is_changed = true;
        } else {
            let merged = (is_nested && Parser::is_core_wasm(data)).then(|| merge(data)).flatten();
            is_changed |= merged.is_some();
            RawSection { id, data: merged.as_deref().unwrap_or(data) }.append_to(&mut output);
        }
    }
    is_changed.then_some(output)
}

fn imports_memory(section: &[u8]) -> Option<bool> {
    let mut imports = ImportSectionReader::new(BinaryReader::new(section, 0)).ok()?.into_imports();
    imports.try_fold(false, |found, import| Some(found || matches!(import.ok()?.ty, TypeRef::Memory(_))))
}

/// Merges a data section whose segments are all active, disjoint and at constant offsets. With `keeps_count`,
/// all segment indices stay valid.
fn merge_section(section: &[u8], keeps_count: bool) -> Option<DataSection> {
    let segments = DataSectionReader::new(BinaryReader::new(section, 0)).ok()?;
    let (count, mut merged) = (segments.count(), Vec::<(u32, Vec<u8>)>::new());
    let placed = segments
        .into_iter()
        .map(|segment| segment.ok().and_then(|it| Some((constant_offset(&it.kind)?, it.data))));
    let mut placed: Vec<(u32, &[u8])> = placed.collect::<Option<_>>()?;
    placed.sort_unstable();
    for (offset, data) in placed {
        match merged.last_mut() {
            Some((start, bytes))
                if (offset as usize).checked_sub(*start as usize + bytes.len())? < MAX_GAP =>
            {
                bytes.resize((offset - *start) as usize, 0);
                bytes.extend_from_slice(data);
            }
            _ => merged.push((offset, data.to_vec())),
        }
    }
    (merged.len() < count as usize).then_some(())?;
    let mut section = DataSection::new();
    for (offset, bytes) in merged {
        section.active(0, &ConstExpr::i32_const(offset.cast_signed()), bytes);
    }
    // Pad with empty passive segments. After instantiation, code cannot distinguish them from active ones.
    while keeps_count && section.len() < count {
        section.passive([]);
    }
    Some(section)
}

/// The offset of an active segment in the first memory, if it is a constant.
pub(super) fn constant_offset(kind: &DataKind<'_>) -> Option<u32> {
    let DataKind::Active { memory_index: 0, offset_expr } = kind else { return None };
    let mut operators = offset_expr.get_operators_reader();
    match (operators.read().ok()?, operators.read().ok()?) {
        (Operator::I32Const { value }, Operator::End) => Some(value.cast_unsigned()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use wasmtime::{Instance, Module, Store};

    use super::*;

    const SEGMENTS: &str = r#"(data (i32.const 3) "ab") (data (i32.const 90) "d") (data (i32.const 5) "c") (data (i32.const 9000) "e")"#;

    fn initial_memory(wasm: &[u8]) -> Vec<u8> {
        let mut store = Store::new(crate::sandbox::Sandbox::new().unwrap().engine(), ());
        store.set_epoch_deadline(1 << 32);
        let module = Module::new(store.engine(), wasm).unwrap();
        let instance = Instance::new(&mut store, &module, &[]).unwrap();
        instance.get_memory(&mut store, "memory").unwrap().data(&store).to_vec()
    }

    #[test]
    fn a_merged_module_starts_with_the_same_memory() {
        for code in ["", "(func $start data.drop 3) (start $start)"] {
            let fields = format!(r#"(memory (export "memory") 1) {code} {SEGMENTS}"#);
            let wasm = wat::parse_str(format!("(module {fields})")).unwrap();
            assert!(initial_memory(&merge(&wasm).unwrap()) == initial_memory(&wasm), "{code}");
            let component =
                wat::parse_str(format!("(component (core module) (core module {fields}))")).unwrap();
            wasmparser::validate(&merge(&component).unwrap()).unwrap();
        }
    }

    #[test]
    fn segments_stay_apart_if_merging_could_change_the_memory() {
        for fields in [
            r#"(import "env" "memory" (memory 1))"#,
            r#"(memory 1) (data (i32.const 4) "overwritten")"#,
            r#"(memory 1) (data "passive")"#,
        ] {
            assert_eq!(
                merge(&wat::parse_str(format!("(module {fields} {SEGMENTS})")).unwrap()),
                None,
                "{fields}"
            );
        }
    }
}
