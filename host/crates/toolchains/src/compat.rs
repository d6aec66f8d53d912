//! Build functions that are kept for API compatibility. They take no process model, and always use
//! `ProcessModel::V1`.

use std::path::Path;

use anyhow::Result;
use glomers_runtime::program::ProcessModel;

use crate::coverage::{Instrumented, program_for};
use crate::program::{Program, build_for};

/// Like [`build_for`], for the first process model.
pub fn build(path: &Path) -> Result<Program> {
    build_for(path, ProcessModel::V1)
}

/// Like [`program_for`], for the first process model.
pub fn program(path: &Path) -> Result<Instrumented> {
    program_for(path, ProcessModel::V1)
}
