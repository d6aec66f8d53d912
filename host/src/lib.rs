//! A WebAssembly plugin host and deterministic simulator for Maelstrom nodes.
//!
//! | Task | API |
//! |---|---|
//! | Run seeds, a hunt or scenarios from a `#[test]` | [`Simulation`] |
//! | Set a simulation's options as typed values | [`TestSpec`] |
//! | Compile a plugin | [`toolchains::one`] |
//! | Check a history from another test harness | the crate [`glomers_checker`] |
//! | Run a plugin inside your own program | [`guest`], [`node`] and [`protocol`] |
//!
//! # Embedding a node
//!
//! A [`Node`](node::Node) does no I/O. You pass it messages and the time, and send what appears in its outbox. This example loads the
//! bundled broadcast plugin, sends it a value, swaps the plugin and reads the value.
//!
//! ```
//! use host::guest::{Cache, Level, Limits, Origin, Plugin, Sandbox};
//! use host::node::disk::{Disk, Memory};
//! use host::node::{Environment, Node, Otherwise, Timeouts};
//! use host::protocol::Envelope;
//!
//! /// A real program would read its clocks and a random generator here, and have a durable disk.
//! struct Fixed(Memory);
//! impl Environment for Fixed {
//!     fn now_ns(&mut self) -> u64 { 0 }
//!     fn wall_clock_ns(&mut self) -> u64 { 0 }
//!     fn random(&mut self) -> u64 { 4 }
//!     fn log(&mut self, _node: &str, _: Level, _: Origin, text: &str) { eprintln!("{text}") }
//!     fn disk(&mut self, _node: &str) -> Result<&mut dyn Disk, String> { Ok(&mut self.0) }
//! }
//!
//! let path = "plugins/broadcast-flood.wasm";
//! # let path = glomers_test_support::plugins::plugin("broadcast-flood");
//! // The sandbox enforces the time limit of each event, so it must outlive the node.
//! let sandbox = Sandbox::new()?;
//! let plugin = Plugin::load(&sandbox, &Cache::for_user(), &std::fs::read(path)?)?;
//! let environment = Fixed(Memory::default());
//! let mut node = Node::new(&plugin, environment, Limits::default(), Timeouts::default(), vec![])?;
//!
//! let request = |body: &str| format!(r#"{{"src":"c1","dest":"n1","body":{body}}}"#);
//! let init = request(r#"{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1"]}"#);
//! node.receive(0, &Envelope::parse(init.as_bytes())?)?;
//! let broadcast = request(r#"{"type":"broadcast","msg_id":2,"message":7}"#);
//! node.receive(0, &Envelope::parse(broadcast.as_bytes())?)?;
//!
//! // Timers, timeouts and completed disk syncs run when you fire them.
//! while node.next_alarm_ns() == Some(0) {
//!     node.fire(0)?;
//! }
//!
//! // Any plugin that understands the state can take over. A busy plugin swaps after later events.
//! node.swap(0, &plugin, Otherwise::Refuse)?;
//! node.take_swap().expect("an idle plugin swaps at once")?;
//!
//! node.outbox().clear();
//! let read = request(r#"{"type":"read","msg_id":3}"#);
//! node.receive(0, &Envelope::parse(read.as_bytes())?)?;
//! let (client, body) = node.outbox().messages().next().expect("the node replies");
//! assert!(client == "c1" && body.contains(r#""messages":[7]"#));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! Call [`Node::fire`](node::Node::fire) at the time that [`Node::next_alarm_ns`](node::Node::next_alarm_ns)
//! returns. Requests to the key-value services appear in the outbox too, so your program must answer or forward them.
//!
//! The other paths of earlier releases still work, but are hidden from this documentation.

// A comment that cites "spec §5.1" means that section of `host/docs/maelstrom.md`.

#[deprecated(note = "use `host::toolchains`")]
pub mod build;
pub mod cli;
mod compat;

pub use compat::{guest, node, protocol, toolchains};
pub use glomers_campaign::simulation::{Simulation, SimulationError};
pub use glomers_campaign::trial::spec::TestSpec;

#[doc(hidden)]
pub use compat::{
    bench, checker, conversation, debug, history, program, report, sandbox, search, services, trial, workload,
};
#[cfg(unix)]
#[doc(hidden)]
pub use compat::{cluster, process, stdio};
