//! The component's exports, which drive one [`Workload`].

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::marker::PhantomData;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::step::to_json;
use super::{
    Check, Context, Description, Draws, Entry, Event, Finding, Judge, Kind, Message, Model, Monitor,
    Projection, Reply, Step, Workload,
};
use crate::bindings::judging::exports::glomers::workload::judge;
use crate::bindings::modelling::exports::glomers::workload::model;
use crate::bindings::monitoring::exports::glomers::workload::monitor;
use crate::bindings::projecting::exports::glomers::workload::projection;
use crate::bindings::workload::exports::glomers::workload::{client, definition};
use crate::bindings::workload::glomers::workload::types;
use crate::error::Error;

/// Implements the component's exports for its single workload, `W`.
pub struct Component<W>(PhantomData<W>);

thread_local! {
    static STARTED: RefCell<Option<Box<dyn Any>>> = const { RefCell::new(None) };
    static IS_OBSERVING: Cell<bool> = const { Cell::new(true) };
}

/// The default for [`Workload::observe`]. It signals that the host need not call it again.
pub(super) fn observe_nothing() {
    IS_OBSERVING.set(false);
}

/// Calls `act` with the component's workload.
fn with<W: 'static, R>(act: impl FnOnce(&mut W) -> R) -> R {
    STARTED.with_borrow_mut(|started| {
        let workload = started.as_mut().expect("the host calls start first");
        act(workload.downcast_mut().expect("there is one workload in a component"))
    })
}

/// Converts an operation to a history's `f` and value. serde writes an enum as `"name"` or `{"name":value}`.
fn operation(operation: &impl Serialize) -> types::Operation {
    let text = to_json(operation);
    match text
        .strip_prefix("{\"")
        .and_then(|rest| rest.strip_suffix('}'))
        .and_then(|rest| rest.split_once("\":"))
    {
        Some((f, value)) => types::Operation { f: f.to_owned(), value: value.to_owned() },
        None => types::Operation { f: text.trim_matches('"').to_owned(), value: "null".to_owned() },
    }
}

fn read<O: DeserializeOwned>(operation: &types::Operation) -> Result<O, String> {
    let text = format!(r#"{{"{}":{}}}"#, operation.f, operation.value);
    serde_json::from_str(&text).map_err(|error| error.to_string())
}

/// Parses an operation that has already been validated.
fn parse_validated<O: DeserializeOwned>(operation: &types::Operation) -> O {
    read(operation).unwrap_or_else(|error| {
        panic!(
            "{} with the value {} is not an operation of this workload: {error}",
            operation.f, operation.value
        )
    })
}

fn value(json: &str) -> Value {
    serde_json::from_str(json).expect("the host hands over JSON")
}

fn entry(entry: types::Entry) -> Entry {
    Entry {
        index: entry.index,
        time: Duration::from_nanos(entry.time_ns),
        kind: match entry.kind {
            types::Kind::Invoke => Kind::Invoke,
            types::Kind::Ok => Kind::Ok,
            types::Kind::Fail => Kind::Fail,
            types::Kind::Info => Kind::Info,
        },
        process: entry.process,
        f: entry.f,
        value: value(&entry.value),
        error: value(&entry.error),
        is_final: entry.is_final,
    }
}

fn step(step: Step) -> client::Step {
    match step {
        Step::Request(body) => client::Step::Request(body),
        Step::Ok(result) => client::Step::Ok(result),
        Step::Fail(reason) => client::Step::Fail(reason),
        Step::Info(reason) => client::Step::Info(reason),
        Step::Crash => client::Step::Crash,
    }
}

fn checker_for(check: Check) -> definition::Judge {
    use definition::{Freshness, Judge};
    match check {
        Check::Linearizable => Judge::Model(Freshness::Fresh),
        Check::StaleReads(lag) => Judge::Model(Freshness::Stale(lag.as_millis() as u32)),
        Check::SessionReads => Judge::Model(Freshness::BySession),
        Check::Judge => Judge::ByItself,
        Check::SetFull(add) => Judge::SetFull(add),
        Check::Counter => Judge::Counter,
        Check::UniqueIds => Judge::UniqueIds,
        Check::ListAppend(models) => Judge::ListAppend(models),
        Check::RwRegister(models) => Judge::RwRegister(models),
        Check::Kafka => Judge::Kafka,
        Check::Availability(fraction) => Judge::Availability(fraction),
        Check::Registers => Judge::Registers,
    }
}

impl<W: Workload> definition::Guest for Component<W> {
    fn describe() -> definition::Description {
        let description = W::describe();
        let flag_if = |is_set, watched| if is_set { watched } else { definition::Watched::empty() };
        let watches = flag_if(description.watches_messages, definition::Watched::MESSAGES)
            | flag_if(description.watches_states, definition::Watched::STATES);
        let Description { operations, options, checks, has_final_phase, .. } = description;
        let kind =
            |(name, is_read, may_always_fail)| definition::OperationKind { name, is_read, may_always_fail };
        let option = |[name, about, default]: [String; 3]| definition::OptionKind { name, about, default };
        let check =
            |(name, check, is_projected)| definition::Check { name, judge: checker_for(check), is_projected };
        definition::Description {
            operations: operations.into_iter().map(kind).collect(),
            options: options.into_iter().map(option).collect(),
            checks: checks.into_iter().map(check).collect(),
            has_final_phase,
            watches,
        }
    }
}

impl<W: Workload> client::Guest for Component<W> {
    fn start(context: client::Context) -> Result<client::Behaviour, String> {
        let context = Context {
            nodes: context.nodes,
            workers: context.workers as usize,
            latency: Duration::from_millis(context.latency_ms),
            options: context.options,
        };
        let workload = W::start(&context)?;
        let clients = workload.clients();
        STARTED.set(Some(Box::new(workload)));
        Ok(client::Behaviour {
            timeout_ms: clients.timeout.as_millis() as u64,
            is_reusable: clients.are_reusable,
            maps_errors: clients.map_errors,
        })
    }

    fn accept(invocation: types::Operation) -> Result<(), String> {
        read::<W::Operation>(&invocation).map(drop)
    }

    fn setup(node: String) -> Option<String> {
        with(|workload: &mut W| workload.setup(&node)).map(|body| body.to_string())
    }

    fn set_up(node: String, reply: String) -> Result<(), String> {
        with(|workload: &mut W| workload.set_up(&node, &Reply::new(reply)))
    }

    fn next(worker: u32, elapsed_ms: u64) -> Option<types::Operation> {
        let elapsed = Duration::from_millis(elapsed_ms);
        let next = with(|workload: &mut W| workload.next(worker as usize, elapsed, &mut Draws::of_run()));
        next.as_ref().map(operation)
    }

    fn next_final(worker: u32, elapsed_ms: u64) -> Option<client::FinalOperation> {
        let elapsed = Duration::from_millis(elapsed_ms);
        let (next, after) = with(|workload: &mut W| workload.next_final(worker as usize, elapsed))?;
        Some(client::FinalOperation { operation: operation(&next), after_ms: after.as_millis() as u64 })
    }

    fn begin(worker: u32, invocation: types::Operation) -> client::Step {
        step(with(|workload: &mut W| workload.begin(worker as usize, &parse_validated(&invocation))))
    }

    fn reply(worker: u32, invocation: types::Operation, reply: String) -> Result<client::Step, String> {
        let reply = Reply::new(reply);
        with(|workload: &mut W| workload.reply(worker as usize, &parse_validated(&invocation), &reply))
            .map(step)
    }

    fn refuse(worker: u32, invocation: types::Operation, code: i64, text: String) -> Option<client::Step> {
        let error = Error::new(u32::try_from(code).unwrap_or(u32::MAX), text);
        with(|workload: &mut W| workload.refuse(worker as usize, &parse_validated(&invocation), &error))
            .map(step)
    }

    fn observe(worker: u32, completion: types::Entry) -> bool {
        with(|workload: &mut W| workload.observe(worker as usize, &entry(completion)));
        IS_OBSERVING.get()
    }

    fn reconnect(worker: u32) {
        with(|workload: &mut W| workload.reconnect(worker as usize));
    }
}

impl<W: Model> model::Guest for Component<W> {
    fn part(invocation: types::Operation) -> String {
        with(|workload: &mut W| workload.part(&parse_validated(&invocation))).to_string()
    }

    fn initial(part: String) -> Vec<u8> {
        to_json(&with(|workload: &mut W| workload.initial(&value(&part)))).into_bytes()
    }

    fn step(state: Vec<u8>, invocation: types::Operation, seen: Option<String>) -> Vec<model::Transition> {
        let state = serde_json::from_slice(&state).expect("a state is read as it was written");
        let seen = seen.as_deref().map(value);
        let next =
            with(|workload: &mut W| workload.step(state, &parse_validated(&invocation), seen.as_ref()));
        let transition = |(state, outcome): (W::State, Value)| model::Transition {
            state: to_json(&state).into_bytes(),
            outcome: outcome.to_string(),
        };
        next.into_iter().map(transition).collect()
    }
}

fn findings(found: Vec<Finding>) -> Vec<types::Finding> {
    let finding = |Finding { rule, text, involved }| types::Finding { rule, text, involved };
    found.into_iter().map(finding).collect()
}

impl<W: Monitor> monitor::Guest for Component<W> {
    fn observe(time_ns: i64, event: monitor::Event) -> Vec<types::Finding> {
        let message = |monitor::Message { src, dest, body }| Message { src, dest, body: value(&body) };
        let event = match event {
            monitor::Event::Sent(sent) => Event::Sent(message(sent)),
            monitor::Event::Received(received) => Event::Received(message(received)),
            monitor::Event::Changed(monitor::NodeState { node, state }) => {
                Event::Changed { node, state: value(&state) }
            }
        };
        findings(with(|workload: &mut W| workload.watch(time_ns, &event)))
    }
}

impl<W: Judge> judge::Guest for Component<W> {
    fn judge(history: Vec<types::Entry>) -> Vec<types::Finding> {
        let history: Vec<Entry> = history.into_iter().map(entry).collect();
        findings(with(|workload: &mut W| workload.judge(&history)))
    }
}

impl<W: Projection> projection::Guest for Component<W> {
    fn project(check: String, shown: types::Entry) -> Option<types::Operation> {
        let (f, value) = with(|workload: &mut W| workload.project(&check, &entry(shown)))?;
        Some(types::Operation { f, value: value.to_string() })
    }
}
