//! `lin-kv`: a linearizable key-value store with `read`, `write` and `cas`; keys and values are any JSON.
//!
//! **Promises** linearizability under partitions, one-way cuts, message loss, duplication, reordering,
//! pauses, wrong clocks and crashes of any number of nodes. It is available wherever a majority of nodes can
//! communicate, and recovers from the loss of a leader within a few election timeouts (0.3 to 0.6 s on a fast
//! network). It survives the loss of disks as long as fewer than a majority of nodes have lost theirs at
//! once; the crate `raft` has the details. Without a majority, a request gets an error before its client
//! times out: 11 if it certainly was not executed and never will be, 0 otherwise.
//!
//! **How**: the `raft` crate replicates the map. Writes and compare-and-sets are log entries, and reads use
//! the read index. A compare-and-set on a missing key fails with error 20, on another value with error 22; a
//! read of a missing key with error 20.
//!
//! **Costs**, with n nodes: 2⌊n/2⌋ + 2 messages an operation, two fewer at the leader; fewer under load, when
//! messages are shared. An idle follower gets a heartbeat every 100 ms, and replies to it. A write waits for
//! two or three disk syncs. `--set storage=memory` avoids them, but a killed node then loses all its state.
//!
//! Settings: `storage`; `deadline-ms`, after which a waiting client gets an error (default 850, at most
//! 4400); `max-store-mib`, beyond which writes that add data are refused with error 14 (default 64; raise
//! `--max-memory` to four times as much); the thresholds in `plugins/README.md`.

mod store;

use guest_sdk::{Context, Error, ErrorCode, Handler, Inspect, Json, Migrate, Node, Origin, Result};
use raft::server::{self, HasServer, Server};
use raft::{Message, Standing, StateMachine};
use serde::{Deserialize, Serialize};

use store::Store;

#[derive(Serialize, Deserialize)]
struct LinKv {
    server: Server<Store, Response>,
    #[serde(default)]
    limits: Limits,
}

#[derive(Serialize, Deserialize)]
struct Limits {
    deadline_ms: u64,
    /// The value of `max-store-mib`. The Raft server enforces it, but older versions read it from here after
    /// a swap.
    store_mib: u64,
}

impl Default for Limits {
    /// The default deadline is just under the one-second timeout of Maelstrom's clients.
    fn default() -> Self {
        Limits { deadline_ms: 850, store_mib: Store::CAPACITY_MIB }
    }
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Command {
    Write { key: Json, value: Json },
    Cas { key: Json, from: Json, to: Json },
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Read { key: Json },
    Write { key: Json, value: Json },
    Cas { key: Json, from: Json, to: Json },
    Raft(Message<Store>),
}

#[derive(Debug, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
#[expect(clippy::enum_variant_names, reason = "Maelstrom's names for its answers")]
enum Response {
    ReadOk { value: Json },
    WriteOk,
    CasOk,
}

impl StateMachine for Store {
    type Command = Command;
    type Query = Json;
    type Answer = Result<Response>;

    fn stored_bytes(&self) -> usize {
        self.bytes()
    }

    fn added_bytes(&self, command: &Command) -> usize {
        let (Command::Write { key, value } | Command::Cas { key, to: value, .. }) = command;
        self.growth(key, value)
    }

    fn apply(&mut self, command: &Command) -> Result<Response> {
        match command {
            Command::Write { key, value } => {
                self.set(key, value);
                Ok(Response::WriteOk)
            }
            Command::Cas { key, from, to } => {
                let current = self.get(key).ok_or_else(|| missing(key))?;
                if current != from {
                    let text = format!("current value {} is not {}", current.excerpt(), from.excerpt());
                    return Err(Error::new(ErrorCode::PreconditionFailed, text));
                }
                self.set(key, to);
                Ok(Response::CasOk)
            }
        }
    }

    fn query(&self, key: &Json) -> Result<Response> {
        let value = self.get(key).cloned().ok_or_else(|| missing(key))?;
        Ok(Response::ReadOk { value })
    }
}

fn missing(key: &Json) -> Error {
    Error::new(ErrorCode::KeyDoesNotExist, format!("there is no key {}", key.excerpt()))
}

impl HasServer for LinKv {
    type Machine = Store;
    type Response = Response;

    fn server(&mut self) -> &mut Server<Store, Response> {
        &mut self.server
    }

    fn deadline_ms(&self) -> u64 {
        self.limits.deadline_ms
    }
}

impl Handler for LinKv {
    type Request = Request;
    type Response = Option<Response>;

    fn init(context: &Context) -> Result<Self> {
        server::check_settings(context, &["deadline-ms"])?;
        let limits = Limits {
            deadline_ms: context.settings.get_or("deadline-ms", Limits::default().deadline_ms)?,
            store_mib: context.settings.get_or("max-store-mib", Limits::default().store_mib)?,
        };
        Ok(LinKv { server: Server::new(context)?, limits })
    }

    fn start(node: &Node<Self>) {
        node.declare_invariants(&raft::INVARIANTS);
        server::start(node);
    }

    async fn handle(node: Node<Self>, request: Request, origin: Origin) -> Result<Option<Response>> {
        match request {
            Request::Read { key } => server::query(&node, origin.defer(), key),
            Request::Write { key, value } => {
                server::propose(&node, origin.defer(), Command::Write { key, value });
            }
            Request::Cas { key, from, to } => {
                server::propose(&node, origin.defer(), Command::Cas { key, from, to });
            }
            Request::Raft(message) => server::receive(&node, &origin, message)?,
        }
        Ok(None)
    }
}

impl Migrate for LinKv {
    const VERSION: u32 = 1;
}

/// The summary that `inspect` returns: the Raft status and the number of keys.
#[derive(Serialize)]
struct Summary<'n> {
    #[serde(flatten)]
    raft: Standing<'n>,
    keys: usize,
}

impl Inspect for LinKv {
    fn inspect(&self, context: &Context) -> impl Serialize {
        let raft = self.server.raft();
        Summary { raft: raft.standing(&context.node_ids), keys: raft.machine().len() }
    }
}

guest_sdk::export!(LinKv, inspect, migrate);

#[cfg(test)]
mod tests;
