//! Selects the toolchain that builds a program with [coverage](crate::coverage) probes.

use std::path::Path;

use anyhow::{Result, bail};

use super::{Kind, Variant, detect, go, rust};
use crate::instrumentation::Probes;

pub(crate) fn build(path: &Path, probes: &mut Probes) -> Result<Vec<u8>> {
    let variant = Variant::find(path)?;
    let module = match detect(&variant.source) {
        Some(Kind::Go) => go::build(&variant, Some(probes))?,
        Some(Kind::Rust) => rust::build(&variant, Some(probes))?,
        _ => bail!("only Rust and Go are supported, and {} is not source in either", path.display()),
    };
    Ok(module.wasm)
}
