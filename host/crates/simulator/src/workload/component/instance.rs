//! One instance of a workload that is a component. After its first failure it is not called again, and answers nothing.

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

/// How many times as long as any other call it may take to judge a whole history.
const JUDGEMENT: u32 = 12;

/// A running instance. What judges a history must not change the workload, so calls need no exclusive access.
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
    /// A fresh instance that has done nothing.
    pub fn new(component: &Arc<Component>) -> Result<Instance, Trap> {
        let find = |instance: &wasmtime::component::Instance, store: &mut Store<State<World>>| {
            Functions::find(instance, store, &component.exports)
        };
        let started = Running::start(&component.pre, Box::default(), component.limits, find);
        let (running, functions) = started.map_err(|(trap, _)| trap)?;
        let inner = RefCell::new(Inner { running, functions, failure: None });
        Ok(Instance { component: component.clone(), inner })
    }

    /// A fresh instance that has begun a run with these options. Fails, in words, if it does not want to.
    pub fn begun(component: &Arc<Component>, options: &Options) -> Result<(Instance, Behaviour), String> {
        let told = |trap: &Trap| format!("{} failed: {}", component.name(), told(trap));
        let instance = Instance::new(component).map_err(|trap| told(&trap))?;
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
            None => Err(instance.failure().map(|trap| told(&trap)).unwrap_or_default()),
        }
    }

    /// Calls a function. None if the workload fails, or has failed before.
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

    /// The same, for what has to look at a whole history at once.
    pub fn call_patiently<R>(
        &self,
        act: impl FnOnce(&Functions, &mut Store<State<World>>) -> wasmtime::Result<R>,
    ) -> Option<R> {
        let usual = self.component.limits.event_timeout;
        self.inner.borrow_mut().running.set_event_timeout(usual.saturating_mul(JUDGEMENT));
        let result = self.call(act);
        self.inner.borrow_mut().running.set_event_timeout(usual);
        result
    }

    /// The same, while random numbers may be drawn.
    pub fn call_drawing<R>(
        &self,
        draws: &mut Draws,
        act: impl FnOnce(&Functions, &mut Store<State<World>>) -> wasmtime::Result<R>,
    ) -> Option<R> {
        self.inner.borrow_mut().running.state().host().lend(draws);
        let result = self.call(act);
        self.inner.borrow_mut().running.state().host().give_back(draws);
        result
    }

    /// What the component handed over as JSON. If it is none, that is a failure of the workload.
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

    /// Takes the workload for failed.
    pub fn fail(&self, reason: String) {
        self.inner.borrow_mut().failure.get_or_insert_with(|| Trap::new(reason));
    }

    /// Why it has failed, if it has.
    pub fn failure(&self) -> Option<Trap> {
        self.inner.borrow().failure.clone()
    }
}

/// A failure in one line: the reason, and the innermost of the author's own functions.
pub(super) fn told(trap: &Trap) -> String {
    let frame = trap.frames.first().map(|frame| format!(" (in {frame})"));
    format!("{}{}", trap.reason, frame.unwrap_or_default())
}
