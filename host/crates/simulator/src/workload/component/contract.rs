//! Checks a component against `wit/workload.wit`, and looks up its exported functions.

use std::collections::BTreeMap;

use glomers_runtime::sandbox::contract::split;
use glomers_runtime::sandbox::{Contract, Rejected, State, function};
use wasmtime::component::types::ComponentItem;
use wasmtime::component::{Component, Instance, InstancePre, Linker, TypedFunc};
use wasmtime::{Engine, Result, Store, StoreContextMut};

use super::types::{
    Asked, Behaviour, Context, Description, Entry, Event, FinalOperation, Finding, Operation, Step,
    Transition,
};
use super::world::World;

/// The WIT package and version that this host supports for workloads.
pub(super) const CONTRACT: Contract =
    Contract { package: "glomers:workload", track: "0.1.", version: "0.1.0" };

/// Names of the contract's interfaces as a component exports them.
pub(super) struct Exports {
    definition: String,
    client: String,
    projection: Option<String>,
    model: Option<String>,
    judge: Option<String>,
    monitor: Option<String>,
}

type Text = &'static str;
type Project = TypedFunc<(Text, Entry<'static>), (Option<Operation>,)>;
type Judge = TypedFunc<(&'static [Entry<'static>],), (Vec<Finding>,)>;
type Observe = TypedFunc<(i64, Event<'static>), (Vec<Finding>,)>;
type ModelStep = TypedFunc<(&'static [u8], Asked<'static>, Option<Text>), (Vec<Transition>,)>;

/// A component's exported functions. `'static` is a placeholder for any lifetime, because `TypedFunc` is
/// covariant in its parameters.
pub(super) struct Functions {
    pub describe: TypedFunc<(), (Description,)>,
    pub start: TypedFunc<(Context<'static>,), (Result<Behaviour, String>,)>,
    pub accept: TypedFunc<(Asked<'static>,), (Result<(), String>,)>,
    pub setup: TypedFunc<(Text,), (Option<String>,)>,
    pub set_up: TypedFunc<(Text, Text), (Result<(), String>,)>,
    pub next: TypedFunc<(u32, u64), (Option<Operation>,)>,
    pub next_final: TypedFunc<(u32, u64), (Option<FinalOperation>,)>,
    pub begin: TypedFunc<(u32, Asked<'static>), (Step,)>,
    pub reply: TypedFunc<(u32, Asked<'static>, Text), (Result<Step, String>,)>,
    pub refuse: TypedFunc<(u32, Asked<'static>, i64, Text), (Option<Step>,)>,
    pub observe: TypedFunc<(u32, Entry<'static>), (bool,)>,
    pub reconnect: TypedFunc<(u32,), ()>,
    pub project: Option<Project>,
    pub model: Option<ModelFunctions>,
    pub judge: Option<Judge>,
    pub monitor: Option<Observe>,
}

/// The functions of the optional `model` interface.
pub(super) struct ModelFunctions {
    pub part: TypedFunc<(Asked<'static>,), (String,)>,
    pub initial: TypedFunc<(Text,), (Vec<u8>,)>,
    pub step: ModelStep,
}

impl From<BTreeMap<String, String>> for Exports {
    fn from(mut names: BTreeMap<String, String>) -> Exports {
        Exports {
            definition: names.remove("definition").unwrap_or_default(),
            client: names.remove("client").unwrap_or_default(),
            projection: names.remove("projection"),
            model: names.remove("model"),
            judge: names.remove("judge"),
            monitor: names.remove("monitor"),
        }
    }
}

impl Exports {
    pub fn has_projection(&self) -> bool {
        self.projection.is_some()
    }

    pub fn has_model(&self) -> bool {
        self.model.is_some()
    }

    pub fn has_monitor(&self) -> bool {
        self.monitor.is_some()
    }

    pub fn has_judge(&self) -> bool {
        self.judge.is_some()
    }
}

/// Offers the contract's imports at the version that the component asks for.
pub(super) fn link(linker: &mut Linker<State<World>>, engine: &Engine, component: &Component) -> Result<()> {
    for (name, item) in component.component_type().imports(engine) {
        let ComponentItem::ComponentInstance(_) = item.ty else { continue };
        if split(name).is_some_and(|(package, name, _)| package == CONTRACT.package && name == "host") {
            linker.instance(name)?.func_wrap("random", |mut cx: StoreContextMut<'_, State<World>>, ()| {
                Ok((cx.data_mut().host().draw()?,))
            })?;
        }
    }
    Ok(())
}

/// Type-checks the main mandatory exports before instantiation. The other exports are checked at the first
/// instantiation, which also happens during loading.
pub(super) fn check(pre: &InstancePre<State<World>>, exports: &Exports) -> Result<(), Rejected> {
    let Exports { definition, client, .. } = exports;
    CONTRACT.check_export::<_, (), (Description,)>(pre, definition, "describe")?;
    CONTRACT.check_export::<_, (Context<'_>,), (Result<Behaviour, String>,)>(pre, client, "start")?;
    CONTRACT.check_export::<_, (u32, Asked<'_>), (Step,)>(pre, client, "begin")?;
    CONTRACT.check_export::<_, (u32, Entry<'_>), (bool,)>(pre, client, "observe")
}

impl Functions {
    pub fn find(
        instance: &Instance,
        store: &mut Store<State<World>>,
        exports: &Exports,
    ) -> Result<Functions> {
        let Exports { definition, client, .. } = exports;
        let model = match &exports.model {
            None => None,
            Some(model) => Some(ModelFunctions {
                part: function(instance, store, model, "part")?,
                initial: function(instance, store, model, "initial")?,
                step: function(instance, store, model, "step")?,
            }),
        };
        let project = match &exports.projection {
            None => None,
            Some(projection) => Some(function(instance, store, projection, "project")?),
        };
        let judge = match &exports.judge {
            None => None,
            Some(judge) => Some(function(instance, store, judge, "judge")?),
        };
        let monitor = match &exports.monitor {
            None => None,
            Some(monitor) => Some(function(instance, store, monitor, "observe")?),
        };
        Ok(Functions {
            describe: function(instance, store, definition, "describe")?,
            start: function(instance, store, client, "start")?,
            accept: function(instance, store, client, "accept")?,
            setup: function(instance, store, client, "setup")?,
            set_up: function(instance, store, client, "set-up")?,
            next: function(instance, store, client, "next")?,
            next_final: function(instance, store, client, "next-final")?,
            begin: function(instance, store, client, "begin")?,
            reply: function(instance, store, client, "reply")?,
            refuse: function(instance, store, client, "refuse")?,
            observe: function(instance, store, client, "observe")?,
            reconnect: function(instance, store, client, "reconnect")?,
            project,
            model,
            judge,
            monitor,
        })
    }
}
