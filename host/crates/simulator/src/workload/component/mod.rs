//! The host side of `wit/workload.wit`, which runs a WebAssembly component as a [`Workload`]. The verdict
//! comes from a built-in checker, from a model that the component defines, or from its own checker.

mod contract;
mod foreign;
mod instance;
mod judge;
mod model;
mod types;
mod watch;
mod world;
mod written;

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use wasmtime::component::{InstancePre, Linker};

use self::contract::{CONTRACT, Exports};
use self::foreign::Foreign;
use self::instance::{Instance, describe_trap};
pub use self::types::OptionKind;
use glomers_checker::history::Value;
use glomers_protocol::quote;
use glomers_runtime::sandbox::{Cache, Limits, Sandbox, State, wasi};

use self::types::{Check, Description, Watched};
use self::world::World;
use super::{Clients, Flags, Invocation, OperationKind, Options, Type, Workload, monitor};

/// The lowest memory limit for a workload component, which must be able to hold a whole history.
const MIN_MEMORY: usize = 1 << 30;

/// The option that names the read whose result must converge. Every component accepts it, and may declare it
/// to set a default.
const CONVERGENT_READ: &str = "convergent-read";

/// A compiled and validated workload component, which all of its instances share.
pub struct Component {
    name: String,
    pre: InstancePre<State<World>>,
    exports: Exports,
    limits: Limits,
    operations: Vec<OperationKind>,
    options: Vec<OptionKind>,
    checks: Vec<Check>,
    has_final_phase: bool,
    watches: Watched,
}

impl Component {
    /// Compiles a component, or loads it from the cache. Returns a one-line error if it does not implement
    /// the workload interface, or if `describe` fails.
    pub fn load(
        sandbox: &Sandbox,
        cache: &Cache,
        name: &str,
        wasm: &[u8],
        limits: Limits,
    ) -> Result<Arc<Component>, String> {
        let rejected = |error: glomers_runtime::sandbox::Rejected| error.to_string();
        let engine = sandbox.engine();
        let component = CONTRACT.compile(sandbox, cache, wasm).map_err(rejected)?;
        let names = CONTRACT.exports(engine, &component, "definition").map_err(rejected)?;
        let exports = Exports::from(names);
        let mut linker = Linker::new(engine);
        let pre = contract::link(&mut linker, engine, &component)
            .and_then(|()| wasi::link(&mut linker, engine, &component))
            .and_then(|()| linker.instantiate_pre(&component))
            .map_err(|error| CONTRACT.reject_unlinkable(&error).to_string())?;
        contract::check(&pre, &exports).map_err(rejected)?;
        let mut component = Component {
            name: name.to_owned(),
            pre,
            exports,
            limits: Limits { memory_bytes: limits.memory_bytes.max(MIN_MEMORY), ..limits },
            operations: Vec::new(),
            options: Vec::new(),
            checks: Vec::new(),
            has_final_phase: false,
            watches: Watched::default(),
        };
        let nameless = Arc::new(component);
        let instance = Instance::new(&nameless).map_err(|trap| describe_trap(&trap))?;
        let described = instance.call(|functions, store| functions.describe.call(store, ()));
        let failure = instance.failure();
        drop(instance);
        component = Arc::into_inner(nameless).expect("its only instance is gone");
        let Some((description,)) = described else {
            return Err(failure.map(|trap| describe_trap(&trap)).unwrap_or_default());
        };
        component.take(description)?;
        Ok(Arc::new(component))
    }

    /// Stores and validates the result of the component's `describe`.
    fn take(&mut self, description: Description) -> Result<(), String> {
        let Description { operations, options, checks, has_final_phase, watches } = description;
        if operations.is_empty() {
            return Err("it has no operations".to_owned());
        }
        let kind = |kind: types::OperationKind| OperationKind {
            name: Cow::Owned(kind.name),
            argument: Some(Type::Any),
            is_read: kind.is_read,
            may_always_fail: kind.may_always_fail,
        };
        self.operations = operations.into_iter().map(kind).collect();
        (self.options, self.checks, self.has_final_phase) = (options, checks, has_final_phase);
        self.watches = watches;
        judge::check(&self.checks, self.watches(), &self.exports)
    }

    /// Whether a file mentions the workload interface. It may still fail to load.
    pub fn is_meant(wasm: &[u8]) -> bool {
        memchr::memmem::find(wasm, b"glomers:workload/definition@").is_some()
    }

    /// The workload's name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The kinds of operation that the workload's clients invoke.
    pub fn operations(&self) -> &[OperationKind] {
        &self.operations
    }

    /// The options that the workload declares.
    pub fn options(&self) -> &[OptionKind] {
        &self.options
    }

    /// The internal events that the workload's monitor observes.
    pub fn watches(&self) -> monitor::Watched {
        self.watches.into()
    }

    /// Resolves each declared option to the user's value or its default. Fails if the user passed an unknown
    /// option.
    fn values(&self, flags: &Flags) -> Result<Vec<(&str, String)>, String> {
        let is_known =
            |name: &str| name == CONVERGENT_READ || self.options.iter().any(|option| option.name == name);
        if let Some((unknown, _)) = flags.options.iter().find(|(name, _)| !is_known(name)) {
            let names: Vec<_> = self.options.iter().map(|option| option.name.as_str()).collect();
            let known =
                if names.is_empty() { "has none".to_owned() } else { format!("has {}", names.join(", ")) };
            return Err(format!("--option {}: {} {known}", quote(unknown), self.name));
        }
        let value = |option: &OptionKind| flags.named(&option.name).unwrap_or_else(|| option.default.clone());
        Ok(self.options.iter().map(|option| (option.name.as_str(), value(option))).collect())
    }

    /// The read whose result must eventually be the same on every node, if the component or the user names
    /// one. It is never inferred, because the results of an arbitrary read may differ between correct nodes.
    pub(crate) fn convergent_read(&self, flags: &Flags) -> Option<Invocation> {
        let declared = self.options.iter().find(|option| option.name == CONVERGENT_READ);
        let name = flags.named(CONVERGENT_READ).or_else(|| Some(declared?.default.clone()))?;
        (!name.is_empty()).then(|| Invocation::new(name, Value::Null))
    }

    /// Starts a workload instance for one run. Returns an error message if it rejects the options.
    pub(super) fn begin(self: &Arc<Component>, options: &Options) -> Result<Foreign, String> {
        let (instance, behaviour) = Instance::begun(self, options)?;
        let clients = Clients {
            reusable: behaviour.is_reusable,
            timeout_ms: behaviour.timeout_ms,
            maps_errors: behaviour.maps_errors,
        };
        let workload = Foreign { instance, clients, options: options.clone(), is_observing: true };
        if let Some(read) = self.convergent_read(&options.flags) {
            <dyn Workload>::invocation(&workload, &read.f, read.value, false).map_err(|error| {
                format!("--option {CONVERGENT_READ} must name a read that takes no argument: {error}")
            })?;
        }
        Ok(workload)
    }
}

impl fmt::Debug for Component {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Component").field(&self.name).finish()
    }
}
