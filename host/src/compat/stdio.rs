//! The released names in `host::stdio`.

pub use glomers_drivers::stdio::{End, Load, Options, Process, Reload, run};
