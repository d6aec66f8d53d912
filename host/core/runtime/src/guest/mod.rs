//! Runs a node's algorithm in its sandbox. A [`Plugin`] is a component that has been compiled and checked
//! against the contract, which is the WIT interface in `wit/node.wit`. A [`Guest`] is one running instance of
//! a plugin. Events enter through [`Guest`] and effects leave through [`Host`]; nothing else crosses the
//! boundary.

mod contract;
pub mod draft;
mod host;
mod imports;
mod instance;
pub mod module;
mod plugin;
mod toolchain;
mod types;

pub use host::Host;
pub(crate) use instance::Detached;
pub use instance::Guest;
pub use plugin::Plugin;
pub use toolchain::{Producer, is_interpreted, producers};
pub(crate) use types::Work;
pub use types::{
    Answer, Answers, Assertion, Change, Claim, Context, DiskError, Entries, Entry, Failure, Message, Saved,
    Store,
};

// Re-exported because all code that runs guests needs them.
pub use crate::sandbox::{
    Cache, LastWords, Level, Limits, Origin, Rejected, Sandbox, Surroundings, Trap, TrapCause,
};
