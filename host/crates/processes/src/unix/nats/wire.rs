//! The test harness's NATS connections. They send client requests, and observe every message that nodes send.

use std::sync::mpsc::{SyncSender, TrySendError};
use std::time::Duration;

use async_nats::{Client, Event, Message};
use futures_util::StreamExt;
use glomers_drivers::cluster::Access;
use glomers_drivers::cluster::fragments::{self, Reassembler};
use glomers_drivers::cluster::names::Names;
use glomers_protocol::{Body, MsgId, services};
use glomers_simulator::cluster::Delivery;
use tokio::runtime::Runtime;
use tokio::sync::mpsc;

use super::super::{Heard, What, line_of};

/// The time allowed for a server to finish creating a bucket.
const BUCKET_MADE: Duration = Duration::from_millis(200);

/// The capacity of a connection's send queue. Further messages are dropped, as on a congested network.
const MAX_WAITING: usize = 1 << 14;

/// The interval between status requests to a starting node.
const INTERVAL: Duration = Duration::from_millis(20);

/// The timeout of one status request.
const ANSWER: Duration = Duration::from_millis(500);

/// How long to poll a starting node before giving up.
const PATIENCE: Duration = Duration::from_secs(30);

/// Forwards observed messages to the event loop.
#[derive(Clone)]
pub(super) struct Listener {
    pub tell: SyncSender<Heard>,
    /// The names of all nodes.
    pub names: Vec<String>,
}

/// One connection to each server. The connections bypass partitions, because a client is modelled as being on
/// the machine of its node's server.
pub(super) struct Wire {
    connections: Vec<mpsc::Sender<Order>>,
}

enum Order {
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
    GoHome,
    /// Delete the run's buckets from external servers.
    TidyUp(std::sync::mpsc::Sender<()>),
}

impl Wire {
    /// Opens one connection for each entry of `homes`. An entry lists the usable server URLs, with the home
    /// server first.
    pub fn new(runtime: &Runtime, cluster: &Names, homes: &[Vec<String>], listener: &Listener) -> Wire {
        let connect = |(number, urls): (usize, &Vec<String>)| {
            let (order, orders) = mpsc::channel(MAX_WAITING);
            let connection = Connection {
                number,
                count: homes.len(),
                access: Access { servers: urls.clone(), ..Access::default() },
                cluster: cluster.clone(),
                listener: listener.clone(),
            };
            runtime.spawn(connection.serve(orders));
            order
        };
        let connections = homes.iter().enumerate().map(connect).collect();
        Wire { connections }
    }

    /// Sends a client's message to a node. `host serve` initializes its own node, so an `init` is replaced by
    /// polling until the node is up.
    pub fn send(&self, node: usize, Delivery { src, dest, body, .. }: Delivery<'_>) {
        let fields = Body::scan(body).unwrap_or_default();
        let order = match fields.msg_id {
            Some(MsgId::Int(msg_id)) if fields.is("init") => {
                Order::Await { client: src.to_owned(), node: dest.to_owned(), msg_id }
            }
            _ => Order::Send { src: src.to_owned(), dest: dest.to_owned(), body: body.to_owned() },
        };
        let _ = self.connections[node % self.connections.len()].try_send(order);
    }

    /// Returns connections that have failed over to their home servers, so that a partition leaves each
    /// client on its node's side.
    pub fn go_home(&self) {
        for connection in &self.connections {
            let _ = connection.try_send(Order::GoHome);
        }
    }

    /// Removes the run's buckets.
    pub fn tidy_up(&self) {
        let (done, is_done) = std::sync::mpsc::channel();
        let _ = self.connections[0].try_send(Order::TidyUp(done));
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
    async fn serve(self, mut orders: mpsc::Receiver<Order>) {
        let Ok((client, mut events)) = self.access.stay_connected("bench").await else { return };
        while !matches!(events.recv().await, Some(Event::Connected) | None) {}
        let Ok(mut messages) = client.subscribe(self.cluster.everybody()).await else { return };
        let home = client.server_info().server_name;
        let mut reassembler = Reassembler::default();
        loop {
            tokio::select! {
                message = messages.next() => match message.map(|message| reassembler.push(message)) {
                    Some(Some(message)) => self.hear(&message).await,
                    Some(None) => {}
                    None => return,
                },
                order = orders.recv() => match order {
                    Some(order) => self.obey(&client, &home, order).await,
                    None => return,
                }
            }
        }
    }

    async fn obey(&self, client: &Client, home: &str, order: Order) {
        match order {
            Order::Send { src, dest, body } => {
                let (Some(to), Some(from)) = (self.cluster.subject(&dest), self.cluster.subject(&src)) else {
                    return;
                };
                let _ = fragments::publish(client, to.into(), from.into(), body.as_bytes()).await;
            }
            Order::Await { client: asker, node, msg_id } => {
                let (client, listener) = (client.clone(), self.listener.clone());
                let status = self.cluster.status(&node);
                tokio::spawn(async move {
                    let until = tokio::time::Instant::now() + PATIENCE;
                    while tokio::time::Instant::now() < until {
                        let asked = client.request(status.clone(), "".into());
                        if let Ok(Ok(_)) = tokio::time::timeout(ANSWER, asked).await {
                            let body = format!(r#"{{"type":"init_ok","in_reply_to":{msg_id}}}"#);
                            return listener.tell(&node, &asker, &body).await;
                        }
                        tokio::time::sleep(INTERVAL).await;
                    }
                });
            }
            Order::GoHome => {
                if client.server_info().server_name != home {
                    let _ = client.force_reconnect().await;
                }
            }
            Order::TidyUp(done) => {
                // Delete twice, because a bucket that a node requested at the end may not exist yet.
                for pause in [Duration::ZERO, BUCKET_MADE] {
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
    async fn hear(&self, message: &Message) {
        let Some(src) = self.cluster.sender(message.reply.as_deref()) else { return };
        let Some(node) = self.listener.names.iter().position(|name| *name == src) else { return };
        let dest = message.subject.rsplit('.').next().unwrap_or_default();
        if node % self.count == self.number {
            self.listener.tell(&src, dest, &String::from_utf8_lossy(&message.payload)).await;
        }
    }
}

impl Listener {
    /// Queues a node's message for the event loop, and waits while the queue is full.
    async fn tell(&self, src: &str, dest: &str, body: &str) {
        let Some(node) = self.names.iter().position(|name| name == src) else { return };
        let mut line = line_of(0, src, dest, body);
        line.pop();
        let mut heard = Heard { node, life: None, what: What::Line(line) };
        while let Err(TrySendError::Full(back)) = self.tell.try_send(heard) {
            heard = back;
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }
}
