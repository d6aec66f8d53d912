//! The event loop of the NATS driver. It delivers messages, service replies and timers to one node.

mod clients;
mod crashes;
mod formats;
mod replication;
mod reporting;
mod start;
mod upgrades;

use std::io::ErrorKind;
use std::os::fd::BorrowedFd;
use std::os::unix::net::UnixStream as Pipe;
use std::time::{Duration, Instant};

use anyhow::Result;
use async_nats::{Client, Event, Message, StatusCode, Subscriber};
use futures_util::StreamExt;
use futures_util::future::OptionFuture;
use glomers_protocol::{Envelope, ErrorCode, is_client, json};
use glomers_runtime::guest::Level;
use glomers_runtime::node::{Environment, Node, declared_problem, withdraw_rehearsal};
use glomers_stdio::process::{
    self, End, Fatal, Process, fallback, file_disk, finish_syncs, fire, report_fatal, version_ready,
};
use tokio::io::Interest;
use tokio::net::UnixStream;
use tokio::sync::mpsc;
use tokio::time::{sleep_until, timeout};

use self::crashes::Crashes;
use self::formats::{Formats, Verdict};
use self::replication::Active;
pub(super) use self::start::Host;
use self::upgrades::OpenUpgrade;
use super::Member;
use super::access::{Events, round_trip, server_name};
use super::executor::in_next_turn;
use super::health::Health;
use super::inbox::Inbox;
use super::metrics::{self, Metrics};
use super::names::{Names, awaits_reply};
use super::outcomes::ErrorReply;
use super::replica::{Held, Outgoing};
use super::requests::Requests;
use super::services::{ServiceReply, Services};
use super::status::{LastSwap, Plugin};
use super::wire::{self, Wire};

/// The maximum number of messages that the node handles before it checks its timers again.
const MAX_BATCH: usize = 256;

/// How long a node that is shutting down may take to reply to its open requests.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// How long to wait for the connection to accept or flush outgoing messages.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

struct Server<'a> {
    inputs: Inputs,
    node: Node<Process>,
    /// Set if the node is replicated.
    active: Option<Active<'a>>,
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
    process: &'a process::Options,
    crashes: Crashes,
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
    /// A commit has released these messages.
    Committed(Vec<Held>),
    Deposed,
    /// A timer or a deadline is due, or the disk has finished a sync.
    Alarm,
    Stop,
}

impl Server<'_> {
    /// Returns `None` if the process was deposed.
    async fn run(&mut self, stopped: &UnixStream, format_requests: Subscriber) -> Result<Option<End>> {
        let version = async_socket(version_ready(&self.process.reload))?;
        let mut disk = None;
        let mut ends_at = None;
        let file = self.plugin.version.clone();
        let mut handled = match self.active {
            Some(_) => Ok(()),
            None => fallback::restore(&mut self.node, &self.process.reload, &self.member.node),
        };
        if handled.is_ok() {
            if let Err(refusal) = self.admit_start(format_requests).await {
                self.leave().await;
                return Err(refusal);
            }
            handled = self.start();
        }
        self.report_swaps().await;
        let rejected = self.active.as_ref().and_then(|it| it.versions.rejected_file(it.gate.lineage()));
        if let Some(file) = rejected.or(Some(file).filter(|file| *file != self.plugin.version)) {
            self.report_earlier_rollback(file);
        }
        loop {
            if handled.is_ok() {
                self.record_version();
            }
            self.send().await;
            let now_ns = self.node.environment().now_ns();
            self.expire_requests(now_ns, "the plugin did not reply within --request-timeout").await;
            if handled.is_err() {
                self.check_disk();
            }
            if let Some(loss) = self.disk_loss.clone().filter(|_| ends_at.is_none()) {
                return self.halt(&loss, stopped).await.map(Some);
            }
            if let Err(fatal) = handled {
                report_fatal(&mut self.node, &self.member.node, &fatal);
                if ends_at.is_none()
                    && let Some(started) = self.restart().await
                {
                    handled = started;
                    continue;
                }
                self.leave().await;
                return Ok(Some(End::Trapped));
            }
            if ends_at.is_some_and(|end| Instant::now() >= end || !self.node.is_awaited()) {
                self.leave().await;
                return Ok(Some(End::Finished));
            }
            self.commit(false)?;
            if disk.is_none() {
                let ready = file_disk(self.node.environment()).map(|disk| async_socket(disk.ready()));
                disk = ready.transpose()?;
            }
            self.record_idle();
            let woken = in_next_turn(self.wait(&version, disk.as_ref(), stopped, ends_at)).await;
            let began = Instant::now();
            self.health.lock().busy_since = Some(began);
            if let Woken::Deposed = woken {
                self.node.log(Level::Warn, "this process is no longer active, and drops its open requests");
                return Ok(None);
            }
            if let Woken::Stop = woken {
                self.node.log(Level::Info, "shutting down after replying to the requests in flight");
                withdraw_rehearsal(&mut self.node);
                ends_at = Some(Instant::now() + DRAIN_TIMEOUT);
            }
            handled = self.handle(woken, ends_at.is_some()).await;
            self.metrics.handled(began.elapsed(), self.node.memory_bytes());
        }
    }

    /// Stops listening, refuses the requests that have arrived until then, and finishes.
    async fn leave(&mut self) {
        self.inputs.messages.close();
        while let Ok(Some(message)) = timeout(DRAIN_TIMEOUT, self.inputs.messages.next()).await {
            if self.names.sender(message.reply.as_deref()).is_some_and(|src| is_client(&src)) {
                // A refusal does not reach the plugin, so it cannot fail.
                let _ = self.receive(&message, true).await;
                self.send().await;
            }
        }
        self.finish().await;
    }

    /// Replies to the requests that are still open, and waits until the last messages have left.
    async fn finish(&mut self) {
        fallback::record_before_exit(&mut self.node, &self.process.reload);
        self.expire_requests(u64::MAX, "the node stopped before its plugin replied").await;
        self.resign().await;
        round_trip(&self.client).await;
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
        let alarm_ns = fallback::next_alarm_ns(&mut self.node, &self.process.reload);
        let has_room = !self.is_congested();
        let alarm_ns =
            alarm_ns.filter(|_| has_room).into_iter().chain(self.requests.next_deadline_ns()).min();
        let alarm = alarm_ns.map(|alarm_ns| Duration::from_nanos(alarm_ns.saturating_sub(now_ns)));
        let alarm = alarm.map(|after| Instant::now() + after).into_iter().chain(ends_at).min();
        let Inputs { messages, all_status, status, upgrade_requests, service_replies, events, warnings } =
            &mut self.inputs;
        let (admission, active) = (&mut self.formats.admission, self.active.as_mut());
        tokio::select! {
            () = wait_readable(stopped), if ends_at.is_none() => Woken::Stop,
            () = wait_readable(version), if admission.is_empty() => Woken::Version,
            Some(verdict) = admission.join_next() => Woken::Admission(verdict.expect("an admission does not panic")),
            () = async { wait_readable(disk.expect("it is there")).await }, if disk.is_some() => Woken::Alarm,
            Some(held) = OptionFuture::from(active.map(|it| it.gate.release())) => held.map_or(Woken::Deposed, Woken::Committed),
            Some(answer) = service_replies.recv(), if has_room => Woken::ServiceReply(answer),
            Some(event) = events.recv() => Woken::Connection(event),
            Some(warning) = warnings.recv() => Woken::Warning(warning),
            Some(message) = messages.next(), if has_room => Woken::Message(message),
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
                    if self.is_congested() {
                        break;
                    }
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
            Woken::Committed(held) => {
                for (kind, dest, body) in held {
                    self.transmit(kind, &dest, &body).await;
                }
            }
            Woken::Alarm | Woken::Stop | Woken::Deposed => {}
        }
        self.expire_upgrade().await?;
        finish_syncs(&mut self.node)?;
        if !self.is_congested() {
            fire(&mut self.node)?;
        }
        fallback::record(&mut self.node, &self.process.reload);
        self.report_swaps().await;
        self.count_crashes();
        Ok(())
    }

    /// Validates a message from NATS, and then delivers it to the node or refuses it.
    async fn receive(&mut self, message: &Message, is_ending: bool) -> Result<(), Fatal> {
        // The NATS server sends this status when a message from this node had no subscriber.
        if message.status == Some(StatusCode::NO_RESPONDERS) {
            self.lost(wire::NO_SUBSCRIBER, "a message to a node or client that is not listening", 1);
            return Ok(());
        }
        let src = self.names.sender(message.reply.as_deref());
        let Some(src) = src.filter(|src| !self.node.environment().is_outside_service(src)) else {
            return Ok(());
        };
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
            let shape = self.health.lock().request_types.open(Instant::now(), src, message.body);
            if self.fails_trial(now_ns, message, shape) {
                return Ok(());
            }
        }
        self.crashes.has_input |= message.fields.in_reply_to.is_none();
        if message.fields.in_reply_to.is_some() && self.member.nodes.iter().any(|node| node == src) {
            let call = (&**src, json::field(message.body, "in_reply_to").unwrap_or_default());
            self.health.lock().calls.close(Instant::now(), call, ErrorReply::parse(message.body).as_ref());
        }
        self.node.receive(now_ns, message).map_err(|trap| (format!("on a message from {src}"), trap))
    }

    /// Sends the messages in the node's outbox, or puts them behind the gate.
    async fn send(&mut self) {
        self.update_running_format();
        let mut outbox = std::mem::take(self.node.outbox());
        for (dest, body) in outbox.messages() {
            if is_client(dest) {
                self.close_request(dest, body);
            } else {
                self.services.note(dest, body, &self.formats.of_outbox);
            }
            self.post(Outgoing::Message, dest, body).await;
        }
        outbox.clear();
        *self.node.outbox() = outbox;
    }

    /// Sends a message now, and counts it if it is lost.
    async fn transmit(&mut self, kind: Outgoing, dest: &str, body: &str) {
        match kind {
            Outgoing::Message => self.transmit_message(dest, body).await,
            Outgoing::Error => {
                if let Err(reason) = self.wire.send_final(dest, body.to_owned()).await {
                    self.lost(reason, &format!("an error reply to {dest}"), 1);
                }
            }
            Outgoing::Outcome => {
                let _ = timeout(FLUSH_TIMEOUT, self.client.publish(dest.to_owned(), body.to_owned().into()))
                    .await;
            }
        }
    }

    async fn transmit_message(&mut self, dest: &str, body: &str) {
        if is_client(dest) {
            self.record_reply(dest, body);
        } else if self.services.call(dest, body) {
            return self.metrics.sent(metrics::SERVICE);
        } else if self.member.nodes.iter().any(|node| node == dest) {
            self.health.lock().calls.open_call(Instant::now(), dest, body);
        }
        let Err(reason) = self.wire.send(dest, body).await else { return };
        self.wire.send_error_for(dest, body, reason).await;
        let what = format!("a message to {dest} of {} bytes", body.len());
        // A client that cannot receive its reply does not make this node unhealthy.
        if reason == wire::DISCONNECTED || !is_client(dest) {
            self.health.lock().record_send_failure(Instant::now(), format!("{what} ({reason})"));
        }
        self.lost(reason, &what, 1);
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
