//! Test clusters of real processes, on pipes or NATS.

#[cfg(unix)]
mod unix;
#[cfg(not(unix))]
mod unsupported;

#[cfg(unix)]
pub use self::unix::*;
#[cfg(not(unix))]
pub use self::unsupported::*;
