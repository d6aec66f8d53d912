//! Selects the toolchain that builds a program with [coverage](crate::coverage) probes.

use std::path::Path;

use anyhow::{Context, Result, bail};
use glomers_runtime::program::ProcessModel;

use super::{Kind, detect, go, rust};
use crate::instrumentation::Probes;

pub(crate) fn build(path: &Path, model: ProcessModel, probes: &mut Probes) -> Result<Vec<u8>> {
    let source = dunce::canonicalize(path).with_context(|| format!("cannot find {}", path.display()))?;
    let module = match detect(&source) {
        Some(Kind::Go) => go::build(&source, model, Some(probes))?,
        Some(Kind::Rust) => rust::build(&source, model, Some(probes))?,
        _ => bail!("only Rust and Go are supported, and {} is not source in either", path.display()),
    };
    Ok(module.wasm)
}
