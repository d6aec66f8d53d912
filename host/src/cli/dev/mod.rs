//! `host dev`: the edit-and-test loop. After each save it rebuilds the code, runs the tests, and shrinks and
//! prints the first failure.

mod challenge;
mod changes;
mod project;
mod round;
mod server;
mod subject;
mod test_list;
pub(super) mod watched;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Once;
use std::time::Instant;

use anyhow::{Result, bail};
use clap::Args;
use glomers_campaign::project_file;
use glomers_protocol::HOST;
use glomers_protocol::repository::create_ignored;

use self::challenge::Grading;
use self::changes::{Changes, Interrupt};
use self::round::{Explanation, PendingRecording, Rounds, SelectedRun};
use self::test_list::TestList;
use super::build_log::{self, BuildLog};
use super::check::page::write_page;
use super::terminal::{clear_screen, mark_answer, print_line, repeat_answer, with_spinner};
use super::{plugin, program, project_test, report};

/// The report of the latest round. Its path stays the same, so that a browser can reload it.
const REPORT: &str = "store/dev.html";

/// More warnings would push a failure off the screen.
const MAX_WARNINGS: usize = 3;

/// Rebuild and test a plugin, program or server on every save
///
/// After each save, the command prints which tests pass and which metrics changed. It also shrinks and prints
/// the first failure. It watches every file that the build reads, including the files of local dependencies.
/// Press Ctrl-C to stop.
///
/// The plugin's host.toml lists the tests. Each test is a string of flags for `host test`:
/// `tests = ["-w echo", "-w broadcast --seeds 10"]`.
///
/// If host.toml has a `[server]` table, the command tests that server. It then also watches the server's
/// client program and the server's files.
///
/// `host dev 3c` reruns a Gossip Glomers challenge instead, on the solution that `host challenges` finds
/// here. In the root of a repository with several plugins, `host dev` reruns the challenges that those
/// plugins solve.
///
/// Rust plugins get a quick, lightly optimised build with debug checks. Use `host build --release` for an
/// optimised one.
#[derive(Args)]
pub(super) struct Arguments {
    /// Directory of the plugin, a .wasm or .wat file, or a challenge such as `3c`
    ///
    /// If PATH is a file, the command tests that file whenever it changes. The command reads the host.toml
    /// beside the file, or else the host.toml in the working directory.
    #[arg(value_name = "PATH", default_value = ".")]
    path: PathBuf,

    /// Test an ordinary Maelstrom program instead of a plugin
    ///
    /// Takes a source directory, a source file, a WASI command or the TOML file of a server. With this
    /// flag, the positional PATH only names the directory that holds host.toml.
    #[arg(long, value_name = "PATH")]
    program: Option<PathBuf>,

    /// Workload to run instead of the tests in host.toml
    ///
    /// Can be repeated.
    #[arg(short, long = "workload", value_name = "NAME")]
    workloads: Vec<String>,

    /// Write a report after each save, and open the first one in the browser
    ///
    /// The report shows the first failing run, or the first run if all pass. Reload it after a save.
    #[arg(long)]
    open: bool,

    /// Like --open, but only print the report's path
    #[arg(long)]
    serve: bool,

    /// Flags of `host test` to add to every test
    ///
    /// For example: `-- --node-count 3 --nemesis partition`.
    #[arg(last = true, value_name = "FLAGS")]
    flags: Vec<String>,
}

pub(super) fn run(arguments: &Arguments) -> Result<ExitCode> {
    let plugins = plugins_of_repository(arguments);
    let project = project_directory(arguments).filter(|_| plugins.is_empty());
    match challenge::requested(arguments, project.is_some()) {
        Some(challenges) => watch(arguments, Grading::new(arguments, challenges)?),
        None => match &plugins[..] {
            [] => watch(arguments, TestList::find(project.as_ref().unwrap_or(&arguments.path), arguments)?),
            [only] if !arguments.workloads.is_empty() || challenge::has_tests(only) => {
                watch(arguments, TestList::find(only, arguments)?)
            }
            [first, ..] if !arguments.workloads.is_empty() => {
                bail!(
                    "there are several plugins here; name one, as in `{HOST} dev {} -w WORKLOAD`",
                    plugin::from_here(first)
                )
            }
            _ => watch(arguments, Grading::new(arguments, Vec::new())?),
        },
    }
}

/// The project that chooses the tests, unless the command line names a path. The project above a subdirectory
/// counts only if the command has no code to test without it.
fn project_directory(arguments: &Arguments) -> Option<PathBuf> {
    let (here, project) = (Path::new("."), project_test::directory());
    let is_code = || {
        let has_tests = !arguments.workloads.is_empty() || project_test::challenges_here().is_empty();
        let is_source =
            || glomers_toolchains::is_project(here) || glomers_toolchains::program::is_program(here);
        arguments.program.is_some() || has_tests && is_source()
    };
    (arguments.path.as_os_str() == "." && (project == here || !is_code())).then_some(project)
}

/// The plugins below the working directory, unless the user has chosen something else to test.
fn plugins_of_repository(arguments: &Arguments) -> Vec<PathBuf> {
    let here = Path::new(".");
    let is_chosen =
        arguments.path != here || arguments.program.is_some() || here.join(project_file::NAME).exists();
    let is_program = || {
        glomers_toolchains::program::is_program(here) && glomers_toolchains::go_plugins_below(here).is_empty()
    };
    if is_chosen || !arguments.workloads.is_empty() && is_program() {
        Vec::new()
    } else {
        glomers_grading::plugins_below(here)
    }
}

/// What each round builds and tests.
trait Task {
    type Results;

    /// Says what is tested, unless the command line says that already.
    fn choice(&self, arguments: &Arguments) -> Option<String>;

    /// The source directory, and any other files to watch.
    fn locate(&mut self, arguments: &Arguments) -> (PathBuf, Vec<PathBuf>);

    /// Builds and tests, while the screen still shows the previous round. Returns `None` if the round is
    /// cancelled.
    fn test(&self, round: &mut Round<'_>) -> Result<Option<Self::Results>>;

    /// Prints the results on an empty screen.
    fn print(&self, round: &mut Round<'_>, results: Self::Results) -> Result<()>;
}

/// Runs a round now and after every save.
fn watch(arguments: &Arguments, mut task: impl Task) -> Result<ExitCode> {
    let mut changes = Changes::new()?;
    let typed: Vec<&Path> = arguments.program.as_deref().into_iter().chain([&*arguments.path]).collect();
    let (mut rounds, interrupt) = (Rounds::default(), changes.interrupt.clone());
    loop {
        changes.reenter(&typed);
        glomers_runtime::sandbox::cache::release();
        let (sources, files) = task.locate(arguments);
        let saved = changes.take(&sources, &files);
        let mut round =
            Round { arguments, saved, rounds: &mut rounds, interrupt: &interrupt, changes: &mut changes };
        round.run(&task)?;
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
}

impl Round<'_> {
    /// Fails only if the output cannot be written. Other errors are printed, because the next save may fix them.
    fn run(&mut self, task: &impl Task) -> Result<()> {
        plugin::forget_builds();
        program::forget_builds();
        let (tested, BuildLog { warnings, inputs }) = build_log::collect(|| task.test(self));
        self.changes.follow(&inputs);
        let Some(tested) = tested.transpose().filter(|_| !self.interrupt.is_pending()) else { return Ok(()) };
        clear_screen();
        if let Some(choice) = task.choice(self.arguments) {
            print_line(&format!("testing {choice}"))?;
        }
        let printed = tested.and_then(|results| task.print(self, results));
        if self.interrupt.is_pending() {
            return Ok(());
        }
        if let Err(error) = printed {
            let text = format!("{error:#}");
            mark_answer(&text, "");
            print_line(&text)?;
        }
        print_warnings(&warnings)?;
        print_line("")?;
        repeat_answer();
        Ok(())
    }

    /// Shrinks and prints a failure, while a terminal shows `total`. Returns the run for the report.
    fn explain(&mut self, shown: SelectedRun, total: &str) -> Result<Option<PendingRecording>> {
        let explain = || self.rounds.explain(shown, self.has_report(), self.interrupt);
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

    fn has_report(&self) -> bool {
        self.arguments.open || self.arguments.serve
    }

    fn update_report(&self, recording: Option<PendingRecording>) -> Result<()> {
        static OPENED: Once = Once::new();
        let Some(record) = recording.filter(|_| self.has_report()) else { return Ok(()) };
        let recording = with_spinner("capturing node state", record)?;
        if self.interrupt.is_pending() {
            return Ok(());
        }
        create_ignored("store".as_ref(), "*")?;
        let page = write_page(&recording, REPORT.as_ref(), &Vec::new)?;
        if self.arguments.open {
            OPENED.call_once(|| report::open(page));
        }
        print_line(&format!("  latest report: {REPORT}"))
    }
}

fn print_warnings(warnings: &[String]) -> Result<()> {
    let (shown, others) = warnings.split_at(warnings.len().min(MAX_WARNINGS));
    shown.iter().try_for_each(print_line)?;
    match others.len() {
        0 => Ok(()),
        count => print_line(&format!("and {count} more; `{HOST} build` shows all warnings")),
    }
}
