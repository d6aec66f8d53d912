//! Selects the tests for `host dev`, from the command line or the project's `host.toml`.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use glomers_campaign::project_file::{self, ProjectFile};
use glomers_campaign::trial::spec::shell::{self, quoted};
use glomers_protocol::HOST;
use glomers_simulator::rejection::ProtocolViolations;

use crate::cli::{host_test, project_test};

/// One test to run after each save.
pub(super) struct TestEntry {
    /// The test's flags, as the user wrote them.
    pub words: String,
    /// The test's parsed flags.
    pub flags: host_test::Arguments,
}

/// The directory that configures the tests of a `.wasm` or `.wat` file: the file's own if it has a
/// `host.toml`, and otherwise the working directory.
pub(super) fn directory_of_module(file: &Path) -> Result<PathBuf> {
    let own = file.parent().filter(|directory| directory.join(project_file::NAME).is_file());
    dunce::canonicalize(own.unwrap_or(Path::new("."))).context("cannot read the working directory")
}

/// The tests to run; the caller sets their plugin or program. Workloads on the command line override the list
/// in `host.toml`. A server needs no list, because its `[server]` table supplies flags.
pub(super) fn tests(
    dir: &Path,
    workloads: &[String],
    more: &[String],
    is_server: bool,
) -> Result<Vec<TestEntry>> {
    let more: String = more.iter().map(|word| format!(" {}", quoted(word))).collect();
    let mut lines: Vec<_> = workloads.iter().map(|name| format!("-w {}", quoted(name))).collect();
    let file = dir.join(project_file::NAME);
    if lines.is_empty() && is_server && ProjectFile::read(&file)?.tests.is_none() {
        let test = TestEntry::new(dir, "", &more)?;
        return Ok(vec![TestEntry { words: format!("[server]{more}"), ..test }]);
    }
    if lines.is_empty() {
        ensure!(
            file.is_file(),
            "there are no tests to run; pass -w WORKLOAD, or list them in {}, for example: tests = [\"-w echo\", \"-w broadcast --nemesis \
             partition --seeds 10\"]",
            file.display()
        );
        lines = ProjectFile::read(&file)?.tests.unwrap_or_default();
        ensure!(!lines.is_empty(), "{}: `tests` is empty; add one, such as \"-w echo\"", file.display());
    }
    lines.into_iter().map(|words| TestEntry::new(dir, &words, &more)).collect()
}

/// The paths or patterns of the tests' scenario and invariant files. Empty if the list of tests cannot be
/// read.
pub(super) fn files(dir: &Path, workloads: &[String], more: &[String]) -> Vec<PathBuf> {
    let tests = tests(dir, workloads, more, true).unwrap_or_default();
    let files = tests.iter().flat_map(|test| {
        test.flags.schedule.iter().map(PathBuf::from).chain(test.flags.spec.invariants.clone())
    });
    files.filter_map(|file| std::path::absolute(file).ok()).collect()
}

impl TestEntry {
    /// Warns about the flags that have no effect.
    pub fn warn_ignored(&self) {
        self.flags.warn_ignored_by(&format!("{HOST} dev"));
    }

    /// The test of an `entry` in the `host.toml` of `dir`, with the `typed` flags.
    fn new(dir: &Path, entry: &str, typed: &str) -> Result<TestEntry> {
        let words = format!("{entry}{typed}");
        let parse = || project_test::overridden(project_test::entry(entry, dir)?, &shell::parse(typed)?);
        let mut flags = parse().with_context(|| words.clone())?;
        ensure!(
            !flags.check_determinism && flags.junit.is_none(),
            "{words}: `{HOST} dev` cannot apply --check-determinism or --junit; pass them to `{HOST} test`"
        );
        ensure!(
            !flags.is_real_time(),
            "{words}: `{HOST} dev` runs only simulated tests; use `{HOST} test` for real processes"
        );
        if flags.schedule.is_empty() {
            flags.spec.protocol_violations.get_or_insert(ProtocolViolations::Fail);
        }
        Ok(TestEntry { words, flags })
    }
}
