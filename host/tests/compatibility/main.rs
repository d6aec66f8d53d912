//! Files, flags and Rust paths of earlier releases keep working. `README.md` describes the fixtures.

#[cfg(unix)]
mod challenges;
mod continuations;
#[cfg(unix)]
mod disks;
mod faults;
mod fixtures;
#[cfg(unix)]
mod flags;
mod jobs;
#[cfg(unix)]
mod migration;
mod models;
mod outages;
#[cfg(target_os = "linux")]
mod programs;
#[cfg(unix)]
mod projects;
mod runs;
mod schedules;
#[cfg(unix)]
mod sdks;
#[cfg(target_os = "linux")]
mod servers;
mod shell;
#[cfg(unix)]
mod states;
mod swaps;

glomers_test_support::prepare_process!();
