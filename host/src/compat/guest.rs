//! The released names in `host::guest`.

pub use crate::sandbox::cache;
pub use glomers_runtime::guest::{
    Answer, Answers, Assertion, Cache, Change, Claim, Context, DiskError, Entries, Entry, Failure, Guest,
    Host, LastWords, Level, Limits, Message, Origin, Plugin, Rejected, Sandbox, Saved, Store, Surroundings,
    Trap, TrapCause,
};

pub mod anatomy {
    pub use glomers_runtime::guest::anatomy::{Anatomy, Memory, Producer, WasiImport};
}
