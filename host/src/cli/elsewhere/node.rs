//! In the place of `node` where the system is no Unix.

use std::process::ExitCode;

use anyhow::{Result, bail};
use clap::Args;

use crate::bench::processes::NEEDS_UNIX;
use crate::trial::spec::shell::quoted;

#[derive(Args)]
pub(super) struct Stdio {
    /// The program to run as a node: not on this system. `host test --program` works.
    #[arg(long, value_name = "PATH")]
    program: Option<String>,
}

#[derive(Args)]
pub(super) struct Running {
    /// The component to run as a node: not on this system, which needs Linux or macOS. `host test --plugin` works.
    #[arg(long, value_name = "FILE")]
    plugin: Option<String>,
}

pub(super) fn run(node: Running, stdio: &Stdio) -> Result<ExitCode> {
    let subject = match &stdio.program {
        Some(program) => format!("--program {}", quoted(program)),
        None => format!("--plugin {}", quoted(&node.plugin.unwrap_or_default())),
    };
    bail!("a node on standard input and output {NEEDS_UNIX}; `host test {subject}` works here")
}
