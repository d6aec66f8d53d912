//! Compiles a [`Plugin`], checks it against `wit/node.wit` and links it. This happens once for all of its
//! instances.

use std::sync::Arc;

use wasmtime::Engine;
use wasmtime::component::{Component, InstancePre, Linker};

use super::contract::{self, CONTRACT, Exports};
use super::host::Host;
use super::{imports, module, toolchain};
use crate::sandbox::{Cache, Rejected, Sandbox, State, Tiers, Toolchain, wasi};

/// A linked component. Only a [draft](super::draft) in a simulation has two tiers.
pub(super) type Code = Arc<Tiers<InstancePre<State<dyn Host>>>>;

/// A compiled, checked and linked component. All instances of the plugin share it, whichever [`Host`] they
/// use.
#[derive(Clone)]
pub struct Plugin {
    pub(super) code: Code,
    pub(super) exports: Arc<Exports>,
    /// The hash of the file, which identifies a version.
    pub(crate) digest: blake3::Hash,
    pub(crate) toolchain: Toolchain,
    /// Whether it imports the `jobs` interface.
    pub(crate) has_jobs: bool,
}

impl Plugin {
    /// Compiles a component or a core module, or takes it from the cache, and checks that it fits the
    /// contract.
    pub fn load(sandbox: &Sandbox, cache: &Cache, wasm: &[u8]) -> Result<Plugin, Rejected> {
        let bytes = module::to_component(wasm)?;
        let deeper = toolchain::has_interpreter(&bytes).then(|| sandbox.for_interpreters().ok()).flatten();
        let sandbox = deeper.unwrap_or(sandbox);
        let engine = sandbox.engine();
        let component = CONTRACT.compile(sandbox, cache, &bytes)?;
        let exports = Arc::new(Exports::from(CONTRACT.exports(engine, &component, "node")?));
        let mut linker = Linker::new(engine);
        let pre = imports::link(&mut linker, engine, &component)
            .and_then(|()| crate::coverage::link_component(&mut linker))
            .and_then(|()| wasi::link(&mut linker, engine, &component))
            .and_then(|()| linker.instantiate_pre(&component))
            .map_err(|error| CONTRACT.reject_unlinkable(&error))?;
        contract::check_exports(&pre, &exports)?;
        let has_jobs = has_import(&component, "glomers:node/jobs@");
        let toolchain = toolchain::of(&bytes, has_import(&component, "wasi:"));
        let code = Arc::new(Tiers::single(pre));
        Ok(Plugin { code, exports, digest: blake3::hash(wasm), toolchain, has_jobs })
    }

    /// The BLAKE3 hash of the plugin's file, by which a node identifies this version.
    pub fn version(&self) -> [u8; 32] {
        self.digest.into()
    }

    /// Whether the plugin exports `inspect`, which exposes its state.
    pub fn can_inspect(&self) -> bool {
        self.exports.inspect.is_some()
    }

    pub(crate) fn engine(&self) -> Engine {
        self.code.current().engine().clone()
    }

    pub(crate) fn has_handover(&self) -> bool {
        self.exports.handover.is_some()
    }

    /// Whether the plugin's language runtime keeps its own timers and checks them in every event, as Go's
    /// does.
    pub(crate) fn polls_timers(&self) -> bool {
        self.toolchain == Toolchain::Go
    }

    pub(crate) fn lists_variables(&self) -> bool {
        self.exports.variables.is_some()
    }

    pub(crate) fn can_defer_timers(&self) -> bool {
        self.exports.timers.is_some()
    }

    /// Whether the plugin imports the `disk` interface.
    pub fn has_disk(&self) -> bool {
        has_import(self.code.current().component(), "glomers:node/disk@")
    }

    /// Whether the plugin exports `migrate`, so that its instances can save and load their state.
    pub fn can_migrate(&self) -> bool {
        self.exports.migrate.is_some()
    }
}

fn has_import(component: &Component, prefix: &str) -> bool {
    component.component_type().imports(component.engine()).any(|(name, _)| name.starts_with(prefix))
}
