//! The bench on NATS: it speaks for the clients, and hears what nodes tell them and each other.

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

/// How long a server may take to make a bucket.
const BUCKET_MADE: Duration = Duration::from_millis(200);

/// Messages that wait to be sent. What comes after is lost, as on any network.
const MAX_WAITING: usize = 1 << 14;

/// How often a node that starts is asked whether it is there.
const INTERVAL: Duration = Duration::from_millis(20);

/// How long it may take to answer.
const ANSWER: Duration = Duration::from_millis(500);

/// After so long nobody waits for it any more.
const PATIENCE: Duration = Duration::from_secs(30);

/// Where what is heard goes.
#[derive(Clone)]
pub(super) struct Listener {
    pub tell: SyncSender<Heard>,
    /// All nodes.
    pub names: Vec<String>,
}

/// A connection to each server, beside the links that can be cut: a client is always on the same machine as its node's server.
pub(super) struct Wire {
    connections: Vec<mpsc::Sender<Order>>,
}

enum Order {
    Send {
        src: String,
        dest: String,
        body: String,
    },
    /// Ask a node until it is there, and say so to who wants to know.
    Await {
        client: String,
        node: String,
        msg_id: i64,
    },
    /// Go back to one's own server, if it is another by now.
    GoHome,
    /// Remove what the run has left on servers that are not its own.
    TidyUp(std::sync::mpsc::Sender<()>),
}

impl Wire {
    /// `homes` has for each connection the servers it may use, the first being its own.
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

    /// Sends a client's message to a node. Nodes that are served initialise themselves, so `init` only waits for that.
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

    /// Servers that were down have made connections move; a partition is to find them where they belong.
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
                // What nodes have asked for last may still be in the making.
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

    /// Every server hears everything; what a node says counts where it is at home.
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
    /// Tells the run loop what a node has said, as soon as it listens.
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
