//! Copies of any built plugin that crash on chosen kinds of events, for tests of rollbacks.
//!
//! Each event export gets a wrapper that calls it and then traps, so the host has effects to take back. A message from
//! [`Events::selector`] changes the kinds that crash. The plugin's own code does not see that message.

use wasm_encoder::{
    BlockType, ComponentSectionId, ConstExpr, Encode, ExportKind, ExportSection, Function, GlobalType,
    RawSection, Section, SectionId, ValType,
};
use wasmparser::{BinaryReader, ExportSectionReader, FunctionSectionReader, ImportSectionReader};
use wasmparser::{TypeRef, TypeSectionReader};

/// The length of the magic number and the version, in a module and in a component.
const HEADER_BYTES: usize = 8;

/// A sender whose name has at least this length is a selector. The excess is its set of events.
const SELECTOR_BYTES: i32 = 40;

/// A set of kinds of events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Events(i32);

impl Events {
    /// No event.
    pub const NONE: Events = Events(0);
    /// Messages that are not replies.
    pub const MESSAGES: Events = Events(1);
    /// Replies, timeouts and completed syncs.
    pub const OUTCOMES: Events = Events(2);
    /// Timers.
    pub const TIMERS: Events = Events(4);
    /// Timers and outcomes. A node's alarm can be for either.
    pub const ALARMS: Events = Events(Events::OUTCOMES.0 | Events::TIMERS.0);

    /// The name of the client whose message makes an instance crash on these events, and on no others.
    pub fn selector(self) -> String {
        format!("c{}", "0".repeat((SELECTOR_BYTES + self.0 - 1) as usize))
    }
}

/// A copy of a component that crashes on `events`, until a selector chooses others.
pub fn crashing_on(component: &[u8], events: Events) -> Vec<u8> {
    rewrite_component(component, Some(events))
}

/// A copy of a component that never crashes, and ignores the messages of selectors.
pub fn ignoring_selectors(component: &[u8]) -> Vec<u8> {
    rewrite_component(component, None)
}

fn rewrite_component(component: &[u8], crashes_on: Option<Events>) -> Vec<u8> {
    let mut rewritten = 0;
    let copy = rewrite_nested(component, crashes_on, &mut rewritten);
    assert_eq!(rewritten, 1, "exactly one module of a plugin defines `on-message`");
    copy
}

/// A JavaScript plugin has its modules in an inner component.
fn rewrite_nested(component: &[u8], crashes_on: Option<Events>, rewritten: &mut usize) -> Vec<u8> {
    let mut copy = component[..HEADER_BYTES].to_vec();
    for RawSection { id, data } in sections(component) {
        let changed = if id == ComponentSectionId::CoreModule as u8 {
            rewrite_module(data, crashes_on).inspect(|_| *rewritten += 1)
        } else {
            (id == ComponentSectionId::Component as u8).then(|| rewrite_nested(data, crashes_on, rewritten))
        };
        RawSection { id, data: changed.as_deref().unwrap_or(data) }.append_to(&mut copy);
    }
    copy
}

/// Returns `None` if the module defines no event export. New items come last, so no index changes.
fn rewrite_module(module: &[u8], crashes_on: Option<Events>) -> Option<Vec<u8>> {
    let sections = sections(module);
    let contents =
        |id: SectionId| sections.iter().find(|it| it.id == id as u8).map_or(&[0][..], |it| it.data);
    let reader = |id| BinaryReader::new(contents(id), 0);
    let imports = ImportSectionReader::new(reader(SectionId::Import)).unwrap().into_imports();
    let imports: Vec<TypeRef> = imports.map(|import| import.unwrap().ty).collect();
    let imported_functions = imports.iter().filter(|it| matches!(it, TypeRef::Func(_))).count();
    let imported_globals = imports.iter().filter(|it| matches!(it, TypeRef::Global(_))).count();
    let types = TypeSectionReader::new(reader(SectionId::Type)).unwrap().into_iter_err_on_gc_types();
    let arities: Vec<u32> = types.map(|it| it.unwrap().params().len() as u32).collect();
    let functions = FunctionSectionReader::new(reader(SectionId::Function)).unwrap();
    let function_types: Vec<u32> = functions.into_iter().map(Result::unwrap).collect();
    let selection = imported_globals as u32 + reader(SectionId::Global).read_var_u32().unwrap();
    let wrappers = Wrappers { selection, is_selector: selection + 1, can_crash: crashes_on.is_some() };

    let (mut exports, mut new_types, mut new_bodies) = (ExportSection::new(), Vec::new(), Vec::new());
    for export in ExportSectionReader::new(reader(SectionId::Export)).unwrap() {
        let wasmparser::Export { name, kind, mut index } = export.unwrap();
        if ExportKind::from(kind) == ExportKind::Func
            && let Some(ty) = (index as usize).checked_sub(imported_functions).map(|it| function_types[it])
            && let Some(body) = wrappers.wrap(name, index, arities[ty as usize])
        {
            index = (imported_functions + function_types.len() + new_bodies.len()) as u32;
            new_types.push(ty);
            new_bodies.push(body);
        }
        exports.export(name, kind.into(), index);
    }
    if new_bodies.is_empty() {
        return None;
    }

    let mut copy = module[..HEADER_BYTES].to_vec();
    for section in &sections {
        match section.id {
            id if id == SectionId::Function as u8 => append_extended(section, &new_types, &mut copy),
            id if id == SectionId::Code as u8 => append_extended(section, &new_bodies, &mut copy),
            // A module may have no globals, so they are written with the exports, which follow them.
            id if id == SectionId::Global as u8 => {}
            id if id == SectionId::Export as u8 => {
                let globals = RawSection { id: SectionId::Global as u8, data: contents(SectionId::Global) };
                let new_globals = [Variable(crashes_on.unwrap_or(Events::NONE).0), Variable(0)];
                append_extended(&globals, &new_globals, &mut copy);
                exports.append_to(&mut copy);
            }
            _ => section.append_to(&mut copy),
        }
    }
    Some(copy)
}

fn sections(wasm: &[u8]) -> Vec<RawSection<'_>> {
    let (mut reader, mut sections) = (BinaryReader::new(&wasm[HEADER_BYTES..], 0), Vec::new());
    while !reader.eof() {
        let (id, size) = (reader.read_u8().unwrap(), reader.read_var_u32().unwrap());
        sections.push(RawSection { id, data: reader.read_bytes(size as usize).unwrap() });
    }
    sections
}

/// Appends a section to `module`, with further items at its end.
fn append_extended(section: &RawSection<'_>, items: &[impl Encode], module: &mut Vec<u8>) {
    let (mut reader, mut data) = (BinaryReader::new(section.data, 0), Vec::new());
    (reader.read_var_u32().unwrap() + items.len() as u32).encode(&mut data);
    data.extend_from_slice(&section.data[reader.current_position()..]);
    items.iter().for_each(|item| item.encode(&mut data));
    RawSection { id: section.id, data: &data }.append_to(module);
}

/// A mutable global with this initial value.
struct Variable(i32);

impl Encode for Variable {
    fn encode(&self, sink: &mut Vec<u8>) {
        GlobalType { val_type: ValType::I32, mutable: true, shared: false }.encode(sink);
        ConstExpr::i32_const(self.0).encode(sink);
    }
}

/// Generates the wrappers of one module.
struct Wrappers {
    /// The global that holds the selected events.
    selection: u32,
    /// The global that holds whether the last message came from a selector.
    is_selector: u32,
    can_crash: bool,
}

impl Wrappers {
    /// The replacement of an exported function, if it needs one.
    fn wrap(&self, export: &str, function: u32, arity: u32) -> Option<Function> {
        const SENDER_LENGTH: u32 = 1;
        let mut wrapper = Function::new([]);
        let mut code = wrapper.instructions();
        let events = match (export.starts_with("cabi_post_"), export.split_once('#')?.1) {
            (false, "on-message") => {
                code.local_get(SENDER_LENGTH)
                    .i32_const(SELECTOR_BYTES)
                    .i32_ge_u()
                    .global_set(self.is_selector);
                code.global_get(self.is_selector).if_(BlockType::Empty);
                code.local_get(SENDER_LENGTH).i32_const(SELECTOR_BYTES).i32_sub().global_set(self.selection);
                code.return_().end();
                Events::MESSAGES
            }
            // A call that was skipped has nothing to clean up.
            (true, "on-message") => {
                code.global_get(self.is_selector).br_if(0);
                Events::NONE
            }
            (false, "on-messages") => Events::MESSAGES,
            (false, "on-reply") => Events::OUTCOMES,
            (false, "on-timer") => Events::TIMERS,
            _ => return None,
        };
        for parameter in 0..arity {
            code.local_get(parameter);
        }
        code.call(function);
        if self.can_crash {
            code.global_get(self.selection).i32_const(events.0).i32_and();
            code.if_(BlockType::Empty).unreachable().end();
        }
        code.end();
        Some(wrapper)
    }
}
