//! Replaces `host_test/programs` on non-Unix systems, and reports that Unix is required.

use std::path::Path;

use anyhow::{Result, bail};
use glomers_processes::{NEEDS_UNIX, Program};

use super::Arguments;

impl Arguments {
    pub(super) fn program(&self, _: &Path) -> Result<Program> {
        bail!("--bin {NEEDS_UNIX}")
    }

    pub(super) fn own_program(&self, _: &Path) -> Result<Program> {
        bail!("running a plugin in real time {NEEDS_UNIX}; omit --real-time and --on to simulate it")
    }
}
