//! Inserts coverage probes into a copy of Rust or Go source. [`glomers_runtime::coverage`] records which
//! probes run.
//!
//! A probe is a call that tells the host that a piece of code ran. Because the probes are in the source,
//! inlining and dead code removal cannot affect the result. The coverage of one block is never inferred from
//! that of other blocks, because a node can be killed in the middle of a function.

pub(super) mod go;
pub(super) mod rust;
mod rust_source;

use std::path::PathBuf;

/// The coverage probes that a build inserted, numbered from 0.
#[derive(Default)]
pub struct Probes {
    /// The user's files that have probes.
    pub files: Vec<SourceFile>,
    /// The user's files that were compiled without probes, because they do not parse on their own.
    pub skipped: Vec<PathBuf>,
    pub(super) count: u32,
}

/// The coverage probes of one source file.
#[derive(Default)]
pub struct SourceFile {
    /// The absolute path of the original source file.
    pub path: PathBuf,
    /// The functions that the file defines.
    pub functions: Vec<Function>,
    /// The file's lines of code. A line appears once for each probe on it.
    pub lines: Vec<Line>,
}

/// A function that has a coverage probe at its entry.
pub struct Function {
    /// The function's name. In Rust, it includes the enclosing type or trait.
    pub name: String,
    /// The line on which the function's name appears, paired with the coverage probe at the start of its
    /// body.
    pub entry: Line,
}

/// A source line and a coverage probe on that line. The line counts as covered if the probe runs.
#[derive(Clone, Copy)]
pub struct Line {
    /// The line's number, from 1.
    pub number: u32,
    /// The number of the coverage probe, which is unique within the build.
    pub probe: u32,
}

/// Creates the error for source that fails to compile after probes were inserted.
pub(super) fn compile_error(messages: &str) -> anyhow::Error {
    anyhow::anyhow!("the source does not compile with coverage probes:\n{messages}")
}
