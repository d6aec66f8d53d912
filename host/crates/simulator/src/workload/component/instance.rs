//! One instance of a workload component. After its first failure, every call returns `None` without running.

use std::cell::RefCell;
use std::sync::Arc;

use glomers_checker::history::Value;
use glomers_protocol::quote;
use glomers_runtime::sandbox::{Running, State, Trap};
use wasmtime::Store;

use super::Component;
use super::contract::Functions;
use super::types::{Behaviour, Context};
use super::world::World;
use crate::workload::{Draws, Options};

/// The multiplier on the call timeout for checking a whole history.
const CHECK_TIMEOUT_FACTOR: u32 = 12;

/// A running instance. It uses interior mutability, because checkers have only a shared reference to the
/// workload.
pub(super) struct Instance {
    pub component: Arc<Component>,
    inner: RefCell<Inner>,
}

struct Inner {
    running: Running<World>,
    functions: Functions,
    failure: Option<Trap>,
}

impl Instance {
    /// Instantiates the component, without calling `start`.
    pub fn new(component: &Arc<Component>) -> Result<Instance, Trap> {
        let find = |instance: &wasmtime::component::Instance, store: &mut Store<State<World>>| {
            Functions::find(instance, store, &component.exports)
        };
        let started = Running::start(&component.pre, Box::default(), component.limits, find);
        let (running, functions) = started.map_err(|(trap, _)| trap)?;
        let inner = RefCell::new(Inner { running, functions, failure: None });
        Ok(Instance { component: component.clone(), inner })
    }

    /// Instantiates the component and calls its `start`. Returns an error message if it traps or rejects the
    /// options.
    pub fn begun(component: &Arc<Component>, options: &Options) -> Result<(Instance, Behaviour), String> {
        let describe_trap = |trap: &Trap| format!("{} failed: {}", component.name(), describe_trap(trap));
        let instance = Instance::new(component).map_err(|trap| describe_trap(&trap))?;
        let values = component.values(&options.flags)?;
        let context = Context {
            nodes: &options.nodes,
            workers: u32::try_from(options.concurrency).unwrap_or(u32::MAX),
            latency_ms: options.latency_ms,
            options: &values,
        };
        let behaviour = instance.call(|functions, store| functions.start.call(store, (context,)));
        match behaviour {
            Some((Ok(behaviour),)) => Ok((instance, behaviour)),
            Some((Err(reason),)) => Err(format!("{}: {reason}", component.name())),
            None => Err(instance.failure().map(|trap| describe_trap(&trap)).unwrap_or_default()),
        }
    }

    /// Calls one of the component's functions. Returns `None` if the call fails, or if an earlier one has
    /// failed.
    pub fn call<R>(
        &self,
        act: impl FnOnce(&Functions, &mut Store<State<World>>) -> wasmtime::Result<R>,
    ) -> Option<R> {
        let Inner { running, functions, failure } = &mut *self.inner.borrow_mut();
        if failure.is_some() {
            return None;
        }
        let result = running.enter(|store| act(functions, store));
        let world = running.state().host();
        match result {
            Ok(result) => {
                world.show(self.component.name());
                Some(result)
            }
            Err(trap) => {
                world.forget();
                *failure = Some(trap);
                None
            }
        }
    }

    /// Like [`Self::call`], with a longer timeout for functions that process a whole history.
    pub fn call_with_long_timeout<R>(
        &self,
        act: impl FnOnce(&Functions, &mut Store<State<World>>) -> wasmtime::Result<R>,
    ) -> Option<R> {
        let usual = self.component.limits.event_timeout;
        self.inner.borrow_mut().running.set_event_timeout(usual.saturating_mul(CHECK_TIMEOUT_FACTOR));
        let result = self.call(act);
        self.inner.borrow_mut().running.set_event_timeout(usual);
        result
    }

    /// Like [`Self::call`], but the component may draw random numbers from `draws`.
    pub fn call_with_rng<R>(
        &self,
        draws: &mut Draws,
        act: impl FnOnce(&Functions, &mut Store<State<World>>) -> wasmtime::Result<R>,
    ) -> Option<R> {
        self.inner.borrow_mut().running.state().host().lend(draws);
        let result = self.call(act);
        self.inner.borrow_mut().running.state().host().give_back(draws);
        result
    }

    /// Parses JSON that `function` returned. Invalid JSON marks the workload as failed.
    pub fn value(&self, function: &str, json: &str) -> Option<Value> {
        match Value::from_json(json) {
            Ok(value) => Some(value),
            Err(error) => {
                let what = quote(json);
                self.fail(format!("`{function}` returned something that is not JSON ({error}): {what}"));
                None
            }
        }
    }

    /// Marks the workload as failed. Only the first reason is kept.
    pub fn fail(&self, reason: String) {
        self.inner.borrow_mut().failure.get_or_insert_with(|| Trap::new(reason));
    }

    /// The workload's first failure, if any.
    pub fn failure(&self) -> Option<Trap> {
        self.inner.borrow().failure.clone()
    }
}

/// Formats a trap as one line, with its reason and the innermost frame of user code.
pub(super) fn describe_trap(trap: &Trap) -> String {
    let frame = trap.frames.first().map(|frame| format!(" (in {frame})"));
    format!("{}{}", trap.reason, frame.unwrap_or_default())
}
