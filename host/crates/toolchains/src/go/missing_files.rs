//! Patches Go's `syscall` package so that a plugin's files do not exist. A plugin has no directory to open them
//! in, which Go would report as a bad file number.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Result;

use super::Compiler;

const LOOKUP: &str = "dirFd, pathPtr, pathLen := preparePath(path)";

/// The functions to patch, and what each returns for a missing file.
const RESULTS: [(&str, &str); 8] = [
    ("Open", "-1, ENOENT"),
    ("Stat", "ENOENT"),
    ("Lstat", "ENOENT"),
    ("Unlink", "ENOENT"),
    ("Rmdir", "ENOENT"),
    ("Readlink", "0, ENOENT"),
    ("UtimesNano", "ENOENT"),
    ("Mkdir", "EROFS"),
];

impl Compiler {
    /// Returns the path of the Go file and its patched text, which has the same line numbers.
    pub(super) fn patch_files(&mut self, directory: &Path) -> Result<Option<(PathBuf, String)>> {
        let file = self.patchable_root(directory)?.map(|root| root.join("src/syscall/fs_wasip1.go"));
        let text = file.as_ref().and_then(|file| fs::read_to_string(file).ok());
        Ok(file.zip(text.and_then(patched)))
    }
}

fn patched(mut text: String) -> Option<String> {
    for (function, result) in RESULTS {
        let start = text.find(&format!("\nfunc {function}("))?;
        let body = &text[start..start + text[start..].find("\n}")?];
        text.insert_str(
            start + body.find(LOOKUP)? + LOOKUP.len(),
            &format!("; if dirFd < 0 {{ return {result} }}"),
        );
    }
    Some(text)
}
