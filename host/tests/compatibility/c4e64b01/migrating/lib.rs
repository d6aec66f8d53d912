//! `broadcast-flood`: the textbook broadcast, for comparison with `broadcast`: a node that receives a new value
//! forwards it to all its neighbours.
//!
//! **Promises** that an acknowledged value reaches all nodes, once the links are up, despite partitions, message loss,
//! duplication, reordering, pauses, and crashes of any number of nodes. Links may be down at times, but the topology
//! must connect all nodes. It does not survive `wipe`: a node that has lost its disk receives only new values.
//!
//! **How**: reliable broadcast by eager flooding (Cachin, Guerraoui, Rodrigues: "Introduction to reliable and secure
//! distributed programming", 2011, chapter 3) over stubborn links: a value is sent to every neighbour except the one it
//! came from, and resent until the neighbour acknowledges it. The `topology` message sets the neighbours; until it
//! arrives, all other nodes are neighbours. A node acknowledges a value once the value and the list of its pending
//! recipients are durable.
//!
//! **Costs**, for a topology with n nodes and e links, 2e−n+1 messages and as many acknowledgements for each broadcast.
//! That is 2(n−1) in total on a tree, the minimum for flooding, and 112 on a grid of 25 nodes. If half of the
//! operations are reads, 25 nodes send 24 and 56 messages per operation respectively. Nothing is batched, so a value
//! reaches all nodes after as many latencies as the topology's diameter.

use std::collections::{BTreeMap, BTreeSet};

use guest_sdk::disk::Disk;
use guest_sdk::{
    Backoff, Context, DiskError, Handler, Inspect, JsonKey, Migrate, Node, Origin, Result, size, warn,
};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

/// The key prefix of values on the disk. The keys and the format match those of `broadcast`, which a swap may install.
const VALUES: &str = "part/";
/// The disk keys of the unacknowledged sends and of the neighbours.
const UNTOLD: &str = "untold/";
const NEIGHBOURS: &str = "neighbours";

#[derive(Serialize, Deserialize)]
struct Flood {
    values: BTreeSet<JsonKey>,
    neighbours: Vec<String>,
    /// The unacknowledged sends, as pairs of neighbour and value.
    untold: BTreeSet<(String, JsonKey)>,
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
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
#[expect(clippy::enum_variant_names, reason = "Maelstrom's names for its answers")]
enum Response {
    TopologyOk,
    BroadcastOk,
    ReadOk { messages: Vec<JsonKey> },
}

/// The message between nodes. It is the same as a client's request.
#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Forward {
    Broadcast { message: JsonKey },
}

impl Handler for Flood {
    type Request = Request;
    type Response = Response;

    fn init(context: &Context) -> Result<Self> {
        context.settings.expect_only(&[])?;
        let others = context.node_ids.iter().filter(|name| **name != context.node_id);
        let neighbours = others.cloned().collect();
        Ok(Flood { values: BTreeSet::new(), neighbours, untold: BTreeSet::new(), is_converted: false })
    }

    /// Restores the state from the disk, and resumes the unacknowledged sends.
    fn start(node: &Node<Self>) {
        node.state().restore(&node.disk()).unwrap_or_else(|error| {
            panic!("{error}. Restart this node with an empty disk; it will then receive only new values")
        });
        tell_untold(node);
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
                    }
                    flood(&node, message, origin.src()).await?;
                }
                Response::BroadcastOk
            }
            Request::Read => {
                node.writable().await;
                Response::ReadOk { messages: node.state().values.iter().cloned().collect() }
            }
        })
    }
}

/// This plugin and `broadcast`, whose state has version 2, convert each other's state.
impl Migrate for Flood {
    const VERSION: u32 = 1;

    /// `broadcast` keeps no topology, and its peers may lack any value, so every value is sent to all other nodes.
    fn convert(context: &Context, version: u32, saved: &str) -> Result<Self> {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Broadcast {
            replication: Replication,
        }
        #[derive(Deserialize)]
        struct Replication {
            replica: Replica,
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
        for Entry { part } in replication.replica.log.entries.into_values() {
            flood.untold.extend(flood.neighbours.iter().map(|name| (name.clone(), part.clone())));
            flood.values.insert(part);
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
        tell_untold(node);
    }
}

/// The summary of the state that `inspect` returns.
#[derive(Serialize)]
struct Picture<'n> {
    values: usize,
    /// How many values each neighbour has not acknowledged.
    unconfirmed: BTreeMap<&'n str, usize>,
}

impl Inspect for Flood {
    fn inspect(&self, _: &Context) -> impl Serialize {
        let mut unconfirmed: BTreeMap<_, _> = self.neighbours.iter().map(|name| (name.as_str(), 0)).collect();
        self.untold.iter().for_each(|(name, _)| *unconfirmed.entry(name).or_default() += 1);
        Picture { values: self.values.len(), unconfirmed }
    }
}

guest_sdk::export!(Flood, inspect, migrate);

impl Flood {
    fn store(&self, disk: &Disk) -> Result<(), DiskError> {
        let mut batch = disk.batch();
        self.values.iter().for_each(|value| batch.write(format!("{VALUES}{value}"), value));
        self.untold.iter().for_each(|untold| batch.write(untold_key(&untold.0, &untold.1), untold));
        batch.write_all()
    }

    fn restore(&mut self, disk: &Disk) -> Result<(), DiskError> {
        self.values = disk.scan(VALUES)?.into_iter().map(|(_, value)| value).collect();
        self.untold = disk.scan(UNTOLD)?.into_iter().map(|(_, untold)| untold).collect();
        if let Some(neighbours) = disk.read(NEIGHBOURS)? {
            self.neighbours = neighbours;
        }
        Ok(())
    }
}

fn untold_key(neighbour: &str, message: &JsonKey) -> String {
    format!("{UNTOLD}{neighbour}/{}", message.canonical())
}

/// Stores a value durably, then adds it to the state and starts sending it to every neighbour except `known_to`.
async fn flood(node: &Node<Flood>, message: JsonKey, known_to: &str) -> Result<()> {
    let neighbours = node.state().neighbours.clone();
    let others: Vec<String> = neighbours.into_iter().filter(|name| name != known_to).collect();
    let mut batch = node.disk().batch();
    batch.write(format!("{VALUES}{message}"), &message);
    others.iter().for_each(|name| batch.write(untold_key(name, &message), &(name, &message)));
    batch.write_all()?;
    node.disk().sync().await;
    // It may have come from another neighbour meanwhile.
    if node.state().values.insert(message.clone()) {
        for neighbour in others {
            node.state().untold.insert((neighbour.clone(), message.clone()));
            node.spawn_resident(tell(node.clone(), neighbour, message.clone()));
        }
    }
    Ok(())
}

/// Resumes the unacknowledged sends.
fn tell_untold(node: &Node<Flood>) {
    for (neighbour, message) in node.state().untold.clone() {
        node.spawn_resident(tell(node.clone(), neighbour, message));
    }
}

/// Sends a value to a neighbour, and retries until it is acknowledged.
async fn tell(node: Node<Flood>, neighbour: String, message: JsonKey) {
    node.writable().await;
    let told = node.call::<IgnoredAny, _>(&neighbour, &Forward::Broadcast { message: message.clone() });
    if let Err(error) = told.retry(Backoff::default()).await {
        warn!(node, "{neighbour} does not take {message}: {error}");
    }
    // If a crash undoes this removal, the value is only sent once more.
    node.disk().remove(untold_key(&neighbour, &message));
    node.state().untold.remove(&(neighbour, message));
}
