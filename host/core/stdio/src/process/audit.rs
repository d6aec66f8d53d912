//! Reports a swap whose audit has failed, and keeps the state from before that swap in a file.

use std::io::{self, Write};
use std::path::PathBuf;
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
        let place = match keep(node, &saved) {
            Ok(file) => format!("is in {}", file.display()),
            Err(error) => format!("cannot be kept in a file: {error}"),
        };
        let text = format!("{reason}. The state from before the swap {place}");
        node.log(Level::Error, &format!("the swap has failed its audit, and cannot be undone: {text}"));
        Some(text)
    })
}

/// Writes a new file that only this user can read, in the node's data directory or else the temporary one.
fn keep(node: &mut Node<Process>, saved: &Saved) -> io::Result<PathBuf> {
    let name = file_name(node.id());
    let directory = node.environment().data_directory().map_or_else(env::temp_dir, |data| data.join(&name));
    fs::create_dir_all(&directory)?;
    let prefix = format!("state-of-{name}-version-{}-", saved.version);
    let mut file = tempfile::Builder::new().prefix(&prefix).tempfile_in(path::absolute(directory)?)?;
    file.write_all(&saved.bytes)?;
    file.as_file().sync_all()?;
    Ok(file.keep()?.1)
}
