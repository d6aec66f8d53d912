//! Rewrites a component that has the async ABI of WASI 0.3, but only synchronous exports, so that it needs no
//! async runtime.
//!
//! Such a component keeps its stack pointer in the task context, and links built-ins for streams and tasks
//! that it does not call. The context becomes globals, which are zero at the start of each export and of each
//! `realloc`. The other built-ins trap, streams and futures become `u32`, and async function types become
//! synchronous. Wasmtime's own support would add 4% to the host's build.

use std::collections::BTreeMap;
use std::convert::Infallible;

use anyhow::{Context, Result, ensure};
use wasm_encoder::reencode::{self, Reencode, ReencodeComponent, component_utils};
use wasm_encoder::{
    Alias, CanonicalFunctionSection, Component, ComponentAliasSection, ComponentDefinedTypeEncoder,
    ComponentFuncTypeEncoder, ComponentSectionId, ExportKind, InstanceSection, ModuleArg,
    NestedComponentSection, PrimitiveValType, RawSection,
};
use wasmparser::types::TypesRef;
use wasmparser::{
    CanonicalFunction, CanonicalOption, ComponentDefinedType, ComponentFuncType, Parser, Payload, Validator,
    WasmFeatures,
};

/// The name of the functions that replace built-ins.
pub(super) const STUB: &str = "glomers_async_built_in";

const CONTEXT_MODULE: &str =
    r#"(module (global (export "0") (mut i32) (i32.const 0)) (global (export "1") (mut i32) (i32.const 0)))"#;

const CLEAR_CONTEXT: &str = "(global.set 0 (i32.const 0)) (global.set 1 (i32.const 0))";

/// Fails if the component has an async export, or needs more than `features` and the async ABI.
pub(super) fn remove(wasm: &[u8], features: WasmFeatures) -> Result<Vec<u8>> {
    ensure!(Parser::is_component(wasm), "not a component");
    let mut validator = Validator::new_with_features(features | WasmFeatures::CM_ASYNC);
    let mut rewriter = Rewriter { scopes: vec![Scope::default()], has_async: false };
    let mut is_in_module = false;
    for payload in Parser::new(0).parse_all(wasm) {
        let payload = payload?;
        validator.payload(&payload)?;
        match payload {
            Payload::End(_) if is_in_module => is_in_module = false,
            _ if is_in_module => continue,
            Payload::ModuleSection { unchecked_range, .. } => {
                rewriter.scope().add_module(wasm.get(unchecked_range).context("truncated")?);
                is_in_module = true;
                continue;
            }
            Payload::ComponentSection { .. } => {
                rewriter.scopes.push(Scope::default());
                continue;
            }
            Payload::End(_) => {
                let output = rewriter.scopes.pop().context("unbalanced")?.output;
                let Some(outer) = rewriter.scopes.last_mut() else {
                    ensure!(rewriter.has_async, "the component does not use the async ABI");
                    return Ok(output.finish());
                };
                outer.output.section(&NestedComponentSection(&output));
            }
            // Drop custom sections, because the name section refers to the old indices.
            Payload::CustomSection(_) => {}
            Payload::ComponentCanonicalSection(functions) => {
                for function in functions {
                    rewriter.canonical(function?, validator.types(0).context("unbalanced")?)?;
                }
            }
            payload => {
                rewriter.scope().catch_up(validator.types(0).context("unbalanced")?);
                let mut output = std::mem::take(&mut rewriter.scope().output);
                rewriter.parse_component_payload(&mut output, payload, wasm)?;
                rewriter.scope().output = output;
            }
        }
        rewriter.scope().catch_up(validator.types(0).context("unbalanced")?);
    }
    anyhow::bail!("truncated")
}

/// A WebAssembly index space. It tracks how inserted items shift the indices of the original ones.
#[derive(Default)]
struct Space {
    /// The new index of each original item.
    originals: Vec<u32>,
    length: u32,
}

impl Space {
    fn insert(&mut self) -> u32 {
        self.length += 1;
        self.length - 1
    }

    /// Assigns new indices to the original items, until `count` of them have one.
    fn catch_up(&mut self, count: u32) {
        while self.originals.len() < count as usize {
            let index = self.insert();
            self.originals.push(index);
        }
    }
}

/// The rewriting state for one component, which may be nested in another.
#[derive(Default)]
struct Scope {
    output: Component,
    modules: Space,
    instances: Space,
    functions: Space,
    /// The core instance that has the context's globals.
    context: Option<u32>,
    /// Maps each `realloc` function to the wrapper that gives it a fresh task context.
    allocators: BTreeMap<u32, u32>,
}

impl Scope {
    fn catch_up(&mut self, types: TypesRef<'_>) {
        self.modules.catch_up(types.module_count());
        self.instances.catch_up(types.core_instance_count());
        self.functions.catch_up(types.function_count());
    }

    fn add_module(&mut self, data: &[u8]) {
        self.output.section(&RawSection { id: ComponentSectionId::CoreModule.into(), data });
    }

    fn instantiate(&mut self, text: &str, arguments: Vec<(&str, ModuleArg)>) -> Result<u32> {
        self.add_module(&wat::parse_str(text)?);
        self.output.section(InstanceSection::new().instantiate(self.modules.insert(), arguments));
        Ok(self.instances.insert())
    }

    /// Adds a core function with the type of the original function `like`, and returns its new index. Its
    /// body sees the context as globals 0 and 1. If `like` exists already, `{call}` in the body calls it.
    fn add_function(&mut self, types: TypesRef<'_>, like: u32, name: &str, body: &str) -> Result<u32> {
        let context = match self.context {
            Some(context) => context,
            None => self.instantiate(CONTEXT_MODULE, Vec::new())?,
        };
        self.context = Some(context);
        let ty = types[types.core_function_at(like)].unwrap_func();
        let list =
            |types: &[wasmparser::ValType]| types.iter().map(|ty| format!(" {ty}")).collect::<String>();
        let signature = format!("(param{}) (result{})", list(ty.params()), list(ty.results()));
        let mut arguments = vec![("context", ModuleArg::Instance(context))];
        let mut imports =
            r#"(import "context" "0" (global (mut i32))) (import "context" "1" (global (mut i32)))"#
                .to_owned();
        if let Some(&original) = self.functions.originals.get(like as usize) {
            self.output.section(InstanceSection::new().export_items([("f", ExportKind::Func, original)]));
            arguments.push(("original", ModuleArg::Instance(self.instances.insert())));
            imports += &format!(r#"(import "original" "f" (func {signature}))"#);
        }
        let call: String = (0..ty.params().len()).map(|index| format!("(local.get {index}) ")).collect();
        let body = body.replace("{call}", &format!("{call}(call 0)"));
        let module = format!(r#"(module {imports} (func ${name} (export "f") {signature} {body}))"#);
        let instance = self.instantiate(&module, arguments)?;
        let alias = Alias::CoreInstanceExport { instance, kind: ExportKind::Func, name: "f" };
        self.output.section(ComponentAliasSection::new().alias(alias));
        Ok(self.functions.insert())
    }

    /// Converts canonical ABI options, and wraps `realloc` so that it runs with a fresh task context.
    fn options(
        &mut self,
        types: TypesRef<'_>,
        options: &[CanonicalOption],
    ) -> Result<Vec<wasm_encoder::CanonicalOption>> {
        use wasm_encoder::CanonicalOption::{PostReturn, Realloc};
        let convert = |option: &CanonicalOption| match *option {
            CanonicalOption::Realloc(function) => {
                if !self.allocators.contains_key(&function) {
                    let body = format!(
                        "(local $a i32) (local $b i32) (local.set $a (global.get 0)) (local.set $b (global.get 1)) \
                         {CLEAR_CONTEXT} {{call}} (global.set 0 (local.get $a)) (global.set 1 (local.get $b))"
                    );
                    let wrapper = self.add_function(types, function, "cabi_realloc", &body)?;
                    self.allocators.insert(function, wrapper);
                }
                Ok(Realloc(self.allocators[&function]))
            }
            CanonicalOption::PostReturn(function) => {
                Ok(PostReturn(self.functions.originals[function as usize]))
            }
            other => Ok(reencode::RoundtripReencoder.canonical_option(other)?),
        };
        options.iter().map(convert).collect()
    }
}

struct Rewriter {
    /// The stack of nested components being rewritten, with the innermost last.
    scopes: Vec<Scope>,
    has_async: bool,
}

impl Rewriter {
    fn scope(&mut self) -> &mut Scope {
        self.scopes.last_mut().expect("every section is in a component")
    }

    fn canonical(&mut self, function: CanonicalFunction, types: TypesRef<'_>) -> Result<()> {
        let next = self.scope().functions.originals.len() as u32;
        let mut section = CanonicalFunctionSection::new();
        let replacement = match function {
            CanonicalFunction::Lift { core_func_index, type_index, options } => {
                ensure!(!options.contains(&CanonicalOption::Async), "an export is async");
                let (scope, body) = (self.scope(), format!("{CLEAR_CONTEXT} {{call}}"));
                let wrapper = scope.add_function(types, core_func_index, "cabi_task", &body)?;
                section.lift(wrapper, type_index, scope.options(types, &options)?);
                scope.output.section(&section);
                return Ok(());
            }
            CanonicalFunction::Lower { func_index, options }
                if !options.contains(&CanonicalOption::Async) =>
            {
                section.lower(func_index, self.scope().options(types, &options)?);
                None
            }
            CanonicalFunction::ResourceNew { .. }
            | CanonicalFunction::ResourceDrop { .. }
            | CanonicalFunction::ResourceRep { .. } => {
                self.parse_component_canonical(&mut section, function)?;
                None
            }
            CanonicalFunction::ContextGet { slot, .. } => {
                Some(("cabi_context", format!("(global.get {slot})")))
            }
            CanonicalFunction::ContextSet { slot, .. } => {
                Some(("cabi_context", format!("(global.set {slot} (local.get 0))")))
            }
            _ => Some((STUB, "unreachable".to_owned())),
        };
        self.has_async |= replacement.is_some();
        let scope = self.scope();
        let index = match replacement {
            Some((name, body)) => scope.add_function(types, next, name, &body)?,
            None => {
                scope.output.section(&section);
                scope.functions.insert()
            }
        };
        scope.functions.originals.push(index);
        Ok(())
    }
}

impl Reencode for Rewriter {
    type Error = Infallible;

    fn function_index(&mut self, index: u32) -> Result<u32, reencode::Error> {
        Ok(self.scope().functions.originals[index as usize])
    }
}

impl ReencodeComponent for Rewriter {
    fn module_index(&mut self, index: u32) -> u32 {
        self.outer_module_index(0, index)
    }

    fn outer_module_index(&mut self, count: u32, index: u32) -> u32 {
        self.scopes[self.scopes.len() - 1 - count as usize].modules.originals[index as usize]
    }

    fn instance_index(&mut self, index: u32) -> u32 {
        self.scope().instances.originals[index as usize]
    }

    fn parse_component_func_type(
        &mut self,
        encoder: ComponentFuncTypeEncoder<'_>,
        ty: ComponentFuncType<'_>,
    ) -> Result<(), reencode::Error> {
        self.has_async |= ty.async_;
        component_utils::parse_component_func_type(self, encoder, ComponentFuncType { async_: false, ..ty })
    }

    fn parse_component_defined_type(
        &mut self,
        encoder: ComponentDefinedTypeEncoder<'_>,
        ty: ComponentDefinedType<'_>,
    ) -> Result<(), reencode::Error> {
        if !matches!(ty, ComponentDefinedType::Stream(_) | ComponentDefinedType::Future(_)) {
            return component_utils::parse_component_defined_type(self, encoder, ty);
        }
        self.has_async = true;
        encoder.primitive(PrimitiveValType::U32);
        Ok(())
    }
}
