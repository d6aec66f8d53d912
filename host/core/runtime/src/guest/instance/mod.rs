//! One running instance of a plugin. Its methods call the plugin's exports, and the plugin's imports call the
//! instance's [`Host`].

mod calls;
mod handover;

use std::any::Any;
use std::time::Duration;

use wasmtime::component::{Instance, TypedFunc};
use wasmtime::{Result, Store};

use self::handover::{Handover, Strings};
use super::contract::Exports;
use super::host::Host;
use super::plugin::{Code, Plugin};
use super::types::{Answers, Context, Entry, Failure, Message, Saved};
use crate::sandbox::{Limits, Running, State, Trap, depends_on_tier, function};

/// The extra memory that `save` may use, as a multiple of the memory limit. A buffer that grows by doubling
/// can take three times the size of its contents.
const SAVE_HEADROOM: usize = 3;

/// A running instance of a plugin. After a [`Trap`] it must not be called again.
pub struct Guest<H> {
    /// `None` during an event, when the instance's store owns the host, and while a successor has it.
    host: Option<Box<H>>,
    running: Running<dyn Host>,
    functions: Functions,
    code: Code,
    /// In a forked process, where no thread interrupts a guest, this sets a limit on the CPU time. Zero removes it.
    pub(crate) cpu_timer: Option<fn(Duration)>,
}

/// An instance without its host, which can move to another thread and get another type of host.
pub(crate) struct Detached(Guest<()>);

// SAFETY: only the host keeps an instance from being `Send`. `Guest::detach` drops it, and the store has it only
// during an event.
unsafe impl Send for Detached {}

impl Detached {
    /// The instance must not be called until it has [borrowed a host](Guest::borrow_host).
    pub fn attach<H>(self) -> Guest<H> {
        self.0.without_host()
    }
}

impl<H> Guest<H> {
    pub(crate) fn detach(self) -> Detached {
        Detached(self.without_host())
    }

    fn without_host<Other>(self) -> Guest<Other> {
        let Guest { running, functions, code, cpu_timer, .. } = self;
        Guest { host: None, running, functions, code, cpu_timer }
    }
}

/// The guest's exports. `'static` stands for any lifetime, because `TypedFunc` is covariant in its
/// parameters.
struct Functions {
    init: TypedFunc<(Context<'static>,), (Result<(), String>,)>,
    on_message: TypedFunc<(Message<'static>,), ()>,
    on_messages: Option<OnMessages>,
    events: Option<Events>,
    on_expired: Option<TypedFunc<(u64,), ()>>,
    state: Option<TypedFunc<(), (String,)>>,
    migrate: Option<Migrate>,
    handover: Option<Handover>,
    strings: Option<Strings>,
    defer_timers: Option<TypedFunc<(), ()>>,
    variables: Option<TypedFunc<(), (String,)>>,
}

type Save = TypedFunc<(), (Result<Option<Saved>, String>,)>;

type OnMessages = TypedFunc<(&'static str, &'static [Entry]), (Answers,)>;

#[derive(Clone, Copy)]
struct Migrate {
    save: Save,
    load: TypedFunc<(Context<'static>, &'static Saved), (Result<(), String>,)>,
}

struct Events {
    on_reply: TypedFunc<(u64, Result<&'static str, &'static Failure>), ()>,
    on_timer: TypedFunc<(u64,), ()>,
}

impl<H: Host> Guest<H> {
    /// Makes a fresh instance. It has run its language's start-up code, but not yet `init`.
    pub fn new(plugin: &Plugin, host: H, limits: Limits) -> Result<Guest<H>, Trap> {
        Guest::instantiate(plugin, Box::new(host), limits).map_err(|(trap, _)| trap)
    }

    /// Creates an instance that owns `host`. On failure, returns the host with the trap.
    fn instantiate(plugin: &Plugin, host: Box<H>, limits: Limits) -> Result<Guest<H>, (Trap, Box<H>)> {
        let find = |instance: &Instance, store: &mut _| Functions::find(instance, store, &plugin.exports);
        let started = Running::start(plugin.code.current(), host, limits, find);
        // The start-up code may have run out of stack or time only because it is unoptimized.
        let started = started.inspect_err(|_| plugin.code.require_optimized());
        let (mut running, functions) = started.map_err(|(trap, host)| (trap, downcast_host(host)))?;
        running.state().set_toolchain(plugin.toolchain);
        let host = Some(downcast_host(running.state().take_host()));
        Ok(Guest { host, running, functions, code: plugin.code.clone(), cpu_timer: None })
    }

    /// Runs one event. The host moves into the instance's store for the duration of the call.
    fn enter<R>(
        &mut self,
        call: impl FnOnce(&mut Store<State<dyn Host>>) -> wasmtime::Result<R>,
    ) -> Result<R, Trap> {
        let host = self.host.take().expect("events do not nest");
        self.running.state().put_host(host);
        let code = &self.code;
        let result = self.running.enter(|store| call(store).inspect_err(|error| note_failure(code, error)));
        self.host = Some(downcast_host(self.running.state().take_host()));
        result
    }

    /// Makes a fresh instance that takes this guest's host away from it. Until it [gives the host
    /// back](Guest::give_back), this guest must not be called.
    pub fn successor(&mut self, plugin: &Plugin) -> Result<Guest<H>, Trap> {
        let host = self.host.take().expect("a guest has one successor at a time");
        Guest::instantiate(plugin, host, self.running.limits()).map_err(|(trap, host)| {
            self.host = Some(host);
            trap
        })
    }

    /// Drops this guest and returns its host to the predecessor.
    pub fn give_back(self, predecessor: &mut Guest<H>) {
        predecessor.host = self.host;
    }

    /// Returns the host to the predecessor, but keeps this instance alive. It must not be called until it has
    /// the host again.
    pub(crate) fn lend_host(mut self, predecessor: &mut Guest<H>) -> Guest<H> {
        predecessor.host = self.host.take();
        self
    }

    /// The reverse of [`Guest::lend_host`].
    pub(crate) fn borrow_host(mut self, predecessor: &mut Guest<H>) -> Guest<H> {
        self.host = predecessor.host.take();
        self
    }

    /// Drops this instance and continues with `successor`, which must have [lent](Guest::lend_host) its host
    /// to this one.
    pub(crate) fn replace_instance(&mut self, successor: Guest<H>) {
        *self = Guest { host: self.host.take(), ..successor };
    }

    /// Whether this guest exports `migrate`, so that it can save and load its state.
    pub fn can_migrate(&self) -> bool {
        self.functions.migrate.is_some()
    }

    /// `migrate.save`. The inner result is the state, `None` if the guest is not ready yet, or the guest's
    /// reason for refusing. Call it only if the guest exports `migrate`. The serialized copy of the state may
    /// exceed the memory limit.
    pub fn save(&mut self) -> Result<Result<Option<Saved>, String>, Trap> {
        let Some(Migrate { save, .. }) = self.functions.migrate else { return Ok(Ok(None)) };
        self.with_headroom(|store| calls::save(save, store))
    }

    fn with_headroom<R>(
        &mut self,
        call: impl FnOnce(&mut Store<State<dyn Host>>) -> Result<(R,)>,
    ) -> Result<R, Trap> {
        let headroom = self.running.limits().memory_bytes.saturating_mul(SAVE_HEADROOM);
        self.enter(|store| {
            // Lift wasmtime's limit of 128 MiB on the size of a result, which a large state would exceed.
            let result_limit = store.hostcall_fuel();
            store.set_hostcall_fuel(usize::MAX);
            let used = store.data_mut().begin_headroom(headroom);
            let result = call(store);
            store.data_mut().end_headroom(used);
            store.set_hostcall_fuel(result_limit);
            result.map(|(result,)| result)
        })
    }

    /// Calls the guest with a shorter event timeout than usual.
    pub(crate) fn within<T>(&mut self, timeout: Duration, call: impl FnOnce(&mut Self) -> T) -> T {
        let (usual, set_timer) = (self.limits().event_timeout, self.cpu_timer.unwrap_or(drop));
        self.running.set_event_timeout(timeout.min(usual));
        set_timer(timeout);
        let result = call(self);
        set_timer(Duration::ZERO);
        self.running.set_event_timeout(usual);
        result
    }

    /// The limits of this instance.
    pub(crate) fn limits(&self) -> Limits {
        self.running.limits()
    }

    /// `migrate.load`. The inner error is the guest's own refusal.
    pub fn load(&mut self, context: Context<'_>, saved: &Saved) -> Result<Result<(), String>, Trap> {
        let Some(Migrate { load, .. }) = self.functions.migrate else {
            return Ok(Err("it does not export `migrate`".to_owned()));
        };
        self.enter(|store| calls::load(load, store, (context, saved))).map(|(result,)| result)
    }

    /// `node.init`. The inner error is the guest's own refusal to start.
    pub fn init(&mut self, context: Context<'_>) -> Result<Result<(), String>, Trap> {
        let init = self.functions.init;
        self.enter(|store| init.call(store, (context,))).map(|(result,)| result)
    }

    /// `node.on-message`
    pub fn on_message(&mut self, message: Message<'_>) -> Result<(), Trap> {
        let on_message = self.functions.on_message;
        self.enter(|store| calls::on_message(on_message, store, (message,)))
    }

    /// Whether this guest takes several messages at once.
    pub fn takes_batches(&self) -> bool {
        self.functions.on_messages.is_some()
    }

    /// `batch.on-messages`. Returns the replies that the caller must still send. Call it only if the guest
    /// exports `batch`.
    pub fn on_messages(&mut self, text: &str, messages: &[Entry]) -> Result<Answers, Trap> {
        let Some(on_messages) = self.functions.on_messages else { return Ok(Answers::default()) };
        self.enter(|store| calls::on_messages(on_messages, store, (text, messages))).map(|(answers,)| answers)
    }

    /// `events.on-reply`. Does nothing if the guest does not export `events`.
    pub fn on_reply(&mut self, call: u64, outcome: Result<&str, &Failure>) -> Result<(), Trap> {
        let Some(Events { on_reply, .. }) = self.functions.events else { return Ok(()) };
        self.enter(|store| calls::on_reply(on_reply, store, (call, outcome)))
    }

    /// `events.on-timer`. Does nothing if the guest does not export `events`.
    pub fn on_timer(&mut self, timer: u64) -> Result<(), Trap> {
        let Some(Events { on_timer, .. }) = self.functions.events else { return Ok(()) };
        self.enter(|store| on_timer.call(store, (timer,)))
    }

    /// `variables.report`, if the guest exports `variables`.
    pub(crate) fn variables(&mut self) -> Result<Option<String>, Trap> {
        self.functions.variables.map(|report| self.with_headroom(|store| report.call(store, ()))).transpose()
    }

    /// `timers.defer`. Does nothing if the guest does not export `timers`.
    pub(crate) fn defer_timers(&mut self) -> Result<(), Trap> {
        let Some(defer) = self.functions.defer_timers else { return Ok(()) };
        self.enter(|store| defer.call(store, ()))
    }

    /// `expiry.on-expired`. Does nothing if the guest does not export `expiry`.
    pub fn on_expired(&mut self, request: u64) -> Result<(), Trap> {
        let Some(on_expired) = self.functions.on_expired else { return Ok(()) };
        self.enter(|store| on_expired.call(store, (request,)))
    }

    /// `inspect.state`, as JSON. Returns `None` if the guest does not export `inspect`.
    pub fn state(&mut self) -> Result<Option<String>, Trap> {
        let Some(state) = self.functions.state else { return Ok(None) };
        self.enter(|store| state.call(store, ())).map(|(text,)| Some(text))
    }

    /// How much linear memory the guest has.
    pub fn memory_bytes(&self) -> usize {
        self.running.memory_bytes()
    }

    /// The guest's host.
    pub fn host(&mut self) -> &mut H {
        self.host.as_mut().expect("the guest has it only during an event")
    }

    /// Turns the guest's refusal into a trap that ends the node. The trap includes any stack frames that the
    /// guest printed.
    pub fn refusal(&mut self, reason: impl Into<String>) -> Trap {
        self.running.refusal(reason)
    }
}

/// Requests optimized code if a call ran out of stack or CPU time, because the call might succeed there.
#[cold]
fn note_failure(code: &Code, error: &wasmtime::Error) {
    if depends_on_tier(error) {
        code.require_optimized();
    }
}

/// Downcasts a host that was taken back from the store to its concrete type.
fn downcast_host<H: Host>(host: Box<dyn Host>) -> Box<H> {
    let host: Box<dyn Any> = host;
    host.downcast().expect("a guest gives back what it got")
}

impl Functions {
    fn find(instance: &Instance, store: &mut Store<State<dyn Host>>, exports: &Exports) -> Result<Functions> {
        let on_messages = match &exports.batch {
            None => None,
            Some(batch) => Some(function(instance, store, batch, "on-messages")?),
        };
        let events = match &exports.events {
            None => None,
            Some(events) => Some(Events {
                on_reply: function(instance, store, events, "on-reply")?,
                on_timer: function(instance, store, events, "on-timer")?,
            }),
        };
        let on_expired = match &exports.expiry {
            None => None,
            Some(expiry) => Some(function(instance, store, expiry, "on-expired")?),
        };
        let state = match &exports.inspect {
            None => None,
            Some(inspect) => Some(function(instance, store, inspect, "state")?),
        };
        let migrate = match &exports.migrate {
            None => None,
            Some(migrate) => Some(Migrate {
                save: function(instance, store, migrate, "save")?,
                load: function(instance, store, migrate, "load")?,
            }),
        };
        Ok(Functions {
            init: function(instance, store, &exports.node, "init")?,
            on_message: function(instance, store, &exports.node, "on-message")?,
            on_messages,
            events,
            on_expired,
            state,
            migrate,
            variables: exports
                .variables
                .as_ref()
                .map(|name| function(instance, store, name, "report"))
                .transpose()?,
            defer_timers: exports
                .timers
                .as_ref()
                .map(|name| function(instance, store, name, "defer"))
                .transpose()?,
            strings: exports.strings.as_ref().map(|name| Strings::find(instance, store, name)).transpose()?,
            handover: exports
                .handover
                .as_ref()
                .map(|name| Handover::find(instance, store, name))
                .transpose()?,
        })
    }
}
