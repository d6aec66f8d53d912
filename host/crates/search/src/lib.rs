//! The algorithms that find, shrink and explain failing runs. They reach the code under test only through a
//! [`Runner`](search::Runner), so this crate depends on neither wasmtime nor tokio.

pub mod search;

use glomers_checker::checker;
use glomers_protocol::{interface, protocol};
use glomers_report::report;
use glomers_simulator::{bench, workload};
