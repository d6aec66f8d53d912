//! Connects the SDK to `wit/node.wit`: the exports drive one [`Instance`], and the imports are its [`Host`].

use std::any::Any;
use std::marker::PhantomData;
use std::sync::{Mutex, MutexGuard, OnceLock};

use crate::assert;
use crate::bindings::inspection::exports::glomers::node::inspect;
use crate::bindings::migration::exports::glomers::node::migrate;
use crate::bindings::plugin::exports::glomers::node::{batch, events, expiry, node};
use crate::bindings::plugin::glomers::node::types::{Context as WitContext, Failure};
use crate::bindings::plugin::glomers::node::{disk, host as imports, kv, oracle};
use crate::bindings::swapping::exports::glomers::node::handover;
use crate::error::Error;
use crate::executor::lock;
use crate::handler::Handler;
use crate::host::{
    CallId, Change, Context, DiskError, Entry, Host, Incoming, Level, Operation, Outcome, RequestId, Store,
    TimerId,
};
use crate::inspect::Inspect;
use crate::instance::Instance;
use crate::migrate::{Migrate, Saved};
use crate::settings::Settings;

/// Implements the component's exports for its single node, whose handler is `S`.
pub struct Component<S>(PhantomData<S>);

/// A type-erased [`Instance`], which is needed because a static cannot be generic.
trait Events: Any + Send + Sync {
    fn on_message(&self, message: Incoming);
    fn on_reply(&self, call: CallId, outcome: Outcome);
    fn on_timer(&self, timer: TimerId);
    fn on_expired(&self, request: RequestId);
}

impl<S: Handler> Events for Instance<S> {
    fn on_message(&self, message: Incoming) {
        self.on_message(message);
    }

    fn on_reply(&self, call: CallId, outcome: Outcome) {
        self.on_reply(call, outcome);
    }

    fn on_timer(&self, timer: TimerId) {
        self.on_timer(timer);
    }

    fn on_expired(&self, request: RequestId) {
        self.on_expired(request);
    }
}

static INSTANCE: OnceLock<Box<dyn Events>> = OnceLock::new();

fn instance() -> &'static dyn Events {
    INSTANCE.get().expect("the host calls init first").as_ref()
}

impl<S: Handler> node::Guest for Component<S> {
    fn init(context: node::Context) -> Result<(), String> {
        install(Instance::<S>::start(Imports, begin(context)))
    }

    fn on_message(message: node::Message) {
        instance().on_message(Incoming { src: message.src, request: message.request, body: message.body });
    }
}

impl<S: Handler> batch::Guest for Component<S> {
    fn on_messages(text: String, messages: Vec<batch::Entry>) -> batch::Answers {
        let instance = instance();
        batched_replies()
            .replace(batch::Answers { text: String::new(), answers: Vec::with_capacity(messages.len()) });
        let mut rest = text.as_str();
        let mut take = |bytes| {
            let (taken, after) = rest.split_at(bytes as usize);
            rest = after;
            taken.to_owned()
        };
        for batch::Entry { src, body, request } in messages {
            instance.on_message(Incoming { src: take(src), request, body: take(body) });
        }
        batched_replies().take().expect("they are gathered since the beginning")
    }
}

/// The longest reply that is batched. Copying a longer one costs more than a separate host call.
const MAX_BATCHED_REPLY_BYTES: usize = 2048;

/// The replies that are collected during a batch of messages, to be returned to the host together.
static BATCHED_REPLIES: Mutex<Option<batch::Answers>> = Mutex::new(None);

fn batched_replies() -> MutexGuard<'static, Option<batch::Answers>> {
    BATCHED_REPLIES.lock().expect("a panic ends the component")
}

/// Sends the replies collected so far, so that they stay ahead of the next message.
fn flush_replies() {
    let mut batched_replies = batched_replies();
    let Some(batch::Answers { text, answers }) = &mut *batched_replies else { return };
    let mut rest = &text[..];
    for batch::Answer { request, body } in answers.drain(..) {
        let (body, after) = rest.split_at(body as usize);
        imports::reply(request, body);
        rest = after;
    }
    text.clear();
}

/// Sets up the component before any of the plugin's code runs.
fn begin(context: WitContext) -> Context {
    std::panic::set_hook(Box::new(log_panic));
    assert::declare_all();
    Context {
        node_id: context.node_id,
        node_ids: context.node_ids,
        settings: Settings::new(context.settings),
    }
}

/// Makes an instance the one node of this component.
fn install<S: Handler>(instance: crate::error::Result<Instance<S>>) -> Result<(), String> {
    let instance = instance.map_err(|error| error.text)?;
    INSTANCE.set(Box::new(instance)).map_err(|_| "the node is already running".to_owned())
}

/// The instance, downcast to its concrete type.
fn instance_of<S: Handler>() -> &'static Instance<S> {
    let instance: &dyn Any = instance();
    instance.downcast_ref().expect("there is one handler in a component")
}

impl<S: Inspect> inspect::Guest for Component<S> {
    fn state() -> String {
        crate::hash_keys::preserved(|| instance_of::<S>().inspect())
    }
}

impl<S: Migrate> migrate::Guest for Component<S> {
    fn save() -> Result<Option<migrate::Saved>, String> {
        let saved = instance_of::<S>().save().map_err(|error| error.text)?;
        Ok(saved.map(|Saved { version, bytes }| migrate::Saved { version, bytes }))
    }

    fn load(context: WitContext, saved: migrate::Saved) -> Result<(), String> {
        let saved = Saved { version: saved.version, bytes: saved.bytes };
        install(Instance::<S>::load(Imports, begin(context), &saved))
    }
}

/// What `prepare` leaves for `restore`: the context, and the initial state as JSON.
static PREPARED: Mutex<Option<(Context, Option<String>)>> = Mutex::new(None);

impl<S: Migrate> handover::Guest for Component<S> {
    fn snapshot() -> Result<Option<handover::State>, String> {
        let node = instance_of::<S>().node();
        let Saved { version, bytes } =
            crate::migrate::save(node.runtime(), &*node.state()).map_err(|error| error.text)?;
        Ok(Some(handover::State { version, bytes }))
    }

    fn pending() -> Vec<handover::Work> {
        // There is no instance before `restore`, and `init` cannot start a task.
        if INSTANCE.get().is_none() {
            return Vec::new();
        }
        crate::work::pending(instance_of::<S>().node().runtime())
    }

    fn prepare(context: WitContext, with_init: bool) -> Result<(), String> {
        let context = begin(context);
        let initial = with_init.then(|| S::init(&context)).transpose().map_err(|error| error.text)?;
        let initial = initial.as_ref().map(serde_json::to_string).transpose();
        let initial = initial.map_err(|error| format!("the initial state cannot be saved: {error}"))?;
        *lock(&PREPARED) = Some((context, initial));
        Ok(())
    }

    fn restore(handover::State { version, bytes }: handover::State) -> Result<(), String> {
        let (context, initial) = lock(&PREPARED).take().ok_or("the host must call `prepare` first")?;
        install(Instance::<S>::restore(Imports, context, &Saved { version, bytes }, initial.as_deref()))
    }

    fn start() -> Result<(), String> {
        instance_of::<S>().resume().map_err(|error| error.text)
    }

    /// A panic always traps, so probation changes nothing.
    fn set_probation(_: bool) {}
}

impl<S: Handler> events::Guest for Component<S> {
    fn on_reply(call: CallId, outcome: Result<String, Failure>) {
        instance().on_reply(call, outcome.map_err(|failure| Error::new(failure.code, failure.text)));
    }

    fn on_timer(timer: TimerId) {
        instance().on_timer(timer);
    }
}

impl<S: Handler> expiry::Guest for Component<S> {
    fn on_expired(request: RequestId) {
        instance().on_expired(request);
    }
}

/// Logs a panic's message and location, because the trap that follows reports only "unreachable".
fn log_panic(panic: &std::panic::PanicHookInfo<'_>) {
    let reason = panic.payload_as_str().unwrap_or("no reason given");
    let text = match panic.location() {
        Some(location) => format!("panicked at {location}: {reason}"),
        None => format!("panicked: {reason}"),
    };
    imports::log(imports::Level::Error, &text);
}

/// The [`Host`] that calls the component's imports.
struct Imports;

impl Host for Imports {
    fn send(&self, dest: &str, body: &str) {
        flush_replies();
        imports::send(dest, body);
    }

    fn reply(&self, request: RequestId, body: &str) {
        if body.len() <= MAX_BATCHED_REPLY_BYTES
            && let Some(batch::Answers { text, answers }) = &mut *batched_replies()
        {
            text.push_str(body);
            answers.push(batch::Answer { request, body: body.len() as u32 });
            return;
        }
        flush_replies();
        imports::reply(request, body);
    }

    fn fail(&self, to: RequestId, error: &Error) {
        flush_replies();
        imports::fail(to, &Failure { code: error.code.number(), text: error.text.clone() });
    }

    fn call(&self, operation: &Operation, timeout_ms: u32) -> CallId {
        flush_replies();
        match operation {
            Operation::Request { dest, body } => imports::call(dest, body, timeout_ms),
            Operation::Read { store, key } => kv::read(service(*store), key, timeout_ms),
            Operation::Write { store, key, value } => kv::write(service(*store), key, value, timeout_ms),
            Operation::Cas { store, key, from, to, create } => {
                kv::cas(service(*store), key, from, to, *create, timeout_ms)
            }
            Operation::Timestamp => oracle::timestamp(timeout_ms),
        }
    }

    fn set_timer(&self, after_ms: u32) -> TimerId {
        imports::set_timer(after_ms)
    }

    fn cancel_timer(&self, timer: TimerId) {
        imports::cancel_timer(timer);
    }

    fn disk_read(&self, key: &[u8]) -> Result<Option<Vec<u8>>, DiskError> {
        disk::read(key).map_err(disk_error)
    }

    fn disk_scan(&self, start: &[u8], end: Option<&[u8]>, limit: u32) -> Result<Vec<Entry>, DiskError> {
        disk::scan(start, end, limit).map_err(disk_error)
    }

    fn disk_write(&self, mut changes: Vec<Change>, is_whole: bool) -> Result<(), DiskError> {
        if !is_whole && changes.len() == 1 {
            let (key, value) = changes.remove(0);
            return match value {
                Some(value) => disk::write(&key, &value).map_err(disk_error),
                None => {
                    disk::remove(&key);
                    Ok(())
                }
            };
        }
        let changes: Vec<_> = changes.into_iter().map(|(key, value)| disk::Change { key, value }).collect();
        disk::write_all(&changes).map_err(disk_error)
    }

    fn disk_sync(&self) -> CallId {
        disk::sync()
    }

    fn now(&self) -> u64 {
        imports::now()
    }

    fn random(&self) -> u64 {
        imports::random()
    }

    fn log(&self, level: Level, text: &str) {
        let level = match level {
            Level::Trace => imports::Level::Trace,
            Level::Debug => imports::Level::Debug,
            Level::Info => imports::Level::Info,
            Level::Warn => imports::Level::Warn,
            Level::Error => imports::Level::Error,
        };
        imports::log(level, text);
    }
}

fn disk_error(error: disk::Error) -> DiskError {
    match error {
        disk::Error::Full => DiskError::Full,
        disk::Error::TooLarge => DiskError::TooLarge,
        disk::Error::Unreadable => DiskError::Unreadable,
    }
}

fn service(store: Store) -> kv::Store {
    match store {
        Store::Linearizable => kv::Store::Linearizable,
        Store::Sequential => kv::Store::Sequential,
        Store::LastWriteWins => kv::Store::LastWriteWins,
    }
}
