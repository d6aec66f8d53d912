//! Inserts coverage probes into Rust and Go source. They go into a copy of the source, so inlining and dead code
//! removal cannot change what they report, and no count is derived from another, which would be wrong for a node that is killed
//! in the middle of a function. [`glomers_runtime::coverage`] records them.

pub(super) mod go;
pub(super) mod rust;
mod rust_source;

use std::path::PathBuf;

/// The probes of a build, numbered from 0.
#[derive(Default)]
pub struct Probes {
    /// The user's files that have probes.
    pub files: Vec<SourceFile>,
    /// The user's files that were compiled without probes, because they do not parse on their own.
    pub skipped: Vec<PathBuf>,
    pub(super) count: u32,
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

/// The error for a copy that does not compile.
pub(super) fn compile_error(messages: &str) -> anyhow::Error {
    anyhow::anyhow!("the source does not compile with coverage probes:\n{messages}")
}
