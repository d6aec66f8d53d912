//! Test specifications, the subjects under test, campaigns and the debugger.

pub mod campaign;
pub mod counterexample;
pub mod debug;
pub mod facade;
pub mod simulation;
pub mod subject;
pub mod targets;
pub mod trial;
pub mod verdict;

use glomers_checker::{checker, history};
use glomers_processes::processes;
use glomers_protocol::{protocol, services};
use glomers_report::report;
use glomers_runtime::{guest, node};
use glomers_search::search;
use glomers_simulator::{bench, workload};
