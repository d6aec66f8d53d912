//! Fixtures, processes and tools for the host's tests and benchmarks.
//!
//! A test target calls [`prepare_process!`] once. `host/tests/README.md` describes the two tiers of tests, which [`tier`] enforces.

#[cfg(unix)]
pub mod cargo_directory;
#[cfg(unix)]
pub mod chromium;
pub mod crashing;
pub mod design;
pub mod driver;
pub mod environment;
pub mod http;
pub mod mutant;
#[cfg(unix)]
pub mod nats_client;
pub mod once;
mod paths;
pub mod plugins;
#[cfg(unix)]
pub mod process;
pub mod promises;
pub mod runs;
#[cfg(unix)]
pub mod servers;
#[cfg(unix)]
pub mod terminal;
#[cfg(unix)]
pub mod tier;
#[cfg(unix)]
pub mod tools;
pub mod unstable;

use glomers_runtime as runtime;

pub use self::paths::{host_executable, root, scratch};
