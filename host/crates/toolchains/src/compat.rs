//! Build functions that are kept for API compatibility. They have no parameter for the process model, which
//! is the version of the simulated environment that a program runs in. They always use `ProcessModel::V1`.

use std::path::Path;

use anyhow::Result;
use glomers_programs::ProcessModel;

use crate::coverage::{Instrumented, program_for};
use crate::program::{Program, build_for};

/// Builds the program at `path` by calling [`build_for`] with `ProcessModel::V1`.
pub fn build(path: &Path) -> Result<Program> {
    build_for(path, ProcessModel::V1)
}

/// Builds the program at `path` with coverage probes, by calling [`program_for`] with `ProcessModel::V1`.
pub fn program(path: &Path) -> Result<Instrumented> {
    program_for(path, ProcessModel::V1)
}
