//! Keeps entries in its state and on its disk. It can also hold data in places that a swap loses, but only once
//! a request has put some there, so that an earlier rehearsal passes.
//!
//! One build gives several versions: a test replaces the letter in [`VERSION`] in the built file.
//!
//! | letter | behaviour |
//! |---|---|
//! | `A`, `B` | correct; their heartbeats differ |
//! | `C` | panics on `crash` |
//! | `D` | drops an entry when it loads a state |
//! | `L` | loops when it loads a state |
//! | `N` | drops the notes when it loads a state |
//! | `P` | has no field `pending` |
//! | `S` | loops when it saves |
//! | `U` | cannot start from a disk that has a note |

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::time::Duration;

use guest_sdk::{Context, Handler, Migrate, Node, Origin, Result};
use serde::{Deserialize, Deserializer, Serialize};

static VERSION: [u8; 16] = *b"ledger-version=A";

fn version() -> char {
    std::hint::black_box(&VERSION)[15].into()
}

thread_local! {
    /// Acknowledged data outside the state, which only [`flush`] passes on.
    static BATCH: RefCell<Vec<u64>> = const { RefCell::new(Vec::new()) };
    static COUNTER: Cell<u64> = const { Cell::new(0) };
}

#[derive(Default, Serialize, Deserialize)]
struct Ledger {
    #[serde(deserialize_with = "load_entries")]
    entries: BTreeSet<u64>,
    #[serde(deserialize_with = "load_notes")]
    notes: Vec<u64>,
    #[serde(default, skip_serializing_if = "lacks_pending")]
    pending: Vec<u64>,
    total: u64,
    ballast: Vec<(u64, String)>,
}

fn load_entries<'de, D: Deserializer<'de>>(from: D) -> std::result::Result<BTreeSet<u64>, D::Error> {
    while version() == 'L' {}
    let mut entries = BTreeSet::deserialize(from)?;
    if version() == 'D' {
        entries.pop_first();
    }
    Ok(entries)
}

fn load_notes<'de, D: Deserializer<'de>>(from: D) -> std::result::Result<Vec<u64>, D::Error> {
    Vec::deserialize(from).map(|notes| if version() == 'N' { Vec::new() } else { notes })
}

fn lacks_pending<T>(_: &T) -> bool {
    while version() == 'S' {}
    version() == 'P'
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    /// Adds this many records to the state.
    Grow {
        count: u64,
    },
    Add {
        value: u64,
    },
    Note {
        value: u64,
    },
    Order {
        value: u64,
    },
    Batch {
        value: u64,
    },
    Count {
        value: u64,
    },
    Flush,
    Read,
    Crash,
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Message {
    Done { version: char },
    ReadOk { version: char, entries: BTreeSet<u64>, pending: Vec<u64>, total: u64 },
    Heartbeat { version: char, entries: usize },
    Values { values: Vec<u64> },
}

fn flush(node: &Node<Ledger>) {
    node.state().total += COUNTER.take();
    if let values @ [_, ..] = &BATCH.take()[..] {
        node.send("n2", &Message::Values { values: values.to_vec() });
    }
}

impl Handler for Ledger {
    type Request = Request;
    type Response = Message;

    fn init(_: &Context) -> Result<Self> {
        Ok(Ledger::default())
    }

    fn open(node: &Node<Self>) -> Result<()> {
        node.state().entries = node.disk().scan("entry/")?.into_iter().map(|(_, value)| value).collect();
        node.state().notes = node.disk().scan("note/")?.into_iter().map(|(_, value)| value).collect();
        assert!(version() != 'U' || node.state().notes.is_empty(), "unknown kind of record");
        Ok(())
    }

    fn start(node: &Node<Self>) {
        let own = node.clone();
        node.spawn_resident(async move {
            loop {
                own.sleep(Duration::from_secs(3000)).await;
                flush(&own);
                let entries = own.state().entries.len();
                own.send("n2", &Message::Heartbeat { version: version(), entries });
            }
        });
    }

    async fn handle(node: Node<Self>, request: Request, _: Origin) -> Result<Message> {
        match request {
            Request::Grow { count } => {
                node.state().ballast.extend((0..count).map(|id| (id, format!("record number {id}"))))
            }
            Request::Add { value } => {
                node.state().entries.insert(value);
                node.disk().write(format!("entry/{value}"), &value)?;
                node.disk().sync().await;
            }
            Request::Note { value } => {
                node.state().notes.push(value);
                node.disk().write(format!("note/{value}"), &value)?;
            }
            Request::Order { value } => node.state().pending.push(value),
            Request::Batch { value } => BATCH.with_borrow_mut(|batch| batch.push(value)),
            Request::Count { value } => COUNTER.set(COUNTER.get() + value),
            Request::Flush => flush(&node),
            Request::Crash => assert!(version() != 'C', "this version is broken"),
            Request::Read => {
                let state = node.state();
                let (entries, pending) = (state.entries.clone(), state.pending.clone());
                return Ok(Message::ReadOk { version: version(), entries, pending, total: state.total });
            }
        }
        Ok(Message::Done { version: version() })
    }
}

impl Migrate for Ledger {
    const VERSION: u32 = 1;
}

guest_sdk::export!(Ledger, migrate);
