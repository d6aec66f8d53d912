//! Reports a swap whose audit has failed, and keeps the state from before that swap in a file.

use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::task::Poll;
use std::{env, fs, path};

use glomers_protocol::file_name;
use glomers_runtime::guest::{Level, Saved};
use glomers_runtime::node::{FailedAudit, Node, poll_audit};

use super::environment::Process;

/// Continues the audit of the last swap, and is pending for as long as that runs. Logs a failure, and returns
/// its text once.
pub fn audit(node: &mut Node<Process>) -> Poll<Option<String>> {
    poll_audit(node).map(|failure| {
        let FailedAudit { reason, saved } = failure?;
        let (name, temporary) = (file_name(node.id()), env::temp_dir());
        let data = node.environment().data_directory().map(|data| data.join(&name));
        let kept = data.and_then(|data| keep(&data, &name, &saved).ok());
        let place = match kept.map_or_else(|| keep(&temporary, &name, &saved), Ok) {
            Ok(file) => format!("is in {}", file.display()),
            Err(error) => format!("cannot be kept in {}: {error}", temporary.display()),
        };
        let text = format!("{reason}. The state from before the swap {place}");
        node.log(Level::Error, &format!("the swap has failed its audit, and cannot be undone: {text}"));
        Some(text)
    })
}

/// Warns if a node stops during an audit, because its log would otherwise look like that of a pass.
pub fn warn_of_open_audit(node: &mut Node<Process>) {
    if audit(node).is_pending() {
        let text =
            "the node stops before the audit of its last swap has ended, so a loss cannot be ruled out";
        node.log(Level::Warn, text);
    }
}

/// Writes a new file that only this user can read.
fn keep(directory: &Path, name: &str, saved: &Saved) -> io::Result<PathBuf> {
    fs::create_dir_all(directory)?;
    let prefix = format!("state-of-{name}-version-{}-", saved.version);
    let mut file = tempfile::Builder::new().prefix(&prefix).tempfile_in(path::absolute(directory)?)?;
    file.write_all(&saved.bytes)?;
    file.as_file().sync_all()?;
    Ok(file.keep()?.1)
}
