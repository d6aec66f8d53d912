//! Checks a component against a WIT package, and explains any mismatch. Names, versions and export types are
//! checked here; import types are checked during linking.

use std::collections::BTreeMap;
use std::fmt;

use glomers_protocol::HOST;
use wasmtime::component::types::ComponentItem;
use wasmtime::component::{Component, ComponentNamedList, InstancePre, Lift, Lower};
use wasmtime::{Engine, Result, WasmFeatures};

use super::cache::Cache;
use super::engine::Sandbox;

/// A WIT package that this host implements, with the versions that it accepts.
#[derive(Clone, Copy, Debug)]
pub struct Contract {
    /// The package name, such as `glomers:node`.
    pub package: &'static str,
    /// The prefix of all compatible versions, such as `0.1.`.
    pub track: &'static str,
    /// The newest version that the host implements.
    pub version: &'static str,
}

/// The error messages for a file that was passed to the wrong flag.
pub(crate) const WORKLOAD: &str =
    "this component is a workload, not a node: pass it to --workload, and the node to --plugin";
pub(crate) const WASI_COMMAND: &str = "this is a WASI command, not a plugin: pass it to --program instead";

/// Why a file is incompatible with the host's interface. The message is one line, unless it lists the
/// expected items of a core module.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rejected(String);

impl fmt::Display for Rejected {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Rejected {}

impl Rejected {
    pub(crate) fn with_details(text: String) -> Rejected {
        Rejected(text)
    }
}

impl Contract {
    /// Builds a rejection from a description of the file, followed by the interface that was expected.
    pub fn found(&self, found: impl fmt::Display) -> Rejected {
        let Contract { package, version, .. } = self;
        Rejected(format!("{found}; expected a WebAssembly component for {package}@{version}"))
    }

    /// Compiles a component, or takes it from the cache.
    pub fn compile(&self, sandbox: &Sandbox, cache: &Cache, wasm: &[u8]) -> Result<Component, Rejected> {
        self.check_magic(wasm)?;
        cache.component(sandbox.engine(), wasm).map_err(|error| {
            let unsupported = self.reject_unsupported(wasm, sandbox.engine().get_wasm_features());
            unsupported.unwrap_or_else(|| self.reject_invalid("component", &error))
        })
    }

    /// Names the proposals that a valid file needs beyond `supported`, if there are any.
    pub(crate) fn reject_unsupported(&self, wasm: &[u8], supported: WasmFeatures) -> Option<Rejected> {
        super::proposals::unsupported(wasm, supported).map(|reason| Rejected(format!("this file {reason}")))
    }

    /// Rejects a file that is not a component, and identifies its format from its first bytes.
    fn check_magic(&self, bytes: &[u8]) -> Result<(), Rejected> {
        // The eight bytes are magic, version and layer: layer 1 is a component, layer 0 a core module.
        match bytes {
            [0, b'a', b's', b'm', _, _, 1, 0, ..] => Ok(()),
            [0, b'a', b's', b'm', 1, 0, 0, 0, ..] => {
                Err(self
                    .found("this is a core WebAssembly module, which `wasm-tools component new` can convert"))
            }
            [] => Err(self.found("this file is empty")),
            [0, b'a', b's', b'm', ..] => {
                Err(self.found("this is WebAssembly of an unknown version, or truncated"))
            }
            [b'#', b'!', ..] | [0x7f, b'E', b'L', b'F', ..] => {
                Err(self.found(format!("this is a native executable, which `{HOST} test --bin` can test")))
            }
            bytes if std::str::from_utf8(&bytes[..bytes.len().min(256)]).is_ok() => {
                Err(self.found(match memchr::memmem::find(bytes, b"(module") {
                    Some(_) => format!("this is WebAssembly text, which `{HOST} build FILE.wat` assembles"),
                    None => "this is a text file".to_owned(),
                }))
            }
            _ => Err(self.found("this is not WebAssembly")),
        }
    }

    /// Converts a compilation error into a rejection of the file.
    pub(crate) fn reject_invalid(&self, kind: &str, error: &wasmtime::Error) -> Rejected {
        if let Some(reason) = super::shortage::explain(error) {
            return Rejected(reason);
        }
        let reason = format!("{error:#}");
        let is_truncated = reason.contains("unexpected end") || reason.contains("out of bounds (bound");
        let what = if is_truncated { "truncated" } else { "invalid" };
        self.found(format!("this {kind} is {what} ({})", reason.lines().next().unwrap_or_default()))
    }

    /// Converts a link error, such as an import of the wrong type, into a rejection of the file.
    pub fn reject_unlinkable(&self, error: &wasmtime::Error) -> Rejected {
        let reason = format!("{error:#}").lines().collect::<Vec<_>>().join(" ");
        self.found(format!("this component does not match the WIT interface ({reason})"))
    }

    /// Checks names and versions of all imports and exports. Returns the contract's interfaces that the
    /// component exports, each with its full name; `needed` must be among them.
    pub fn exports(
        &self,
        engine: &Engine,
        component: &Component,
        needed: &str,
    ) -> Result<BTreeMap<String, String>, Rejected> {
        let ty = component.component_type();
        for (name, _) in ty.imports(engine) {
            self.check_import(name)?;
        }
        let mut exports = BTreeMap::new();
        let mut other = None;
        for (name, _) in ty.exports(engine) {
            match split(name) {
                Some((package, interface, version)) if package == self.package => {
                    if version.starts_with(self.track) {
                        exports.insert(interface.to_owned(), name.to_owned());
                    } else {
                        other = Some(version.to_owned());
                    }
                }
                _ => {}
            }
        }
        match (exports.contains_key(needed), other) {
            (true, _) => Ok(exports),
            (false, Some(version)) => Err(self.wrong_version(&version)),
            (false, None) if ty.exports(engine).any(|(name, _)| name.starts_with("wasi:cli/run@")) => Err(self.found(
                "this is a WASI 0.2 command, not a plugin: build it for wasm32-wasip1, and pass it to --program",
            )),
            (false, None) => {
                let Contract { package, version, .. } = self;
                Err(self.found(format!("this component does not export {package}/{needed}@{version}")))
            }
        }
    }

    fn check_import(&self, name: &str) -> Result<(), Rejected> {
        match split(name) {
            Some((package, _, version)) if package == self.package => match version.starts_with(self.track) {
                true => Ok(()),
                false => Err(self.wrong_version(version)),
            },
            _ if name.starts_with("wasi:") => Ok(()),
            _ if name == crate::coverage::INTERFACE => Ok(()),
            Some(("glomers:workload", ..)) => Err(self.found(WORKLOAD)),
            _ => Err(self.found(format!("this component imports {name}, which the host does not provide"))),
        }
    }

    fn wrong_version(&self, version: &str) -> Rejected {
        self.found(format!("this component was built for {}@{version}", self.package))
    }

    /// Checks the type of an export, so that a mismatch is reported at load time instead of at the first
    /// call.
    pub fn check_export<T, Params, Return>(
        &self,
        pre: &InstancePre<T>,
        interface: &str,
        name: &str,
    ) -> Result<(), Rejected>
    where
        T: 'static,
        Params: ComponentNamedList + Lower,
        Return: ComponentNamedList + Lift,
    {
        let (engine, ty) = (pre.engine(), pre.component().component_type());
        let item = ty.get_export(engine, interface).map(|export| export.ty);
        let function = match &item {
            Some(ComponentItem::ComponentInstance(instance)) => {
                instance.get_export(engine, name).map(|export| export.ty)
            }
            _ => None,
        };
        let checked = match function {
            Some(ComponentItem::ComponentFunc(function)) => {
                function.typecheck::<Params, Return>(&pre.instance_type())
            }
            _ => Err(wasmtime::format_err!("it is missing")),
        };
        checked.map_err(|error| {
            self.found(format!(
                "the export {name} of {interface} does not match the WIT interface ({error:#})"
            ))
        })
    }
}

/// Splits a name such as `a:b/c@1.2.3` into package, interface and version.
pub fn split(name: &str) -> Option<(&str, &str, &str)> {
    let (package, rest) = name.split_once('/')?;
    let (interface, version) = rest.split_once('@')?;
    Some((package, interface, version))
}
