//! The Rust SDK for writing a distributed-systems node as `async` handlers. The node runs as a sandboxed
//! WebAssembly component, in the deterministic simulator or on a real network, and its unit tests run
//! natively.
//!
//! The [guide] builds nodes step by step. To test an existing library, see the `adapter` module (feature
//! `adapter`).
//!
//! This example is a grow-only counter stored in `seq-kv`, a key-value service whose reads can be stale.
//!
//! ```
//! use std::time::Duration;
//!
//! use guest_sdk::{Context, ErrorCode, Handler, Node, Origin, Result};
//! use serde::{Deserialize, Serialize};
//!
//! #[derive(Default)]
//! struct Counter {
//!     /// The counter's last known value.
//!     last_known: u64,
//! }
//!
//! // A variant's name is the message's `type`, and its fields are the body's other fields.
//! #[derive(Deserialize)]
//! #[serde(rename_all = "snake_case")]
//! enum Request {
//!     Add { delta: u64 },
//!     Read,
//! }
//!
//! #[derive(Serialize)]
//! #[serde(rename_all = "snake_case")]
//! enum Response {
//!     AddOk,
//!     ReadOk { value: u64 },
//! }
//!
//! impl Handler for Counter {
//!     type Request = Request;
//!     type Response = Response;
//!
//!     fn init(_: &Context) -> Result<Self> {
//!         Ok(Counter::default())
//!     }
//!
//!     async fn handle(node: Node<Self>, request: Request, _: Origin) -> Result<Response> {
//!         match request {
//!             Request::Add { delta } => add(&node, delta).await,
//!             Request::Read => read(&node).await,
//!         }
//!     }
//! }
//!
//! /// Adds to the last known value. If that value is stale, reads the counter and retries.
//! async fn add(node: &Node<Counter>, delta: u64) -> Result<Response> {
//!     let kv = node.seq_kv();
//!     loop {
//!         let known = node.state().last_known;
//!         match kv.cas_or_create("counter", known, known + delta).await {
//!             Ok(()) => break,
//!             Err(error) if error.code == ErrorCode::PreconditionFailed => {
//!                 node.state().last_known = kv.read("counter").await?;
//!             }
//!             Err(error) => return Err(error),
//!         }
//!     }
//!     Ok(Response::AddOk)
//! }
//!
//! async fn read(node: &Node<Counter>) -> Result<Response> {
//!     let kv = node.seq_kv();
//!     // Writing a unique value brings this node up to date, so the read is fresh.
//!     kv.write("barrier", node.random()).await?;
//!     let value: Option<u64> = kv.read_optional("counter").await?;
//!     Ok(Response::ReadOk { value: value.unwrap_or(0) })
//! }
//!
//! guest_sdk::export!(Counter);
//!
//! // A unit test: three nodes and the key-value services in memory, in virtual time.
//! use guest_sdk::testing::Cluster;
//! use serde_json::json;
//!
//! let mut cluster = Cluster::<Counter>::new(3);
//! cluster.set_latency(Duration::from_millis(10));
//! cluster.request("n1", json!({"type": "add", "delta": 2}))?;
//! cluster.request("n2", json!({"type": "add", "delta": 3}))?;
//! let reply = cluster.request("n3", json!({"type": "read"}))?;
//! assert_eq!(reply, json!({"type": "read_ok", "value": 5}));
//! # Ok::<(), guest_sdk::Error>(())
//! ```
//!
//! # Concurrency
//!
//! A node has one thread. The host delivers one event at a time, and the event ends when every handler and
//! task is waiting. Handlers therefore interleave only at an `await`, and the compiler rejects a [`State`]
//! held across one:
//!
//! ```compile_fail
//! # use guest_sdk::{Context, Handler, Node, Origin, Result};
//! # struct Counter { added: u64 }
//! # impl Handler for Counter {
//! #     type Request = ();
//! #     type Response = ();
//! #     fn init(_: &Context) -> Result<Self> { Ok(Counter { added: 0 }) }
//! async fn handle(node: Node<Self>, _: (), _: Origin) -> Result<()> {
//!     let mut state = node.state();
//!     state.added = node.timestamp().await?; // error: future is not `Send`
//!     Ok(())
//! }
//! # }
//! ```
//!
//! # Messages
//!
//! Requests and responses are ordinary serde enums. Use [`Json`] for a field that must keep any JSON value
//! unchanged; `serde_json::Value` rounds some numbers. The host sets `msg_id` and `in_reply_to`, so leave
//! them out.
//!
//! # Memory
//!
//! By default, a component uses this crate's allocator, which reuses freed blocks of up to 512 bytes. To use
//! another allocator, disable the `allocator` feature:
//!
//! ```toml
//! guest-sdk = { path = "…", default-features = false }
//! ```
//!
//! Cargo unifies features across the crates that it builds together, so build such a plugin alone with
//! `host build DIR`.

#![deny(missing_docs)]

// The modules form layers. Each imports only from the lines above its own:
//   bindings, error, executor, join, random
//   assert, size
//   json
//   json_map
//   settings, message, mailbox, notify
//   host
//   runtime
//   call, disk, origin, work
//   kv
//   node
//   handler
//   inspect, migrate
//   instance, adapter
//   testing, wasm
//   round_trip
//   workload, which knows nothing of nodes
#[cfg(feature = "adapter")]
pub mod adapter;
#[cfg(any(all(target_arch = "wasm32", feature = "allocator"), test))]
mod allocator;
pub mod assert;
#[cfg(target_arch = "wasm32")]
pub mod bindings;
mod call;
mod declarations;
pub mod disk;
mod dropped;
mod error;
mod executor;
// The guide is only documentation. `host/tests/simulator/guide.rs` compiles and runs its code.
#[cfg(all(doc, not(doctest)))]
pub mod guide;
mod handler;
#[cfg(target_arch = "wasm32")]
mod hash_keys;
mod host;
pub mod inspect;
mod instance;
mod job;
mod join;
mod json;
pub mod json_map;
mod kv;
mod log;
mod mailbox;
mod message;
pub mod migrate;
mod node;
mod notify;
mod origin;
mod random;
#[cfg(not(target_arch = "wasm32"))]
pub mod round_trip;
mod runtime;
mod settings;
pub mod size;
#[cfg(not(target_arch = "wasm32"))]
pub mod testing;
#[cfg(target_arch = "wasm32")]
pub mod wasm;
#[cfg(target_arch = "wasm32")]
mod work;
#[cfg(feature = "workload")]
pub mod workload;

pub use call::{Backoff, Call, DEFAULT_TIMEOUT, PATIENCE};
pub use disk::Disk;
pub use error::{Error, ErrorCode, Result};
pub use handler::Handler;
pub use host::{
    CallId, Change, Context, DiskError, Entry, Host, Incoming, Level, Operation, Outcome, RequestId, Store,
    TimerId,
};
pub use inspect::Inspect;
pub use instance::Instance;
pub use join::try_join_all;
pub use json::{Json, JsonKey};
pub use kv::Kv;
pub use message::JsonList;
pub use migrate::{Migrate, Saved, from_saved, unknown_version};
pub use node::{Node, State};
pub use notify::{Changed, Notify};
pub use origin::{Deferred, Origin};
pub use random::Random;
pub use runtime::Sleep;
pub use settings::Settings;

/// Makes a [`Handler`] the node of this component. Use it once per component. A native build only checks the
/// type.
///
/// `export!(Counter, migrate)` takes a [`Migrate`] and lets the plugin be swapped while its node runs;
/// `export!(Counter, inspect)` takes an [`Inspect`] and shows its state; `export!(Counter, inspect, migrate)`
/// does both.
#[macro_export]
macro_rules! export {
    ($handler:ty $(, $part:ident)* $(,)?) => {
        $crate::__export!(plugin: $handler, $crate::Handler, export_plugin);
        $($crate::__export!($part: $handler);)*
    };
}

/// Exports the interfaces of one module in `bindings`.
#[doc(hidden)]
#[macro_export]
macro_rules! __export {
    (inspect: $handler:ty) => { $crate::__export!(inspection: $handler, $crate::Inspect, export_inspection); };
    (migrate: $handler:ty) => {
        $crate::__export!(migration: $handler, $crate::Migrate, export_migration);
        $crate::__export!(swapping: $handler, $crate::Migrate, export_swapping);
        // A static constructor, which runs before the plugin's unit tests.
        #[cfg(all(test, any(unix, windows)))]
        const _: () = {
            extern "C" fn register() {
                $crate::testing::register_swappable::<$handler>();
            }
            #[used]
            #[cfg_attr(all(unix, not(target_vendor = "apple")), unsafe(link_section = ".init_array"))]
            #[cfg_attr(target_vendor = "apple", unsafe(link_section = "__DATA,__mod_init_func"))]
            #[cfg_attr(windows, unsafe(link_section = ".CRT$XCU"))]
            static REGISTER: extern "C" fn() = register;
        };
    };
    ($module:ident: $handler:ty, $trait:path, $export:ident) => {
        const _: () = {
            const fn is_fit<S: $trait>() {}
            is_fit::<$handler>();
        };
        #[cfg(target_arch = "wasm32")]
        const _: () = {
            type Exported = $crate::wasm::Component<$handler>;
            $crate::bindings::$module::$export!(Exported with_types_in $crate::bindings::$module);
        };
    };
}
