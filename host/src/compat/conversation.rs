//! The released names in `host::conversation`.

pub use glomers_campaign::conversation::{Departure, Scripted, hold};
