//! Files, flags and Rust paths of earlier releases keep working. `README.md` describes the fixtures.

mod adapters;
#[cfg(unix)]
mod challenges;
mod continuations;
#[cfg(unix)]
mod disks;
#[path = "../support/environment.rs"]
mod environment;
mod fixtures;
#[cfg(unix)]
mod flags;
mod library;
#[cfg(unix)]
#[path = "../support/process.rs"]
mod process;
#[cfg(target_os = "linux")]
mod programs;
#[cfg(unix)]
mod projects;
mod runs;
mod schedules;
#[cfg(target_os = "linux")]
mod servers;
#[cfg(unix)]
#[path = "../support/tools.rs"]
mod tools;
