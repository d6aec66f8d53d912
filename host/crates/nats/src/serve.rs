//! The event loop of the NATS driver. It delivers messages, service replies and timers to one node.

mod clients;
mod formats;
mod reporting;
mod upgrades;

use std::io::ErrorKind;
use std::os::fd::BorrowedFd;
use std::os::unix::net::UnixStream as Pipe;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use async_nats::connection::State;
use async_nats::{Client, ConnectOptions, Event, Message, StatusCode, Subscriber};
use futures_util::StreamExt;
use glomers_protocol::{Envelope, ErrorCode, file_name, is_client, json};
use glomers_runtime::guest::{self, Level};
use glomers_runtime::node::{Environment, Node, declared_problem, withdraw_rehearsal};
use glomers_stdio::process::{
    self, End, Fatal, Process, Reload, Stop, fallback, file_disk, finish_syncs, fire, report_fatal,
    version_ready,
};
use tokio::io::Interest;
use tokio::net::UnixStream;
use tokio::sync::mpsc;
use tokio::time::sleep_until;

use self::formats::{Formats, Verdict};
use self::upgrades::OpenUpgrade;
use super::access::{Access, Events, server_name};
use super::executor::in_next_turn;
use super::health::Health;
use super::http::Endpoint;
use super::inbox::Inbox;
use super::membership::{Membership, NodeList};
use super::metrics::{self, Metrics};
use super::names::{Names, awaits_reply};
use super::outcomes::ErrorReply;
use super::requests::Requests;
use super::services::{self, JetStream, Owner, ServiceReply, Services};
use super::status::{LastSwap, Plugin};
use super::wire::{self, Wire};
use super::{Member, Options, duplicates};

/// The maximum number of messages that the node handles before it checks its timers again.
const MAX_BATCH: usize = 256;

/// How long a node that is shutting down may take to reply to its open requests.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// How long to wait for the connection to accept or flush outgoing messages.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// How often a disconnected node checks why it cannot connect.
const DIAGNOSIS_INTERVAL: Duration = Duration::from_secs(3);

/// The capacity of the queue of warnings from background tasks.
const MAX_WARNINGS: usize = 64;

/// Runs a node until SIGTERM or SIGINT arrives, or its plugin traps.
pub(super) async fn serve(
    plugin: &guest::Plugin,
    member: Member,
    options: Options,
    process: process::Options,
) -> Result<End> {
    let stop = Stop::on_signals()?;
    let stopped = async_socket(stop.signals())?;
    let data = process.data.directory.clone();
    let requests = Requests::new(process.timeouts.request_timeout);
    let Some((mut node, reload)) = process::start(plugin, process) else { return Ok(End::Trapped) };
    node.environment().forbid_memory_disk();
    let names = Names::new(&member.cluster);
    let connect_options = options.access.options()?;
    let named = connect_options.clone().name(format!("{} {}", member.cluster, member.node));
    let (client, mut events) = options.access.stay_connected_with(named).await?;
    let connection = (options.access, connect_options);
    let (metrics, health) = (Metrics::new(), Health::default());
    metrics.set_version(&options.plugin.version, None);
    if let Some(address) = &options.http {
        Endpoint { client: client.clone(), metrics: metrics.clone(), health: health.clone() }
            .listen(address)
            .await?;
    }
    tokio::select! {
        () = wait_readable(&stopped) => return Ok(End::Finished),
        () = first_connection(&mut node, &member.node, &connection, &mut events) => {}
    }
    let (warn, warnings) = mpsc::channel(MAX_WARNINGS);
    tokio::spawn(explain_disconnections(client.clone(), connection, warn.clone()));
    Membership::join(&client, &member, health.clone(), warn.clone()).await?;
    duplicates::ensure_unique(&client, &names, &member.node).await?;
    let list = NodeList::new(&member.nodes, &options.previous_nodes);
    data.iter().try_for_each(|data| list.record(data, &member.node))?;
    if let Err(warning) = services::check_version(&client) {
        node.log(Level::Warn, &warning);
    }
    metrics.connected();
    let subscribe = async |subject: String| {
        client.subscribe(subject).await.context("cannot subscribe to the node's NATS subject")
    };
    let messages = Inbox::of(subscribe(names.subject(&member.node).expect("a node has a subject")).await?);
    // This subscription comes first, so that it gets every request for which the server finds a subscriber.
    let format_requests = subscribe(names.status(&member.node)).await?;
    let (all_status, status) =
        (subscribe(names.all_status()).await?, subscribe(names.status(&member.node)).await?);
    let upgrade_requests = subscribe(names.upgrade(&member.node)).await?;
    duplicates::watch(&client, &names, &member.node, health.clone(), warn.clone()).await?;
    let jetstream = JetStream::new(client.clone(), options.js_domain.clone());
    let folder = data.map(|data| data.join(file_name(&member.node)));
    let owner = Owner { list: Some(list), folder, health: health.clone(), ..Owner::default() };
    let (services, service_replies) =
        Services::new(&jetstream, &member.cluster, metrics.clone(), &owner, &warn);
    let wire = Wire::new(client.clone(), names.clone(), &member.node, &member.nodes, metrics.clone());
    let mut server = Server {
        inputs: Inputs { messages, all_status, status, upgrade_requests, service_replies, events, warnings },
        node,
        names,
        member,
        client,
        wire,
        requests,
        has_called_clients: false,
        disk_loss: None,
        services,
        formats: Formats::default(),
        metrics,
        health,
        reload,
        plugin: options.plugin,
        bundled: options.is_bundled.then(|| plugin.version().into()),
        last_swap: None,
        rejected_earlier: None,
        version_changed: None,
        upgrade_request: None,
        last_outcome: None,
        began: Instant::now(),
        connection_error: String::new(),
    };
    server.run(&stopped, format_requests).await
}

/// Waits for the first connection to a server, and logs each new reason why it fails.
async fn first_connection(
    node: &mut Node<Process>,
    name: &str,
    (access, options): &(Access, ConnectOptions),
    events: &mut Events,
) {
    let mut logged = String::new();
    while let Some(event) = events.recv().await {
        if let Event::Connected = event {
            return;
        }
        let text = event.to_string();
        if text != logged {
            // The event omits the cause, but a separate attempt to connect returns it.
            let reason = access.connect_once(options.clone()).await.err();
            let reason = reason.map_or_else(|| text.clone(), |error| format!("{error:#}"));
            node.log(Level::Warn, &format!("{name} is waiting for a NATS connection: {reason}"));
            logged = text;
        }
    }
}

/// Logs each new reason why reconnecting fails, such as an expired certificate. The client's events omit it,
/// but a separate attempt to connect returns it.
async fn explain_disconnections(
    client: Client,
    (access, options): (Access, ConnectOptions),
    warn: mpsc::Sender<String>,
) {
    let mut logged = None;
    loop {
        tokio::time::sleep(DIAGNOSIS_INTERVAL).await;
        let reason = match client.connection_state() {
            State::Connected => None,
            _ => access.connect_once(options.clone()).await.err().map(|error| format!("{error:#}")),
        };
        if let Some(text) = reason.clone().filter(|_| reason != logged) {
            let _ = warn.try_send(text);
        }
        logged = reason;
    }
}

struct Server {
    inputs: Inputs,
    node: Node<Process>,
    names: Names,
    member: Member,
    client: Client,
    wire: Wire,
    requests: Requests,
    /// Whether the plugin has ever called a client, so that a client's message can be a reply.
    has_called_clients: bool,
    /// Set once the node has found that its disk file was removed or replaced.
    disk_loss: Option<String>,
    services: Services,
    formats: Formats,
    metrics: Metrics,
    health: Health,
    reload: Reload,
    plugin: Plugin,
    /// For a bundled plugin, the hash of the version that each start unpacks to the plugin's file.
    bundled: Option<blake3::Hash>,
    last_swap: Option<LastSwap>,
    /// The version of the plugin's file, if the node started with its fallback and has not swapped since.
    rejected_earlier: Option<String>,
    version_changed: Option<Instant>,
    upgrade_request: Option<OpenUpgrade>,
    /// The subject and the outcome of the last upgrade request, which the command may repeat.
    last_outcome: Option<(String, LastSwap)>,
    began: Instant,
    /// The last connection error that was logged, so that repeats are suppressed.
    connection_error: String,
}

/// The subscriptions and channels on which the event loop waits.
struct Inputs {
    messages: Inbox,
    all_status: Subscriber,
    status: Subscriber,
    /// Requests for an upgrade.
    upgrade_requests: Subscriber,
    service_replies: mpsc::Receiver<ServiceReply>,
    events: Events,
    /// Warnings from background tasks, for the node's log.
    warnings: mpsc::Receiver<String>,
}

enum Woken {
    Message(Message),
    ServiceReply(ServiceReply),
    StatusRequest(Message),
    UpgradeRequest(Message),
    Connection(Event),
    Warning(String),
    /// There is a new version of the plugin.
    Version,
    /// The admission of a new version has ended.
    Admission(Verdict),
    /// A timer or a deadline is due, or the disk has finished a sync.
    Alarm,
    Stop,
}

impl Server {
    async fn run(&mut self, stopped: &UnixStream, format_requests: Subscriber) -> Result<End> {
        let version = async_socket(version_ready(&self.reload))?;
        let mut disk = None;
        let mut ends_at = None;
        let file = self.plugin.version.clone();
        let mut handled = fallback::restore(&mut self.node, &self.reload, &self.member.node);
        if handled.is_ok() {
            self.admit_start(format_requests).await?;
            handled = self.start();
        }
        self.report_swaps().await;
        if self.plugin.version != file {
            self.report_earlier_rollback(file);
        }
        loop {
            self.record_replies();
            self.send().await;
            let now_ns = self.node.environment().now_ns();
            self.expire_requests(now_ns, "the plugin did not reply within --request-timeout").await;
            if handled.is_err() {
                self.check_disk();
            }
            if let Some(loss) = self.disk_loss.clone().filter(|_| ends_at.is_none()) {
                return self.halt(&loss, stopped).await;
            }
            if let Err(fatal) = handled {
                report_fatal(&mut self.node, &self.member.node, &fatal);
                self.finish().await;
                return Ok(End::Trapped);
            }
            if ends_at.is_some_and(|end| Instant::now() >= end || !self.node.is_awaited()) {
                self.finish().await;
                return Ok(End::Finished);
            }
            if disk.is_none() {
                let ready = file_disk(self.node.environment()).map(|disk| async_socket(disk.ready()));
                disk = ready.transpose()?;
            }
            self.record_idle();
            let woken = in_next_turn(self.wait(&version, disk.as_ref(), stopped, ends_at)).await;
            let began = Instant::now();
            self.health.lock().busy_since = Some(began);
            if let Woken::Stop = woken {
                self.node.log(Level::Info, "shutting down after replying to the requests in flight");
                withdraw_rehearsal(&mut self.node);
                ends_at = Some(Instant::now() + DRAIN_TIMEOUT);
            }
            handled = self.handle(woken, ends_at.is_some()).await;
            self.metrics.handled(began.elapsed(), self.node.memory_bytes());
        }
    }

    /// Replies to the requests that are still open, and waits until the last messages have left.
    async fn finish(&mut self) {
        fallback::record_before_exit(&mut self.node, &self.reload);
        self.expire_requests(u64::MAX, "the node stopped before its plugin replied").await;
        let _ = tokio::time::timeout(FLUSH_TIMEOUT, self.client.flush()).await;
    }

    fn check_disk(&mut self) {
        self.disk_loss = self.disk_loss.take().or_else(|| file_disk(self.node.environment())?.loss());
        self.health.lock().disk_loss.clone_from(&self.disk_loss);
    }

    /// Refuses everything until a signal arrives. If the process ended, its supervisor would restart it on an
    /// empty disk, and hide the loss.
    async fn halt(&mut self, loss: &str, stopped: &UnixStream) -> Result<End> {
        self.node.log(Level::Error, loss);
        self.finish().await;
        self.upgrade_request = None;
        self.record_idle();
        loop {
            let Inputs { messages, all_status, status, upgrade_requests, .. } = &mut self.inputs;
            let _ = tokio::select! {
                () = wait_readable(stopped) => return Ok(End::Trapped),
                Some(message) = messages.next() => self.receive(&message, false).await,
                Some(request) = all_status.next() => self.reply_with_status(request).await,
                Some(request) = status.next() => self.reply_with_status(request).await,
                Some(request) = upgrade_requests.next() => self.start_upgrade(request).await,
            };
            self.send().await;
        }
    }

    fn record_idle(&mut self) {
        let mut health = self.health.lock();
        health.busy_since = None;
        health.declared_problem = declared_problem(&mut self.node).map(str::to_owned);
        health.syncing_since = file_disk(self.node.environment()).and_then(|disk| disk.syncing_since());
    }

    /// Sends `init` to the node. The sender's name is random, because the node uses it to distinguish this
    /// incarnation from earlier ones.
    fn start(&mut self) -> Result<(), Fatal> {
        let Member { node, nodes, .. } = &self.member;
        let body = serde_json::json!({"type": "init", "node_id": node, "node_ids": nodes}).to_string();
        let client = format!("c{}", getrandom::u32().expect("the operating system has random numbers"));
        self.wire.ignore(&client);
        let init = Envelope::new(&client, node, &body).expect("it is an object");
        let now_ns = self.node.environment().now_ns();
        let started = self.node.receive(now_ns, &init).map_err(|trap| ("during startup".to_owned(), trap));
        self.health.lock().is_serving = started.is_ok();
        started?;
        let (cluster, server) = (self.names.cluster(), server_name(&self.client));
        self.node
            .log(Level::Info, &format!("serving in the cluster {cluster} through the NATS server {server}"));
        Ok(())
    }

    async fn wait(
        &mut self,
        version: &UnixStream,
        disk: Option<&UnixStream>,
        stopped: &UnixStream,
        ends_at: Option<Instant>,
    ) -> Woken {
        let now_ns = self.node.environment().now_ns();
        let alarm_ns = fallback::next_alarm_ns(&mut self.node, &self.reload);
        let alarm_ns = alarm_ns.into_iter().chain(self.requests.next_deadline_ns()).min();
        let alarm = alarm_ns.map(|alarm_ns| Duration::from_nanos(alarm_ns.saturating_sub(now_ns)));
        let alarm = alarm.map(|after| Instant::now() + after).into_iter().chain(ends_at).min();
        let Inputs { messages, all_status, status, upgrade_requests, service_replies, events, warnings } =
            &mut self.inputs;
        let admission = &mut self.formats.admission;
        tokio::select! {
            () = wait_readable(stopped), if ends_at.is_none() => Woken::Stop,
            () = wait_readable(version), if admission.is_empty() => Woken::Version,
            Some(verdict) = admission.join_next() => Woken::Admission(verdict.expect("an admission does not panic")),
            () = async { wait_readable(disk.expect("it is there")).await }, if disk.is_some() => Woken::Alarm,
            Some(answer) = service_replies.recv() => Woken::ServiceReply(answer),
            Some(event) = events.recv() => Woken::Connection(event),
            Some(warning) = warnings.recv() => Woken::Warning(warning),
            Some(message) = messages.next() => Woken::Message(message),
            Some(request) = all_status.next() => Woken::StatusRequest(request),
            Some(request) = status.next() => Woken::StatusRequest(request),
            Some(upgrade_request) = upgrade_requests.next() => Woken::UpgradeRequest(upgrade_request),
            () = async { sleep_until(alarm.expect("it is there").into()).await }, if alarm.is_some() => Woken::Alarm,
        }
    }

    async fn handle(&mut self, woken: Woken, is_ending: bool) -> Result<(), Fatal> {
        self.update_service_formats();
        match woken {
            Woken::Message(message) => {
                self.receive(&message, is_ending).await?;
                // Handle the messages that are already queued in the same batch.
                for _ in 1..MAX_BATCH {
                    let Some(message) = self.inputs.messages.take() else { break };
                    self.receive(&message, is_ending).await?;
                }
                let lost = self.inputs.messages.take_lost();
                self.lost(
                    wire::SLOW_NODE,
                    "a message that arrived faster than the plugin could handle it",
                    lost,
                );
                if let incomplete @ 1.. = self.inputs.messages.take_incomplete() {
                    self.lost(wire::INCOMPLETE, "a large message that could not be reassembled", incomplete);
                }
            }
            Woken::ServiceReply(ServiceReply { service, body: Ok(body) }) => {
                self.metrics.received(metrics::SERVICE);
                let node = self.member.node.clone();
                self.deliver(
                    &Envelope::new(service, &node, &body).expect("a service replies with an object"),
                )?;
            }
            Woken::ServiceReply(ServiceReply { service, body: Err(reason) }) => {
                self.node.log(Level::Warn, &format!("{service} did not reply: {reason}"));
            }
            Woken::StatusRequest(request) => self.reply_with_status(request).await?,
            Woken::Connection(event) => self.log_connection_event(&event),
            Woken::Warning(warning) => self.node.log(Level::Warn, &warning),
            Woken::UpgradeRequest(upgrade_request) => self.start_upgrade(upgrade_request).await?,
            Woken::Version => self.admit_new_version()?,
            Woken::Admission(verdict) => self.end_admission(verdict).await?,
            Woken::Alarm | Woken::Stop => {}
        }
        self.expire_upgrade().await?;
        finish_syncs(&mut self.node)?;
        fire(&mut self.node)?;
        fallback::record(&mut self.node, &self.reload);
        self.report_swaps().await;
        Ok(())
    }

    /// Validates a message from NATS, and then delivers it to the node or refuses it.
    async fn receive(&mut self, message: &Message, is_ending: bool) -> Result<(), Fatal> {
        // The NATS server sends this status when a message from this node had no subscriber.
        if message.status == Some(StatusCode::NO_RESPONDERS) {
            self.lost(wire::NO_SUBSCRIBER, "a message to a node or client that is not listening", 1);
            return Ok(());
        }
        let Some(src) = self.names.sender(message.reply.as_deref()) else { return Ok(()) };
        let body = std::str::from_utf8(&message.payload).unwrap_or_default();
        let is_client = is_client(&src);
        if is_client {
            self.wire.add_caller(&src);
        } else if self.disk_loss.is_some() {
            return Ok(());
        } else if self.health.lock().conflicts_with([&src, &self.member.node]) {
            self.lost(
                wire::MEMBERSHIP,
                &format!("a message from {src}, during a conflict of --nodes or --node"),
                1,
            );
            return Ok(());
        }
        self.metrics.received(if is_client { metrics::CLIENT } else { metrics::NODE });
        let refusal = match (is_client, is_ending) {
            (true, true) => Some(format!("{} is shutting down", self.member.node)),
            (true, false) => self.disk_loss.clone().or_else(|| self.health.lock().conflict()),
            (false, _) => None,
        };
        let node = self.member.node.clone();
        let numbered;
        let Some(mut message) = self.parse(&src, &node, body).await else { return Ok(()) };
        if awaits_reply(&src) && message.fields.msg_id.is_none() && message.fields.in_reply_to.is_none() {
            numbered = self.requests.with_msg_id(body);
            message = Envelope::new(&src, &node, &numbered).expect("it is still an object");
        }
        if let Some(reason) = refusal {
            self.node.reply_unavailable(&message, &reason);
            return Ok(());
        }
        self.deliver(&message)
    }

    /// Parses a message. If it is malformed and comes from an outside client, replies with error 12.
    async fn parse<'m>(&mut self, src: &'m str, node: &'m str, body: &'m str) -> Option<Envelope<'m>> {
        let (msg_id, text) = match Envelope::new(src, node, body) {
            Ok(message)
                if message.fields.in_reply_to.is_some() && awaits_reply(src) && !self.has_called_clients =>
            {
                (message.fields.msg_id, "a request must not have `in_reply_to`".to_owned())
            }
            Ok(message) => return Some(message),
            Err(error) => {
                let text = format!("a message from {src} that is not a JSON object ({error})");
                self.lost(wire::NOT_JSON, &text, 1);
                (None, format!("a request must be a JSON object in UTF-8: {error}"))
            }
        };
        self.reply_error(src, msg_id.as_ref(), ErrorCode::MALFORMED_REQUEST, &text).await;
        None
    }

    fn deliver(&mut self, message: &Envelope<'_>) -> Result<(), Fatal> {
        let (now_ns, src) = (self.node.environment().now_ns(), &message.src);
        if awaits_reply(src) && message.fields.in_reply_to.is_none() {
            self.requests.open(now_ns, src, message.body);
        }
        if is_client(src) && message.fields.in_reply_to.is_none() {
            self.health.lock().request_types.open(Instant::now(), src, message.body);
        }
        if message.fields.in_reply_to.is_some() && self.member.nodes.iter().any(|node| node == src) {
            let call = (&**src, json::field(message.body, "in_reply_to").unwrap_or_default());
            self.health.lock().calls.close(Instant::now(), call, ErrorReply::parse(message.body).as_ref());
        }
        self.node.receive(now_ns, message).map_err(|trap| (format!("on a message from {src}"), trap))
    }

    /// Sends the messages in the node's outbox, and counts those that are lost.
    async fn send(&mut self) {
        self.update_running_format();
        let Server { node, member, wire, services, formats, metrics, health, .. } = self;
        let (outbox, mut lost) = (node.outbox(), Vec::new());
        for (dest, body) in outbox.messages() {
            if member.nodes.iter().any(|node| node == dest) {
                health.lock().calls.open_call(Instant::now(), dest, body);
            }
            if services.call(dest, body, &formats.of_outbox) {
                metrics.sent(metrics::SERVICE);
            } else if let Err(reason) = wire.send(dest, body).await {
                wire.send_error_for(dest, body, reason).await;
                let what = format!("a message to {dest} of {} bytes", body.len());
                // A client that cannot receive its reply does not make this node unhealthy.
                if reason == wire::DISCONNECTED || !is_client(dest) {
                    health.lock().record_send_failure(Instant::now(), format!("{what} ({reason})"));
                }
                lost.push((reason, what));
            }
        }
        outbox.clear();
        for (reason, what) in lost {
            self.lost(reason, &what, 1);
        }
    }
}

/// Registers a duplicate of a wake-up socket with Tokio, so that the event loop can await it.
fn async_socket(pipe: BorrowedFd<'_>) -> Result<UnixStream> {
    let pipe = Pipe::from(pipe.try_clone_to_owned()?);
    pipe.set_nonblocking(true)?;
    Ok(UnixStream::from_std(pipe)?)
}

/// Waits until a wake-up socket is readable, and clears Tokio's readiness flag. It leaves the bytes for the
/// socket's owner to read.
async fn wait_readable(pipe: &UnixStream) {
    if pipe.readable().await.is_ok() {
        let _ = pipe.try_io(Interest::READABLE, || Err::<(), _>(ErrorKind::WouldBlock.into()));
    }
}
