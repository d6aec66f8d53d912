//! Replaces a Unix-only command on other systems. It accepts any arguments, and reports that Unix is
//! required.

use std::borrow::Borrow;
use std::ffi::OsString;
use std::process::ExitCode;

use anyhow::{Result, bail};
use clap::Args;
use glomers_processes::NEEDS_UNIX;
use glomers_protocol::HOST;

/// Unavailable on this system: requires Linux or macOS.
#[derive(Args)]
pub(super) struct Arguments {
    #[arg(hide = true, trailing_var_arg = true, allow_hyphen_values = true)]
    _all: Vec<OsString>,
}

pub(super) fn run(_: impl Borrow<Arguments>) -> Result<ExitCode> {
    let command = std::env::args().nth(1).unwrap_or_default();
    bail!("{HOST} {command} {NEEDS_UNIX}")
}
