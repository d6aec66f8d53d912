//! The contracts' types, imports and exports: what every plugin has, and what `export!` adds; and the same for workloads.
//!
//! `wit-bindgen` made them of `wit/`. They are kept so that a plugin's first build need not compile it, which took longer than all the
//! rest. After a change in `wit/`, `GLOMERS_BINDINGS=write cargo test --test bindings` makes them anew.

#![allow(missing_docs, clippy::all)]

pub mod inspection;
pub mod migration;
pub mod plugin;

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
