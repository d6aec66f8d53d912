//! The host services behind the WASI imports of every component: clocks, random numbers and a log.

use glomers_protocol::interface::{Level, Origin};

/// The host services that a component reaches through WASI.
pub trait Surroundings: 'static {
    /// A monotonic clock: nanoseconds from an arbitrary origin.
    fn now_ns(&mut self) -> u64;
    /// A wall clock: nanoseconds since 1970-01-01 UTC.
    fn wall_clock_ns(&mut self) -> u64;
    /// 64 random bits.
    fn random(&mut self) -> u64;
    /// Receives a line from the component's log or standard streams.
    fn log(&mut self, level: Level, origin: Origin, text: &str);
}
