//! `host dev`: the edit-and-test loop. After each save it rebuilds the code, runs the tests, and shrinks and
//! prints the first failure.

mod anchors;
mod challenge;
mod changes;
mod compile;
mod live_report;
mod project;
mod round;
mod server;
mod subject;

use std::cell::RefCell;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use clap::Args;
use glomers_campaign::project_file;
use glomers_report::recording::Recording;
use glomers_toolchains::{from_here, is_module};

use self::changes::{Changes, Interrupt};
use self::live_report::LiveReport;
use self::round::{Explanation, Rounds, SelectedRun, TestSummary};
use self::subject::Subject;
use super::report;
use super::terminal::{
    Cell, Table, Tone, clear_screen, mark_answer, print_line, print_table, repeat_answer, with_spinner,
};

/// Rebuild and test a plugin, program or server on every save
///
/// After each save, prints which tests pass, which metrics changed, and the first failure, shrunk. It watches
/// every file that the build reads, including those of local dependencies. Press Ctrl-C to stop.
///
/// The tests are listed in the plugin's host.toml, each as flags of `host test`:
/// `tests = ["-w echo", "-w broadcast --seeds 10"]`.
///
/// With a `[server]` table in host.toml, it tests that server, and also watches its client and its files.
///
/// `host dev 3c` reruns a Gossip Glomers challenge instead, on the solution that `host challenges` finds
/// here.
///
/// Rust plugins get a quick, lightly optimised build with debug checks. Use `host build --release` for an
/// optimised one.
#[derive(Args)]
pub(super) struct Arguments {
    /// Directory of the plugin, a .wasm or .wat file, or a challenge such as `3c`
    ///
    /// A file is tested whenever it changes. Its host.toml is the one beside it, or else the one in the
    /// working directory.
    #[arg(value_name = "PATH", default_value = ".")]
    path: PathBuf,

    /// Test an ordinary Maelstrom program instead of a plugin
    ///
    /// Takes a source directory, a source file, a WASI command or the TOML file of a server. The positional
    /// PATH is then only the directory of host.toml.
    #[arg(long, value_name = "PATH")]
    program: Option<PathBuf>,

    /// Workload to run instead of the tests in host.toml
    ///
    /// Can be repeated.
    #[arg(short, long = "workload", value_name = "NAME")]
    workloads: Vec<String>,

    /// Open a report in the browser and keep it up to date
    ///
    /// The report shows the first failing run, or the first run if all pass.
    #[arg(long)]
    open: bool,

    /// Like --open, but only print the report's URL
    #[arg(long)]
    serve: bool,

    /// Flags of `host test` to add to every test
    ///
    /// For example: `-- --node-count 3 --nemesis partition`.
    #[arg(last = true, value_name = "FLAGS")]
    flags: Vec<String>,
}

pub(super) fn run(arguments: &Arguments) -> Result<ExitCode> {
    if let Some(challenges) = challenge::requested(arguments) {
        return challenge::run(arguments, &challenges);
    }
    let path = &arguments.path;
    let find = || -> Result<(PathBuf, Subject)> {
        let dir = dunce::canonicalize(path).with_context(|| format!("cannot find {}", path.display()))?;
        let subject = Subject::of(&dir, arguments.program.as_deref())?;
        let dir = match &subject {
            Subject::Server(server) if !dir.is_dir() => server.directory.clone(),
            _ if is_module(&dir) => project::directory_of_module(&dir)?,
            _ => dir,
        };
        Ok((dir, subject))
    };
    let found = RefCell::new(find()?);
    let locate = || {
        // Resolve the path again, since a symbolic link may have changed. If the sources are missing, the
        // build reports that.
        let _ = find().map(|now| found.replace(now));
        let (dir, subject) = &*found.borrow();
        let files = [project::files(dir, &arguments.workloads, &arguments.flags), subject.files(dir)];
        (subject.sources().to_owned(), files.concat())
    };
    watch(arguments, locate, |round| {
        let (dir, subject) = &*found.borrow();
        round.run_round(dir, subject)
    })
}

/// Calls `run_round` now and after every save. `locate` returns the source directory and any other files to
/// watch.
fn watch(
    arguments: &Arguments,
    locate: impl Fn() -> (PathBuf, Vec<PathBuf>),
    run_round: impl Fn(&mut Round<'_>) -> Result<()>,
) -> Result<ExitCode> {
    let mut changes = Changes::new()?;
    let typed: Vec<&Path> = arguments.program.as_deref().into_iter().chain([&*arguments.path]).collect();
    let live_report = (arguments.open || arguments.serve).then(LiveReport::open).transpose()?;
    let mut rounds = Rounds::default();
    loop {
        changes.reattach(&typed);
        glomers_runtime::sandbox::cache::release();
        let (sources, files) = locate();
        let saved = changes.take(&sources, &files)?;
        let interrupt = changes.interrupt().clone();
        let mut round = Round {
            arguments,
            saved,
            rounds: &mut rounds,
            interrupt: &interrupt,
            changes: &mut changes,
            live_report: live_report.as_ref(),
        };
        if let Err(error) = run_round(&mut round)
            && !interrupt.is_pending()
        {
            // Keep watching after an error, because the next save may fix it.
            print_line(&format!("{error:#}"))?;
        }
        if !changes.interrupt().is_pending() {
            print_line("")?;
            repeat_answer();
        }
        if !changes.wait() {
            return Ok(ExitCode::SUCCESS);
        }
    }
}

/// One round of building and testing, which follows each save.
struct Round<'a> {
    arguments: &'a Arguments,
    /// When the change was saved, unless this is the first round.
    saved: Option<Instant>,
    rounds: &'a mut Rounds,
    interrupt: &'a Interrupt,
    changes: &'a mut Changes,
    live_report: Option<&'a LiveReport>,
}

impl Round<'_> {
    fn run_round(&mut self, dir: &Path, subject: &Subject) -> Result<()> {
        let (name, saved) = (subject.name(), self.saved);
        let began = Instant::now();
        let with_all = if saved.is_none() { " and its dependencies" } else { "" };
        let compiled = with_spinner(&format!("compiling {name}{with_all}"), || subject.compile())?;
        let compiling = began.elapsed();
        match &compiled {
            Ok(()) => self.changes.follow_only(subject.inputs()),
            Err(error) => self.changes.follow_error(error),
        }
        if self.interrupt.is_pending() {
            return Ok(());
        }
        if let Err(error) = compiled {
            clear_screen();
            let text = format!("{name} does not compile:\n\n{error}");
            mark_answer(&text, "");
            return print_line(&text);
        }
        let (workloads, flags) = (&self.arguments.workloads, &self.arguments.flags);
        let mut tests = project::tests(dir, workloads, flags, matches!(subject, Subject::Server(_)))
            .inspect_err(|_| clear_screen())?;
        tests
            .iter_mut()
            .try_for_each(|test| subject.select(&mut test.flags))
            .inspect_err(|_| clear_screen())?;
        let tested = with_spinner(&format!("testing {name}"), || self.rounds.test(&tests, self.interrupt));
        let Some((tested, shown)) = tested.inspect_err(|_| clear_screen())? else { return Ok(()) };
        clear_screen();
        tests.iter().for_each(project::TestEntry::warn_ignored);
        let since = saved.unwrap_or(began).elapsed();
        let total = total(&name, &tested, since, compiling);
        let recording = self.explain(shown, &total)?;
        if self.interrupt.is_pending() {
            return Ok(());
        }
        print_table(&table(&tested))?;
        // The template's tests fail as soon as the plugin implements another workload.
        if workloads.is_empty()
            && !tested.iter().any(|test| test.has_passed)
            && !matches!(subject, Subject::Server(_))
        {
            print_line(&format!("to run other tests, edit {}", from_here(&dir.join(project_file::NAME))))?;
        }
        print_line(&total)?;
        self.update_report(recording)
    }

    /// Shrinks and prints a failure, while a terminal shows `total`. Returns the run for the live report.
    fn explain(&mut self, shown: SelectedRun, total: &str) -> Result<Option<Recording>> {
        let explain = || self.rounds.explain(shown, self.live_report.is_some(), self.interrupt);
        match with_spinner(&format!("shrinking a failure; {total}"), explain) {
            _ if self.interrupt.is_pending() => Ok(None),
            Ok(Explanation { failure: None, recording }) => Ok(recording),
            Ok(Explanation { failure: Some(failure), recording }) => {
                failure.print()?;
                print_line("").map(|()| recording)
            }
            // The verdict must still follow.
            Err(error) => print_line(&format!("{error:#}")).map(|()| None),
        }
    }

    fn update_report(&self, recording: Option<Recording>) -> Result<()> {
        if let (Some(live_report), Some(recording)) = (self.live_report, recording) {
            let is_first = live_report.show(&recording);
            print_line(&format!("  latest report: {}", live_report.url()))?;
            if is_first && self.arguments.open {
                report::open(live_report.url());
            }
        }
        Ok(())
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
