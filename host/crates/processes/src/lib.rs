//! Test clusters of real processes, on pipes or NATS.

#[cfg(unix)]
mod unix;
#[cfg(not(unix))]
mod unsupported;

use std::path::PathBuf;

#[cfg(unix)]
pub use self::unix::*;
#[cfg(not(unix))]
pub use self::unsupported::*;

/// The components between which nodes swap. Both paths are absolute.
#[derive(Clone, Debug)]
pub struct SwapFiles {
    /// The plugin with which nodes start.
    pub first: PathBuf,
    /// The plugin that a swap installs.
    pub successor: PathBuf,
}
