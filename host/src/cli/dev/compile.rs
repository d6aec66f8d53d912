//! Compiles a plugin for `host dev`. It captures the compiler's output, and shows only the first error.

use std::env;
use std::path::Path;
use std::process::Command;

use anyhow::Result;
use glomers_protocol::HOST;
use glomers_runtime::sandbox::file_lock::WAITING;
use glomers_toolchains::{first_error, subprocess};

use crate::cli::terminal::print_line;

/// Compiles the plugin in `dir`. The inner error is the compiler's first diagnostic; the outer one means that
/// the build could not start, or was interrupted.
pub(super) fn compile(dir: &Path) -> Result<Result<(), String>> {
    let mut build = Command::new(env::current_exe()?);
    #[cfg(unix)]
    std::os::unix::process::CommandExt::arg0(&mut build, HOST.as_str());
    build.arg("build").arg("--draft").arg(dir);
    let (wait, mut messages) = (format!("{HOST}: {WAITING}"), String::new());
    let finished = subprocess::capture(&mut build, |line| {
        if line.starts_with(&wait) {
            let _ = print_line(line);
        } else {
            messages.extend([line, "\n"]);
        }
    })?;
    Ok(if finished.status.success() { Ok(()) } else { Err(first_error(&messages)) })
}
