//! `txn-list-append`: strict-serializable transactions that read lists and append to them.
//!
//! **Promises** that transactions take effect one after the other, each between its request and its answer,
//! under partitions, one-way cuts, loss, duplication, reordering, pauses, wrong clocks and crashes of any
//! number of nodes; and answers wherever a majority of nodes can talk to each other. It survives the loss of
//! disks as long as fewer than a majority of nodes have lost theirs at once; for that, and for what happens
//! without a majority, see the crate `raft`.
//!
//! **How**: a whole transaction is one Raft command, so transactions never conflict. A read-only transaction
//! is a query: it costs no log entry, and is answered from the node's own copy of the state.
//!
//! **Costs**, with n nodes: 2⌊n/2⌋ + 2 messages a transaction, two fewer at the leader; fewer under load,
//! when messages are shared. An idle follower gets a heartbeat every 100 ms, and replies to it. A transaction
//! that appends waits for two or three disk syncs. `--set storage=memory` avoids them, but a killed node then
//! loses all its state.
//!
//! Settings: `storage`; `max-store-mib` (default 32); the thresholds in `plugins/README.md`.

mod lists;

use guest_sdk::{Context, Handler, Inspect, Json, JsonKey, Migrate, Node, Origin, Result};
use raft::server::{self, HasServer, Server};
use raft::{Message, Standing, StateMachine};
use serde::{Deserialize, Serialize};

use lists::Lists;

#[derive(Serialize, Deserialize)]
struct TxnListAppend {
    server: Server<Lists, Response>,
}

/// One step of a transaction: `["r", key, null]` or `["append", key, element]`.
#[derive(Clone, Serialize, Deserialize)]
#[serde(try_from = "(Function, JsonKey, Option<Json>)", into = "(Function, JsonKey, Option<Json>)")]
enum MicroOp {
    Read { key: JsonKey },
    Append { key: JsonKey, element: Json },
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Function {
    R,
    Append,
}

impl TryFrom<(Function, JsonKey, Option<Json>)> for MicroOp {
    type Error = &'static str;

    fn try_from(op: (Function, JsonKey, Option<Json>)) -> Result<Self, Self::Error> {
        match op {
            (Function::R, key, None) => Ok(MicroOp::Read { key }),
            (Function::R, _, Some(_)) => Err("a read with a value"),
            (Function::Append, key, Some(element)) => Ok(MicroOp::Append { key, element }),
            (Function::Append, _, None) => Err("an append without an element"),
        }
    }
}

impl From<MicroOp> for (Function, JsonKey, Option<Json>) {
    fn from(op: MicroOp) -> Self {
        match op {
            MicroOp::Read { key } => (Function::R, key, None),
            MicroOp::Append { key, element } => (Function::Append, key, Some(element)),
        }
    }
}

/// A micro-operation with its result, as it appears in the reply.
#[derive(Serialize)]
#[serde(untagged)]
enum Completed {
    /// A missing key reads `null`.
    Read(Function, JsonKey, Option<Vec<Json>>),
    Append(Function, JsonKey, Json),
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Txn { txn: Vec<MicroOp> },
    Raft(Message<Lists>),
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Response {
    TxnOk { txn: Vec<Completed> },
}

impl Lists {
    fn read(&self, key: JsonKey) -> Completed {
        Completed::Read(Function::R, key.clone(), self.get(&key).cloned())
    }

    fn append(&mut self, key: JsonKey, element: Json) -> Completed {
        self.push(key.clone(), element.clone());
        Completed::Append(Function::Append, key, element)
    }
}

impl StateMachine for Lists {
    type Command = Vec<MicroOp>;
    /// The keys to read.
    type Query = Vec<JsonKey>;
    type Answer = Result<Response>;

    /// Lower than the default, because one reply can contain a copy of the whole state.
    const CAPACITY_MIB: u64 = 32;

    fn stored_bytes(&self) -> usize {
        self.bytes()
    }

    fn added_bytes(&self, txn: &Vec<MicroOp>) -> usize {
        let added = txn.iter().map(|op| match op {
            MicroOp::Read { .. } => 0,
            MicroOp::Append { key, element } => self.growth(key, element),
        });
        added.sum()
    }

    fn apply(&mut self, txn: &Vec<MicroOp>) -> Result<Response> {
        let execute = |op: &MicroOp| match op.clone() {
            MicroOp::Read { key } => self.read(key),
            MicroOp::Append { key, element } => self.append(key, element),
        };
        Ok(Response::TxnOk { txn: txn.iter().map(execute).collect() })
    }

    fn query(&self, keys: &Vec<JsonKey>) -> Result<Response> {
        Ok(Response::TxnOk { txn: keys.iter().map(|key| self.read(key.clone())).collect() })
    }
}

impl HasServer for TxnListAppend {
    type Machine = Lists;
    type Response = Response;

    fn server(&mut self) -> &mut Server<Lists, Response> {
        &mut self.server
    }
}

impl Handler for TxnListAppend {
    type Request = Request;
    type Response = Option<Response>;

    fn init(context: &Context) -> Result<Self> {
        server::check_settings(context, &[])?;
        Ok(TxnListAppend { server: Server::new(context)? })
    }

    fn start(node: &Node<Self>) {
        node.declare_invariants(&raft::INVARIANTS);
        server::start(node);
    }

    async fn handle(node: Node<Self>, request: Request, origin: Origin) -> Result<Option<Response>> {
        match request {
            Request::Txn { txn } => match keys_if_read_only(&txn) {
                Some(keys) => server::query(&node, origin.defer(), keys),
                None => server::propose(&node, origin.defer(), txn),
            },
            Request::Raft(message) => server::receive(&node, &origin, message)?,
        }
        Ok(None)
    }
}

fn keys_if_read_only(txn: &[MicroOp]) -> Option<Vec<JsonKey>> {
    let key_if_read = |op: &MicroOp| match op.clone() {
        MicroOp::Read { key } => Some(key),
        MicroOp::Append { .. } => None,
    };
    txn.iter().map(key_if_read).collect()
}

impl Migrate for TxnListAppend {
    const VERSION: u32 = 1;
}

/// The summary that `inspect` returns: the Raft status and the number of keys.
#[derive(Serialize)]
struct Summary<'n> {
    #[serde(flatten)]
    raft: Standing<'n>,
    keys: usize,
}

impl Inspect for TxnListAppend {
    fn inspect(&self, context: &Context) -> impl Serialize {
        let raft = self.server.raft();
        Summary { raft: raft.standing(&context.node_ids), keys: raft.machine().len() }
    }
}

guest_sdk::export!(TxnListAppend, inspect, migrate);

#[cfg(test)]
mod tests;
