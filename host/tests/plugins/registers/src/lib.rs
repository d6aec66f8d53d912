//! Serves `lin-kv` and a list of sales from its disk, as a single node.
//!
//! One build gives several versions: a test replaces the letter in [`VERSION`] in the built file.
//!
//! | letter | behaviour |
//! |---|---|
//! | `A`, `B` | correct |
//! | `C` | panics on `crash` |
//! | `F` | writes format 2, which the others do not read |
//!
//! With the setting `store`, it forwards the requests of `lin-kv` there. With `retry`, it wrongly repeats them once.

use std::time::Duration;

use guest_sdk::{Context, Error, ErrorCode, Handler, Json, Migrate, Node, Origin, Result};
use serde::{Deserialize, Serialize};

static VERSION: [u8; 19] = *b"registers-version=A";

fn version() -> char {
    std::hint::black_box(&VERSION)[18].into()
}

#[derive(Serialize, Deserialize)]
struct Registers {
    /// The requests `crash_later` that have begun.
    begun: u64,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Read {
        key: u64,
    },
    Write {
        key: u64,
        value: u64,
    },
    Cas {
        key: u64,
        from: u64,
        to: u64,
    },
    /// Counts how often this request has been executed.
    Sell {
        id: u64,
    },
    /// Gives this many keys from `first` on a value that repeats `byte`.
    Fill {
        #[serde(default)]
        first: u64,
        keys: u64,
        bytes: usize,
        byte: u8,
    },
    /// Increments a key of the service `lin-kv`, after a read and a `cas`.
    Increment,
    Audit,
    Version,
    Crash,
    /// Panics after a sleep. Before that, it stores the sale if there is one.
    CrashLater {
        sale: Option<u64>,
    },
    Call {
        dest: String,
        body: Json,
    },
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
enum Response {
    Done,
    WriteOk,
    CasOk,
    CallOk {
        reply: Json,
    },
    ReadOk {
        value: u64,
    },
    /// `sales` has each ID once for each execution, and `fills` the distinct bytes of the filled values.
    AuditOk {
        sales: Vec<u64>,
        fills: Vec<u8>,
    },
    VersionOk {
        letter: char,
        begun: u64,
    },
}

impl Handler for Registers {
    type Request = Request;
    type Response = Response;

    fn init(_: &Context) -> Result<Self> {
        Ok(Registers { begun: 0 })
    }

    fn start(node: &Node<Self>) {
        if version() == 'F' {
            node.declare_disk_format(2, &[1]);
        }
    }

    async fn handle(node: Node<Self>, request: Request, _: Origin) -> Result<Response> {
        if let Some(store) = node.settings().get::<String>("store")?.filter(|store| store != node.id()) {
            let mut reply = node.call(&store, &request).await;
            if reply.is_err() && node.settings().get::<String>("retry")?.is_some() {
                reply = node.call(&store, &request).await;
            }
            return match (reply?, request) {
                (Response::Done, Request::Write { .. }) => Ok(Response::WriteOk),
                (Response::Done, Request::Cas { .. }) => Ok(Response::CasOk),
                (reply, _) => Ok(reply),
            };
        }
        let disk = node.disk();
        let read = |key| -> Result<u64> {
            disk.read(format!("key/{key}"))?.ok_or_else(|| Error::new(ErrorCode::KeyDoesNotExist, "no value"))
        };
        match request {
            Request::Read { key } => return Ok(Response::ReadOk { value: read(key)? }),
            Request::Cas { key, from, .. } if read(key)? != from => {
                return Err(Error::new(ErrorCode::PreconditionFailed, "another value"));
            }
            Request::Write { key, value } | Request::Cas { key, to: value, .. } => {
                disk.write(format!("key/{key}"), &value)?;
            }
            Request::Sell { id } => {
                let mut executions: Vec<u64> = disk.read(format!("sale/{id}"))?.unwrap_or_default();
                executions.push(id);
                disk.write(format!("sale/{id}"), &executions)?;
            }
            Request::Fill { first, keys, bytes, byte } => {
                let mut batch = disk.batch();
                (first..first + keys)
                    .for_each(|key| batch.write_bytes(format!("fill/{key}"), vec![byte; bytes]));
                batch.write_all()?;
            }
            Request::Increment => {
                let count: u64 = node.lin_kv().read_optional("count").await?.unwrap_or(0);
                node.lin_kv().cas_or_create("count", count, count + 1).await?;
                return Ok(Response::ReadOk { value: count + 1 });
            }
            Request::Audit => {
                let sales = disk.scan::<Vec<u64>>("sale/")?.into_iter().flat_map(|(_, ids)| ids).collect();
                let mut fills: Vec<u8> =
                    disk.scan_bytes("fill/")?.iter().map(|(_, value)| value[0]).collect();
                fills.dedup();
                return Ok(Response::AuditOk { sales, fills });
            }
            Request::Version => {
                return Ok(Response::VersionOk { letter: version(), begun: node.state().begun });
            }
            Request::Crash => assert!(version() != 'C', "this version is broken"),
            Request::CrashLater { sale } => {
                node.state().begun += 1;
                if let Some(id) = sale {
                    disk.write(format!("sale/{id}"), &[id])?;
                    disk.sync().await;
                }
                node.sleep(Duration::from_millis(1)).await;
                panic!("too late");
            }
            Request::Call { dest, body } => {
                return Ok(Response::CallOk { reply: node.call(&dest, &body).await? });
            }
        }
        disk.sync().await;
        Ok(Response::Done)
    }
}

impl Migrate for Registers {
    const VERSION: u32 = 1;
}

guest_sdk::export!(Registers, migrate);
