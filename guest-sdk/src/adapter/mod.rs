//! Runs an existing library, such as a Raft or CRDT crate, as a node. Needs the feature `adapter`.
//!
//! | The library needs | Use |
//! |---|---|
//! | calls for messages, requests and ticks | [`Adapter`], exported as [`AdapterNode`] |
//! | to run its own async tasks | [`Handler`](crate::Handler) with [`Input`] |
//! | a transport for binary messages | [`Payload`] |
//! | synchronous storage | [`BufferedDisk`], and [`Io`] to hold output until the writes are durable |
//! | a state machine for `lin-kv` | [`KvService`], or [`KvStore`] alone |
//! | membership changes and other operator actions | [`declare`] and [`Action`] |
//! | safety checks across nodes | [`invariants`] |
//! | a logger | `capture_logs`, with the feature `log` or `tracing` |
//!
//! This adapter has a durable single-node "library": its log is the store itself.
//!
//! ```
//! use guest_sdk::adapter::{Adapter, AdapterNode, Io, KvRequest, KvService, Payload};
//! use guest_sdk::{Origin, Result};
//!
//! struct Server(KvService);
//!
//! impl Adapter for Server {
//!     type Request = KvRequest;
//!
//!     fn open(io: &Io) -> Result<Self> {
//!         let mut kv = KvService::new(io);
//!         kv.store = io.disk().read("store")?.unwrap_or_default();
//!         Ok(Server(kv))
//!     }
//!
//!     fn on_request(&mut self, io: &Io, request: KvRequest, origin: &Origin) -> Result<()> {
//!         let command = self.0.begin(request, origin);
//!         self.0.apply(&command);
//!         // The reply leaves the node only after this write is durable.
//!         io.disk().write("store", &self.0.store);
//!         Ok(())
//!     }
//!
//!     fn on_payload(&mut self, _: &Io, _: &str, _: Payload) -> Result<()> {
//!         Ok(())
//!     }
//! }
//!
//! guest_sdk::export!(AdapterNode<Server>, inspect);
//!
//! use serde_json::json;
//! let mut cluster = guest_sdk::testing::Cluster::<AdapterNode<Server>>::new(1);
//! cluster.request("n1", json!({"type": "write", "key": 1, "value": 2}))?;
//! cluster.restart("n1");
//! assert_eq!(cluster.request("n1", json!({"type": "read", "key": 1}))?["value"], 2);
//! # Ok::<(), guest_sdk::Error>(())
//! ```
//!
//! The simulator makes a library's own randomness, clock and `HashMap` order deterministic. The native
//! `testing::Cluster` cannot, so test a library that uses them with `testing::Simulation`.

mod buffered_disk;
mod driver;
mod input;
pub mod invariants;
mod io;
mod kv_service;
mod kv_store;
#[cfg(any(feature = "log", feature = "tracing"))]
pub(crate) mod logging;
mod operator;
mod payload;

pub use buffered_disk::BufferedDisk;
pub use driver::{Adapter, AdapterNode};
pub use input::{Input, LinkEvent};
pub use io::Io;
pub use kv_service::KvService;
pub use kv_store::{KvCommand, KvRequest, KvResponse, KvStore};
#[cfg(any(feature = "log", feature = "tracing"))]
pub use logging::capture_logs;
pub use operator::{Action, ActionKind, declare};
pub use payload::Payload;
