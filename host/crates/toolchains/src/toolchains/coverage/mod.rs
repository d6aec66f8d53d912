//! Builds a plugin or program with coverage probes. The probes are inserted into a copy of the source, so inlining and dead code
//! removal cannot change what they report, and no count is derived from another, which would be wrong for a node that is killed
//! in the middle of a function. [`glomers_runtime::coverage`] records them.

pub(super) mod go;
pub(super) mod rust;
mod rust_source;

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use glomers_runtime::coverage::MAX_PROBES;

use super::{Profile, has_checks, language_of, source_of};
use crate::protocol::HOST;

/// A build with probes.
pub struct Instrumented {
    /// The component or the WASI command.
    pub wasm: Vec<u8>,
    /// Where its probes are.
    pub probes: Probes,
}

/// The probes of a build, numbered from 0.
#[derive(Default)]
pub struct Probes {
    /// The user's files that have probes.
    pub files: Vec<SourceFile>,
    /// The user's files that were compiled without probes, because they do not parse on their own.
    pub skipped: Vec<PathBuf>,
    count: u32,
}

/// The probes of one file.
#[derive(Default)]
pub struct SourceFile {
    /// The absolute path of the original.
    pub path: PathBuf,
    /// Its functions.
    pub functions: Vec<Function>,
    /// Its lines of code. A line appears once for each probe on it.
    pub lines: Vec<Line>,
}

/// A function with a body.
pub struct Function {
    /// Its name; in Rust, with the type or trait that it belongs to.
    pub name: String,
    /// The line of its name, and the probe at the start of its body.
    pub entry: Line,
}

/// A line of code, and a probe that shows that it ran.
#[derive(Clone, Copy)]
pub struct Line {
    /// The line's number, from 1.
    pub number: u32,
    /// The probe's number.
    pub probe: u32,
}

/// Builds the source of the plugin whose ordinary build is the file `component`.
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

/// Builds the source of a stdio program.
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

/// The error for a copy that does not compile.
pub(super) fn compile_error(messages: &str) -> anyhow::Error {
    anyhow::anyhow!("the source does not compile with coverage probes:\n{messages}")
}
