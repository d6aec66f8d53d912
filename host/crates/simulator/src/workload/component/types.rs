//! Rust bindings for the types of `wit/workload.wit`. Arguments are borrowed, so they are copied only once,
//! into the component's memory.

use serde::Serialize;
use wasmtime::component::{ComponentType, Lift, Lower};

/// The WIT type `types.operation`, as an argument to the component.
#[derive(Clone, Copy, Debug, ComponentType, Lower)]
#[component(record)]
pub(super) struct Asked<'a> {
    pub f: &'a str,
    pub value: &'a str,
}

/// The WIT type `types.operation`, as a result from the component.
#[derive(Clone, Debug, ComponentType, Lift)]
#[component(record)]
pub(super) struct Operation {
    pub f: String,
    pub value: String,
}

/// The WIT type `types.kind`.
#[derive(Clone, Copy, Debug, ComponentType, Lower)]
#[component(enum)]
#[repr(u8)]
pub(super) enum Kind {
    #[component(name = "invoke")]
    Invoke,
    #[component(name = "ok")]
    Ok,
    #[component(name = "fail")]
    Fail,
    #[component(name = "info")]
    Info,
}

/// The WIT type `types.entry`.
#[derive(Clone, Copy, Debug, ComponentType, Lower)]
#[component(record)]
pub(super) struct Entry<'a> {
    pub index: u64,
    #[component(name = "time-ns")]
    pub time_ns: u64,
    pub kind: Kind,
    pub process: u64,
    pub f: &'a str,
    pub value: &'a str,
    pub error: &'a str,
    #[component(name = "is-final")]
    pub is_final: bool,
}

/// The WIT type `types.finding`.
#[derive(Clone, Debug, ComponentType, Lift)]
#[component(record)]
pub(super) struct Finding {
    pub rule: String,
    pub text: String,
    pub involved: Vec<(u64, String)>,
}

/// The WIT type `definition.operation-kind`.
#[derive(Clone, Debug, ComponentType, Lift)]
#[component(record)]
pub(super) struct OperationKind {
    pub name: String,
    #[component(name = "is-read")]
    pub is_read: bool,
    #[component(name = "may-always-fail")]
    pub may_always_fail: bool,
}

/// The WIT type `definition.option-kind`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ComponentType, Lift)]
#[component(record)]
pub struct OptionKind {
    /// The option's name.
    pub name: String,
    /// A one-sentence description.
    pub about: String,
    /// The default value.
    pub default: String,
}

/// The WIT type `definition.freshness`.
#[derive(Clone, Copy, Debug, ComponentType, Lift)]
#[component(variant)]
pub(super) enum Freshness {
    #[component(name = "fresh")]
    Fresh,
    #[component(name = "stale")]
    Stale(u32),
    #[component(name = "by-session")]
    BySession,
}

/// The WIT type `definition.judge`.
#[derive(Clone, Debug, ComponentType, Lift)]
#[component(variant)]
pub(super) enum Judge {
    #[component(name = "set-full")]
    SetFull(String),
    #[component(name = "counter")]
    Counter,
    #[component(name = "unique-ids")]
    UniqueIds,
    #[component(name = "list-append")]
    ListAppend(Vec<String>),
    #[component(name = "rw-register")]
    RwRegister(Vec<String>),
    #[component(name = "kafka")]
    Kafka,
    #[component(name = "availability")]
    Availability(f64),
    #[component(name = "registers")]
    Registers,
    #[component(name = "model")]
    Model(Freshness),
    #[component(name = "by-itself")]
    ByItself,
}

/// The WIT type `definition.check`.
#[derive(Clone, Debug, ComponentType, Lift)]
#[component(record)]
pub(super) struct Check {
    pub name: String,
    pub judge: Judge,
    #[component(name = "is-projected")]
    pub is_projected: bool,
}

wasmtime::component::flags! {
    Watched {
        #[component(name = "messages")]
        const MESSAGES;
        #[component(name = "states")]
        const STATES;
    }
}

/// The WIT type `definition.description`.
#[derive(Clone, Debug, ComponentType, Lift)]
#[component(record)]
pub(super) struct Description {
    pub operations: Vec<OperationKind>,
    pub options: Vec<OptionKind>,
    pub checks: Vec<Check>,
    #[component(name = "has-final-phase")]
    pub has_final_phase: bool,
    pub watches: Watched,
}

/// The WIT type `client.context`.
#[derive(Clone, Copy, Debug, ComponentType, Lower)]
#[component(record)]
pub(super) struct Context<'a> {
    pub nodes: &'a [String],
    pub workers: u32,
    #[component(name = "latency-ms")]
    pub latency_ms: u64,
    pub options: &'a [(&'a str, String)],
}

/// The WIT type `client.behaviour`.
#[derive(Clone, Copy, Debug, ComponentType, Lift)]
#[component(record)]
pub(super) struct Behaviour {
    #[component(name = "timeout-ms")]
    pub timeout_ms: u64,
    #[component(name = "is-reusable")]
    pub is_reusable: bool,
    #[component(name = "maps-errors")]
    pub maps_errors: bool,
}

/// The WIT type `client.step`.
#[derive(Clone, Debug, ComponentType, Lift)]
#[component(variant)]
pub(super) enum Step {
    #[component(name = "request")]
    Request(String),
    #[component(name = "ok")]
    Ok(String),
    #[component(name = "fail")]
    Fail(String),
    #[component(name = "info")]
    Info(String),
    #[component(name = "crash")]
    Crash,
}

/// The WIT type `client.final-operation`.
#[derive(Clone, Debug, ComponentType, Lift)]
#[component(record)]
pub(super) struct FinalOperation {
    pub operation: Operation,
    #[component(name = "after-ms")]
    pub after_ms: u64,
}

/// The WIT type `model.transition`.
#[derive(Clone, Debug, ComponentType, Lift)]
#[component(record)]
pub(super) struct Transition {
    pub state: Vec<u8>,
    pub outcome: String,
}

/// The WIT type `monitor.message`.
#[derive(Clone, Copy, Debug, ComponentType, Lower)]
#[component(record)]
pub(super) struct Message<'a> {
    pub src: &'a str,
    pub dest: &'a str,
    pub body: &'a str,
}

/// The WIT type `monitor.node-state`.
#[derive(Clone, Copy, Debug, ComponentType, Lower)]
#[component(record)]
pub(super) struct NodeState<'a> {
    pub node: &'a str,
    pub state: &'a str,
}

/// The WIT type `monitor.event`.
#[derive(Clone, Copy, Debug, ComponentType, Lower)]
#[component(variant)]
pub(super) enum Event<'a> {
    #[component(name = "sent")]
    Sent(Message<'a>),
    #[component(name = "received")]
    Received(Message<'a>),
    #[component(name = "changed")]
    Changed(NodeState<'a>),
}
