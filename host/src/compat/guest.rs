//! Compiles plugins and runs them in a sandbox. Load a [`Plugin`] once, and share it between [nodes](crate::node::Node).

#[doc(hidden)]
pub use crate::sandbox::cache;
pub use glomers_runtime::guest::{
    Answer, Answers, Assertion, Cache, Change, Claim, Context, DiskError, Entries, Entry, Failure, Guest,
    Host, LastWords, Level, Limits, Message, Origin, Plugin, Rejected, Sandbox, Saved, Store, Surroundings,
    Trap, TrapCause,
};

/// The imports, exports and memory of a component, as `host inspect` shows them.
pub mod anatomy {
    pub use glomers_toolchains::anatomy::{Anatomy, Memory, Producer, WasiImport};
}
