//! Replaces the `node` module on non-Unix systems, and reports that Unix is required.

use std::process::ExitCode;

use anyhow::{Result, bail};
use clap::Args;
use glomers_campaign::trial::spec::shell::quoted;
use glomers_processes::NEEDS_UNIX;
use glomers_protocol::HOST;

#[derive(Args)]
pub(super) struct Stdio {
    /// Run a program as a node (requires Linux or macOS).
    ///
    /// `host test --program` works on this system.
    #[arg(long, value_name = "PATH")]
    program: Option<String>,
}

#[derive(Args)]
pub(super) struct Running {
    /// Run a plugin as a node (requires Linux or macOS).
    ///
    /// `host test --plugin` works on this system.
    #[arg(long, value_name = "FILE")]
    plugin: Option<String>,
}

pub(super) fn advice_without_arguments() -> Option<&'static str> {
    None
}

pub(super) fn run(node: Running, stdio: &Stdio) -> Result<ExitCode> {
    let subject = match &stdio.program {
        Some(program) => format!("--program {}", quoted(program)),
        None => format!("--plugin {}", quoted(&node.plugin.unwrap_or_default())),
    };
    bail!("running a node on standard input and output {NEEDS_UNIX}; `{HOST} test {subject}` works here")
}
