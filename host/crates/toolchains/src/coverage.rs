//! Builds a plugin or program with coverage probes.

use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use glomers_runtime::coverage::MAX_PROBES;

pub use super::instrumentation::{Function, Line, Probes, SourceFile};
use glomers_protocol::HOST;

use super::instrumentation::{go, rust};
use super::{Profile, has_checks, language_of, source_of};

/// A plugin or program that was built with coverage probes.
pub struct Instrumented {
    /// The compiled WebAssembly: a component for a plugin, or a WASI command for a program.
    pub wasm: Vec<u8>,
    /// The source locations of the coverage probes.
    pub probes: Probes,
}

/// Finds the source of the plugin file `component`, and rebuilds it with coverage probes.
pub fn plugin(component: &Path) -> Result<Instrumented> {
    let directory = source_of(component).with_context(|| {
        format!(
            "cannot find the source of {}; pass a plugin that `{HOST} build` has built, and leave it where it was written",
            component.display()
        )
    })?;
    let directory = dunce::canonicalize(directory)?;
    let is_checked = std::fs::read(component).is_ok_and(|wasm| has_checks(&wasm));
    let profile = if is_checked { Profile::Test } else { Profile::Release };
    let mut probes = Probes::default();
    let wasm = match language_of(&directory)? {
        language if language.name == super::rust::RUST.name => {
            rust::plugin(&directory, profile, &mut probes)?
        }
        language if language.name == super::go::GO.name => go::plugin(&directory, &mut probes)?,
        language => bail!("only Rust and Go are supported, and this plugin is written in {}", language.title),
    };
    finish(wasm, probes)
}

/// Builds a program that communicates over stdin and stdout, with coverage probes.
pub fn program(path: &Path) -> Result<Instrumented> {
    let mut probes = Probes::default();
    let wasm = super::program::instrumented::build(path, &mut probes)?;
    finish(wasm, probes)
}

fn finish(wasm: Vec<u8>, mut probes: Probes) -> Result<Instrumented> {
    probes.files.retain(|file| !file.lines.is_empty());
    probes.files.sort_by(|a, b| a.path.cmp(&b.path));
    ensure!(!probes.files.is_empty(), "the source has no function that can be measured");
    ensure!(probes.count as usize <= MAX_PROBES, "the source needs more than {MAX_PROBES} probes");
    Ok(Instrumented { wasm, probes })
}
