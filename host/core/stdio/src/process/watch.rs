//! Notices that a plugin's file has changed.

use std::path::{Component, Path, PathBuf};
use std::{io, thread};

use glomers_protocol::watch::{Stamp, until};

/// Calls `changed` now and whenever the file may have changed, until it returns false.
pub(super) fn start(path: PathBuf, changed: impl Fn() -> bool + Send + 'static) -> io::Result<()> {
    let poll = move || {
        let mut known = Stamp::of(&path);
        while changed() {
            known = until(|_| Some(Stamp::of(&path)).filter(|stamp| *stamp != known));
        }
    };
    thread::Builder::new().name("watch".into()).spawn(poll).map(drop)
}

/// An absolute form of `path` that stays valid if the working directory is deleted or created again. Links
/// are not resolved.
pub fn anchored(path: &Path) -> PathBuf {
    let Ok(mut base) = std::env::current_dir() else { return path.to_owned() };
    let mut parts = path.components().filter(|part| *part != Component::CurDir).peekable();
    while parts.next_if_eq(&Component::ParentDir).is_some() {
        base.pop();
    }
    base.extend(parts);
    base
}
