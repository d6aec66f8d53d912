//! In the place of `node` where the system is no Unix.

use std::process::ExitCode;

use anyhow::{Result, bail};
use clap::Args;

use crate::bench::processes::NEEDS_UNIX;

#[derive(Args)]
pub(super) struct Patience {}

#[derive(Args)]
pub(super) struct Running {
    /// The component to run as a node: not on this system, which needs Linux or macOS. `host test --plugin` works.
    #[arg(long, value_name = "FILE")]
    plugin: String,
}

pub(super) fn run(node: Running, _: &Patience) -> Result<ExitCode> {
    bail!(
        "a node on standard input and output {NEEDS_UNIX}; `host test --plugin {}` works here",
        crate::trial::spec::shell::quoted(&node.plugin)
    )
}
