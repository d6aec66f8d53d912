//! Connects a [`Raft`] to an SDK node's clock, network, clients and disk.
//!
//! A server syncs its term, vote and entries before it sends a message that depends on them. Changes and
//! outputs that arise during a sync wait for the next one. Each write is an atomic batch, so a crash never
//! leaves part of an input's changes on disk.

use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;

use guest_sdk::size::{self, MAX_BATCH_BYTES};
use guest_sdk::{Context, Deferred, DiskError, Error, ErrorCode, Node, Origin, Result, assert, warn};
use serde::{Deserialize, Serialize};
use thresholds::{Capacity, Table};

use crate::core::Raft;
use crate::deadlines::{Deadlines, MAX_DEADLINE_MS};
use crate::interface::{Input, Output, Refusal, Ticket};
use crate::limits::Limits;
use crate::machine::StateMachine;
use crate::message::Message;
use crate::saved::Changes;
use crate::storage::{self, Storage};
use crate::ticker::{TICK_MS, Ticker};
use crate::timing::Millis;

const DIVERGED: &str = "this node's log conflicts with the leader's, because a disk was restored or emptied; \
    stop this node and keep a copy of its data directory, which may hold writes that the others lack. If the others \
    lost their disks, restore all nodes from one backup; otherwise start this one with an empty directory";

const EMPTY: &str = "this node has no log, but its cluster already exists, so it waits for a leader. If most nodes \
    are empty, there will be none; give them their data directories back, or restore all nodes from one backup";

/// A server and the clients that wait for it.
#[derive(Serialize, Deserialize)]
#[serde(bound(serialize = "", deserialize = ""))]
pub struct Server<M: StateMachine, R> {
    raft: Raft<M>,
    now: Millis,
    next_ticket: Ticket,
    clients: BTreeMap<Ticket, Deferred<R>>,
    #[serde(default)]
    storage: Storage,
    /// Outputs that wait for the next sync. A swap need not save them, because there are none unless a sync
    /// is in flight.
    #[serde(skip)]
    outputs: Vec<Output<M>>,
    #[serde(skip)]
    is_syncing: bool,
    /// Outputs that are safe to release, but exceeded the last event's output limit. Empty while the node is
    /// idle.
    #[serde(skip)]
    ready: VecDeque<Output<M>>,
    #[serde(default)]
    deadlines: Deadlines,
    #[serde(skip)]
    ticker: Ticker,
    #[serde(skip)]
    capacity: Capacity,
    #[serde(skip)]
    has_reported_divergence: bool,
}

/// Wraps a Raft message in a body of type `raft`.
#[derive(Serialize)]
#[serde(rename_all = "snake_case", bound(serialize = ""))]
enum Wire<'m, M: StateMachine> {
    Raft(&'m Message<M>),
}

/// A message to the host's health check.
#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Health {
    Declare { problem: Option<&'static str> },
}

/// A plugin state that contains a Raft [`Server`].
pub trait HasServer: Send + 'static {
    /// The state machine to replicate.
    type Machine: StateMachine<Answer = Result<Self::Response>>;
    /// The type of the replies to clients.
    type Response: Serialize + Send + 'static;

    /// Returns the Raft server within this state.
    fn server(&mut self) -> &mut Server<Self::Machine, Self::Response>;

    /// How long a request may wait before its client gets an error. It is extended on a slow network and
    /// while more than a batch of commands is waiting, but never beyond the default, [`guest_sdk::PATIENCE`].
    fn deadline_ms(&self) -> Millis {
        MAX_DEADLINE_MS
    }

    /// Writes the unsaved changes to disk. Returns true if there were any, in which case the outputs must
    /// wait for a sync.
    ///
    /// # Panics
    /// If the write fails. A server must not vote or acknowledge entries without persisting them.
    fn save(node: &Node<Self>) -> bool
    where
        Self: Sized,
    {
        let mut state = node.state();
        let Some(changes) = state.server().take_changes() else { return false };
        let mut batch = node.disk().batch();
        changes.write(&mut batch);
        batch.write_all().unwrap_or_else(|error| panic!("the log cannot be saved: {error}"));
        true
    }
}

impl<M, R> Server<M, R>
where
    M: StateMachine<Answer = Result<R>>,
    R: Serialize + Send + 'static,
{
    /// Creates this node's server, which [`start`] then starts. The setting `storage` selects whether its
    /// state survives a crash (`disk`, the default) or not (`memory`).
    pub fn new(context: &Context) -> Result<Self> {
        Ok(Server {
            raft: Raft::new(context.index(), context.node_ids.len()),
            now: 0,
            next_ticket: 0,
            clients: BTreeMap::new(),
            storage: context.settings.get_or("storage", Storage::Disk)?,
            outputs: Vec::new(),
            is_syncing: false,
            has_reported_divergence: false,
            ready: VecDeque::new(),
            deadlines: Deadlines::default(),
            ticker: Ticker::default(),
            capacity: Capacity::read(&context.settings, M::CAPACITY_MIB)?,
        })
    }

    /// The underlying Raft state.
    pub fn raft(&self) -> &Raft<M> {
        &self.raft
    }

    /// Returns the changes to the persistent state since the last call.
    pub fn take_changes(&mut self) -> Option<Changes<'_, M>> {
        self.raft.take_changes()
    }

    /// Refuses a request if this server has diverged, or has no room for the bytes that it adds.
    fn check_request(&self, added_bytes: usize) -> Result<()> {
        let raft = &self.raft;
        if raft.has_diverged() {
            return Err(Error::new(ErrorCode::TemporarilyUnavailable, DIVERGED));
        }
        if added_bytes == 0 {
            return Ok(());
        }
        // Take the maximum instead of the sum, because a command can be both in the request queue and in the
        // log.
        let pending = raft.unapplied_bytes().max(raft.requests.reserved_bytes());
        self.capacity.check(raft.machine().stored_bytes() + pending, added_bytes)
    }

    fn admit(&mut self, client: Deferred<R>, reading: Millis, deadline_ms: Millis) -> Ticket {
        self.next_ticket += 1;
        self.deadlines.set(self.next_ticket, reading, deadline_ms);
        self.clients.insert(self.next_ticket, client);
        self.next_ticket
    }

    /// Advances the tick-based time that drives Raft's timeouts.
    fn advance_time(&mut self, passed_ms: Millis) {
        self.now += passed_ms;
        if let Some(rtt_ms) = self.raft.timing.measured_rtt() {
            self.deadlines.observe_rtt(rtt_ms, passed_ms / TICK_MS);
        }
    }

    /// Counts the ticks that the server has slept through.
    fn catch_up(&mut self, clock: Duration) {
        let passed_ms = self.ticker.catch_up(clock);
        if passed_ms > 0 {
            self.advance_time(passed_ms);
            self.raft.idle_until(self.now);
        }
    }

    /// The time until a tick has something to do.
    fn idle_ms(&self) -> Millis {
        if self.clients.len() > self.raft.limits.idle_requests {
            assert::reachable!("a busy server takes every tick");
            return 0;
        }
        self.raft.idle_ms().min(self.deadlines.remaining_ms())
    }

    /// Fails the requests that have missed their deadlines. These errors depend on no persistent state, so
    /// they do not wait for a sync.
    fn enforce_deadlines(&mut self, reading: Millis, passed_ms: Millis) {
        for ticket in self.deadlines.take_overdue(reading, passed_ms) {
            let refusal = self.raft.requests.time_out(ticket);
            self.answer(ticket, Err(error_of(refusal)));
        }
    }

    fn answer(&mut self, ticket: Ticket, answer: Result<R>) {
        self.deadlines.cancel(ticket);
        if let Some(client) = self.clients.remove(&ticket) {
            client.answer(answer);
        }
    }
}

fn error_of(refusal: Refusal) -> Error {
    match refusal {
        Refusal::Unavailable => Error::new(ErrorCode::TemporarilyUnavailable, "no leader is known"),
        Refusal::Unknown => Error::new(ErrorCode::Timeout, "no outcome is known; it may still take effect"),
    }
}

/// Rejects invalid thresholds and unknown settings. `own` lists the plugin's additional settings.
pub fn check_settings(context: &Context, own: &[&str]) -> Result<()> {
    Limits::check(&context.settings, &[&["storage", Capacity::KEY], own].concat())
}

/// Declares the thresholds and starts the tick loop. Unless the server is already running, as after a hot
/// swap, it first recovers from the disk or starts a new incarnation.
///
/// # Panics
/// If the disk holds data that this server did not write.
pub fn start<H: HasServer>(node: &Node<H>) {
    node.state().server().raft.limits = Limits::declare(node);
    node.state().server().capacity = Capacity::expect(node.settings(), H::Machine::CAPACITY_MIB);
    let is_volatile = node.state().server().storage == Storage::Memory;
    node.state().server().raft.is_volatile = is_volatile;
    if !node.state().server().raft.has_begun() {
        begin(node);
    }
    report_divergence(node);
    node.spawn(tick(node.clone()));
}

/// Tells the host when a divergence begins or ends, so that even an idle node fails its health check.
fn report_divergence<H: HasServer>(node: &Node<H>) {
    let has_diverged = node.state().server().raft.has_diverged();
    if std::mem::replace(&mut node.state().server().has_reported_divergence, has_diverged) == has_diverged {
        return;
    }
    if has_diverged {
        warn!(node, "{DIVERGED}");
    }
    node.send("operator", &Health::Declare { problem: has_diverged.then_some(DIVERGED) });
}

fn begin<H: HasServer>(node: &Node<H>) {
    let (incarnation, seed) = (node.random_id(), node.random());
    let mut state = node.state();
    let server = state.server();
    let saved = match server.storage {
        Storage::Disk => storage::read(&node.disk(), (node.index(), node.nodes().len())),
        Storage::Memory => Ok(None),
    };
    match saved {
        Ok(Some(saved)) => server.raft.resume(saved, seed),
        Err(DiskError::Unreadable) if storage::had_log(&node.disk()) => {
            warn!(
                node,
                "part of the log is missing from the disk; this node waits until a leader restores it"
            );
            server.raft.succeed(incarnation, seed);
        }
        Ok(None) | Err(DiskError::Unreadable) => server.raft.begin(incarnation, seed),
        Err(error) => panic!("the log cannot be read: {error}"),
    }
}

async fn tick<H: HasServer>(node: Node<H>) {
    // Count the first sleep as exactly one tick. It may take much longer, because the host runs no timers
    // until the cluster is up.
    node.sleep(Duration::from_millis(TICK_MS)).await;
    node.state().server().ticker.plan(TICK_MS);
    loop {
        let clock = node.now();
        let passed_ms = {
            let mut state = node.state();
            let server = state.server();
            let passed_ms = server.ticker.finish(clock);
            server.advance_time(passed_ms);
            if passed_ms > TICK_MS {
                server.raft.idle_until(server.now - TICK_MS);
            }
            passed_ms
        };
        step(&node, Input::Tick);
        {
            let mut state = node.state();
            let server = state.server();
            server.enforce_deadlines(clock.as_millis() as Millis, passed_ms);
            server.ticker.plan(server.idle_ms());
        }
        while !sleep(&node).await {}
    }
}

/// Sleeps until the next tick that has something to do. Returns false if an input has moved that tick
/// forward.
async fn sleep<H: HasServer>(node: &Node<H>) -> bool {
    let mut shortened = pin!(node.state().server().ticker.shortened.changed());
    let wait = node.state().server().ticker.wait(node.now());
    let mut timer = pin!(node.sleep(wait));
    poll_fn(|context| match shortened.as_mut().poll(context) {
        Poll::Ready(()) => Poll::Ready(false),
        Poll::Pending => timer.as_mut().poll(context).map(|()| true),
    })
    .await
}

fn clock_ms<H>(node: &Node<H>) -> Millis {
    node.now().as_millis() as Millis
}

/// Handles a message from another Raft server.
pub fn receive<H: HasServer>(node: &Node<H>, origin: &Origin, message: Message<H::Machine>) -> Result<()> {
    let unknown_sender =
        || Error::new(ErrorCode::MalformedRequest, "the sender is not a node of this cluster");
    let from = node.index_of(origin.src()).ok_or_else(unknown_sender)?;
    let was_successor = node.state().server().raft.is_successor;
    step(node, Input::Receive(from, message));
    if !was_successor && node.state().server().raft.is_successor {
        warn!(node, "{EMPTY}");
    }
    Ok(())
}

/// Submits a client's command. The client gets its reply once the command is applied.
pub fn propose<H: HasServer>(
    node: &Node<H>,
    client: Deferred<H::Response>,
    command: <H::Machine as StateMachine>::Command,
) {
    let waiting_bytes = node.state().server().raft.requests.waiting_bytes();
    let is_large = waiting_bytes + size::json_bytes(&command) > MAX_BATCH_BYTES;
    if is_large && let Err(error) = size::check_request(&command) {
        return client.answer(Err(error));
    }
    let added_bytes = node.state().server().raft.machine().added_bytes(&command);
    if let Err(error) = node.state().server().check_request(added_bytes) {
        return client.answer(Err(error));
    }
    let deadline_ms = if is_large { MAX_DEADLINE_MS } else { node.state().deadline_ms() };
    let ticket = node.state().server().admit(client, clock_ms(node), deadline_ms);
    step(node, Input::Propose(ticket, command));
}

/// Answers a query for a client.
pub fn query<H: HasServer>(
    node: &Node<H>,
    client: Deferred<H::Response>,
    query: <H::Machine as StateMachine>::Query,
) {
    if let Err(error) = node.state().server().check_request(0) {
        return client.answer(Err(error));
    }
    let deadline_ms = node.state().deadline_ms();
    let ticket = node.state().server().admit(client, clock_ms(node), deadline_ms);
    step(node, Input::Query(ticket, query));
}

fn step<H: HasServer>(node: &Node<H>, input: Input<H::Machine>) {
    let is_syncing = {
        let mut state = node.state();
        let server = state.server();
        if server.ticker.skips_ticks() {
            server.catch_up(node.now());
        }
        let outputs = server.raft.step(server.now, input);
        server.outputs.extend(outputs);
        if server.ticker.skips_ticks() {
            server.ticker.shorten(server.idle_ms());
        }
        server.is_syncing
    };
    report_divergence(node);
    if is_syncing {
        return;
    }
    if persist_changes(node) {
        node.state().server().is_syncing = true;
        node.spawn(sync(node.clone()));
    } else {
        release(node);
    }
}

/// Writes any changes to the persistent state. Returns whether the outputs must wait for a sync.
fn persist_changes<H: HasServer>(node: &Node<H>) -> bool {
    let storage = node.state().server().storage;
    storage == Storage::Disk && H::save(node)
}

/// Syncs until no unsaved changes remain. After each sync, releases the outputs that waited for it.
async fn sync<H: HasServer>(node: Node<H>) {
    loop {
        let outputs = std::mem::take(&mut node.state().server().outputs);
        node.disk().sync().await;
        emit(&node, outputs);
        if !persist_changes(&node) {
            break;
        }
    }
    node.state().server().is_syncing = false;
    release(&node);
}

/// Emits the buffered outputs. The state that they depend on must already be durable.
fn release<H: HasServer>(node: &Node<H>) {
    let outputs = std::mem::take(&mut node.state().server().outputs);
    emit(node, outputs);
}

fn emit<H: HasServer>(node: &Node<H>, outputs: Vec<Output<H::Machine>>) {
    if outputs.is_empty() {
        return;
    }
    let is_draining = !node.state().server().ready.is_empty();
    let (messages, replies): (Vec<_>, Vec<_>) =
        outputs.into_iter().partition(|output| matches!(output, Output::Send(..)));
    node.state().server().ready.extend(replies.into_iter().chain(messages));
    if !is_draining && !drain(node) {
        let node = node.clone();
        node.clone().spawn(async move {
            while !drain(&node) {
                node.writable().await;
            }
        });
    }
}

/// Emits as many buffered outputs as the host's limit for one event allows. Returns true if none remain.
fn drain<H: HasServer>(node: &Node<H>) -> bool {
    let mut state = node.state();
    let server = state.server();
    while node.is_writable()
        && let Some(output) = server.ready.pop_front()
    {
        match output {
            Output::Send(to, message) => node.send(&node.nodes()[to], &Wire::Raft(&message)),
            Output::Answer(ticket, answer) => server.answer(ticket, answer),
            Output::Refuse(ticket, refusal) => server.answer(ticket, Err(error_of(refusal))),
        }
    }
    server.ready.is_empty()
}
