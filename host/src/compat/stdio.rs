//! The released names in `host::stdio`.

pub use glomers_stdio::process::{End, Load, Options, Process, Reload};
pub use glomers_stdio::run;
