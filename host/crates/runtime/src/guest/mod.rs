//! The algorithm of a node in its sandbox. A [`Plugin`] is a component that has been compiled and checked against the
//! contract; a [`Guest`] is one running instance of it. Events go in through [`Guest`], effects come out through [`Host`];
//! nothing else crosses.

pub mod anatomy;
mod contract;
mod host;
mod imports;
mod instance;
pub mod module;
mod plugin;
mod types;

pub use host::Host;
pub use instance::Guest;
pub use plugin::Plugin;
pub use types::{
    Answer, Answers, Assertion, Change, Claim, Context, DiskError, Entries, Entry, Failure, Message, Saved,
    Store,
};

// What everybody needs who runs guests.
pub use crate::sandbox::{
    Cache, LastWords, Level, Limits, Origin, Rejected, Sandbox, Surroundings, Trap, TrapCause,
};

// The location of these items in the first release.
#[doc(hidden)]
pub use crate::sandbox::cache;
