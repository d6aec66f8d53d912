//! `host test --schedule`: replays stored runs and hand-written scenarios, and checks each against its
//! expected result.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, Result, anyhow, bail};
use clap::Args;
use glomers_campaign::counterexample::what_is_wrong;
use glomers_campaign::trial::provenance::Cause;
use glomers_campaign::trial::scenario::{self, PluginName, Scenario};
use glomers_campaign::trial::spec::shell;
use glomers_campaign::trial::{Outcome, components};
use glomers_campaign::verdict::{RunResult, Verdict};
use glomers_campaign::{Goal, Plan, targets};
use glomers_checker::checker::{Anomaly, Problem, Valid};
use glomers_protocol::{HOST, json};
use glomers_report::{findings, store};
use glomers_simulator::Test;
use glomers_simulator::nemesis::{FaultAction, FaultEpisode};
use glomers_simulator::random::Seed;
use glomers_simulator::schedule::{Entry, Operation};
use glomers_toolchains::program::is_program;
use glomers_toolchains::{from_here, is_project};
use serde_json::json;

use super::flags::RunOptions;
use super::replay::replay;
use super::{Arguments, output};
use crate::cli::junit::{self, Case, Report};
use crate::cli::plugin::{Rebuild, as_argument};
use crate::cli::terminal::{
    add_caveat, mark_answer, note, print_line, print_next_steps, print_verbatim, set_next_step,
};
use crate::cli::{divergence, status, tested};

/// The maximum number of unused schedule entries to list.
const MAX_UNUSED_ENTRIES: usize = 5;

/// A scenario that is ready to run.
pub(in crate::cli) struct Ready {
    pub scenario: Scenario,
    /// The scenario's flags, overridden by those on the command line.
    pub arguments: Arguments,
    /// The test plan, in which the schedule replaces the seed's random choices.
    pub plan: Plan,
}

impl Ready {
    /// Finds the anomaly that the scenario expects in `outcome`. If it expects none, returns the most severe
    /// one.
    pub fn problem(&self, outcome: &Outcome) -> Option<Problem> {
        match self.plan.criteria.expected_anomaly() {
            Some(expected) => outcome.results.problem(expected),
            None => what_is_wrong(outcome),
        }
    }

    /// What may have changed, if another release recorded the schedule.
    fn release_change(&self) -> Option<Cause> {
        Cause::of_other_release(&self.scenario, &*self.plan.trial.subject)
    }

    /// The error of a command that needs a failure, if the replay has none. `verb` says what the command does.
    pub fn lacks_failure(&self, verb: &str) -> anyhow::Error {
        let cause = self.release_change().map_or_else(
            || "If the run was INVALID before, a change to the plugin has fixed it".to_owned(),
            |cause| cause.to_string(),
        );
        let path = self.scenario.path.display();
        anyhow!(
            "{path}: the replay does not fail, so there is nothing to {verb}. {cause}; `{HOST} runs` lists \
             other runs"
        )
    }
}

/// Replays each schedule and prints its verdict, followed by a summary if there are several.
pub(super) fn run(typed: &Arguments, report: Report) -> Result<ExitCode> {
    let mut report = report.hiding(&typed.spec.env);
    let paths = scenario::paths(&typed.schedule)?;
    if typed.is_real_time() {
        glomers_processes::end_on_signals(output::report_signal)?;
    }
    let (mut verdicts, mut cases, mut tests) = (Vec::new(), Vec::new(), vec![typed.clone()]);
    for path in &paths {
        // Even the error of a scenario that cannot start may quote its flags.
        let stored = typed.junit.as_ref().and_then(|_| Scenario::read(path).ok());
        if let Some(flags) = stored.and_then(|it| shell::parse::<Arguments>(&it.header.test).ok()) {
            report = report.hiding(&flags.spec.env);
        }
        let (verdict, case) = match prepare(typed, path) {
            Ok(ready) => {
                tests.push(ready.arguments.clone());
                replay_one(typed, &ready, paths.len() == 1)?
            }
            Err(error) if paths.len() > 1 => unreadable(typed, path, &format!("{error:#}"))?,
            Err(error) => return Err(error),
        };
        verdicts.push(verdict);
        cases.push(case);
    }
    if paths.len() > 1 && !typed.json {
        let failures = verdicts.iter().filter(|verdict| verdict.is_failure()).count();
        let open = match verdicts.iter().filter(|verdict| !verdict.is_pass()).count() - failures {
            0 => String::new(),
            count => format!(", {count} without a verdict"),
        };
        print_line(&tested::line())?;
        print_line(&format!("{} scenarios, {failures} not as expected{open}", paths.len()))?;
    }
    report.finish(&cases, &|| tests.iter().flat_map(Arguments::inputs).collect())?;
    Ok(status::of_verdict(verdicts.into_iter().max().unwrap_or(Verdict::Unknown)))
}

/// Reports one of several scenarios that cannot be read or built. The others still run.
fn unreadable(typed: &Arguments, path: &Path, reason: &str) -> Result<(Verdict, Case)> {
    note(reason);
    if typed.json {
        let object = serde_json::to_string_pretty(&json!({"verdict": Verdict::NotRun, "reason": reason}))?;
        print_verbatim(&output::scenario_json(path, &object))?;
    }
    let problem = Some(junit::Problem::error("unreadable", reason.to_owned()));
    Ok((Verdict::NotRun, Case { name: path.display().to_string(), seconds: 0.0, problem }))
}

fn replay_one(typed: &Arguments, ready: &Ready, is_only: bool) -> Result<(Verdict, Case)> {
    let Ready { scenario, arguments, plan } = ready;
    let (path, test) = (&scenario.path, &plan.trial.test);
    let mut single = typed.clone();
    single.schedule = vec![path.display().to_string()];
    let command = single.replay(test.seed);
    let run = output::run_with_progress(arguments, plan, test);
    // On other code a replay differs anyway, and the plan has said so.
    let is_edited = scenario.has_code_of(&*plan.trial.subject) == Some(false);
    if !is_edited {
        warn_unused_entries(scenario, test, &run.outcome);
    }
    if !is_edited && plan.trial.subject.is_deterministic() {
        divergence::warn(ready, &run.outcome);
    }
    let stored = store::file::read_json(&path.with_file_name(store::RESULTS)).unwrap_or_default();
    if is_edited
        && run.outcome.results.valid == Valid::True
        && json::field(&stored, "valid?") == Some("false")
    {
        let tested = plan.trial.subject.name().and_then(|it| dunce::canonicalize(&it.name).ok());
        let own = scenario.header.plugin.as_ref().and_then(|it| beside_store(path, &it.name));
        add_caveat(match own.filter(|own| Some(own) != tested.as_ref()) {
            Some(own) => {
                format!("The stored run tested {}, but this replay has tested other code.", from_here(&own))
            }
            None => match ready.release_change() {
                Some(cause) => format!("The stored run no longer fails. {cause}."),
                None => "The stored run no longer fails with your current code.".to_owned(),
            },
        });
    }
    let (verdict, problem) = (run.verdict, junit::Problem::of(&plan.criteria, test, &run, &command));
    let case = Case { name: path.display().to_string(), seconds: run.outcome.wall.as_secs_f64(), problem };
    match &plan.criteria.expect {
        Some(expected) if !(arguments.json || is_only && shows_more(arguments)) => {
            if verdict.is_pass() {
                print_pass(expected, path, &run.outcome, is_only && !arguments.quiet)?;
            } else {
                print_failure(expected, ready, run, &command)?;
            }
        }
        _ => output::store_and_print(arguments, plan, test, &command, run, Some(path))?,
    }
    Ok((verdict, case))
}

/// Prints that a scenario has its expected result.
fn print_pass(expected: &str, path: &Path, outcome: &Outcome, with_details: bool) -> Result<()> {
    let is_unchecked = outcome.results.warnings.iter().any(|warning| warning.says_that_nothing_was_judged());
    let undone = (outcome.results.is_merely_undone() || is_unchecked) && expected == "valid";
    let undone = undone.then(|| format!("; the run proves little: {}", outcome.results.reason()));
    let refused = outcome.results.warnings.iter().filter(|warning| warning.kind == Anomaly::SwapRefused);
    let refused: Vec<_> = refused.map(|warning| &*warning.text).collect();
    let unswapped = match refused[..] {
        [] => String::new(),
        [one] => format!("; {one}"),
        [first, ..] => format!("; {} swaps were refused, the first: {first}", refused.len()),
    };
    print_line(&format!(
        "{}: {expected}, as expected{}{unswapped}",
        path.display(),
        undone.unwrap_or_default()
    ))?;
    if with_details {
        print_expected(expected, path, outcome)?;
        print_line(&tested::line())?;
    }
    Ok(())
}

/// Stores the run of a scenario that has not met its expectation, and prints why.
fn print_failure(expected: &str, ready: &Ready, run: RunResult, command: &str) -> Result<()> {
    let (Plan { trial, criteria, keeping, .. }, path) = (&ready.plan, &ready.scenario.path);
    let RunResult { mut outcome, verdict } = run;
    let reason = |prefix: String| findings::reason(&prefix, &outcome.results, &outcome.run.history);
    let cause = ready.release_change();
    let mut text = match verdict {
        Verdict::Missed => output::indented(
            &format!("{}: ", path.display()),
            &targets::explain(&criteria.targets, &trial.test, &outcome),
        ),
        _ if !verdict.is_failure() => reason(format!("{}: no verdict: ", path.display())),
        _ if outcome.results.valid == Valid::True && matches!(cause, Some(Cause::Rules { .. })) => {
            format!("{}: expected {expected}, got valid\n", path.display())
        }
        _ if outcome.results.valid == Valid::True => {
            let advice = "it no longer reproduces. If the bug is fixed, change `expect` to `valid`";
            format!("{}: expected {expected}, got valid\n  {advice}\n", path.display())
        }
        // A shrunk run may have too few operations for a verdict once its bug is fixed.
        _ if expected != "valid"
            && outcome.results.valid == Valid::Unknown
            && outcome.results.violations.is_empty() =>
        {
            reason(format!(
                "{}: {expected} no longer reproduces, but the run has no verdict: ",
                path.display()
            ))
        }
        _ => reason(format!("{}: expected {expected}, got ", path.display())),
    };
    if let Some(cause) = cause {
        text = format!("{}\n  {cause}\n", text.trim_end());
    }
    mark_answer(&text, "");
    print_line(text.trim_end())?;
    trial.look_inside(&trial.test, &mut outcome);
    let measured = targets::measure(&criteria.targets, &outcome.results);
    let kept = RunResult { outcome, verdict }.store(
        keeping,
        &trial.test,
        trial.test.seed,
        replay(path),
        &measured,
    )?;
    let next_steps = format!("{}\n  files: {}\n  replay: {command}", tested::line(), from_here(&kept.folder));
    set_next_step(&next_steps);
    print_next_steps(&next_steps)
}

/// Prints the violation that a scenario expects, if it expects one.
fn print_expected(expected: &str, path: &Path, outcome: &Outcome) -> Result<()> {
    let Some(finding) = outcome.results.violations.iter().find(|finding| finding.problem().is(expected))
    else {
        return Ok(());
    };
    let violation = findings::violation("  ", finding, Some(&outcome.run.history));
    print_line(&format!("{violation}  next: {} --trace", replay(path)))
}

/// Whether the flags request a trace, logs or a report in addition to the verdict.
fn shows_more(options: &RunOptions) -> bool {
    let RunOptions { trace, log_net_send, log_net_recv, log_stderr, open, .. } = options;
    trace.trace || [log_net_send, log_net_recv, log_stderr, open].into_iter().any(|is_wanted| *is_wanted)
}

// The shared arguments of commands that replay a run. This is not a doc comment, because clap would show it
// in their help.
#[derive(Args)]
pub(in crate::cli) struct Stored {
    /// Run directory or schedule file.
    #[arg(value_name = "STORE_DIR|SCHEDULE", default_value = "store/latest")]
    pub run: PathBuf,

    /// Plugin to run instead of the schedule's.
    ///
    /// A name or a directory is built first. Without this flag, the command uses the build of the plugin that
    /// was stored with the run.
    #[arg(long, value_name = "FILE")]
    plugin: Option<String>,

    /// Program to simulate instead of the schedule's.
    #[arg(long, value_name = "PATH", conflicts_with = "plugin")]
    program: Option<PathBuf>,
}

impl Stored {
    /// Loads the run for replay. New results will be written to `store`.
    pub fn open(&self, store: &Path) -> Result<Ready> {
        let Stored { run, plugin, program } = self;
        let file = match run.is_dir() {
            true => store::file::find(&run.join(scenario::NAME)),
            false => run.to_owned(),
        };
        if run.is_dir() && !file.is_file() {
            let (run, name) = (run.display(), scenario::NAME);
            bail!(
                "{run} has no {name}: it is not a run directory, or an older version wrote it; \
                 `{HOST} runs` lists the stored runs"
            );
        }
        let mut overrides = Arguments::default();
        (overrides.store, overrides.plugin) = (store.to_owned(), plugin.clone());
        overrides.program.clone_from(program);
        overrides.rebuild = Rebuild::Never;
        prepare(&overrides, &file)
    }
}

/// Reads a scenario and plans its replay. Flags on the command line override those in the file. If they
/// forbid a build, a stored run gets the component that it ran.
pub(in crate::cli) fn prepare(typed: &Arguments, path: &Path) -> Result<Ready> {
    let scenario = Scenario::read(path)?;
    let header = &scenario.header;
    let context = || format!("the flags of {}", path.display());
    let mut arguments: Arguments = shell::parse(&header.test).with_context(context)?;
    arguments.seed = Some(Seed(header.seed));
    if typed.plugin.is_some() || typed.bin.is_some() || typed.program.is_some() {
        (arguments.plugin, arguments.bin, arguments.program) = (None, None, None);
        arguments.program_arguments.clone_from(&typed.program_arguments);
        // If `--program` replaces the stored program and gives no arguments, reuse the stored ones.
        if let (Some(_), Some((_, stored)), []) =
            (&typed.program, header.simulated_program(), &*typed.program_arguments)
        {
            arguments.program_arguments = stored.iter().map(Into::into).collect();
        }
    } else if arguments.program.is_none() {
        match (&header.plugin, header.program.split_first()) {
            (Some(_), Some((program, rest))) => {
                let is_here =
                    is_program(program.as_ref()) || program.ends_with(".toml") && Path::new(program).exists();
                let elsewhere = beside_store(path, program).filter(|_| !is_here);
                arguments.program = Some(elsewhere.map_or(program.clone(), |it| as_argument(&it)).into());
                arguments.program_arguments = rest.iter().map(Into::into).collect();
            }
            (Some(plugin), None) => {
                arguments.plugin = project_of(path, plugin).or_else(|| Some(plugin.name.clone()))
            }
            (None, Some((program, rest))) => {
                arguments.bin = Some(program.into());
                arguments.program_arguments = rest.iter().map(Into::into).collect();
            }
            (None, None) if arguments.plugin.is_some() || arguments.bin.is_some() => {}
            (None, None) => {
                bail!("{} names no plugin or program; pass --plugin or --program", path.display())
            }
        }
    }
    // A recorded run has the hash of its plugin. A scenario that expects `valid` is a test of later versions.
    let is_recorded = header.plugin.as_ref().is_some_and(|plugin| plugin.hash.is_some());
    if is_recorded && header.expect.as_deref() != Some("valid") && typed.plugin.is_none() {
        arguments.rebuild = typed.rebuild;
        let wants_recorded = typed.rebuild == Rebuild::Never && !typed.has_code();
        arguments.recorded = wants_recorded.then(|| components::recorded(&scenario)).flatten();
    }
    let mut overrides = typed.run.clone();
    overrides.schedule.clear();
    arguments.run = arguments.run.overlay(&overrides).with_context(context)?;
    arguments.spec = arguments.spec.overlay(&typed.spec).with_context(context)?;
    let plan = arguments.plan(Goal::Replay(&scenario))?;
    Ok(Ready { scenario, arguments, plan })
}

/// Resolves a path of a stored run in the directory that has the run's `store`, where it was probably recorded.
fn beside_store(schedule: &Path, path: &str) -> Option<PathBuf> {
    let schedule = dunce::canonicalize(schedule).ok()?;
    let store = schedule.ancestors().nth(3).filter(|it| it.ends_with("store"))?;
    dunce::canonicalize(store.with_file_name(path)).ok()
}

/// The project of a scenario's plugin, if its path does not mean that project in the working directory. A stored
/// run was recorded in the working directory, unless that has no such project.
fn project_of(scenario: &Path, plugin: &PluginName) -> Option<String> {
    if plugin.name.contains('/') && !Path::new(&plugin.name).exists() {
        return beside_store(scenario, &plugin.name).as_deref().map(as_argument);
    }
    let is_meant = plugin.name == "." && (plugin.hash.is_none() || !is_project(Path::new(".")));
    let scenario = std::path::absolute(scenario).ok().filter(|_| is_meant)?;
    scenario.ancestors().find(|dir| is_project(dir)).map(as_argument)
}

/// Warns about schedule entries that had no effect, such as a fault for a message that was never sent.
fn warn_unused_entries(scenario: &Scenario, test: &Test, outcome: &Outcome) {
    let idle = scenario.lines(&outcome.run.idle);
    let entries = test.script.iter().flat_map(|script| &script.schedule.entries).collect::<Vec<_>>();
    for (line, place) in idle.iter().zip(&outcome.run.idle).take(MAX_UNUSED_ENTRIES) {
        let is_late = |at_ns| at_ns >= test.time_limit_ns;
        let why = match entries[*place] {
            Entry::Operation(Operation { at_ns, .. }) if !is_late(*at_ns) => {
                ": its worker was busy until the load ended"
            }
            Entry::Operation(Operation { at_ns: from_ns, .. })
            | Entry::Fault(FaultEpisode { from_ns, .. })
                if is_late(*from_ns) =>
            {
                ": the load had ended by then; see --time-limit"
            }
            Entry::Fault(FaultEpisode { action: FaultAction::Swap(_), .. }) => {
                ": there is no plugin to swap to; add `--nemesis swap=FILE` to `test`"
            }
            Entry::Fault(FaultEpisode {
                action: FaultAction::Upgrade(_) | FaultAction::Rollback(_), ..
            }) => ": there is no second plugin; add `--nemesis upgrade=FILE` to `test`",
            Entry::Crash { .. } => ", or only a partial one: no such crash had that many unsynced writes",
            _ => "",
        };
        note(format_args!("{}, {line} had no effect{why}", scenario.path.display()));
    }
    if idle.len() > MAX_UNUSED_ENTRIES {
        note(format_args!("and {} more", idle.len() - MAX_UNUSED_ENTRIES));
    }
}
