//! `host shell`: its flags, and the defaults that come from the project.

mod builder;
mod console;
mod types;
mod verdicts;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::mpsc::SyncSender;
use std::{fs, thread};

use anyhow::{Context, Result, bail};
use clap::Args;
use glomers_campaign::Request;
use glomers_campaign::project_file;
use glomers_campaign::shell::{Concluder, Input, Shell, UNSUPPORTED_FLAGS};
use glomers_campaign::subject::plugin::PluginSource;
use glomers_campaign::trial::spec::TestSpec;
use glomers_protocol::HOST;
use glomers_protocol::watch::{self, DEBOUNCE, Stamp};
use glomers_simulator::random::Seed;

use self::builder::Builder;
use self::console::Stdio;
use self::verdicts::Verdicts;
use super::plugin::{self, LogLevel};
use super::project_test::{self, ProjectTest};
use super::workload::WorkloadName;
use super::{host_test, status, terminal};
use glomers_campaign::trial::spec::shell::quoted;

const WORKLOAD_HELP: &str = "Workload to generate and check (default: the first in host.toml)";

/// Run a simulated cluster that you control from a prompt.
///
/// Runs a plugin on three simulated nodes, with services and disks. Type requests and faults at the prompt;
/// `help` lists the commands. When you save a source file, every node swaps to the new code. When you exit,
/// the host checks and stores the run.
///
/// On a terminal, virtual time follows the real clock. If the commands come from a pipe, virtual time
/// advances only during `call` and `wait`.
///
/// Exit status: 0 valid, 1 invalid or an error, 2 unproven or unknown, 130 cancelled, 254 bad arguments, 255 the nodes could not run.
#[derive(Args, Clone)]
#[command(mut_arg("workload", |flag| flag.value_parser(WorkloadName).hide_default_value(true).help(WORKLOAD_HELP).long_help(None)))]
#[command(mut_arg("rate", |flag| flag.hide_default_value(true).help("Start a load of R operations per second").long_help(None)))]
#[command(mut_arg("node_count", |flag| flag.help("Run N nodes, named from n0 (default: n1 to n3)").long_help(None)))]
pub(super) struct Arguments {
    /// Take the plugin, the workload and the settings of this challenge, such as `3c`.
    #[arg(value_name = "CHALLENGE", value_parser = host_test::challenge)]
    challenge: Option<String>,

    /// Plugin to run: a name, a directory or a component; by default, the project's.
    #[arg(long, value_name = "FILE")]
    plugin: Option<String>,

    /// Seed for all random choices.
    #[arg(long, value_name = "N")]
    seed: Option<Seed>,

    /// Directory in which to store runs.
    #[arg(long, value_name = "DIR", default_value = "store")]
    store: PathBuf,

    /// Minimum level of node log lines to show.
    #[arg(long, value_name = "LEVEL", default_value = "info")]
    log_level: LogLevel,

    /// Do not write report.html.
    #[arg(long)]
    no_report: bool,

    #[command(flatten)]
    spec: TestSpec,
}

pub(super) fn run(arguments: &Arguments) -> Result<ExitCode> {
    let (plugin, origin) = arguments.subject()?;
    let scratch = tempfile::tempdir().context("cannot create a temporary directory")?;
    let configuration = Configuration {
        arguments: arguments.clone(),
        plugin: plugin.clone(),
        origin,
        scratch: scratch.path().to_owned(),
    };
    let (text, shell) = (configuration.text(), configuration.shell(true)?);
    let builder = Builder { scratch: scratch.path().to_owned() };
    let (first, inputs) = builder.build(&plugin);
    let first = if terminal::has_keyboard() {
        first.inspect_err(|error| terminal::note(format_args!("{error:#}"))).ok()
    } else {
        Some(first?)
    };
    let verdicts = Arc::new(Verdicts::default());
    let (console, events) =
        Stdio::open(builder.clone(), &shell.nodes, &arguments.store, Arc::clone(&verdicts))?;
    builder.watch(plugin, inputs, events.clone());
    thread::spawn(move || configuration.watch(text, &events));
    let shared = Arc::clone(&verdicts);
    let conclude: Concluder = Arc::new(move |conclusion, is_previous| shared.add(conclusion, is_previous));
    let is_complete = shell.run(first, console, &conclude)?;
    Ok(if is_complete { verdicts.status() } else { status::INTERRUPTED.into() })
}

impl Arguments {
    /// The plugin to run, and where its workload comes from.
    fn subject(&self) -> Result<(String, Origin)> {
        let typed = self.plugin.as_deref().unwrap_or(".");
        let located = match (&self.challenge, plugin::locate(typed)) {
            (None, Ok(found)) => return Ok((typed.to_owned(), Origin::Plugin(found.path().to_owned()))),
            (_, located) => located,
        };
        let (test, origin) = (self.project_test()?, Origin::Project(project_test::directory()));
        match test.filter(|_| self.plugin.is_none()) {
            Some(test) => match &test.flags.plugin {
                Some(plugin) => Ok((plugin.clone(), origin)),
                None if self.challenge.is_none() && located.is_ok() => Ok((typed.to_owned(), origin)),
                None => bail!(
                    "a shell runs only plugins, but {} runs a program; pass --plugin, or run `{HOST} test`",
                    test.title()
                ),
            },
            None => located.map(|_| (typed.to_owned(), origin)),
        }
    }

    fn project_test(&self) -> Result<Option<ProjectTest>> {
        let mut typed = host_test::Arguments {
            challenge: self.challenge.clone(),
            spec: self.spec.clone(),
            ..Default::default()
        };
        typed.plugin.clone_from(&self.plugin);
        project_test::choose(&typed, project_test::Command::Shell)
    }
}

/// The directory whose `host.toml` has a shell's workload.
enum Origin {
    /// That of the plugin. The shell takes the first test of that plugin.
    Plugin(PathBuf),
    /// That of the project. The shell takes the test that `host test` would run.
    Project(PathBuf),
}

/// The sources of a shell's options.
struct Configuration {
    arguments: Arguments,
    plugin: String,
    origin: Origin,
    scratch: PathBuf,
}

impl Configuration {
    fn shell(&self, is_first: bool) -> Result<Shell> {
        let Arguments { seed, store, log_level, no_report, spec: typed, .. } = &self.arguments;
        let test = match &self.origin {
            Origin::Plugin(_) if typed.is_set("workload") => None,
            Origin::Plugin(directory) => own_test(directory)?,
            Origin::Project(_) => self.arguments.project_test()?,
        };
        let mut defaults = test.as_ref().map(defaults_of).transpose()?.unwrap_or_default();
        if project_test::has_nodes(typed) {
            defaults = defaults.without(&project_test::NODE_FLAGS)?;
        }
        let (spec, seed) =
            (defaults.overlay(typed)?, seed.or(test.as_ref().and_then(|test| test.flags.seed)));
        if let Some(test) = test.filter(|_| is_first) {
            project_test::announce(&format!("{}: {spec:#} --plugin {}", test.title(), quoted(&self.plugin)));
        }
        let mut request = Request::new(Arc::new(PluginSource(self.plugin.clone())), spec, store);
        (request.seed, request.log_level, request.has_report) = (seed, (*log_level).into(), !no_report);
        // Loading a workload may build it.
        let _turn = terminal::lock(&builder::BUILDING);
        Shell::new(request, &self.scratch, &host_test::Arguments::default())
    }

    fn file(&self) -> PathBuf {
        let (Origin::Plugin(directory) | Origin::Project(directory)) = &self.origin;
        directory.join(project_file::NAME)
    }

    fn text(&self) -> Option<Vec<u8>> {
        fs::read(self.file()).ok()
    }

    /// Sends new options whenever the project's file no longer has the `text` that was read last.
    fn watch(&self, mut text: Option<Vec<u8>>, events: &SyncSender<Result<Input>>) -> Option<()> {
        let (file, mut stamp) = (self.file(), None);
        loop {
            stamp = watch::until(|_| Some(Stamp::of(&file)).filter(|current| *current != stamp));
            thread::sleep(DEBOUNCE);
            if std::mem::replace(&mut text, self.text()) != text {
                events.send(Ok(Input::Configured(self.shell(false).map(Arc::new)))).ok()?;
            }
        }
    }
}

/// The first test in a plugin's directory that runs this plugin.
fn own_test(project: &Path) -> Result<Option<ProjectTest>> {
    let is_own = |test: &ProjectTest| {
        let code = test.flags.plugin.as_ref().and_then(|plugin| dunce::canonicalize(plugin).ok());
        test.challenge.is_none() || code == dunce::canonicalize(project).ok()
    };
    let tests = if project.is_dir() { project_test::choices(project)? } else { Vec::new() };
    Ok(tests.into_iter().find(is_own))
}

/// The options of a test, except for the load and the faults, which the user types. A challenge gives only its
/// workload with its options and the plugin's settings, and its nodes.
fn defaults_of(test: &ProjectTest) -> Result<TestSpec> {
    let spec = &test.flags.spec;
    if test.challenge.is_none() {
        return Ok(spec.without(&[UNSUPPORTED_FLAGS, &["rate"]].concat())?);
    }
    let mut defaults: TestSpec = format!("-w {}", quoted(&spec.workload)).parse()?;
    (defaults.settings, defaults.workload_flags) = (spec.settings.clone(), spec.workload_flags.clone());
    defaults.node_count = spec.node_count;
    Ok(defaults)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_workload_is_that_of_a_test_or_else_of_the_projects_own_challenge() {
        let workload = |text: &str| {
            let project = tempfile::tempdir().unwrap();
            std::fs::write(project.path().join(project_file::NAME), text).unwrap();
            let spec = defaults_of(&own_test(project.path()).unwrap()?).unwrap();
            Some((spec.workload.clone(), spec.settings.len()))
        };
        let challenges = "[challenges]\n1 = { plugin = 'other' }\n3c = { plugin = '.', set = { a = 'b c' } }";
        assert_eq!(workload(challenges), Some(("broadcast".to_owned(), 1)));
        assert_eq!(workload(&format!("tests = ['-w g-set']\n{challenges}")), Some(("g-set".to_owned(), 0)));
        assert_eq!(workload("[challenges]\n1 = { plugin = 'other' }"), None);
    }
}
