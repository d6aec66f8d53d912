//! The released names in `host::process`.

pub use glomers_stdio::process::{Data, End, Load, Log, LogFormat, Options, Process, Reload, has_disk};
