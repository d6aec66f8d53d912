//! The released names in `host::conversation`.

pub use glomers_runtime::conversation::{Departure, Scripted, hold};
