//! The paths that earlier releases published, as re-exports from the internal crates. Where an internal item has changed its
//! shape, a `released_*` module here, or the `compat` module of its crate, keeps the released shape as an adapter.

#[doc(hidden)]
pub mod bench;
#[doc(hidden)]
pub mod checker;
#[cfg(unix)]
#[doc(hidden)]
pub mod cluster;
#[doc(hidden)]
pub mod conversation;
#[doc(hidden)]
pub mod debug;
pub mod guest;
#[doc(hidden)]
pub mod history;
pub mod node;
#[cfg(unix)]
#[doc(hidden)]
pub mod process;
#[doc(hidden)]
pub mod program;
pub mod protocol;
mod released_cluster;
mod released_search;
#[doc(hidden)]
pub mod report;
#[doc(hidden)]
pub mod sandbox;
#[doc(hidden)]
pub mod search;
#[doc(hidden)]
pub mod services;
#[cfg(unix)]
#[doc(hidden)]
pub mod stdio;
pub mod toolchains;
#[doc(hidden)]
pub mod trial;
#[doc(hidden)]
pub mod workload;
