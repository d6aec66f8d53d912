//! The programs that the search has found but does not grade, and why.

use std::fmt;
use std::path::{Path, PathBuf};

use glomers_toolchains::from_here;
use glomers_toolchains::program::Variant;

/// A file or directory that is not graded.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Omission {
    path: PathBuf,
    reason: String,
    /// Whether the search has not seen the contents, which may solve any challenge.
    pub is_unread: bool,
}

impl Omission {
    pub(super) fn new(path: &Path, reason: impl Into<String>) -> Omission {
        Omission { path: path.to_owned(), reason: reason.into(), is_unread: false }
    }

    /// Whether `program` is at or below the omitted path.
    pub fn contains(&self, program: &Path) -> bool {
        let path = dunce::canonicalize(&self.path).unwrap_or_else(|_| self.path.clone());
        Variant::find(program).is_ok_and(|variant| variant.source.starts_with(path))
    }

    pub(super) fn unread(path: &Path, error: &anyhow::Error) -> Omission {
        Omission { is_unread: true, ..Omission::new(path, format!("it cannot be read: {error}")) }
    }

    pub(super) fn of_link(path: &Path) -> Omission {
        let reason = "it is a link; to grade a program there, pass it to --program";
        Omission { is_unread: true, ..Omission::new(path, reason) }
    }

    pub(super) fn of_demos(directory: &Path) -> Omission {
        Omission::new(
            directory,
            "it holds Maelstrom's own demos; if a program there is yours, pass it to --program",
        )
    }
}

impl fmt::Display for Omission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", from_here(&self.path), self.reason)
    }
}
