//! From bytes to a [`Plugin`]: compiled, checked against the contract, linked. That is done once for all instances.

use std::sync::Arc;

use wasmtime::component::{InstancePre, Linker};

use super::contract::{self, CONTRACT, Exports};
use super::host::Host;
use super::{imports, module, toolchain};
use crate::sandbox::{Cache, Rejected, Sandbox, State, Tiers, Toolchain, wasi};

/// A linked component. Only a [draft](super::draft) in a simulation has two tiers.
pub(super) type Code = Arc<Tiers<InstancePre<State<dyn Host>>>>;

/// A component, compiled, checked and linked: everything instances share, whatever [`Host`] each of them runs on.
#[derive(Clone)]
pub struct Plugin {
    pub(super) code: Code,
    pub(super) exports: Exports,
    /// The hash of the file, which identifies a version.
    pub(crate) digest: blake3::Hash,
    pub(super) toolchain: Toolchain,
}

impl Plugin {
    /// Compiles a component or a core module, or takes it from the cache, and checks that it fits the contract.
    pub fn load(sandbox: &Sandbox, cache: &Cache, wasm: &[u8]) -> Result<Plugin, Rejected> {
        let (engine, bytes) = (sandbox.engine(), module::to_component(wasm)?);
        let component = CONTRACT.compile(sandbox, cache, &bytes)?;
        let exports = Exports::from(CONTRACT.exports(engine, &component, "node")?);
        let mut linker = Linker::new(engine);
        let pre = imports::link(&mut linker, engine, &component)
            .and_then(|()| crate::coverage::link_component(&mut linker))
            .and_then(|()| wasi::link(&mut linker, engine, &component))
            .and_then(|()| linker.instantiate_pre(&component))
            .map_err(|error| CONTRACT.reject_unlinkable(&error))?;
        contract::check_exports(&pre, &exports)?;
        let code = Arc::new(Tiers::single(pre));
        Ok(Plugin { code, exports, digest: blake3::hash(wasm), toolchain: toolchain::of(&bytes) })
    }

    /// The BLAKE3 hash of its file, by which a node identifies it.
    pub fn version(&self) -> [u8; 32] {
        self.digest.into()
    }

    /// Whether its instances expose their state through `inspect`.
    pub fn can_inspect(&self) -> bool {
        self.exports.inspect.is_some()
    }

    pub(crate) fn has_handover(&self) -> bool {
        self.exports.handover.is_some()
    }

    /// Whether its runtime has timers of its own, which it checks in every event.
    pub(crate) fn polls_timers(&self) -> bool {
        self.toolchain == Toolchain::Go
    }

    /// Whether it imports a disk.
    pub fn has_disk(&self) -> bool {
        let component = self.code.current().component();
        let kind = component.component_type();
        kind.imports(component.engine()).any(|(name, _)| name.starts_with("glomers:node/disk@"))
    }

    /// Whether its instances can hand over and take over a state.
    pub fn can_migrate(&self) -> bool {
        self.exports.migrate.is_some()
    }
}
