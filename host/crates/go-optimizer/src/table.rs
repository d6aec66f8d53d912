//! Replaces a Go module's function table with one function, which selects a direct call.
//!
//! Go puts every function into its table, and wasmtime compiles an entry stub for each function in a table. It
//! always uses Cranelift for those, so they take almost half of the baseline compiler's time.

use wasm_encoder::{
    BlockType, CodeSection, Encode, Function, InstructionSink, Module, RawSection, SectionId,
};
use wasmparser::{
    BinaryReader, ElementItems, ElementKind, ExternalKind, FunctionBody, Operator, Parser, Payload, TypeRef,
    ValType,
};

/// Backtraces omit the functions of Go's runtime.
const NAME: &str = "runtime.callIndirect";

/// The encoded type of the new function: a program counter and a position in the table give an `i32`.
const TYPE: &[u8] = b"\x60\x02\x7f\x7f\x01\x7f";

/// The subsection of `name` for functions.
const FUNCTION_NAMES: u8 = 1;

#[derive(Default)]
struct Survey {
    /// For each type, whether it is that of Go's functions.
    is_go_type: Vec<bool>,
    /// The type of each function.
    functions: Vec<u32>,
    /// The position of the table's first function, and all its functions.
    table: (i32, Vec<u32>),
}

/// Returns `None` if the module uses its table in a way that Go does not.
pub(super) fn replace(wasm: &[u8]) -> Option<Vec<u8>> {
    let (mut survey, mut module, mut code) = (Survey::default(), Module::new(), CodeSection::new());
    let mut bodies_left = 0;
    for payload in Parser::new(0).parse_all(wasm) {
        let payload = payload.ok()?;
        let section = payload.as_section();
        survey.add(&payload)?;
        let data = match (&payload, &section) {
            (Payload::CodeSectionStart { count, .. }, _) => {
                bodies_left = *count;
                continue;
            }
            (Payload::CodeSectionEntry(body), _) => {
                code.raw(&survey.redirect(wasm, body)?);
                bodies_left -= 1;
                if bodies_left == 0 {
                    module.section(code.function(&survey.selector()?));
                }
                continue;
            }
            (Payload::ElementSection(_), _) | (_, None) => continue,
            (Payload::TypeSection(types), _) => append(wasm.get(types.range())?, TYPE)?,
            (Payload::FunctionSection(functions), _) => {
                append(wasm.get(functions.range())?, &encoded(survey.is_go_type.len()))?
            }
            (Payload::CustomSection(names), _) if names.name() == "name" => survey.names(names.data())?,
            (_, Some((_, range))) => wasm.get(range.clone())?.to_vec(),
        };
        module
            .section(&RawSection { id: section.map_or(SectionId::Custom.into(), |(id, _)| id), data: &data });
    }
    Some(module.finish())
}

impl Survey {
    fn add(&mut self, payload: &Payload<'_>) -> Option<()> {
        match payload {
            Payload::TypeSection(types) => {
                for ty in types.clone().into_iter_err_on_gc_types() {
                    let ty = ty.ok()?;
                    self.is_go_type.push(ty.params() == [ValType::I32] && ty.results() == [ValType::I32]);
                }
            }
            Payload::ImportSection(imports) => {
                for import in imports.clone().into_imports() {
                    let TypeRef::Func(ty) = import.ok()?.ty else { return None };
                    self.functions.push(ty);
                }
            }
            Payload::FunctionSection(types) => {
                self.functions.extend(types.clone().into_iter().collect::<Result<Vec<_>, _>>().ok()?);
            }
            Payload::ExportSection(exports) => {
                let is_table = |export: wasmparser::Export<'_>| export.kind == ExternalKind::Table;
                (!exports.clone().into_iter().any(|export| export.map_or(true, is_table))).then_some(())?;
            }
            Payload::ElementSection(elements) => {
                let element = elements.clone().into_iter().next().filter(|_| elements.count() == 1)?.ok()?;
                let (
                    ElementKind::Active { table_index: None | Some(0), offset_expr },
                    ElementItems::Functions(functions),
                ) = (element.kind, element.items)
                else {
                    return None;
                };
                let mut offset = offset_expr.get_operators_reader();
                let (Operator::I32Const { value }, Operator::End) =
                    (offset.read().ok()?, offset.read().ok()?)
                else {
                    return None;
                };
                self.table = (value, functions.into_iter().collect::<Result<_, _>>().ok()?);
            }
            _ => {}
        }
        Some(())
    }

    /// A copy of a function's body that calls the new function in place of the table.
    fn redirect(&self, wasm: &[u8], body: &FunctionBody<'_>) -> Option<Vec<u8>> {
        use Operator::*;
        let (mut operators, mut copied, mut bytes) =
            (body.get_operators_reader().ok()?, body.range().start, Vec::new());
        while !operators.eof() {
            match operators.read_with_offset().ok()? {
                (CallIndirect { type_index, table_index: 0 }, offset)
                    if *self.is_go_type.get(type_index as usize)? =>
                {
                    bytes.extend_from_slice(&wasm[copied..offset]);
                    InstructionSink::new(&mut bytes).call(self.functions.len() as u32);
                    copied = operators.original_position();
                }
                (
                    CallIndirect { .. }
                    | ReturnCallIndirect { .. }
                    | TableGet { .. }
                    | TableSet { .. }
                    | TableGrow { .. }
                    | TableFill { .. }
                    | TableCopy { .. },
                    _,
                ) => return None,
                _ => {}
            }
        }
        bytes.extend_from_slice(&wasm[copied..body.range().end]);
        Some(bytes)
    }

    /// The new function. Like the table, it traps for a position that has no function of Go's type.
    fn selector(&self) -> Option<Function> {
        let ((first, callees), mut function) = (&self.table, Function::new([]));
        let (mut code, count) = (function.instructions(), callees.len() as u32);
        (0..=count).for_each(|_| _ = code.block(BlockType::Empty));
        code.local_get(1).i32_const(*first).i32_sub().br_table(0..count, count).end();
        for callee in callees {
            match self.is_go_type.get(*self.functions.get(*callee as usize)? as usize)? {
                true => code.local_get(0).call(*callee).return_().end(),
                false => code.unreachable().end(),
            };
        }
        code.unreachable().end();
        Some(function)
    }

    /// The section `name`, with that of the new function.
    fn names(&self, subsections: &[u8]) -> Option<Vec<u8>> {
        let (mut reader, mut section) = (BinaryReader::new(subsections, 0), encoded("name"));
        while !reader.eof() {
            let (id, length) = (reader.read_u8().ok()?, reader.read_var_u32().ok()?);
            let data = reader.read_bytes(length as usize).ok()?;
            section.push(id);
            match id {
                FUNCTION_NAMES => append(data, &[encoded(self.functions.len()), encoded(NAME)].concat())?
                    .encode(&mut section),
                _ => data.encode(&mut section),
            }
        }
        Some(section)
    }
}

/// Adds an entry to an encoded vector.
fn append(vector: &[u8], entry: &[u8]) -> Option<Vec<u8>> {
    let mut reader = BinaryReader::new(vector, 0);
    let count = reader.read_var_u32().ok()?.checked_add(1)?;
    Some([&encoded(count), &vector[reader.current_position()..], entry].concat())
}

fn encoded(value: impl Encode) -> Vec<u8> {
    let mut bytes = Vec::new();
    value.encode(&mut bytes);
    bytes
}
