//! Prints the commands that reproduce a run.

use std::borrow::Cow;
use std::path::Path;

use glomers_campaign::trial::spec::shell::{quoted, quoted_path};
use glomers_protocol::{HOST, without_secrets};
use glomers_simulator::random::Seed;

use super::Arguments;
use crate::cli::plugin::from_here;

impl Arguments {
    /// The flags for a single run of this test, without its seed and without credentials.
    pub(in crate::cli) fn replay_flags(&self) -> String {
        let mut run = self.run.clone();
        (run.seed, run.seeds, run.no_shrink, run.junit) = (None, None, false, None);
        run.nats = self.nats.iter().map(|url| without_secrets(url).to_string()).collect();
        run.schedule = self.schedule.iter().map(|file| resolve_latest(file).into_owned()).collect();
        let mut subject = Arguments::default().run;
        (subject.plugin, subject.program, subject.bin) =
            (run.plugin.take(), run.program.take(), run.bin.take());
        let parts = [run.to_string(), format!("{:#}", self.spec), subject.to_string()];
        parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" ")
    }

    /// The command that reruns one seed. It names this executable the way it was invoked.
    pub(in crate::cli) fn replay(&self, seed: Seed) -> String {
        let host = std::env::args_os().next().unwrap_or_else(|| "host".into());
        let (host, flags) = (host.to_string_lossy(), self.replay_flags());
        format!("{} test {flags} --seed {seed}{}", quoted(&host), self.replay_arguments())
    }

    /// The end of a replay command, after all flags: the node program's arguments, if it has any.
    pub(in crate::cli) fn replay_arguments(&self) -> String {
        let words = self.program_arguments.iter().map(|word| format!(" {}", quoted(&word.to_string_lossy())));
        let words: String = words.collect();
        if words.is_empty() { words } else { format!(" --{words}") }
    }
}

/// The command that runs a schedule again.
pub(in crate::cli) fn replay(schedule: &Path) -> String {
    format!("{HOST} test --schedule {}", quoted_path(&*resolve_latest(&from_here(schedule))))
}

/// The line that suggests a command, such as `shrink`, for a stored run.
pub(in crate::cli) fn next_step(command: &str, folder: &Path) -> String {
    format!("  next: {HOST} {command} {}\n", quoted_path(from_here(folder)))
}

/// The line that suggests the report of a stored run, for a failure that cannot be shrunk.
pub(super) fn report_step(folder: &Path) -> String {
    format!("{} --open\n", next_step("report", folder).trim_end())
}

/// Resolves a path through `store/latest`, since the next run changes that link. Other paths are returned
/// unchanged.
fn resolve_latest(word: &str) -> Cow<'_, str> {
    let path = Path::new(word);
    let uses_latest = path.components().any(|part| part.as_os_str() == "latest");
    match dunce::canonicalize(path).ok().filter(|_| uses_latest) {
        Some(path) => from_here(&path).into(),
        None => word.into(),
    }
}
