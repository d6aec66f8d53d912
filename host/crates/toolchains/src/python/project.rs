//! Finds the root of a Python project.

use std::path::Path;

/// The nearest directory, from `directory` upwards, that is not a package.
pub(crate) fn above_packages(directory: &Path) -> &Path {
    directory.ancestors().find(|path| !path.join("__init__.py").is_file()).unwrap_or(directory)
}

/// Returns the root of the Python project that contains `directory`. A program may import any module below
/// that root.
pub(crate) fn project_of(directory: &Path) -> &Path {
    let is_root =
        |path: &&Path| ["pyproject.toml", "setup.py", ".git"].iter().any(|name| path.join(name).exists());
    let directory = above_packages(directory);
    directory.ancestors().find(is_root).unwrap_or(directory)
}
