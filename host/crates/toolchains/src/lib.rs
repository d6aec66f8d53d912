//! Toolchains that build plugins from source.

pub mod toolchains;

use glomers_protocol::protocol;
use glomers_runtime::guest;
use glomers_simulator::workload;
