//! What every component runs on, whatever its contract: clocks, random numbers, a log. WASI's functions end here.

use glomers_protocol::interface::{Level, Origin};

/// The few things that a component gets through WASI.
pub trait Surroundings: 'static {
    /// A monotonic clock: nanoseconds from an arbitrary origin.
    fn now_ns(&mut self) -> u64;
    /// A wall clock: nanoseconds since 1970-01-01 UTC.
    fn wall_clock_ns(&mut self) -> u64;
    /// 64 random bits.
    fn random(&mut self) -> u64;
    /// Takes a line of the component's log, or of its standard streams.
    fn log(&mut self, level: Level, origin: Origin, text: &str);
}
