//! The data that earlier releases stored opens whole, and their flags and sources keep working. `README.md` describes the fixtures.

#[cfg(unix)]
mod buckets;
#[cfg(unix)]
mod challenges;
mod corpora;
#[cfg(unix)]
mod disks;
mod fixtures;
#[cfg(unix)]
mod flags;
#[cfg(unix)]
mod migration;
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
#[cfg(unix)]
mod store;

glomers_test_support::prepare_process!();
