//! Reads and replaces the initial memory of a component, and leaves its code as it is.

use std::ops::Range;

use anyhow::{Context, Result, bail, ensure};
use wasm_encoder::{
    ComponentSectionId, ConstExpr, DataCountSection, DataSection, MemorySection, RawSection, Section,
};
use wasmparser::{MemoryType, Parser, Payload};

use super::Mark;
use super::segments::constant_offset;

/// The size of a page of linear memory.
pub const PAGE_BYTES: usize = 1 << 16;

/// The custom section that ends every component that [`MemoryImage::replace`] writes.
const MARK: Mark = Mark("glomers-snapshot");

/// How many levels of nested components to search. componentize-qjs puts its modules in an inner component.
const MAX_NESTING: usize = 1;

/// The length of a component's magic number and version.
const HEADER_BYTES: usize = 8;

/// The first memory of a component, with its data segments.
pub struct MemoryImage<'a> {
    /// The components around the module that defines the memory, innermost first. Each has the range of the
    /// section, with its header, that contains the module.
    parents: Vec<(&'a [u8], Range<usize>)>,
    module: &'a [u8],
    memory: MemoryType,
}

impl<'a> MemoryImage<'a> {
    /// Finds the first module that defines a memory.
    pub fn of(component: &'a [u8]) -> Result<MemoryImage<'a>> {
        MemoryImage::find(component, MAX_NESTING)?.context("the component defines no memory")
    }

    fn find(component: &'a [u8], nesting: usize) -> Result<Option<MemoryImage<'a>>> {
        let mut reader = wasmparser::BinaryReader::new(component, 0);
        reader.read_bytes(HEADER_BYTES)?;
        while !reader.eof() {
            let start = reader.current_position();
            let (id, length) = (reader.read_u8()?, reader.read_var_u32()?);
            let contents = reader.read_bytes(length as usize)?;
            let found = if id == u8::from(ComponentSectionId::CoreModule) {
                memory_of(contents)?.map(|memory| MemoryImage {
                    parents: Vec::new(),
                    module: contents,
                    memory,
                })
            } else if id == u8::from(ComponentSectionId::Component) && nesting > 0 {
                MemoryImage::find(contents, nesting - 1)?
            } else {
                None
            };
            if let Some(mut image) = found {
                image.parents.push((component, start..reader.current_position()));
                return Ok(Some(image));
            }
        }
        Ok(None)
    }

    /// Like [`MemoryImage::of`], but only for the result of [`MemoryImage::replace`].
    pub fn of_snapshot(component: &'a [u8]) -> Option<MemoryImage<'a>> {
        MARK.is_last_in(component).then(|| MemoryImage::of(component).ok())?
    }

    /// The initial size of the memory.
    pub fn size(&self) -> usize {
        self.memory.initial as usize * PAGE_BYTES
    }

    /// The initial contents of the memory.
    pub fn contents(&self) -> Result<Vec<u8>> {
        let mut contents = vec![0; self.size()];
        for payload in Parser::new(0).parse_all(self.module) {
            let Payload::DataSection(segments) = payload? else { continue };
            for segment in segments {
                let segment = segment?;
                let offset =
                    constant_offset(&segment.kind).context("a data segment has no constant offset")?;
                let rest = contents.get_mut(offset as usize..);
                let place = rest.and_then(|rest| rest.get_mut(..segment.data.len()));
                place.context("a data segment is out of bounds")?.copy_from_slice(segment.data);
            }
        }
        Ok(contents)
    }

    /// Returns the component with a new initial memory of `size` bytes, which is zero except for `segments`.
    pub fn replace(&self, size: usize, segments: &[(usize, &[u8])]) -> Result<Vec<u8>> {
        let (mut module, mut data) = (wasm_encoder::Module::new(), DataSection::new());
        for (offset, bytes) in segments {
            data.active(
                0,
                &ConstExpr::i32_const(u32::try_from(*offset)?.cast_signed()),
                bytes.iter().copied(),
            );
        }
        for payload in Parser::new(0).parse_all(self.module) {
            let payload = payload?;
            let Some((id, range)) = payload.as_section() else { continue };
            match payload {
                Payload::MemorySection(_) => {
                    let memory = MemoryType { initial: size.div_ceil(PAGE_BYTES) as u64, ..self.memory };
                    module.section(MemorySection::new().memory(memory.into()))
                }
                Payload::DataCountSection { .. } => module.section(&DataCountSection { count: data.len() }),
                Payload::DataSection(_) => continue,
                _ => module.section(&RawSection { id, data: &self.module[range] }),
            };
        }
        module.section(&data);
        let mut component = self.parents.iter().fold(module.finish(), |inner, (parent, section)| {
            let mut outer = parent[..section.start].to_vec();
            RawSection { id: parent[section.start], data: &inner }.append_to(&mut outer);
            outer.extend_from_slice(&parent[section.end..]);
            outer
        });
        if !MARK.is_last_in(&component) {
            MARK.append_to(&mut component);
        }
        Ok(component)
    }
}

/// The memory that a module defines, if any.
fn memory_of(module: &[u8]) -> Result<Option<MemoryType>> {
    for payload in Parser::new(0).parse_all(module) {
        match payload? {
            Payload::MemorySection(memories) => {
                let mut memories = memories.into_iter();
                let (Some(memory), None) = (memories.next().transpose()?, memories.next()) else {
                    bail!("a module does not have exactly one memory");
                };
                let is_plain =
                    !memory.memory64 && memory.page_size_log2.is_none() && memory.initial < 1 << 16;
                ensure!(is_plain, "the memory is not an ordinary 32-bit memory");
                return Ok(Some(memory));
            }
            Payload::CodeSectionStart { .. } => break,
            _ => {}
        }
    }
    Ok(None)
}
