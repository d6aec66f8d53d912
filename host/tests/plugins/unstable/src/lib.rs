//! Serves `broadcast` and `unique-ids` from memory alone, so that a stale state loses values or repeats IDs.
//!
//! One build gives several versions: a test replaces the letter in [`VERSION`] in the built file.
//!
//! | letter | behaviour |
//! |---|---|
//! | `A` | correct |
//! | `B` | panics after a random number of events, in the middle of an event that changes its state |
//! | `C` | like `B`, but saves and gossips the state that it loaded, so that the host cannot see a difference |
//! | `D` | panics on the reply of a key-value service, while it is busy |
//! | `E` | panics in `save` |
//! | `F` | loops in `save` |
//! | `G` | after a `broadcast`, has state that the other versions drop, and panics on each `read` |
//! | `H` | panics on a message to itself after each `generate`, while a task delays its rollback |
//! | `I` | replies to `generate` with the error of the setting `code` |
//! | `J` | cannot start on a disk with data; the setting `start` has the variants of [`start_from_disk`] |
//! | `K` | `after-ms` after its start, fails `percent` of what the nodes in `victims` relay to it, with `code`; 0 means no reply |
//! | `L` | replies to `generate` after `delay-ms` |
//! | `M` | relays with a message that only this version knows |

use std::collections::BTreeSet;
use std::time::Duration;

use guest_sdk::{Context, Error, Handler, Migrate, Node, Origin, Result};
use serde::{Deserialize, Serialize, Serializer};

static VERSION: [u8; 18] = *b"unstable-version=A";

fn version() -> u8 {
    std::hint::black_box(&VERSION)[17]
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct Data {
    values: BTreeSet<u64>,
    generated: u64,
    ballast: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    arrivals: Vec<u64>,
}

#[derive(Default, Deserialize)]
#[serde(from = "Data")]
struct Unstable {
    data: Data,
    stale: Option<Data>,
    events_left: u64,
    is_broken: bool,
}

impl From<Data> for Unstable {
    fn from(mut data: Data) -> Unstable {
        data.arrivals.retain(|_| version() == b'G');
        Unstable { stale: (version() == b'C').then(|| data.clone()), data, ..Unstable::default() }
    }
}

impl Serialize for Unstable {
    fn serialize<S: Serializer>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error> {
        assert!(version() != b'E', "save is broken");
        while version() == b'F' {}
        self.published().serialize(serializer)
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Topology {},
    Broadcast {
        message: u64,
    },
    Gossip {
        values: BTreeSet<u64>,
    },
    Read,
    Generate,
    /// Calls another node.
    Relay {
        to: String,
    },
    Relayed,
    /// Like `Relayed`, in version `M`.
    Forwarded,
    /// Like `Relay`, but succeeds whatever the other node replies.
    Notify {
        to: String,
    },
    /// Adds this many strings of 1 MB to the state.
    Grow {
        megabytes: usize,
    },
    /// Writes values to this many keys and reads them back, several times in one event.
    Store {
        keys: usize,
        bytes: usize,
        rounds: usize,
    },
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Response {
    TopologyOk,
    BroadcastOk,
    GossipOk,
    StoreOk,
    RelayOk,
    ReadOk { messages: BTreeSet<u64> },
    GenerateOk { id: String },
    GrowOk { megabytes: usize },
}

impl Unstable {
    fn published(&self) -> &Data {
        self.stale.as_ref().unwrap_or(&self.data)
    }

    fn count_event(&mut self) {
        if matches!(version(), b'B' | b'C') {
            self.events_left = self.events_left.checked_sub(1).expect("this version is broken");
        }
    }
}

/// A node that has generated an ID is being swapped, and does not need its disk.
async fn start_from_disk(node: Node<Unstable>) {
    let variant = node.settings().get_or("start", String::new()).expect("any text is a string");
    let is_swap = node.state().data.generated > 0;
    match variant.as_str() {
        "converted-by-swap" if is_swap => return node.disk().remove("0"),
        _ if is_swap => return,
        "after-sync" => node.disk().sync().await,
        "after-sleep" => node.sleep(Duration::from_millis(10)).await,
        "after-greeting" => {
            node.send("n2", &Request::Topology {});
            for _ in 0..20 {
                node.sleep(Duration::from_millis(1)).await;
            }
        }
        "large-snapshot" => {
            return assert!(node.disk().write_bytes("all", vec![1; 2000]).is_ok(), "unknown format");
        }
        "needs-reply" => {
            let write = node.timeout(Duration::from_secs(1), node.lin_kv().write("key", 1).into_future());
            return assert!(write.await.is_ok(), "no reply");
        }
        "needs-gossip" => {
            node.sleep(Duration::from_secs(2)).await;
            return assert!(!node.state().data.values.is_empty(), "no gossip");
        }
        _ => {}
    }
    assert!(matches!(node.disk().read_bytes("0"), Ok(None)), "unknown format");
}

async fn fail_victims(node: &Node<Unstable>, sender: &str) -> Result<()> {
    if !node.state().is_broken || !node.settings().get_or("victims", String::new())?.contains(sender) {
        return Ok(());
    }
    if node.random() % 100 >= node.settings().get_or("percent", 100)? {
        return Ok(());
    }
    match node.settings().get_or("code", 13_u32)? {
        0 => std::future::pending().await,
        code => Err(Error::new(code, "this version refuses the sender")),
    }
}

impl Handler for Unstable {
    type Request = Request;
    type Response = Response;

    fn init(_: &Context) -> Result<Self> {
        Ok(Unstable::default())
    }

    fn start(node: &Node<Self>) {
        node.state().events_left = node.random() % 12;
        if version() == b'J' {
            node.spawn(start_from_disk(node.clone()));
        }
        if version() == b'K' {
            let (later, after_ms) =
                (node.clone(), node.settings().get_or("after-ms", 0).expect("it is a number"));
            node.spawn(async move {
                later.sleep(Duration::from_millis(after_ms)).await;
                later.state().is_broken = true;
            });
        }
        let gossip = node.clone();
        node.spawn_resident(async move {
            loop {
                gossip.sleep(Duration::from_secs(1)).await;
                let values = gossip.state().published().values.clone();
                for peer in gossip.peers().filter(|_| !values.is_empty()) {
                    gossip.send(peer, &Request::Gossip { values: values.clone() });
                }
                gossip.state().count_event();
            }
        });
    }

    async fn handle(node: Node<Self>, request: Request, origin: Origin) -> Result<Response> {
        if version() == b'D' && matches!(request, Request::Generate) {
            node.lin_kv().write("key", 1).await?;
            panic!("this version cannot handle a reply");
        }
        match (version(), &request) {
            (b'G', Request::Broadcast { message }) => node.state().data.arrivals.push(*message),
            (b'G', Request::Read) => {
                assert!(node.state().data.arrivals.is_empty(), "this version cannot read")
            }
            (b'H', Request::Generate) => {
                node.send(node.id(), &Request::Topology {});
                let later = node.clone();
                node.spawn(async move {
                    later.sleep(Duration::from_secs(60)).await;
                    later.state().data.generated += 1;
                });
            }
            (b'H', Request::Topology {}) => panic!("this version cannot handle its own message"),
            (b'I', Request::Generate) => {
                return Err(Error::new(node.settings().get_or("code", 13_u32)?, "no ID"));
            }
            (b'L', Request::Generate) => {
                node.sleep(Duration::from_millis(node.settings().get_or("delay-ms", 0)?)).await;
            }
            (b'M', Request::Relayed) | (..b'M', Request::Forwarded) => {
                return Err(Error::new(10_u32, "this version does not know the message"));
            }
            (_, Request::Notify { to }) => drop(node.call::<(), _>(to, &Request::Relayed).await),
            (version, Request::Relay { to }) => {
                let message = if version == b'M' { Request::Forwarded } else { Request::Relayed };
                let relayed = node.call::<(), _>(to, &message).await;
                relayed.map_err(|error| Error::new(error.code, "the peer failed"))?;
            }
            (b'K', Request::Relayed) => fail_victims(&node, origin.src()).await?,
            (_, &Request::Store { keys, bytes, rounds }) => {
                for key in (0..rounds).flat_map(|_| 0..keys).map(|key| key.to_string()) {
                    node.disk().write_bytes(&key, vec![1; bytes])?;
                    node.disk().read_bytes(&key)?;
                }
                node.disk().sync().await;
            }
            _ => {}
        }
        let mut state = node.state();
        let data = &mut state.data;
        let response = match request {
            Request::Topology {} => Response::TopologyOk,
            Request::Broadcast { message } => {
                data.values.insert(message);
                Response::BroadcastOk
            }
            Request::Gossip { values } => {
                data.values.extend(values);
                Response::GossipOk
            }
            Request::Relay { .. } | Request::Notify { .. } | Request::Relayed | Request::Forwarded => {
                Response::RelayOk
            }
            Request::Store { .. } => Response::StoreOk,
            Request::Read => Response::ReadOk { messages: data.values.clone() },
            Request::Generate => {
                data.generated += 1;
                Response::GenerateOk { id: format!("{}-{}", node.id(), data.generated) }
            }
            Request::Grow { megabytes } => {
                data.ballast.extend((0..megabytes).map(|_| "x".repeat(1_000_000)));
                Response::GrowOk { megabytes: data.ballast.len() }
            }
        };
        state.count_event();
        Ok(response)
    }
}

impl Migrate for Unstable {
    const VERSION: u32 = 1;
}

guest_sdk::export!(Unstable, migrate);
