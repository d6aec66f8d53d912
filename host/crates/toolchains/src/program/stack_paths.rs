//! Maps the paths in a simulated program's stack traces to files on disk. The traces have project-relative
//! paths, because a program's behaviour must not depend on the location of its source.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use super::{Variant, directory_of, go, project_of};
use crate::from_here;

/// The source file extensions to recognize in stack traces. Go frames are handled separately.
const EXTENSIONS: [&str; 10] = ["py", "js", "mjs", "cjs", "jsx", "ts", "mts", "cts", "tsx", "rs"];

/// The path at which a simulated Python program sees its project directory.
const PYTHON_PROJECT: &str = "/program/";

/// The cache subdirectory in which copies of the user's Cargo packages are built. A copy of `/a/b` is stored
/// at `…/mirror/a/b`.
const CARGO_MIRROR: &str = "/mirror/";

/// Caches the project directory of each program. Finding the directory may run Cargo, and minimizing a
/// failing test can produce the same stack trace hundreds of times.
static PROJECTS: Mutex<BTreeMap<PathBuf, PathBuf>> = Mutex::new(BTreeMap::new());

/// Translates the paths in one program's stack traces to the paths of the user's source files.
pub struct StackPaths {
    go: go::StackPaths,
    /// The canonical path of the program, if it exists.
    source: Option<PathBuf>,
}

impl StackPaths {
    /// Creates a translator for the program at `path`.
    pub fn of(path: &Path) -> StackPaths {
        StackPaths {
            go: go::StackPaths::of(path),
            source: Variant::find(path).ok().map(|variant| variant.source),
        }
    }

    /// Rewrites the first source location in `line` that is in the user's code, so that its path can be
    /// opened from the working directory. Returns `None` if there is no such location.
    pub fn translate(&self, line: &str) -> Option<String> {
        let translate_before = |(end, _): (usize, &str)| {
            let (before, after) = line.split_at(end);
            let number = after.strip_prefix(':').or_else(|| after.strip_prefix("\", line "))?;
            let (_, extension) = before.rsplit_once('.')?;
            (EXTENSIONS.contains(&extension) && number.starts_with(|digit: char| digit.is_ascii_digit()))
                .then_some(())?;
            // A path may contain spaces, so try each possible start and use the longest path that exists.
            let mut starts =
                [0].into_iter().chain(before.match_indices([' ', '(', '"']).map(|(at, _)| at + 1));
            starts.find_map(|start| {
                Some([&before[..start], &from_here(&self.file(&before[start..])?), after].concat())
            })
        };
        self.go.translate(line).or_else(|| line.match_indices([':', '"']).find_map(translate_before))
    }

    /// Resolves a path from a stack trace to an existing file.
    fn file(&self, path: &str) -> Option<PathBuf> {
        let source = self.source.as_deref()?;
        let in_project = |inner: &str| {
            let mut projects = PROJECTS.lock().unwrap_or_else(PoisonError::into_inner);
            projects.entry(source.to_owned()).or_insert_with(|| project_of(source)).join(inner)
        };
        let file = if let Some(name) = path.strip_prefix("./") {
            // A Rust file outside a Cargo project is compiled in its own directory.
            directory_of(source).join(name)
        } else if let Some(inner) = path.strip_prefix(PYTHON_PROJECT) {
            in_project(inner)
        } else if path.starts_with('/') {
            Path::new("/").join(path.split_once(CARGO_MIRROR)?.1)
        } else {
            in_project(path)
        };
        file.is_file().then_some(file)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files::write;

    #[test]
    fn only_the_paths_of_the_program_s_files_are_replaced() {
        let directory = tempfile::tempdir().unwrap();
        let root = dunce::canonicalize(directory.path()).unwrap();
        for name in ["main.py", "my lib/main.py", "node.rs"] {
            write(&root.join(name), b"").unwrap();
        }
        let paths = StackPaths::of(&root.join("main.py"));
        for (line, path, file) in [
            ("at f (PATH:7)", "/program/main.py", Some("main.py")),
            ("  File \"PATH\", line 7, in f", "/program/my lib/main.py", Some("my lib/main.py")),
            ("at PATH:7, 2 times", "my lib/main.py", Some("my lib/main.py")),
            ("it failed: panicked at PATH:1:2: é", "./node.rs", Some("node.rs")),
            ("at f (PATH:7)", "/python/main.py", None),
            ("panicked at PATH:1:2", "serde-1.0/node.rs", None),
            ("PATH: no line", "main.py", None),
        ] {
            let expected = file.map(|file| line.replace("PATH", &root.join(file).display().to_string()));
            assert_eq!(paths.translate(&line.replace("PATH", path)), expected);
        }
    }
}
