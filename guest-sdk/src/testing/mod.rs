//! A cluster in memory, in virtual time, for a plugin's unit tests.
//!
//! It runs the same handlers as the component does. Messages between nodes take as long as the test says and
//! can be lost, duplicated and cut off; nodes can be killed and restarted. Nothing happens except in
//! [`Cluster::advance`] and [`Cluster::request`].
//!
//! The seed controls the network and [`Node::random`](crate::Node::random) only. Handlers run natively, so a
//! run is not repeatable if they or their libraries use other randomness, `HashMap` order or the system
//! clock. [`Simulation`] runs the compiled plugin in the host's sandbox, where those are deterministic too.
//!
//! [`Cluster`] has no generators and no checkers, and all three key-value services are linearizable, which is
//! the simplest behaviour that each of them allows.
//!
//! A panic or a broken assertion fails the test, even if the plugin catches it. An event that lasts for 60 s,
//! or for the seconds in `GLOMERS_SPIN_LIMIT`, ends the test's process. If the plugin exports `migrate`, a
//! state that cannot be saved causes a warning.

mod disk;
mod faults;
mod network;
mod observation;
mod operator;
pub(crate) mod panics;
mod services;
mod sim_host;
mod simulation;
mod state_check;
mod storm;
mod watchdog;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::Value;

use crate::assert;
use crate::error::{Error, ErrorCode, Result};
use crate::executor::lock;
use crate::handler::Handler;
use crate::host::{CallId, Context, Incoming, Operation, Outcome, TimerId};
use crate::instance::Instance;
use crate::random::Random;
use crate::settings::Settings;
use disk::Disk;
use network::Network;
use services::Services;
use sim_host::{Effect, SimHost};
use storm::StormCounters;

pub use simulation::{Simulation, SimulationError};
#[doc(hidden)]
pub use state_check::register_swappable;

/// How long [`Cluster::request`] waits for an answer, in virtual time: as long as Maelstrom's clients do.
pub const CLIENT_TIMEOUT: Duration = Duration::from_secs(5);

/// How long Maelstrom lets a cluster settle before the final reads.
pub const QUIESCENCE: Duration = Duration::from_secs(10);

/// The virtual time after which a client's request expires, the same as the default of `host`. A later reply
/// is dropped.
pub const REQUEST_TIMEOUT: Duration = Duration::from_millis(4900);

/// The name under which the test itself sends requests.
const CLIENT: &str = "c1";

/// An ID that no request has, so that a reply to it is dropped.
const NO_REQUEST: u64 = 0;

/// The initial configuration of a test cluster.
#[derive(Clone, Debug)]
pub struct Config {
    /// How many nodes there are. They are called `n1`, `n2`, …
    pub nodes: usize,
    /// The plugin's settings: pairs of key and value.
    pub settings: Vec<(String, String)>,
    /// How long a message takes between nodes or to a service. Messages to and from clients have no latency.
    pub latency: Duration,
    /// The seed of every random choice: loss, duplication, jitter, and [`Node::random`](crate::Node::random).
    pub seed: u64,
}

impl Default for Config {
    /// One node, no settings, no latency, seed 0.
    fn default() -> Self {
        Config { nodes: 1, settings: Vec::new(), latency: Duration::ZERO, seed: 0 }
    }
}

/// An in-memory cluster: nodes that run the handler `S`, their network and the services. The test acts as the
/// client.
pub struct Cluster<S: Handler> {
    config: Config,
    names: Vec<String>,
    members: BTreeMap<String, Member<S>>,
    disks: BTreeMap<String, Arc<Mutex<Disk>>>,
    /// Decides which unsynced writes survive a crash.
    crashes: Random,
    sync_latency: Duration,
    network: Network,
    services: Services,
    /// Virtual time in nanoseconds, shared with the nodes' clocks.
    now: Arc<AtomicU64>,
    /// The scheduled events, ordered by time and then by the order in which they were scheduled.
    queue: BTreeMap<(u64, u64), Event>,
    next_event: u64,
    storm: StormCounters,
    /// The sender of each open request, by the request's ID.
    requesters: BTreeMap<u64, Requester>,
    next_request: u64,
    /// The replies that the test has not yet taken, by request ID.
    answers: BTreeMap<u64, Outcome>,
    messages_sent: u64,
    /// The `sometimes!` and `reachable!` assertions that have been satisfied.
    seen: BTreeSet<&'static str>,
}

/// One node: alive, or dead until it is restarted.
struct Member<S: Handler> {
    instance: Option<Instance<S>>,
    host: Arc<SimHost>,
    incarnation: u64,
    /// How many events this incarnation has handled.
    events: u64,
}

impl<S: Handler> Member<S> {
    fn check_state(&self) {
        if let Some(instance) = &self.instance {
            state_check::warn(instance.node());
        }
    }
}

impl<S: Handler> Drop for Member<S> {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            self.check_state();
        }
    }
}

/// The sender of an open request: the test, or one incarnation of a node.
#[derive(Clone)]
enum Requester {
    Client,
    Node { name: String, incarnation: u64, call: CallId },
}

#[derive(Clone)]
enum Event {
    Message { src: String, dest: String, request: Option<u64>, body: String },
    Service { operation: Operation, request: u64 },
    Answer { request: u64, outcome: Outcome },
    Timeout { request: u64 },
    Timer { name: String, incarnation: u64, timer: TimerId },
    Expiry { name: String, incarnation: u64, request: u64 },
    Synced { name: String, incarnation: u64, call: CallId },
}

/// A request that the test has sent with [`Cluster::submit`], and whose answer it can ask for later.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ticket(u64);

impl<S: Handler> Cluster<S> {
    /// A cluster of this many nodes, without settings or latency.
    ///
    /// # Panics
    /// If a node does not start.
    pub fn new(nodes: usize) -> Self {
        Cluster::start(Config { nodes, ..Config::default() }).expect("the nodes start")
    }

    /// Starts a cluster. The first error of a node's [`Handler::init`] is returned.
    pub fn start(config: Config) -> Result<Self> {
        let names: Vec<String> = (1..=config.nodes).map(|number| format!("n{number}")).collect();
        let mut cluster = Cluster {
            network: Network::new(config.latency, config.seed),
            disks: BTreeMap::new(),
            crashes: Random::new(config.seed),
            sync_latency: Duration::ZERO,
            config,
            names: names.clone(),
            members: BTreeMap::new(),
            services: Services::default(),
            now: Arc::default(),
            queue: BTreeMap::new(),
            next_event: 0,
            storm: StormCounters::default(),
            requesters: BTreeMap::new(),
            next_request: 1,
            answers: BTreeMap::new(),
            messages_sent: 0,
            seen: BTreeSet::new(),
        };
        for name in &names {
            cluster.boot(name, 0)?;
        }
        Ok(cluster)
    }

    /// Advances virtual time by `duration`, and runs all events that become due.
    ///
    /// # Panics
    /// If the nodes generate so many events that virtual time cannot advance.
    #[track_caller]
    pub fn advance(&mut self, duration: Duration) {
        let until = self.now() + duration;
        while self.step(until) {}
        self.now.store(nanos(until), Ordering::Relaxed);
    }

    /// Sends a client request, and advances time until its reply arrives. Returns error 0 after
    /// [`CLIENT_TIMEOUT`].
    #[track_caller]
    pub fn request(&mut self, dest: &str, body: Value) -> Result<Value> {
        let answer = self.request_raw(dest, &body.to_string())?;
        Ok(serde_json::from_str(&answer).expect("the SDK writes JSON"))
    }

    /// Like [`Cluster::request`], but with JSON text, for values that [`Value`] does not preserve.
    #[track_caller]
    pub fn request_raw(&mut self, dest: &str, body: &str) -> Result<String> {
        let ticket = self.submit(dest, body);
        let until = self.now() + CLIENT_TIMEOUT;
        while !self.answers.contains_key(&ticket.0) && self.step(until) {}
        self.answer(ticket).unwrap_or_else(|| {
            self.now.store(nanos(until), Ordering::Relaxed);
            Err(Error::new(ErrorCode::Timeout, "no answer"))
        })
    }

    /// Sends a request from a client, without waiting.
    pub fn submit(&mut self, dest: &str, body: &str) -> Ticket {
        let request = self.open_request(Requester::Client);
        let body = with_msg_id(body, request);
        self.schedule(
            Duration::ZERO,
            Event::Message { src: CLIENT.into(), dest: dest.into(), request: Some(request), body },
        );
        Ticket(request)
    }

    /// Takes the reply to a submitted request, if it has arrived.
    pub fn answer(&mut self, ticket: Ticket) -> Option<Outcome> {
        self.answers.remove(&ticket.0)
    }

    /// Sends a client message that expects no reply.
    pub fn send(&mut self, dest: &str, body: Value) {
        let (src, dest) = (CLIENT.into(), dest.into());
        self.schedule(Duration::ZERO, Event::Message { src, dest, request: None, body: body.to_string() });
    }

    fn member(&self, name: &str) -> &Member<S> {
        self.members.get(name).unwrap_or_else(|| panic!("there is no node {name}"))
    }

    fn boot(&mut self, name: &str, incarnation: u64) -> Result<()> {
        let seed = self.config.seed ^ network::hash(name, incarnation);
        let disk = self.disks.entry(name.to_owned()).or_default().clone();
        let host = Arc::new(SimHost::new(self.now.clone(), seed, disk));
        let context = Context {
            node_id: name.to_owned(),
            node_ids: self.names.clone(),
            settings: Settings::new(self.config.settings.clone()),
        };
        let instance = Some(run_plugin(name, || Instance::start(host.clone(), context))?);
        self.members.insert(name.to_owned(), Member { instance, host, incarnation, events: 0 });
        self.apply_effects(name);
        Ok(())
    }

    fn schedule(&mut self, after: Duration, event: Event) {
        let time = nanos(self.now() + after);
        self.queue.insert((time, self.next_event), event);
        self.next_event += 1;
    }

    fn open_request(&mut self, requester: Requester) -> u64 {
        let request = self.next_request;
        self.next_request += 1;
        self.requesters.insert(request, requester);
        request
    }

    /// Runs the next event. Returns `false` if none is due by `until`.
    #[track_caller]
    fn step(&mut self, until: Duration) -> bool {
        let Some(next) = self.queue.first_entry().filter(|next| next.key().0 <= nanos(until)) else {
            return false;
        };
        self.now.store(next.key().0, Ordering::Relaxed);
        let event = next.remove();
        self.count_event(&event);
        match event {
            Event::Message { src, dest, request, body } => {
                if let (Some(request), CLIENT) = (request, &*src)
                    && let Some(Member { incarnation, .. }) = self.members.get(&dest)
                {
                    let expiry = Event::Expiry { name: dest.clone(), incarnation: *incarnation, request };
                    self.schedule(REQUEST_TIMEOUT, expiry);
                }
                self.deliver(&dest, None, |node| node.on_message(Incoming { src, request, body }));
            }
            Event::Service { operation, request } => {
                let Some(outcome) = self.services.serve(&operation) else { return true };
                self.messages_sent += 1;
                let latency = self.network.delay();
                self.schedule(latency, Event::Answer { request, outcome });
            }
            Event::Answer { request, outcome } => self.complete_request(request, outcome),
            Event::Timeout { request } => {
                self.complete_request(request, Err(Error::new(ErrorCode::Timeout, "no answer")))
            }
            Event::Timer { name, incarnation, timer } => {
                self.deliver(&name, Some(incarnation), |node| node.on_timer(timer));
            }
            Event::Synced { name, incarnation, call } => {
                if self.member(&name).incarnation == incarnation {
                    lock(&self.disks[&name]).end_sync(call);
                }
                self.deliver(&name, Some(incarnation), |node| node.on_reply(call, Ok("null".to_owned())));
            }
            Event::Expiry { name, incarnation, request } => {
                if self.requesters.remove(&request).is_some() {
                    self.deliver(&name, Some(incarnation), |node| node.on_expired(request));
                }
            }
        }
        true
    }

    /// Delivers an event to a node that is alive, and in the given incarnation if there is one. Then applies
    /// its effects.
    fn deliver(&mut self, name: &str, incarnation: Option<u64>, event: impl FnOnce(&Instance<S>)) {
        let Some(member) = self.members.get_mut(name) else { return };
        if incarnation.is_some_and(|incarnation| incarnation != member.incarnation) {
            return;
        }
        if let Some(instance) = &member.instance {
            run_plugin(name, || event(instance));
            member.events += 1;
            if state_check::is_due(member.events) {
                member.check_state();
            }
            self.apply_effects(name);
        }
    }

    /// Delivers a request's outcome to its sender. Later outcomes of the same request are dropped.
    fn complete_request(&mut self, request: u64, outcome: Outcome) {
        match self.requesters.remove(&request) {
            Some(Requester::Client) => drop(self.answers.insert(request, outcome)),
            Some(Requester::Node { name, incarnation, call }) => {
                self.deliver(&name, Some(incarnation), |node| node.on_reply(call, outcome));
            }
            None => {}
        }
    }

    /// Applies the effects of a node's last event.
    fn apply_effects(&mut self, name: &str) {
        self.seen.append(&mut assert::take_seen());
        let incarnation = self.member(name).incarnation;
        for effect in self.member(name).host.take_effects() {
            match effect {
                // A declaration is for the host, and never reaches the network.
                Effect::Send { dest, .. } if dest == crate::declarations::OPERATOR => {}
                Effect::Send { dest, body } if services::exists(&dest) => {
                    self.post_call(name, Operation::Request { dest, body }, NO_REQUEST);
                }
                Effect::Send { dest, body } => self.post(name, &dest, None, body),
                Effect::Answer { to, outcome } => self.post_answer(name, to, outcome),
                Effect::Call { id: call, operation, timeout } => {
                    let request =
                        self.open_request(Requester::Node { name: name.to_owned(), incarnation, call });
                    self.schedule(timeout, Event::Timeout { request });
                    self.post_call(name, operation, request);
                }
                Effect::Sync { id: call } => {
                    let (name, after) = (name.to_owned(), self.sync_latency);
                    self.schedule(after, Event::Synced { name, incarnation, call });
                }
                Effect::Timer { id: timer, after } => {
                    let after = after + self.network.scheduling_delay();
                    self.schedule(after, Event::Timer { name: name.to_owned(), incarnation, timer });
                }
            }
        }
    }

    fn post_call(&mut self, src: &str, operation: Operation, request: u64) {
        match operation {
            Operation::Request { dest, body } if !services::exists(&dest) => {
                self.post(src, &dest, Some(request), with_msg_id(&body, request))
            }
            operation => {
                self.messages_sent += 1;
                if !self.network.is_cut(src, services::name(&operation)) {
                    let latency = self.network.delay();
                    self.schedule(latency, Event::Service { operation, request });
                }
            }
        }
    }

    fn post(&mut self, src: &str, dest: &str, request: Option<u64>, body: String) {
        self.messages_sent += 1;
        let event = Event::Message { src: src.to_owned(), dest: dest.to_owned(), request, body };
        for latency in self.network.deliveries(src, dest) {
            let late = self.network.scheduling_delay();
            self.schedule(latency + late, event.clone());
        }
    }

    fn post_answer(&mut self, src: &str, request: u64, outcome: Outcome) {
        match self.requesters.get(&request).cloned() {
            Some(Requester::Client) => self.schedule(Duration::ZERO, Event::Answer { request, outcome }),
            Some(Requester::Node { name: dest, .. }) => {
                self.messages_sent += 1;
                for latency in self.network.deliveries(src, &dest) {
                    self.schedule(latency, Event::Answer { request, outcome: outcome.clone() });
                }
            }
            None => {}
        }
    }
}

/// Runs the plugin's code so that it can neither hide a panic nor hang the test.
fn run_plugin<T>(node: &str, event: impl FnOnce() -> T) -> T {
    let _watch = watchdog::Watch::begin();
    panics::expose(node, event)
}

fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

/// Adds `msg_id` to a body, as the host would.
fn with_msg_id(body: &str, msg_id: u64) -> String {
    let fields = body.trim_end().strip_suffix('}').expect("a body is an object").trim_end();
    let comma = if fields.ends_with('{') { "" } else { "," };
    format!(r#"{fields}{comma}"msg_id":{msg_id}}}"#)
}
