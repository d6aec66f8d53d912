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
//! A [`Node`](node::Node) does no I/O. You pass it messages and the time, and send what appears in its outbox.
//! Requests to the key-value services appear there too, so your program must answer or forward them.
//!
//! [`Node::swap`](node::Node::swap) replaces its plugin, and [`SwapEvent`](node::SwapEvent) reports each swap,
//! refusal and rollback. This is the example `embed`:
//!
//! ```no_run
#![doc = include_str!("../examples/embed.rs")]
//! ```

// A comment that cites "spec §5.1" means that section of `host/crates/simulator/maelstrom.md`.

pub mod cli;

pub use glomers_campaign::simulation::{Simulation, SimulationError};
pub use glomers_campaign::trial::spec::TestSpec;

/// Compiles plugins and runs them in a sandbox. Load a [`Plugin`](guest::Plugin) once, and share it between [nodes](node::Node).
pub mod guest {
    pub use glomers_runtime::guest::{
        Answer, Answers, Assertion, Cache, Change, Claim, Context, DiskError, Entries, Entry, Failure, Guest,
        Host, LastWords, Level, Limits, Message, Origin, Plugin, Rejected, Sandbox, Saved, Store,
        Surroundings, Trap, TrapCause,
    };

    /// The imports, exports and memory of a component, as `host inspect` shows them.
    pub mod anatomy {
        pub use glomers_toolchains::anatomy::{Anatomy, Memory, Producer, WasiImport};
    }
}

/// A [`Node`](node::Node) runs a plugin without doing I/O. [The front page](crate#embedding-a-node) has an example.
pub mod node {
    pub use glomers_runtime::node::{
        DropCause, DroppedReply, Environment, Handover, Node, OPERATOR, Otherwise, Outbox, SHOWING,
        SwapEvent, SwapOptions, Swapped, Timeouts, is_declaration, log_prefix,
    };

    /// The storage behind a plugin's disk.
    pub mod disk {
        pub use glomers_runtime::node::disk::{Contents, Disk, DiskLimits, Memory};
    }
}

/// Maelstrom's messages. [`Envelope::parse`](protocol::Envelope::parse) reads one for a node, and
/// [`write_message`](protocol::write_message) writes one from its outbox.
pub mod protocol {
    pub use glomers_protocol::{
        Body, CommandName, Envelope, ErrorCode, HOST, Malformed, MsgId, Names, Stamp, excerpt, file_name,
        is_client, kind, printable, quote, with_command_name, without_numbers, without_secrets,
        write_error_body, write_message,
    };
    pub use glomers_traffic::shape;

    /// Scans JSON text without building values.
    pub mod json {
        pub use glomers_protocol::json::{
            Member, Object, RawStr, SyntaxError, check_value, field, scan_object, write_string,
        };
    }
}

/// Builds plugins from source.
pub mod toolchains {
    pub use glomers_toolchains::{Built, componentize, one};
}
