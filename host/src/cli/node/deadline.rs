//! Ends a node that will not be ready in time for `init`. Maelstrom shows the log of a node only if it has
//! exited, so the user would otherwise learn only that the node did not respond.

use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::time::{Duration, Instant};
use std::{process, thread};

use glomers_drivers::process::Log;
use glomers_drivers::stdio::{await_input, has_piped_input};
use glomers_runtime::guest::{Level, Origin};

use super::callers::Callers;
use crate::cli::terminal::runnable;

/// Maelstrom waits 10 s for `init_ok`. The rest is for the start of the process and of the plugin.
const LIMIT: Duration = Duration::from_secs(9);

/// Under Maelstrom, exits [`LIMIT`] after `init` has arrived, unless this has been dropped.
pub(super) struct Deadline(Option<Sender<String>>);

impl Deadline {
    pub fn start(log: Log) -> Deadline {
        let (sender, causes) = channel();
        let wait = move || {
            let (mut cause, ends) =
                (String::new(), (has_piped_input() && await_input()).then(|| Instant::now() + LIMIT)?);
            loop {
                match causes.recv_timeout(ends.saturating_duration_since(Instant::now())) {
                    Ok(next) => cause = next,
                    Err(RecvTimeoutError::Disconnected) => return None::<()>,
                    Err(RecvTimeoutError::Timeout) => break,
                }
            }
            Callers::new().is_maelstrom().then_some(())?;
            let text = format!("this node cannot answer init within Maelstrom's 10 s{}", runnable(&cause));
            log.write("", Level::Error, Origin::Host, &text);
            process::exit(1)
        };
        // Without the thread, the node waits as it does for other callers.
        Deadline(thread::Builder::new().name("deadline".into()).spawn(wait).ok().map(|_| sender))
    }

    /// Names the work that the node does from now on, and the command that does it in advance.
    pub fn set_cause(&self, work: &str, command: &str) {
        if let Some(causes) = &self.0 {
            let _ =
                causes.send(format!(", because it is still {work}; before the next test, run: {command}"));
        }
    }
}
