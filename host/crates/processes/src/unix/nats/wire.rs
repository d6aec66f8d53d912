//! The test harness's NATS connections. They send client requests, and observe every message that nodes send.

use std::sync::mpsc::{SyncSender, TrySendError};
use std::time::Duration;

use async_nats::{Client, Event, Message};
use futures_util::StreamExt;
use glomers_nats::Access;
use glomers_nats::fragments::{self, Reassembler};
use glomers_nats::names::Names;
use glomers_protocol::{Body, MsgId};
use glomers_services as services;
use glomers_simulator::cluster::Delivery;
use tokio::runtime::Runtime;
use tokio::sync::mpsc;

use super::super::{EventKind, NodeEvent, line_of};

/// The time allowed for a server to finish creating a bucket.
const BUCKET_CREATION_TIME: Duration = Duration::from_millis(200);

/// The capacity of a connection's send queue. Further messages are dropped, as on a congested network.
const MAX_WAITING: usize = 1 << 14;

/// The interval between status requests to a starting node.
const INTERVAL: Duration = Duration::from_millis(20);

/// The timeout of one status request.
const STATUS_TIMEOUT: Duration = Duration::from_millis(500);

/// How long to poll a starting node before giving up.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(30);

/// Forwards observed messages to the event loop.
#[derive(Clone)]
pub(super) struct Listener {
    pub sender: SyncSender<NodeEvent>,
    /// The names of all nodes.
    pub names: Vec<String>,
}

/// One connection to each server. The connections bypass partitions, because a client is modelled as being on
/// the machine of its node's server.
pub(super) struct Wire {
    connections: Vec<mpsc::Sender<Instruction>>,
}

enum Instruction {
    Send {
        src: String,
        dest: String,
        body: String,
    },
    /// Poll a node's status until it responds, then report an `init_ok` to `client`.
    Await {
        client: String,
        node: String,
        msg_id: i64,
    },
    /// Reconnect, if the connection has failed over from its home server.
    ReconnectHome,
    /// Delete the run's buckets from external servers.
    DeleteBuckets(std::sync::mpsc::Sender<()>),
}

impl Wire {
    /// Opens one connection for each entry of `homes`. An entry lists the usable server URLs, with the home
    /// server first.
    pub fn new(runtime: &Runtime, cluster: &Names, homes: &[Vec<String>], listener: &Listener) -> Wire {
        let connect = |(number, urls): (usize, &Vec<String>)| {
            let (instruction, instructions) = mpsc::channel(MAX_WAITING);
            let connection = Connection {
                number,
                count: homes.len(),
                access: Access { servers: urls.clone(), ..Access::default() },
                cluster: cluster.clone(),
                listener: listener.clone(),
            };
            runtime.spawn(connection.serve(instructions));
            instruction
        };
        let connections = homes.iter().enumerate().map(connect).collect();
        Wire { connections }
    }

    /// Sends a client's message to a node. `host serve` initializes its own node, so an `init` is replaced by
    /// polling until the node is up.
    pub fn send(&self, node: usize, Delivery { src, dest, body, .. }: Delivery<'_>) {
        let fields = Body::scan(body).unwrap_or_default();
        let instruction = match fields.msg_id {
            Some(MsgId::Int(msg_id)) if fields.is("init") => {
                Instruction::Await { client: src.to_owned(), node: dest.to_owned(), msg_id }
            }
            _ => Instruction::Send { src: src.to_owned(), dest: dest.to_owned(), body: body.to_owned() },
        };
        let _ = self.connections[node % self.connections.len()].try_send(instruction);
    }

    /// Returns connections that have failed over to their home servers, so that a partition leaves each
    /// client on its node's side.
    pub fn reconnect_home(&self) {
        for connection in &self.connections {
            let _ = connection.try_send(Instruction::ReconnectHome);
        }
    }

    /// Removes the run's buckets.
    pub fn delete_buckets(&self) {
        let (done, is_done) = std::sync::mpsc::channel();
        let _ = self.connections[0].try_send(Instruction::DeleteBuckets(done));
        let _ = is_done.recv_timeout(Duration::from_secs(5));
    }
}

struct Connection {
    number: usize,
    count: usize,
    access: Access,
    cluster: Names,
    listener: Listener,
}

impl Connection {
    async fn serve(self, mut instructions: mpsc::Receiver<Instruction>) {
        let Ok((client, mut events)) = self.access.stay_connected("bench").await else { return };
        while !matches!(events.recv().await, Some(Event::Connected) | None) {}
        let Ok(mut messages) = client.subscribe(self.cluster.everybody()).await else { return };
        let home = client.server_info().server_name;
        let mut reassembler = Reassembler::default();
        loop {
            tokio::select! {
                message = messages.next() => match message.map(|message| reassembler.push(message)) {
                    Some(Some(message)) => self.on_receive(&message).await,
                    Some(None) => {}
                    None => return,
                },
                instruction = instructions.recv() => match instruction {
                    Some(instruction) => self.execute(&client, &home, instruction).await,
                    None => return,
                }
            }
        }
    }

    async fn execute(&self, client: &Client, home: &str, instruction: Instruction) {
        match instruction {
            Instruction::Send { src, dest, body } => {
                let (Some(to), Some(from)) = (self.cluster.subject(&dest), self.cluster.subject(&src)) else {
                    return;
                };
                let _ = fragments::publish(client, to.into(), from.into(), body.as_bytes()).await;
            }
            Instruction::Await { client: asker, node, msg_id } => {
                let (client, listener) = (client.clone(), self.listener.clone());
                let status = self.cluster.status(&node);
                tokio::spawn(async move {
                    let until = tokio::time::Instant::now() + STARTUP_TIMEOUT;
                    while tokio::time::Instant::now() < until {
                        let asked = client.request(status.clone(), "".into());
                        if let Ok(Ok(_)) = tokio::time::timeout(STATUS_TIMEOUT, asked).await {
                            let body = format!(r#"{{"type":"init_ok","in_reply_to":{msg_id}}}"#);
                            return listener.report(&node, &asker, &body).await;
                        }
                        tokio::time::sleep(INTERVAL).await;
                    }
                });
            }
            Instruction::ReconnectHome => {
                if client.server_info().server_name != home {
                    let _ = client.force_reconnect().await;
                }
            }
            Instruction::DeleteBuckets(done) => {
                // Delete twice, because a bucket that a node requested at the end may not exist yet.
                for pause in [Duration::ZERO, BUCKET_CREATION_TIME] {
                    tokio::time::sleep(pause).await;
                    for service in services::NAMES {
                        let subject =
                            format!("$JS.API.STREAM.DELETE.KV_{}_{service}", self.cluster.cluster());
                        let _ = client.request(subject, "".into()).await;
                    }
                }
                let _ = done.send(());
            }
        }
    }

    /// Reports an observed message. Every connection receives every message, so only the connection to the
    /// sender's home server reports it.
    async fn on_receive(&self, message: &Message) {
        let Some(src) = self.cluster.sender(message.reply.as_deref()) else { return };
        let Some(node) = self.listener.names.iter().position(|name| *name == src) else { return };
        let dest = message.subject.rsplit('.').next().unwrap_or_default();
        if node % self.count == self.number {
            self.listener.report(&src, dest, &String::from_utf8_lossy(&message.payload)).await;
        }
    }
}

impl Listener {
    /// Queues a node's message for the event loop, and waits while the queue is full.
    async fn report(&self, src: &str, dest: &str, body: &str) {
        let Some(node) = self.names.iter().position(|name| name == src) else { return };
        let mut line = line_of(0, src, dest, body);
        line.pop();
        let mut event = NodeEvent { node, incarnation: None, kind: EventKind::Line(line) };
        while let Err(TrySendError::Full(back)) = self.sender.try_send(event) {
            event = back;
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }
}
