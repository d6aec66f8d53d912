//! `host dev` without a challenge: builds one subject, runs its list of tests, and prints their table.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use glomers_campaign::project_file;
use glomers_toolchains::{from_here, is_module};

use super::project::{self, TestEntry};
use super::round::{SelectedRun, TestSummary};
use super::subject::{Code, Subject};
use super::{Arguments, Round, Task};
use crate::cli::build_log;
use crate::cli::terminal::{Cell, Table, Tone, print_line, print_table, with_spinner};

pub(super) struct TestList {
    /// The path from which the subject was found.
    path: PathBuf,
    /// The directory of `host.toml`.
    dir: PathBuf,
    subject: Subject,
}

pub(super) struct Results {
    entries: Vec<TestEntry>,
    tested: Vec<TestSummary>,
    shown: SelectedRun,
    total: String,
}

impl TestList {
    pub fn find(path: &Path, arguments: &Arguments) -> Result<TestList> {
        let dir = dunce::canonicalize(path).with_context(|| format!("cannot find {}", path.display()))?;
        let subject = Subject::of(&dir, arguments.program.as_deref())?;
        let dir = match &subject.code {
            Code::Server(server) if !dir.is_dir() => server.directory.clone(),
            _ if is_module(&dir) => project::directory_of_module(&dir)?,
            _ => dir,
        };
        Ok(TestList { path: path.to_owned(), dir, subject })
    }

    fn is_server(&self) -> bool {
        matches!(self.subject.code, Code::Server(_))
    }
}

impl Task for TestList {
    type Results = Results;

    fn choice(&self, arguments: &Arguments) -> Option<String> {
        if arguments.program.is_some() || arguments.path.as_os_str() != "." {
            return None;
        }
        let tests = match arguments.workloads.join(", ") {
            names if names.is_empty() => {
                format!("the tests in {}", from_here(&self.dir.join(project_file::NAME)))
            }
            names => format!("the workload {names}"),
        };
        Some(format!("{} with {tests}", self.subject.name))
    }

    fn locate(&mut self, arguments: &Arguments) -> (PathBuf, Vec<PathBuf>) {
        // Resolve the path again, since a symbolic link may have changed. If the sources are missing, the
        // build reports that.
        if let Ok(found) = TestList::find(&self.path, arguments) {
            *self = found;
        }
        let files = [
            project::files(&self.dir, &arguments.workloads, &arguments.flags),
            self.subject.files.clone(),
            vec![self.dir.join(project_file::NAME)],
        ];
        (self.subject.sources.clone(), files.concat())
    }

    fn test(&self, round: &mut Round<'_>) -> Result<Option<Results>> {
        let (name, began) = (&self.subject.name, Instant::now());
        let with_all = if round.saved.is_none() { " and its dependencies" } else { "" };
        with_spinner(&format!("compiling {name}{with_all}"), || self.subject.compile())?;
        let compiling = began.elapsed();
        round.changes.follow_only(build_log::inputs());
        if round.interrupt.is_pending() {
            return Ok(None);
        }
        let Arguments { workloads, flags, .. } = round.arguments;
        let mut entries = project::tests(&self.dir, workloads, flags, self.is_server())?;
        entries.iter_mut().try_for_each(|test| self.subject.select(&mut test.flags))?;
        let tested =
            with_spinner(&format!("testing {name}"), || round.rounds.test(&entries, round.interrupt))?;
        Ok(tested.map(|(tested, shown)| {
            let total = total(name, &tested, round.saved.unwrap_or(began).elapsed(), compiling);
            Results { entries, tested, shown, total }
        }))
    }

    fn print(&self, round: &mut Round<'_>, Results { entries, tested, shown, total }: Results) -> Result<()> {
        entries.iter().for_each(TestEntry::warn_ignored);
        let recording = round.explain(shown, &total)?;
        if round.interrupt.is_pending() {
            return Ok(());
        }
        print_table(&table(&tested))?;
        // The template's tests fail as soon as the plugin implements another workload.
        if round.arguments.workloads.is_empty()
            && !tested.iter().any(|test| test.has_passed)
            && !self.is_server()
        {
            print_line(&format!(
                "to run other tests, edit {}",
                from_here(&self.dir.join(project_file::NAME))
            ))?;
        }
        print_line(&total)?;
        round.update_report(recording)
    }
}

fn total(name: &str, tested: &[TestSummary], since: Duration, compiling: Duration) -> String {
    let passed = tested.iter().filter(|tested| tested.has_passed).count();
    let count =
        if passed == tested.len() { "all".to_owned() } else { format!("{passed} of {}", tested.len()) };
    let (since, compiling) = (since.as_secs_f64(), compiling.as_secs_f64());
    format!("{name}: {count} pass, after {since:.1} s ({compiling:.1} s compiling)")
}

fn table(tested: &[TestSummary]) -> Table {
    let mut table = Table::default();
    for TestSummary { words, has_passed, details } in tested {
        let (word, tone) = if *has_passed { ("pass", Tone::Good) } else { ("FAIL", Tone::Bad) };
        table.add_row([Cell::new(word, tone), words.into(), details.into()]);
    }
    table
}
