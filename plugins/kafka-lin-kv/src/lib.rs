//! `kafka-lin-kv`: append-only logs, one for each key, kept in the linearizable store. The textbook version
//! of `kafka`.
//!
//! **Promises** the same as `kafka`, and more. A poll on any node sees every message that was acknowledged
//! before it. Nodes keep only hints, so acknowledged messages and offsets survive even if all nodes lose
//! their memory. A node needs the store, and no other node. If the store does not reply, the client gets
//! error 0 (outcome unknown) after 4.4 s, and the node stops trying.
//!
//! **How**: each message has an entry of its own in `lin-kv`, at its key and offset, that is written once.
//!
//! * `send` puts the message into the first entry that is free, by compare-and-set: it takes the next offset
//!   until one succeeds. So there are no gaps and no two messages at one offset. An entry holds a random id
//!   of its `send`, so that a retry after a lost reply recognises its own entry.
//! * `poll` reads entries from the offset asked for until one is missing.
//! * `commit_offsets` raises an entry for the key, by compare-and-set.
//!
//! **Costs** two messages for each entry tried or read: 2 for a `send` without contention, 2 for each key
//! that is polled and 2 for each message returned, 2 to 4 for each key committed. In challenge 5b, with 2
//! nodes, that is about 12 messages per operation, where `kafka` needs 0.1. Keys are handled concurrently,
//! but each log's entries are read sequentially, so a poll takes two network latencies for each message of
//! the longest log. A node that restarts tries a log's entries from the first.
//!
//! Setting: the threshold `poll-bytes`, see `plugins/README.md`.

use std::collections::BTreeMap;

use guest_sdk::size::{self, Budget, MAX_BATCH_BYTES};
use guest_sdk::{
    Backoff, Context, ErrorCode, Handler, Inspect, Json, Kv, Migrate, Node, Origin, PATIENCE, Result, assert,
    try_join_all,
};
use serde::{Deserialize, Serialize};
use thresholds::{Table, piece_size};

thresholds::define! {
    struct Limits {
        /// The maximum size of a poll's reply, in bytes. A lowered setting is raised to seven eighths of the
        /// data that the poll has read, so that consumers still catch up in a few polls.
        poll_bytes: "poll-bytes" = MAX_BATCH_BYTES, hunt [DEFAULT, DEFAULT, 16];
    }
}

/// A node clears its cached offsets when they reach this size, so that its memory stays bounded for any
/// number of keys.
const MAX_HINT_BYTES: usize = 32 << 20;

#[derive(Default, Serialize, Deserialize)]
struct KafkaLinKv {
    /// For each log, a hint for the next `send`: all lower offsets are known to be in use.
    taken: BTreeMap<String, u64>,
    #[serde(skip)]
    limits: Limits,
    /// An estimate of the memory of `taken`.
    #[serde(skip)]
    hint_bytes: usize,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Send { key: String, msg: Json },
    Poll { offsets: BTreeMap<String, u64> },
    CommitOffsets { offsets: BTreeMap<String, u64> },
    ListCommittedOffsets { keys: Vec<String> },
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Response {
    SendOk { offset: u64 },
    PollOk { msgs: BTreeMap<String, Vec<(u64, Json)>> },
    CommitOffsetsOk,
    ListCommittedOffsetsOk { offsets: BTreeMap<String, u64> },
}

/// A message, and the id of the `send` that it came with.
type Entry = (Json, u64);

impl Handler for KafkaLinKv {
    type Request = Request;
    type Response = Response;

    fn init(context: &Context) -> Result<Self> {
        Limits::check(&context.settings, &[])?;
        Ok(KafkaLinKv::default())
    }

    fn start(node: &Node<Self>) {
        node.state().limits = Limits::declare(node);
        let mut state = node.state();
        state.hint_bytes = state.taken.keys().map(|key| hint_bytes(key)).sum();
    }

    async fn handle(node: Node<Self>, request: Request, _: Origin) -> Result<Response> {
        node.timeout(PATIENCE, execute(&node, request)).await?
    }
}

async fn execute(node: &Node<KafkaLinKv>, request: Request) -> Result<Response> {
    match request {
        Request::Send { key, msg } => send(node, key, msg).await,
        Request::Poll { offsets } => poll(node, offsets).await,
        Request::CommitOffsets { offsets } => commit_offsets(&node.lin_kv(), offsets).await,
        Request::ListCommittedOffsets { keys } => list_committed_offsets(&node.lin_kv(), keys).await,
    }
}

impl Migrate for KafkaLinKv {
    const VERSION: u32 = 1;
}

/// The maximum number of logs that inspection lists.
const MAX_SHOWN_LOGS: usize = 20;
/// Logs with longer keys are only counted, since inspection is limited to 1 MiB.
const MAX_SHOWN_KEY_BYTES: usize = 1024;

/// The summary of the state that `inspect` returns.
#[derive(Serialize)]
struct Summary<'s> {
    keys: usize,
    /// For each log, the number of offsets that are known to be in use.
    taken: BTreeMap<&'s str, u64>,
}

impl Inspect for KafkaLinKv {
    fn inspect(&self, _: &Context) -> impl Serialize {
        let taken = self.taken.iter().map(|(key, upto)| (key.as_str(), *upto));
        Summary {
            keys: self.taken.len(),
            taken: taken.filter(|(key, _)| key.len() <= MAX_SHOWN_KEY_BYTES).take(MAX_SHOWN_LOGS).collect(),
        }
    }
}

guest_sdk::export!(KafkaLinKv, inspect, migrate);

async fn send(node: &Node<KafkaLinKv>, key: String, message: Json) -> Result<Response> {
    let kv = node.lin_kv();
    size::check_request(&(&key, &message))?;
    let entry: &Entry = &(message, node.random_id());
    let mut offset = node.state().taken.get(&key).copied().unwrap_or(0);
    loop {
        // Comparing with the entry itself makes a retry succeed if an earlier attempt has already stored it.
        let put = kv.cas_or_create(entry_key(&key, offset), entry, entry);
        match put.retry(Backoff::default()).await {
            Ok(()) => break,
            Err(error) if error.code == ErrorCode::PreconditionFailed => offset += 1,
            Err(error) => return Err(error),
        }
    }
    note_taken(node, key, offset + 1);
    Ok(Response::SendOk { offset })
}

async fn poll(node: &Node<KafkaLinKv>, offsets: BTreeMap<String, u64>) -> Result<Response> {
    let mut logs = try_join_all(offsets.into_iter().map(|(key, from)| read_log(node, key, from))).await?;
    let most_read = || logs.iter().map(|(_, messages)| size::json_bytes(messages)).sum::<usize>() / 8 * 7;
    let mut budget = Budget::new(piece_size(node.state().limits.poll_bytes, MAX_BATCH_BYTES, most_read));
    for (_, messages) in &mut logs {
        let read = messages.len();
        messages.retain(|entry| budget.admit(size::json_bytes(entry)));
        assert::sometimes!(messages.len() < read, "a poll leaves messages out for their bytes");
    }
    let msgs = logs.into_iter().filter(|(_, messages)| !messages.is_empty()).collect();
    Ok(Response::PollOk { msgs })
}

/// Reads a log from offset `from`, up to the size of one batch.
async fn read_log(node: &Node<KafkaLinKv>, key: String, from: u64) -> Result<(String, Vec<(u64, Json)>)> {
    let kv = node.lin_kv();
    let mut messages = Vec::new();
    let mut budget = Budget::default();
    for offset in from.. {
        let read = kv.read_optional(entry_key(&key, offset)).retry(Backoff::default());
        let Some((message, _)): Option<Entry> = read.await? else { break };
        if !budget.admit(size::json_bytes(&(offset, &message))) {
            break;
        }
        messages.push((offset, message));
    }
    if let Some((last, _)) = messages.last() {
        note_taken(node, key.clone(), last + 1);
    }
    Ok((key, messages))
}

async fn commit_offsets(kv: &Kv, offsets: BTreeMap<String, u64>) -> Result<Response> {
    try_join_all(offsets.into_iter().map(|(key, offset)| raise(kv, committed_key(&key), offset))).await?;
    Ok(Response::CommitOffsetsOk)
}

/// Raises a stored number to at least `least`, by compare-and-set.
async fn raise(kv: &Kv, entry: String, least: u64) -> Result<()> {
    loop {
        let current: Option<u64> = kv.read_optional(&entry).retry(Backoff::default()).await?;
        if current.is_some_and(|current| current >= least) {
            return Ok(());
        }
        // A missing key is created regardless of the expected value, so 0 is only a placeholder.
        let put = kv.cas_or_create(&entry, current.unwrap_or(0), least);
        match put.retry(Backoff::default()).await {
            Err(error) if error.code == ErrorCode::PreconditionFailed => {}
            outcome => return outcome,
        }
    }
}

async fn list_committed_offsets(kv: &Kv, keys: Vec<String>) -> Result<Response> {
    let committed = try_join_all(keys.into_iter().map(|key| read_committed(kv, key))).await?;
    let known = committed.into_iter().filter_map(|(key, offset)| Some((key, offset?)));
    Ok(Response::ListCommittedOffsetsOk { offsets: known.collect() })
}

async fn read_committed(kv: &Kv, key: String) -> Result<(String, Option<u64>)> {
    let offset = kv.read_optional(committed_key(&key)).retry(Backoff::default()).await?;
    Ok((key, offset))
}

/// Records that a log's offsets below `upto` are in use. The hint stays valid, because entries are never
/// removed.
fn note_taken(node: &Node<KafkaLinKv>, key: String, upto: u64) {
    let mut state = node.state();
    if state.hint_bytes > MAX_HINT_BYTES {
        state.taken.clear();
        state.hint_bytes = 0;
    }
    if !state.taken.contains_key(&key) {
        state.hint_bytes += hint_bytes(&key);
    }
    let taken = state.taken.entry(key).or_default();
    *taken = upto.max(*taken);
}

/// The estimated memory of one hint: its key plus the map's overhead.
fn hint_bytes(key: &str) -> usize {
    key.len() + 64
}

fn entry_key(key: &str, offset: u64) -> String {
    format!("{key}/{offset}")
}

fn committed_key(key: &str) -> String {
    format!("{key}/committed")
}

#[cfg(test)]
mod tests;
