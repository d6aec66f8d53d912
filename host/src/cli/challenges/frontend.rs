//! Connects grading to the command line: the search path, replay commands and the progress bar.

use std::sync::Once;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use anyhow::Result;
use glomers_campaign::Loader;
use glomers_grading::list::Challenge;
use glomers_grading::{Code, Frontend, Invocation, Row, Solution};
use glomers_protocol::HOST;
use glomers_simulator::Progress;

use super::interrupt::{FinishedRows, halt_if_signalled};
use super::output;
use crate::cli::terminal::{self, note};
use crate::cli::{bundled, host_test, plugin};

/// Reports the progress of grading on the terminal. It shows a progress bar until it is dropped.
pub(super) struct Console {
    /// Whether to print each finished row, and the cause of the first failure, to standard error.
    pub announces_rows: bool,
    /// Whether cached passes replace runs.
    pub reads_cache: bool,
    bar: terminal::Progress,
    finished: FinishedRows,
    /// Whether Ctrl-C prints the finished rows.
    prints_on_signal: bool,
    first_cause: Once,
    /// The number of rows that are graded or in progress.
    queued: AtomicU64,
    /// The number of rows that may still be queued.
    unselected: AtomicU64,
    graded: AtomicU64,
    /// The default flags of `host test`, used to build solutions before any test is configured.
    defaults: host_test::Arguments,
}

impl Console {
    /// `is_quiet` hides the progress bar.
    pub fn new(is_quiet: bool) -> Console {
        Console {
            announces_rows: false,
            finished: FinishedRows::default(),
            prints_on_signal: false,
            reads_cache: true,
            first_cause: Once::new(),
            queued: AtomicU64::new(0),
            unselected: AtomicU64::new(0),
            graded: AtomicU64::new(0),
            bar: terminal::Progress::new(is_quiet, "finding the solutions"),
            defaults: host_test::Arguments::default(),
        }
    }

    /// Makes a signal end the command, optionally with a table of the finished rows.
    pub fn handle_signals(&mut self, prints_table: bool) -> Result<()> {
        self.prints_on_signal = prints_table;
        self.finished.clone().handle_signals(prints_table)
    }

    /// Prints the cause of the first failure, so that the user can work on it while other challenges run.
    fn announce_cause(&self, row: &Row) {
        if let Some(cause) = row.cause().filter(|_| self.announces_rows) {
            self.first_cause.call_once(|| note(cause));
        }
    }
}

impl Frontend for Console {
    fn loader(&self) -> &dyn Loader {
        &self.defaults
    }

    fn loader_for(&self, test: &Invocation) -> Box<dyn Loader> {
        Box::new(host_test::Arguments::from(test))
    }

    fn replay_command(&self, test: &Invocation) -> String {
        let test = host_test::Arguments::from(test);
        let seed = test.seed.map(|seed| format!(" --seed {seed}")).unwrap_or_default();
        format!("{HOST} test {}{seed}{}", test.replay_flags(), test.replay_arguments())
    }

    fn is_bundled(&self, name: &str) -> bool {
        plugin::is_name(name) && plugin::locate(name).is_ok_and(|found| bundled::is_at(found.path()))
    }

    fn reads_cache(&self) -> bool {
        self.reads_cache
    }

    fn on_blocked(&self, row: &Row, is_setup_problem: bool) {
        halt_if_signalled();
        self.finished.add(row);
        // A missing toolchain is reported only once, below the table.
        if !is_setup_problem {
            self.announce_cause(row);
        }
    }

    fn on_selecting(&self, remaining: usize) {
        self.unselected.store(remaining as u64, Relaxed);
    }

    fn on_queued(&self) {
        self.queued.fetch_add(1, Relaxed);
    }

    fn on_selected(&self, has_native: bool) {
        if has_native && !terminal::shows_progress() {
            note("native programs run in real time, so a challenge can take a few minutes");
        }
    }

    fn on_progress(&self, challenge: &Challenge, solution: &Solution, progress: &Progress) {
        let seconds = progress.time_ns / 1_000_000_000;
        let failure = self.finished.first_failure().filter(|_| self.prints_on_signal);
        let failure = failure.map(|id| format!("{id} failed (Ctrl-C shows why); ")).unwrap_or_default();
        self.bar.set_position(
            self.graded.load(Relaxed),
            self.queued.load(Relaxed) + self.unselected.load(Relaxed),
        );
        self.bar.set_message(format_args!(
            "{failure}challenge {}, {solution}: {seconds} s, {} operations",
            challenge.id, progress.ops
        ));
    }

    fn on_graded(&self, row: &Row) {
        halt_if_signalled();
        self.finished.add(row);
        self.graded.fetch_add(1, Relaxed);
        if self.announces_rows && row.verdict.is_graded() {
            note(output::headline(row));
        }
        self.announce_cause(row);
    }
}

impl From<&Invocation> for host_test::Arguments {
    fn from(test: &Invocation) -> host_test::Arguments {
        let Invocation { code, arguments, spec, seed, targets } = test.clone();
        let mut flags = host_test::Arguments { spec, program_arguments: arguments, ..Default::default() };
        (flags.seed, flags.targets) = (seed, targets);
        match code {
            Code::Plugin(name) => flags.plugin = Some(name),
            Code::Program(path) => flags.program = Some(path),
            Code::Executable(file) => flags.bin = Some(file),
        }
        flags
    }
}
