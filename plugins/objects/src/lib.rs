//! `objects`: a replicated lock, queue and set of accounts, each of which behaves like a single copy.
//!
//! **Promises** linearizability under partitions, one-way cuts, loss, duplication, reordering, pauses, wrong
//! clocks and crashes of any number of nodes, and answers wherever a majority of nodes can talk to each
//! other. `host test -w lock`, `-w queue` and `-w bank` check this.
//!
//! **How**: the `raft` crate replicates all three as one state machine. Each object has its own module.
//!
//! **Costs** the same as `lin-kv`.
//!
//! Settings: `storage`; `max-store-mib` (default 32); the thresholds in `plugins/README.md`.

mod bank;
mod lock;
mod queue;

use std::collections::BTreeMap;

use guest_sdk::{Context, Error, ErrorCode, Handler, Inspect, Json, Migrate, Node, Origin, Result};
use raft::server::{self, HasServer, Server};
use raft::{Message, Standing, StateMachine};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
struct Plugin {
    server: Server<Objects, Response>,
}

/// The replicated state.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Objects {
    lock: lock::Lock,
    queue: queue::Queue,
    bank: bank::Bank,
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Command {
    Acquire { owner: Json },
    Release { token: u64 },
    Enqueue { value: Json },
    Dequeue,
    Open { accounts: BTreeMap<String, i64> },
    Transfer { from: String, to: String, amount: i64 },
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Acquire { owner: Json },
    Release { token: u64 },
    Enqueue { value: Json },
    Dequeue,
    Open { accounts: BTreeMap<String, i64> },
    Transfer { from: String, to: String, amount: i64 },
    Read,
    Raft(Box<Message<Objects>>),
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Response {
    AcquireOk { token: u64 },
    ReleaseOk,
    EnqueueOk,
    DequeueOk { value: Json },
    OpenOk,
    TransferOk,
    ReadOk { accounts: BTreeMap<String, i64> },
}

impl StateMachine for Objects {
    type Command = Command;
    type Query = ();
    type Answer = Result<Response>;

    /// Lower than the default, because one reply holds all accounts and the lock's owner is not counted.
    const CAPACITY_MIB: u64 = 32;

    fn stored_bytes(&self) -> usize {
        self.queue.bytes() + self.bank.bytes()
    }

    fn added_bytes(&self, command: &Command) -> usize {
        match command {
            Command::Enqueue { value } => queue::value_bytes(value),
            Command::Open { accounts } => self.bank.growth(accounts),
            _ => 0,
        }
    }

    fn apply(&mut self, command: &Command) -> Result<Response> {
        Ok(match command {
            Command::Acquire { owner } => Response::AcquireOk { token: self.lock.acquire(owner)? },
            Command::Release { token } => self.lock.release(*token).map(|()| Response::ReleaseOk)?,
            Command::Enqueue { value } => {
                self.queue.enqueue(value);
                Response::EnqueueOk
            }
            Command::Dequeue => Response::DequeueOk { value: self.queue.dequeue()? },
            Command::Open { accounts } => {
                self.bank.open(accounts);
                Response::OpenOk
            }
            Command::Transfer { from, to, amount } => {
                self.bank.transfer(from, to, *amount)?;
                Response::TransferOk
            }
        })
    }

    fn query(&self, (): &()) -> Result<Response> {
        Ok(Response::ReadOk { accounts: self.bank.accounts().clone() })
    }
}

/// The error for an operation that the object's current state does not allow.
fn refused(reason: &str) -> Error {
    Error::new(ErrorCode::PreconditionFailed, reason)
}

impl HasServer for Plugin {
    type Machine = Objects;
    type Response = Response;

    fn server(&mut self) -> &mut Server<Objects, Response> {
        &mut self.server
    }
}

impl Handler for Plugin {
    type Request = Request;
    type Response = Option<Response>;

    fn init(context: &Context) -> Result<Self> {
        server::check_settings(context, &[])?;
        Ok(Plugin { server: Server::new(context)? })
    }

    fn start(node: &Node<Self>) {
        node.declare_invariants(&raft::INVARIANTS);
        server::start(node);
    }

    async fn handle(node: Node<Self>, request: Request, origin: Origin) -> Result<Option<Response>> {
        let command = match request {
            // Refuse a null owner, because a snapshot uses null to mean that the lock is free.
            Request::Acquire { owner } if owner.is_null() => {
                return Err(Error::new(ErrorCode::MalformedRequest, "the owner must not be null"));
            }
            Request::Acquire { owner } => Command::Acquire { owner },
            Request::Release { token } => Command::Release { token },
            Request::Enqueue { value } => Command::Enqueue { value },
            Request::Dequeue => Command::Dequeue,
            Request::Open { accounts } => Command::Open { accounts },
            Request::Transfer { from, to, amount } => Command::Transfer { from, to, amount },
            Request::Read => {
                server::query(&node, origin.defer(), ());
                return Ok(None);
            }
            Request::Raft(message) => {
                server::receive(&node, &origin, *message)?;
                return Ok(None);
            }
        };
        server::propose(&node, origin.defer(), command);
        Ok(None)
    }
}

impl Migrate for Plugin {
    const VERSION: u32 = 1;
}

/// The summary that `inspect` returns: the Raft status and the objects.
#[derive(Serialize)]
struct Summary<'n, 'o> {
    #[serde(flatten)]
    raft: Standing<'n>,
    lock: lock::Lock,
    queued: usize,
    accounts: &'o BTreeMap<String, i64>,
}

impl Inspect for Plugin {
    fn inspect(&self, context: &Context) -> impl Serialize {
        let raft = self.server.raft();
        let Objects { lock, queue, bank } = raft.machine();
        let raft = raft.standing(&context.node_ids);
        Summary { raft, lock: lock.summary(), queued: queue.len(), accounts: bank.accounts() }
    }
}

guest_sdk::export!(Plugin, inspect, migrate);

#[cfg(test)]
mod tests;
