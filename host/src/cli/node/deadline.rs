//! Ends a node that will not be ready in time for `init`. Maelstrom shows the log of a node only if it has
//! exited, so the user would otherwise learn only that the node did not respond.

use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{process, thread};

use glomers_runtime::guest::{Level, Origin};
use glomers_stdio::await_input;
use glomers_stdio::process::Log;

use super::callers::Caller;
use crate::cli::terminal::{lock, runnable};

/// Maelstrom waits 10 s for `init_ok`. The rest is for the start of the process and of the plugin.
const LIMIT: Duration = Duration::from_secs(9);

/// Under Maelstrom, exits [`LIMIT`] after `init` has arrived, unless this has been dropped.
pub(super) struct Deadline(Arc<Mutex<String>>);

impl Deadline {
    pub fn start(log: Log) -> Deadline {
        let deadline = Deadline(Arc::default());
        let cause = Arc::downgrade(&deadline.0);
        let wait = move || -> Option<()> {
            await_input().then(|| thread::sleep(LIMIT))?;
            let cause = lock(&*cause.upgrade()?).clone();
            let text = format!("this node cannot answer init within Maelstrom's 10 s{}", runnable(&cause));
            log.write("", Level::Error, Origin::Host, &text);
            process::exit(1)
        };
        // Without the thread, the node waits as it does for other callers.
        let _ =
            Caller::get().is_maelstrom.then(|| thread::Builder::new().name("deadline".into()).spawn(wait));
        deadline
    }

    /// Names the work that the node does from now on, and the command that does it in advance.
    pub fn set_cause(&self, work: &str, command: &str) {
        *lock(&self.0) = format!(", because it is still {work}; before the next test, run: {command}");
    }
}
