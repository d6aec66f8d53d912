//! Path resolution.

use super::{Entry, FileError, FileSystem};

/// The longest path and the longest name, as on Linux.
pub const MAX_PATH: usize = 4096;
const MAX_NAME: usize = 255;

/// A resolved path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Path {
    /// The absolute path, without `.`, `..` or a trailing slash.
    pub text: String,
    pub ending: Ending,
}

impl Path {
    /// The directory that holds it.
    pub fn parent(&self) -> &str {
        split(&self.text).0
    }
}

/// How a path ended before it was resolved. Only a directory may end with a slash or a dot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    Name,
    Slash,
    Dot,
}

impl FileSystem {
    /// Resolves a path against a directory. `..` never leaves the root.
    pub fn resolve(&self, directory: &str, path: &str) -> Result<Path, FileError> {
        if path.len() > MAX_PATH {
            return Err(FileError::NameTooLong);
        }
        if path.is_empty() {
            return Err(FileError::NotFound);
        }
        let start = if path.starts_with('/') { "/" } else { directory };
        let (mut text, mut ending) = (start.to_owned(), Ending::Name);
        for name in path.split('/').filter(|name| !name.is_empty()) {
            self.check_step(&text, name)?;
            match name {
                "." => {}
                ".." => text.truncate(split(&text).0.len()),
                name => text.extend([if text == "/" { "" } else { "/" }, name]),
            }
            ending = if name == "." { Ending::Dot } else { Ending::Name };
        }
        if ending == Ending::Name && path.ends_with('/') {
            ending = Ending::Slash;
        }
        Ok(Path { text, ending })
    }

    /// Checks one step of a resolution. A missing directory is left to the operation, which may create it.
    fn check_step(&self, directory: &str, name: &str) -> Result<(), FileError> {
        match self.entry(directory) {
            Ok(Entry::File(_)) => Err(FileError::NotDirectory),
            Ok(Entry::Damaged) => Err(FileError::Unreadable),
            Err(error) if name == "." || name == ".." => Err(error),
            _ if name.len() > MAX_NAME => Err(FileError::NameTooLong),
            _ if name.contains('\0') => Err(FileError::Invalid),
            _ => Ok(()),
        }
    }

    /// What a path names.
    pub fn find(&self, path: &Path) -> Result<Entry, FileError> {
        match self.entry(&path.text)? {
            Entry::File(_) if path.ending != Ending::Name => Err(FileError::NotDirectory),
            entry => Ok(entry),
        }
    }
}

/// A path's directory and last name.
pub fn split(path: &str) -> (&str, &str) {
    let (directory, name) = path.rsplit_once('/').unwrap_or(("", path));
    (if directory.is_empty() { "/" } else { directory }, name)
}

/// The directories above a path, from the top and without the root.
pub fn ancestors(path: &str) -> impl DoubleEndedIterator<Item = &str> {
    path.match_indices('/').filter(|(end, _)| *end > 0).map(|(end, _)| &path[..end])
}

/// Whether `path` lies below `directory`.
pub fn is_below(path: &str, directory: &str) -> bool {
    path.strip_prefix(directory).is_some_and(|rest| rest.starts_with('/'))
}
