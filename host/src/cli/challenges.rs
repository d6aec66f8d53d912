//! `host challenges`: grades solutions to the Gossip Glomers challenges, and prints one table.

mod frontend;
mod interrupt;
mod output;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use anyhow::Result;
use clap::builder::PossibleValuesParser;
use clap::{ArgAction, ArgGroup, Args};
use glomers_campaign::project_file;
use glomers_campaign::trial::spec::shell::quoted;
use glomers_grading::list::{self, CHALLENGES, Challenge};
use glomers_grading::{Origin, Pipeline, Row, Solution, Summary, lessons, project};
use glomers_protocol::HOST;
use glomers_toolchains::part_of_workspace;

use self::frontend::Console;
pub(super) use self::output::{print_grades, print_remarks, total};
use super::advice::{value_of, values_of};
use super::plugin::setting;
use super::plugin::{self, Location, Rebuild};
use super::status::{self, BAD_ARGUMENTS};
use super::terminal::{note, note_details, print_line, print_verbatim, shows_progress, with_spinner};
use super::{demo, host_test, junit, project_test};

/// The name of the JUnit test suite.
const SUITE: &str = "host challenges";

/// Grade your solutions to the Gossip Glomers challenges.
///
/// Finds the programs and plugins below the working directory. Their names, and the requests that they
/// handle, determine which challenges each one is tested on. A `[challenges]` table in host.toml takes
/// precedence.
///
/// A solution passes if every run is valid, most operations succeed, and its metrics are below fly.io's
/// targets.
///
/// Exit status: 0 all tested challenges pass, 1 at least one fails or none was tested, 254 bad arguments, or
/// no solution was found.
#[derive(Args)]
#[command(group = ArgGroup::new("node_program").args(["program", "bin"]).multiple(true))]
#[command(group = ArgGroup::new("solution").args(["program", "bin", "plugin"]).multiple(true))]
pub(super) struct Arguments {
    /// Challenges to run, such as `3d`, or `3` for all its parts; all by default.
    #[arg(value_name = "CHALLENGE", value_parser = ids())]
    only: Vec<String>,

    /// Test this plugin: a name, a component or a source directory.
    ///
    /// The plugin is tested on the challenges that you name. If you name none, it is tested on every
    /// challenge whose requests it handles.
    #[arg(long, value_name = "FILE", conflicts_with = "node_program")]
    plugin: Option<String>,

    /// Test this Maelstrom program in the simulator.
    ///
    /// Takes a source directory, a source file or a WASI command. `./cmd/...` searches a directory for
    /// programs. Can be repeated. Pass the program's arguments after `--`.
    #[arg(long, value_name = "PATH")]
    program: Vec<PathBuf>,

    /// Test this native executable in real time.
    ///
    /// Can be repeated. Pass the executable's arguments after `--`.
    #[arg(long, value_name = "FILE")]
    bin: Vec<PathBuf>,

    /// Set an environment variable for --program.
    ///
    /// Can be repeated.
    #[arg(long, value_name = "KEY=VALUE", value_parser = setting, requires = "program", conflicts_with_all = ["plugin", "bin"])]
    env: Vec<(String, String)>,

    /// Arguments for --program or --bin.
    #[arg(last = true, value_name = "ARGS", requires = "node_program", conflicts_with = "plugin")]
    program_arguments: Vec<OsString>,

    /// Pass a setting to --plugin.
    ///
    /// Can be repeated.
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = setting, requires = "plugin", conflicts_with = "node_program")]
    settings: Vec<(String, String)>,

    /// Also run seeds 1 to N, and show the worst metrics.
    ///
    /// Seeds run in parallel. A seed whose partitions cut no link is replaced by a later one.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
    seeds: u64,

    /// Run every challenge, even if its pass is cached.
    ///
    /// By default, a solution that has passed in the simulator is not run again until its code, its arguments
    /// or the host changes.
    #[arg(long, conflicts_with = "explain")]
    no_cache: bool,

    /// Describe the challenges instead of running them.
    ///
    /// Prints the task, its messages, its load and its targets.
    #[arg(long, requires = "only", conflicts_with_all = ["solution", "save", "json", "junit", "build"])]
    explain: bool,

    /// Show one more hint with --explain.
    ///
    /// Can be repeated. The last hint outlines a solution.
    #[arg(long, action = ArgAction::Count, requires = "explain")]
    hint: u8,

    /// Record each challenge's solution in host.toml.
    ///
    /// Later commands then use these solutions. Edit the file to change them.
    #[arg(long)]
    save: bool,

    /// Print a JSON list with one object for each row.
    #[arg(long)]
    json: bool,

    /// Write a JUnit report to FILE.
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,

    /// Test the bundled solutions instead of yours.
    #[arg(long, conflicts_with_all = ["solution", "save", "explain"])]
    bundled: bool,

    /// Like --bundled, but first build those solutions from this checkout.
    #[arg(long, conflicts_with_all = ["solution", "save"])]
    build: bool,

    /// End with a hot swap of real nodes, as `cargo demo` does.
    #[arg(long, hide = true, requires = "build", conflicts_with = "json")]
    demo: bool,
}

impl Arguments {
    fn requested(&self) -> Vec<&'static Challenge> {
        self.only.iter().flat_map(|name| list::named(name)).collect()
    }

    fn origin(&self) -> Origin {
        let arguments = || self.program_arguments.clone();
        let plugin = self
            .plugin
            .iter()
            .map(|name| Solution::Plugin { name: name.clone(), settings: self.settings.clone() });
        let program = |path: &PathBuf| Solution::Program {
            path: path.clone(),
            arguments: arguments(),
            env: self.env.clone(),
        };
        let executable = |path: &PathBuf| Solution::Executable { path: path.clone(), arguments: arguments() };
        let given: Vec<_> =
            plugin.chain(self.program.iter().map(program)).chain(self.bin.iter().map(executable)).collect();
        match given.is_empty() {
            true if self.bundled || self.build => Origin::Bundled,
            true => Origin::Repository,
            false => Origin::Given(given),
        }
    }
}

/// Suggests the equivalent `host test` command, for a user who passed one of its flags to `host challenges`.
pub(super) fn suggest_test_command(words: &[String]) -> String {
    let arguments = std::env::args_os().skip_while(|it| it != "--").map(|it| it.display().to_string());
    let challenge = words.iter().find_map(|word| CHALLENGES.iter().find(|challenge| challenge.id == word));
    let given =
        ["--bin", "--program", "--plugin"].into_iter().find_map(|flag| Some((flag, value_of(words, flag)?)));
    let here = Path::new(".");
    let challenge =
        challenge.or_else(|| Some(project::pinned(here).ok()?.first()?.0)).unwrap_or(&CHALLENGES[0]);
    let advice = "each challenge has fixed flags; to change them,";
    let (flag, subject) = match given {
        Some(given) => given,
        None if project_test::of_challenge(challenge).is_ok() => {
            return format!("{advice} run: {HOST} test {}", challenge.id);
        }
        None => return format!("{advice} edit the `replay:` command of a graded challenge"),
    };
    let settings =
        ["--env", "--set"].into_iter().flat_map(|flag| values_of(words, flag).flat_map(move |it| [flag, it]));
    let rest = settings.map(str::to_owned).chain(arguments);
    let rest = String::from_iter(rest.map(|it| format!(" {}", quoted(&it))));
    format!("{advice} run: {HOST} test {flag} {} {:#}{rest}", quoted(subject), challenge.spec())
}

fn ids() -> PossibleValuesParser {
    PossibleValuesParser::new(list::names())
}

pub(super) fn run(arguments: &Arguments) -> Result<ExitCode> {
    if arguments.explain {
        let texts = arguments
            .requested()
            .into_iter()
            .map(|challenge| lessons::explain(challenge, arguments.hint.into()));
        return print_line(&texts.collect::<Vec<_>>().join("\n\n")).map(|()| ExitCode::SUCCESS);
    }
    let report = match junit::Report::begin(arguments.junit.as_deref(), SUITE) {
        Ok(report) => report,
        Err(error) => return Ok(status::failed(BAD_ARGUMENTS, &error)),
    };
    if arguments.build {
        let names = CHALLENGES.iter().map(|challenge| challenge.plugin);
        let names: Vec<_> = names.chain(demo::PLUGINS.into_iter().filter(|_| arguments.demo)).collect();
        let is_needed = |dir: &Path| names.iter().any(|name| dir.ends_with(name));
        let build = || part_of_workspace(Path::new("."), glomers_toolchains::Profile::Draft, &is_needed);
        // A plugin of the user's may have the same name.
        for built in with_spinner("building the bundled plugins", build)? {
            let source = built.wasm.with_extension("");
            let location = Location::Named { source, component: Some(built.wasm) };
            plugin::find_with(&built.name, Rebuild::Always, || Ok(location))?;
        }
    }
    let summary = match grade(arguments) {
        Ok(summary) => summary,
        Err(error) => return Ok(status::failed(BAD_ARGUMENTS, &error)),
    };
    let cases = output::cases(&summary);
    if !cases.is_empty() {
        let inputs =
            || summary.shown_tests().flat_map(|test| host_test::Arguments::from(test).inputs()).collect();
        report.hiding(summary.shown_tests().flat_map(|test| &test.spec.env)).finish(&cases, &inputs)?;
    }
    if arguments.json {
        print_verbatim(&serde_json::to_string_pretty(summary.rows())?)?;
        store_failure(&summary);
    } else {
        print_grades(summary.rows())?;
        let next = if arguments.demo { None } else { store_failure(&summary) };
        print_remarks(Row::remarks_of(summary.rows()), &total(&summary), next)?;
        let is_named =
            |row: &Row| matches!(&row.solution, Some(Solution::Plugin { name, .. }) if plugin::is_name(name));
        if summary.rows().iter().any(|row| row.has_run() && is_named(row)) {
            super::tested::note();
        }
        if summary.rows().iter().any(|row| row.cached) {
            note("the cached rows passed before, with the same code and flags; --no-cache runs them again");
        }
    }
    if arguments.demo {
        let has_swapped = demo::swap_real_nodes(&total(&summary))?;
        return Ok(if summary.has_passed() && has_swapped { ExitCode::SUCCESS } else { ExitCode::FAILURE });
    }
    summary.notes().iter().for_each(note);
    if arguments.save {
        if let Err(error) = summary.save(Path::new(project_file::NAME)) {
            return Ok(status::failed(BAD_ARGUMENTS, &error));
        }
        note(format_args!("wrote these solutions to {}", project_file::NAME));
    }
    if !arguments.json {
        // On standard output, a script could take this line for a row of the table.
        note_details(&total(&summary));
    }
    Ok(if summary.has_passed() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Stores the failing run that grading shows, and returns the line with the next command.
fn store_failure(summary: &Summary) -> Option<String> {
    let stored = host_test::output::store_graded(&summary.first_failure()?);
    stored.inspect_err(|error| note(format_args!("the failing run was not stored: {error:#}"))).ok()
}

fn grade(arguments: &Arguments) -> Result<Summary> {
    let requested = arguments.requested();
    let mut console = Console::new(arguments.json);
    console.announces_rows = !arguments.json && requested.len() != 1 && !shows_progress();
    console.reads_cache = !arguments.no_cache;
    // A script could mistake a partial JSON list for a complete one.
    console.handle_signals(!arguments.json)?;
    let pipeline = Pipeline { seeds: arguments.seeds, frontend: &console, interrupt: Arc::default() };
    let summary = pipeline.grade(&arguments.origin(), &requested);
    interrupt::halt_if_signalled();
    summary
}

/// Grades challenges for `host dev`: on `program` if it is given, and otherwise on the solutions in the
/// working directory.
pub(super) fn grade_own(
    requested: &[&'static Challenge],
    program: Option<&Path>,
    interrupt: Arc<AtomicBool>,
) -> Result<Summary> {
    let origin = program.map_or(Origin::Repository, |path| Origin::Given(vec![Solution::program(path)]));
    Pipeline { seeds: 1, frontend: &Console::new(false), interrupt }.grade(&origin, requested)
}
