//! A running instance of a component, with its store and the limits on each call into it.

use std::time::Duration;

use wasmtime::component::{ComponentNamedList, Instance, InstancePre, Lift, Lower, TypedFunc};
use wasmtime::{Result, Store, WasmBacktrace};

use super::deadline::Deadline;
use super::engine;
use super::limits::Limits;
use super::state::State;
use super::surroundings::Surroundings;
use super::{Trap, TrapCause, heap, shortage, stack, trap};

/// A component instance. After a [`Trap`] it must not be called again.
pub struct Running<H: Surroundings + ?Sized> {
    store: Store<State<H>>,
    limits: Limits,
    has_deep_stack: bool,
    /// The number of calls until [`heap::keep_headroom`] is due.
    calls_until_heap_check: usize,
}

impl<H: Surroundings + ?Sized> Running<H> {
    /// Instantiates the component, which runs its start-up code, and looks up its exports with `find`. On
    /// failure, returns `host` along with the trap.
    pub fn start<F>(
        pre: &InstancePre<State<H>>,
        host: Box<H>,
        limits: Limits,
        find: impl FnOnce(&Instance, &mut Store<State<H>>) -> Result<F>,
    ) -> Result<(Running<H>, F), (Trap, Box<H>)> {
        let deadline = Deadline::new(limits.event_timeout, engine::cancellations(pre.engine()));
        let mut store = Store::new(pre.engine(), State::new(host, &limits, deadline));
        store.limiter(State::meter);
        store.epoch_deadline_callback(|mut store| store.data_mut().deadline.check());
        store.set_epoch_deadline(1);
        let has_deep_stack = stack::is_deep(pre.engine());
        let instance = stack::call(has_deep_stack, || pre.instantiate(&mut store));
        match instance.and_then(|instance| find(&instance, &mut store)) {
            Ok(found) => {
                let running =
                    Running { store, limits, has_deep_stack, calls_until_heap_check: heap::MIN_EVENTS };
                Ok((running, found))
            }
            Err(error) => {
                let mut trap = trap(&mut store, &error, &limits);
                if error.is::<WasmBacktrace>() {
                    trap.reason += " (during start-up, in the module's `_initialize` or `_start`)";
                }
                Err((trap, store.into_data().take_host()))
            }
        }
    }

    /// Runs one call into the guest, under its memory and CPU limits.
    pub fn enter<R>(&mut self, call: impl FnOnce(&mut Store<State<H>>) -> Result<R>) -> Result<R, Trap> {
        self.calls_until_heap_check -= 1;
        if self.calls_until_heap_check == 0 {
            self.calls_until_heap_check = heap::keep_headroom(&mut self.store);
        }
        self.store.data_mut().deadline.restart(self.limits.event_timeout);
        self.store.set_epoch_deadline(1);
        self.store.data_mut().words().clear();
        let result = stack::call(self.has_deep_stack, || call(&mut self.store));
        self.store.data_mut().flush_streams();
        result.map_err(|error| trap(&mut self.store, &error, &self.limits))
    }

    /// The instance's resource limits.
    pub fn limits(&self) -> Limits {
        self.limits
    }

    /// Sets the CPU time limit for subsequent calls.
    pub fn set_event_timeout(&mut self, event_timeout: Duration) {
        self.limits.event_timeout = event_timeout;
    }

    /// The total size of the instance's linear memories and garbage-collected heap.
    pub fn memory_bytes(&self) -> usize {
        self.store.data().memory_bytes()
    }

    /// The host-side state in the instance's store.
    pub fn state(&mut self) -> &mut State<H> {
        self.store.data_mut()
    }

    /// Converts an error that the component returned into a [`Trap`], with any stack trace that it printed.
    pub fn refusal(&mut self, reason: impl Into<String>) -> Trap {
        trap::refusal(reason, self.store.data_mut().words())
    }
}

/// Converts the error of a failed call into a [`Trap`] that explains the cause.
fn trap<H: Surroundings + ?Sized>(
    store: &mut Store<State<H>>,
    error: &wasmtime::Error,
    limits: &Limits,
) -> Trap {
    store.data_mut().flush_streams();
    let words = std::mem::take(store.data_mut().words());
    let cause = store.data_mut().meter.note_failure(error);
    let toolchain = store.data().toolchain;
    let mut trap = trap::of_error(error, &words, limits.event_timeout, toolchain, &mut *store);
    let state = store.data_mut();
    trap.cause = trap.cause.or(state.exceeded_limit());
    if let Some(cause) = cause {
        (trap.reason, trap.cause) = match shortage::explain(&cause) {
            Some(reason) => (reason, Some(TrapCause::Unsupported)),
            None => (cause.to_string(), trap.cause),
        };
    } else if state.deadline.has_expired && state.meter.is_heap_at_limit() {
        trap.reason += "; its garbage-collected heap is nearly full, so also consider raising --max-memory";
    }
    trap
}

/// Looks up a typed function in an exported interface.
pub fn function<H: Surroundings + ?Sized, Params, Return>(
    instance: &Instance,
    store: &mut Store<State<H>>,
    interface: &str,
    name: &str,
) -> Result<TypedFunc<Params, Return>>
where
    Params: ComponentNamedList + Lower,
    Return: ComponentNamedList + Lift,
{
    let interface = instance.get_export_index(&mut *store, None, interface);
    let export =
        interface.and_then(|interface| instance.get_export_index(&mut *store, Some(&interface), name));
    let export = export.ok_or_else(|| wasmtime::format_err!("the export {name} is missing"))?;
    instance.get_typed_func(store, export)
}
