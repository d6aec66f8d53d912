//! Runs a tool and captures its output.

use std::process::{Command, Stdio};

use anyhow::{Context, Result};

/// Runs a tool. The inner result is its standard output if it succeeded, and its standard error if it failed.
pub(super) fn run(command: &mut Command) -> Result<Result<String, String>> {
    let program = command.get_program().to_string_lossy().into_owned();
    let output = command.stdin(Stdio::null()).output().with_context(|| format!("cannot run {program}"))?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
    Ok(if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) })
}
