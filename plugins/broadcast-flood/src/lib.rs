//! `broadcast-flood`: the textbook broadcast, for comparison with `broadcast`: a node that receives a new
//! value forwards it to all its neighbours.
//!
//! **Promises** that an acknowledged value reaches all nodes, once the links are up, despite partitions,
//! message loss, duplication, reordering, pauses, and crashes of any number of nodes. Links may be down at
//! times, but the topology must connect all nodes. It does not survive `wipe`: a node that has lost its disk
//! receives only new values. A node that restarts with data compares it with its neighbours', so it catches
//! up if its disk is an older copy.
//!
//! **How**: reliable broadcast by eager flooding (Cachin, Guerraoui, Rodrigues: "Introduction to reliable and
//! secure distributed programming", 2011, chapter 3) over stubborn links: a value is sent to every neighbour
//! except the one it came from, and resent until the neighbour acknowledges it. The `topology` message sets
//! the neighbours; until it arrives, all other nodes are neighbours. A node acknowledges a value once the
//! value and the list of its pending recipients are durable.
//!
//! **Costs**, for a topology with n nodes and e links, 2e−n+1 messages and as many acknowledgements for each
//! broadcast. That is 2(n−1) in total on a tree, the minimum for flooding, and 112 on a grid of 25 nodes. If
//! half of the operations are reads, 25 nodes send 24 and 56 messages per operation respectively. Nothing is
//! batched, so a value reaches all nodes after as many latencies as the topology's diameter.
//!
//! Setting: `max-store-mib` (default 24).

use std::collections::{BTreeMap, BTreeSet};

use guest_sdk::disk::Disk;
use guest_sdk::{
    Backoff, Context, DiskError, Error, ErrorCode, Handler, Inspect, JsonKey, Migrate, Node, Origin, Result,
    size, try_join_all, warn,
};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

/// The key prefix of values on the disk. The keys and the format match those of `broadcast`, which a swap may
/// install.
const VALUES: &str = "part/";
/// The disk keys of the unacknowledged sends and of the neighbours.
const UNACKED: &str = "untold/";
const NEIGHBOURS: &str = "neighbours";
/// The key prefix of the neighbours that have yet to catch up.
const BEHIND: &str = "behind/";

/// The limit on stored data. Its default and the overhead of a value match those of `broadcast`.
const CAPACITY: &str = "max-store-mib";
const CAPACITY_MIB: u64 = 24;
const VALUE_BYTES: usize = 64;
/// The memory that an unacknowledged send needs for its task and its RPC, in addition to its value.
const SEND_BYTES: usize = 512;

#[derive(Serialize, Deserialize)]
struct Flood {
    values: BTreeSet<JsonKey>,
    neighbours: Vec<String>,
    /// The unacknowledged sends, as pairs of neighbour and value.
    #[serde(rename = "untold")]
    unacked: BTreeSet<(String, JsonKey)>,
    /// The neighbours whose values are unknown, because they have restarted or this node was swapped from
    /// `broadcast`.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    behind: BTreeSet<String>,
    /// The neighbours that this node must still ask for the values that it missed before its restart. The `~`
    /// lets a swap to an older version drop this field.
    #[serde(rename = "~unasked", default, skip_serializing_if = "BTreeSet::is_empty")]
    backlog_requests: BTreeSet<String>,
    /// The size of the values and the unacknowledged sends.
    #[serde(skip)]
    bytes: usize,
    /// Whether the state was converted from that of `broadcast`, so that the disk does not have it yet.
    #[serde(skip)]
    is_converted: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Topology { topology: BTreeMap<String, Vec<String>> },
    Broadcast { message: JsonKey },
    Read,
    Compare { checksums: Vec<u64>, restarted: Option<bool> },
    Backlog { messages: Vec<JsonKey> },
    Batch {},
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
#[expect(clippy::enum_variant_names, reason = "Maelstrom's names for its answers")]
enum Response {
    TopologyOk,
    BroadcastOk,
    ReadOk { messages: Vec<JsonKey> },
    CompareOk { differing: Vec<usize> },
}

/// The messages between nodes. `broadcast` is the same as a client's request.
#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Forward {
    Broadcast { message: JsonKey },
    Compare { checksums: Vec<u64>, restarted: bool },
    Backlog { messages: Vec<JsonKey> },
}

impl Handler for Flood {
    type Request = Request;
    type Response = Response;

    fn init(context: &Context) -> Result<Self> {
        context.settings.expect_only(&[CAPACITY])?;
        context.settings.get_or(CAPACITY, CAPACITY_MIB)?;
        let others = context.node_ids.iter().filter(|name| **name != context.node_id);
        let neighbours = others.cloned().collect();
        Ok(Flood {
            values: BTreeSet::new(),
            neighbours,
            unacked: BTreeSet::new(),
            behind: BTreeSet::new(),
            backlog_requests: BTreeSet::new(),
            bytes: 0,
            is_converted: false,
        })
    }

    /// Restores the state from the disk, and resumes the unacknowledged sends.
    fn start(node: &Node<Self>) {
        node.state().restore(&node.disk()).unwrap_or_else(|error| {
            panic!("{error}. Restart this node on a backup; with an empty disk, it receives only new values")
        });
        resume_work(node);
    }

    async fn handle(node: Node<Self>, request: Request, origin: Origin) -> Result<Response> {
        Ok(match request {
            Request::Topology { mut topology } => {
                let neighbours = topology.remove(node.id()).unwrap_or_default();
                node.disk().write(NEIGHBOURS, &neighbours)?;
                node.state().neighbours = neighbours;
                node.disk().sync().await;
                Response::TopologyOk
            }
            Request::Broadcast { message } => {
                if !node.state().values.contains(&message) {
                    // The value is stored and sent once for each neighbour, so all copies count.
                    if node.index_of(origin.src()).is_none() {
                        size::check_request(&vec![&message; node.nodes().len()])?;
                        check_capacity(&node, &message)?;
                    }
                    add(&node, message, origin.src()).await?;
                }
                Response::BroadcastOk
            }
            Request::Read => {
                node.writable().await;
                Response::ReadOk { messages: node.state().values.iter().cloned().collect() }
            }
            _ if node.index_of(origin.src()).is_none() => {
                return Err(Error::new(ErrorCode::NotSupported, "only nodes may send this type of message"));
            }
            Request::Compare { checksums, restarted } => {
                let differing = catch_up::differing(&node.state().values, &checksums);
                if restarted == Some(true) && !differing.is_empty() {
                    catch_up::start(&node, origin.src()).await?;
                }
                Response::CompareOk { differing }
            }
            Request::Backlog { mut messages } => {
                messages.retain(|message| !node.state().values.contains(message));
                try_join_all(messages.into_iter().map(|message| add(&node, message, origin.src()))).await?;
                Response::BroadcastOk
            }
            // This batch is from a peer that still runs `broadcast`. Ignore it, because that peer sends its
            // values again after its own swap.
            Request::Batch {} => Response::BroadcastOk,
        })
    }
}

/// This plugin and `broadcast`, whose state has version 2, convert each other's state.
impl Migrate for Flood {
    const VERSION: u32 = 1;

    /// Converts the state of `broadcast`. If that state has no topology, all other nodes become neighbours.
    fn convert(context: &Context, version: u32, saved: &str) -> Result<Self> {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Broadcast {
            replication: Replication,
        }
        #[derive(Deserialize)]
        struct Replication {
            replica: Replica,
            #[serde(rename = "~neighbours")]
            neighbours: Option<Vec<String>>,
        }
        #[derive(Deserialize)]
        struct Replica {
            log: Log,
        }
        #[derive(Deserialize)]
        struct Log {
            #[serde(alias = "by_position")]
            entries: BTreeMap<u64, Entry>,
        }
        #[derive(Deserialize)]
        struct Entry {
            part: JsonKey,
        }
        if version != 2 {
            return Err(guest_sdk::unknown_version::<Self>(version));
        }
        let Broadcast { replication } = guest_sdk::from_saved(saved)?;
        let mut flood = Flood { is_converted: true, ..Flood::init(context)? };
        flood.values.extend(replication.replica.log.entries.into_values().map(|entry| entry.part));
        flood.neighbours = replication.neighbours.unwrap_or(flood.neighbours);
        if !flood.values.is_empty() {
            flood.behind.extend(flood.neighbours.iter().cloned());
        }
        Ok(flood)
    }

    fn resume(node: &Node<Self>) {
        if node.state().is_converted {
            let stored = node.state().store(&node.disk());
            stored.unwrap_or_else(|error| panic!("the converted state cannot be stored: {error}"));
            let syncing = node.clone();
            node.spawn(async move { syncing.disk().sync().await });
        }
        resume_work(node);
    }
}

/// The summary of the state that `inspect` returns.
#[derive(Serialize)]
struct Summary<'n> {
    values: usize,
    /// How many values each neighbour has not acknowledged.
    unconfirmed: BTreeMap<&'n str, usize>,
}

impl Inspect for Flood {
    fn inspect(&self, _: &Context) -> impl Serialize {
        let mut unconfirmed: BTreeMap<_, _> = self.neighbours.iter().map(|name| (name.as_str(), 0)).collect();
        self.unacked.iter().for_each(|(name, _)| *unconfirmed.entry(name).or_default() += 1);
        unconfirmed.extend(self.behind.iter().map(|name| (name.as_str(), self.values.len())));
        Summary { values: self.values.len(), unconfirmed }
    }
}

guest_sdk::export!(Flood, inspect, migrate);

impl Flood {
    /// Adds a value, and returns whether it is new.
    fn insert(&mut self, value: JsonKey) -> bool {
        let bytes = value_bytes(&value);
        let is_new = self.values.insert(value);
        if is_new {
            self.bytes += bytes;
        }
        is_new
    }

    fn store(&self, disk: &Disk) -> Result<(), DiskError> {
        let mut batch = disk.batch();
        self.values.iter().for_each(|value| batch.write(format!("{VALUES}{value}"), value));
        self.behind.iter().for_each(|name| batch.write(format!("{BEHIND}{name}"), name));
        batch.write(NEIGHBOURS, &self.neighbours);
        batch.write_all()
    }

    fn restore(&mut self, disk: &Disk) -> Result<(), DiskError> {
        self.values = disk.scan(VALUES)?.into_iter().map(|(_, value)| value).collect();
        self.unacked = disk.scan(UNACKED)?.into_iter().map(|(_, unacked)| unacked).collect();
        self.behind = disk.scan(BEHIND)?.into_iter().map(|(_, name)| name).collect();
        match disk.read(NEIGHBOURS)? {
            Some(neighbours) => self.neighbours = neighbours,
            None if self.values.is_empty() => return Ok(()),
            None => {}
        }
        self.backlog_requests = self.neighbours.iter().cloned().collect();
        Ok(())
    }
}

fn unacked_key(neighbour: &str, message: &JsonKey) -> String {
    format!("{UNACKED}{neighbour}/{}", message.canonical())
}

fn value_bytes(value: &JsonKey) -> usize {
    size::json_bytes(value) + VALUE_BYTES
}

/// Refuses a client's value if the node is full.
fn check_capacity(node: &Node<Flood>, value: &JsonKey) -> Result<()> {
    let mib = node.settings().get_or(CAPACITY, CAPACITY_MIB)?;
    if ((node.state().bytes + value_bytes(value)) as u64) >> 20 < mib {
        return Ok(());
    }
    let text = format!("the store is full at {mib} MiB; raise the setting {CAPACITY} and --max-memory");
    Err(Error::new(ErrorCode::Abort, text))
}

/// Floods a value. Its size counts towards the capacity while it waits for the disk.
async fn add(node: &Node<Flood>, message: JsonKey, known_to: &str) -> Result<()> {
    let bytes = value_bytes(&message) * node.state().neighbours.len().max(1);
    node.state().bytes += bytes;
    let outcome = flood(node, message, known_to).await;
    node.state().bytes -= bytes;
    outcome
}

/// Stores a value durably, then adds it to the state and starts sending it to every neighbour except
/// `known_to`.
async fn flood(node: &Node<Flood>, message: JsonKey, known_to: &str) -> Result<()> {
    let neighbours = node.state().neighbours.clone();
    let others: Vec<String> = neighbours.into_iter().filter(|name| name != known_to).collect();
    let mut batch = node.disk().batch();
    batch.write(format!("{VALUES}{message}"), &message);
    others.iter().for_each(|name| batch.write(unacked_key(name, &message), &(name, &message)));
    batch.write_all()?;
    node.disk().sync().await;
    // Another neighbour may have delivered the same value during the sync.
    if node.state().insert(message.clone()) {
        for neighbour in others {
            node.state().unacked.insert((neighbour.clone(), message.clone()));
            node.spawn_resident(send_until_acked(node.clone(), neighbour, message.clone()));
        }
    }
    Ok(())
}

/// Measures a state that was restored or migrated, and resumes its unfinished work.
fn resume_work(node: &Node<Flood>) {
    let bytes = node.state().values.iter().map(value_bytes).sum();
    node.state().bytes = bytes;
    for (neighbour, message) in node.state().unacked.clone() {
        node.spawn_resident(send_until_acked(node.clone(), neighbour, message));
    }
    for neighbour in node.state().behind.clone() {
        node.spawn_resident(catch_up::catch_up(node.clone(), neighbour));
    }
    for neighbour in node.state().backlog_requests.clone() {
        node.spawn_resident(catch_up::request_backlog(node.clone(), neighbour));
    }
}

/// Sends a value to a neighbour, and retries until it is acknowledged.
async fn send_until_acked(node: Node<Flood>, neighbour: String, message: JsonKey) {
    let bytes = size::json_bytes(&message) + SEND_BYTES;
    node.state().bytes += bytes;
    node.writable().await;
    let call = node.call::<IgnoredAny, _>(&neighbour, &Forward::Broadcast { message: message.clone() });
    if let Err(error) = call.retry(Backoff::default()).await {
        warn!(node, "{neighbour} does not take {message}: {error}");
    }
    // If a crash undoes this removal, the value is only sent once more.
    node.disk().remove(unacked_key(&neighbour, &message));
    node.state().unacked.remove(&(neighbour, message));
    node.state().bytes -= bytes;
}

/// Brings a neighbour up to date when its values are unknown: after its restart, or after a swap from
/// `broadcast`.
///
/// The values are split into buckets by their hashes. A node sends the checksum of each bucket, and then only
/// the buckets whose checksums differ at the neighbour.
mod catch_up {
    use std::collections::BTreeSet;
    use std::hash::{DefaultHasher, Hasher};
    use std::time::Duration;

    use guest_sdk::size::{Budget, json_bytes};
    use guest_sdk::{Error, ErrorCode, JsonKey, Node, Result};
    use serde::Deserialize;

    use super::{BEHIND, Flood, Forward, send_until_acked, unacked_key};

    const RETRY_PAUSE: Duration = Duration::from_millis(500);
    const VALUES_PER_BUCKET: usize = 16;
    const MAX_BUCKETS: usize = 4096;

    /// Bounds the receiver's concurrent syncs, since it starts one for each new value in a message.
    const MAX_VALUES_PER_MESSAGE: usize = 256;

    #[derive(Deserialize)]
    struct CompareOk {
        differing: BTreeSet<usize>,
    }

    /// Asks a neighbour to send the values that this node lacks. Older builds send none.
    pub(super) async fn request_backlog(node: Node<Flood>, neighbour: String) {
        while compare(&node, &neighbour, true).await.is_err_and(|error| error.code != ErrorCode::NotSupported)
        {
            node.sleep(RETRY_PAUSE).await;
        }
        node.state().backlog_requests.remove(&neighbour);
    }

    /// Starts [`catch_up`] for a neighbour that has asked, and makes sure that a crash does not cancel it.
    pub(super) async fn start(node: &Node<Flood>, neighbour: &str) -> Result<()> {
        node.disk().write(format!("{BEHIND}{neighbour}"), neighbour)?;
        if !node.state().behind.insert(neighbour.to_owned()) {
            // The comparison in progress may have started before the neighbour restarted, so the neighbour
            // must ask again later.
            return Err(Error::new(ErrorCode::TemporarilyUnavailable, "a comparison is already running"));
        }
        node.spawn_resident(catch_up(node.clone(), neighbour.to_owned()));
        node.disk().sync().await;
        Ok(())
    }

    /// Makes sure that a neighbour has every value that this node has now. Later values reach it by flooding.
    pub(super) async fn catch_up(node: Node<Flood>, neighbour: String) {
        // Each attempt uses only the saved state, so a hot swap can restart this task instead of waiting for
        // it.
        loop {
            match send_differences(&node, &neighbour).await {
                // If a crash undoes this removal, the nodes only compare once more.
                Ok(()) => break node.disk().remove(format!("{BEHIND}{neighbour}")),
                // Older builds, and the examples in other languages, understand only single values.
                Err(error) if error.code == ErrorCode::NotSupported => break send_each(&node, &neighbour),
                Err(_) => node.sleep(RETRY_PAUSE).await,
            }
        }
        node.state().behind.remove(&neighbour);
    }

    /// The buckets in which these values differ from a peer's.
    pub(super) fn differing(values: &BTreeSet<JsonKey>, theirs: &[u64]) -> Vec<usize> {
        let ours = checksums(values, theirs.len().max(1));
        (0..theirs.len()).filter(|&bucket| ours[bucket] != theirs[bucket]).collect()
    }

    /// Returns the number of buckets, and those that differ at the neighbour.
    async fn compare(
        node: &Node<Flood>,
        neighbour: &str,
        restarted: bool,
    ) -> Result<(usize, BTreeSet<usize>)> {
        node.writable().await;
        let buckets = (node.state().values.len() / VALUES_PER_BUCKET).clamp(1, MAX_BUCKETS);
        let checksums = checksums(&node.state().values, buckets);
        let CompareOk { differing } =
            node.call(neighbour, &Forward::Compare { checksums, restarted }).await?;
        Ok((buckets, differing))
    }

    async fn send_differences(node: &Node<Flood>, neighbour: &str) -> Result<()> {
        let (buckets, differing) = compare(node, neighbour, false).await?;
        let differs = |value: &&JsonKey| differing.contains(&bucket(hash(value), buckets));
        let values: Vec<_> = node.state().values.iter().filter(differs).cloned().collect();
        let mut rest = &values[..];
        while !rest.is_empty() {
            let mut budget = Budget::default();
            let fitting =
                rest.iter().take(MAX_VALUES_PER_MESSAGE).take_while(|value| budget.admit(json_bytes(value)));
            let messages: Vec<_> = fitting.cloned().collect();
            rest = &rest[messages.len()..];
            node.writable().await;
            node.call::<(), _>(neighbour, &Forward::Backlog { messages }).await?;
        }
        Ok(())
    }

    fn send_each(node: &Node<Flood>, neighbour: &str) {
        let values = node.state().values.clone();
        let mut batch = node.disk().batch();
        values.iter().for_each(|value| batch.write(unacked_key(neighbour, value), &(neighbour, value)));
        batch.remove(format!("{BEHIND}{neighbour}"));
        batch.write_all().unwrap_or_else(|error| panic!("the backlog cannot be stored: {error}"));
        for value in values {
            if node.state().unacked.insert((neighbour.to_owned(), value.clone())) {
                node.spawn_resident(send_until_acked(node.clone(), neighbour.to_owned(), value));
            }
        }
    }

    /// A checksum has 53 bits, so that every JSON parser preserves it.
    fn checksums(values: &BTreeSet<JsonKey>, buckets: usize) -> Vec<u64> {
        let mut checksums = vec![0; buckets];
        values.iter().map(hash).for_each(|hash| checksums[bucket(hash, buckets)] ^= hash >> 11);
        checksums
    }

    fn bucket(hash: u64, buckets: usize) -> usize {
        (hash % buckets as u64) as usize
    }

    /// The hash that selects a value's bucket. If two builds hash differently, they only resend more values.
    fn hash(value: &JsonKey) -> u64 {
        let mut hasher = DefaultHasher::new();
        hasher.write(value.canonical().text().as_bytes());
        hasher.finish()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use guest_sdk::testing::{Cluster, Config, QUIESCENCE};
    use serde_json::{Value, json};

    /// Starts five nodes in a line topology, with 100 ms of latency.
    fn line() -> Cluster<Flood> {
        let latency = Duration::from_millis(100);
        let mut cluster = Cluster::start(Config { nodes: 5, latency, ..Config::default() }).expect("a start");
        let topology =
            json!({"n1": ["n2"], "n2": ["n1", "n3"], "n3": ["n2", "n4"], "n4": ["n3", "n5"], "n5": ["n4"]});
        for node in cluster.names().to_vec() {
            cluster.request(&node, json!({"type": "topology", "topology": topology})).expect("topology_ok");
        }
        cluster
    }

    fn broadcast(cluster: &mut Cluster<Flood>, node: &str, message: i64) {
        let answer = cluster.request(node, json!({"type": "broadcast", "message": message}));
        assert_eq!(answer, Ok(json!({"type": "broadcast_ok"})));
    }

    fn read(cluster: &mut Cluster<Flood>, node: &str) -> Value {
        cluster.request(node, json!({"type": "read"})).expect("an answer")["messages"].take()
    }

    fn assert_all_know(cluster: &mut Cluster<Flood>, expected: Value) {
        for node in cluster.names().to_vec() {
            assert_eq!(read(cluster, &node), expected, "{node}");
        }
    }

    #[test]
    fn a_value_goes_over_each_link_of_a_tree_once_and_is_acknowledged() {
        let mut cluster = line();
        broadcast(&mut cluster, "n2", 7);
        cluster.advance(Duration::from_millis(299));
        assert_eq!((read(&mut cluster, "n4"), read(&mut cluster, "n5")), (json!([7]), json!([])));
        cluster.advance(Duration::from_millis(1));
        assert_all_know(&mut cluster, json!([7]));
        cluster.advance(QUIESCENCE);
        assert_eq!(cluster.messages_sent(), 8);
    }

    #[test]
    fn acknowledged_values_survive_a_partition() {
        let mut cluster = line();
        cluster.partition(&[&["n1", "n2"], &["n3", "n4", "n5"]]);
        broadcast(&mut cluster, "n1", 1);
        broadcast(&mut cluster, "n5", 2);
        cluster.advance(QUIESCENCE);
        assert_eq!((read(&mut cluster, "n2"), read(&mut cluster, "n3")), (json!([1]), json!([2])));
        cluster.heal();
        cluster.advance(QUIESCENCE);
        assert_all_know(&mut cluster, json!([1, 2]));
    }

    #[test]
    fn loss_duplication_and_reordering_do_no_harm() {
        let mut cluster = line();
        cluster.set_loss(0.3);
        cluster.set_duplication(0.2);
        cluster.set_jitter(Duration::from_millis(200));
        (0..100).for_each(|value| broadcast(&mut cluster, &format!("n{}", value % 5 + 1), value));
        cluster.advance(6 * QUIESCENCE);
        assert_all_know(&mut cluster, Vec::from_iter(0..100).into());
    }

    #[test]
    fn crashes_of_all_nodes_lose_no_value() {
        for seed in 0..10 {
            let mut cluster = line();
            cluster.set_sync_latency(Duration::from_millis(5));
            cluster.set_jitter(Duration::from_millis(20 * seed));
            for value in 0..30 {
                broadcast(&mut cluster, &format!("n{}", value % 5 + 1), value);
                cluster.advance(Duration::from_millis(40 * seed));
                let names = cluster.names().to_vec();
                names.iter().for_each(|name| cluster.kill(name));
                names.iter().for_each(|name| cluster.restart(name));
            }
            cluster.advance(6 * QUIESCENCE);
            assert_all_know(&mut cluster, Vec::from_iter(0..30).into());
        }
    }

    #[test]
    fn a_node_that_lost_its_disk_hears_only_what_is_new() {
        let mut cluster = line();
        broadcast(&mut cluster, "n1", 1);
        cluster.advance(QUIESCENCE);
        cluster.wipe("n5");
        cluster.restart("n5");
        broadcast(&mut cluster, "n1", 2);
        cluster.advance(QUIESCENCE);
        assert_eq!(read(&mut cluster, "n5"), json!([2]));
    }

    #[test]
    fn acknowledged_values_read_back_unchanged() {
        guest_sdk::round_trip::check::<Flood>(
            |_, value| format!(r#"{{"type":"broadcast","message":{value}}}"#),
            |_, _| r#"{"type":"read"}"#.to_owned(),
        );
    }
}
