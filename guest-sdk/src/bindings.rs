//! The types, imports and exports of plugins and workloads.
//!
//! `wit-bindgen` generates them from `wit/`. They are committed, because compiling it took longer than the
//! rest of a plugin's first build. After a change in `wit/`, run
//! `GLOMERS_BINDINGS=write cargo test --test bindings`.

#![allow(missing_docs, clippy::all)]

pub mod inspection;
pub mod migration;
pub mod plugin;
pub(crate) mod protection;
#[doc(hidden)]
pub mod swapping;

#[cfg(feature = "workload")]
pub mod judging;
#[cfg(feature = "workload")]
pub mod modelling;
#[cfg(feature = "workload")]
pub mod monitoring;
#[cfg(feature = "workload")]
pub mod projecting;
#[cfg(feature = "workload")]
pub mod workload;
